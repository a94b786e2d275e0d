package main

import (
	"os"
	"testing"

	"github.com/distgear/distgear/bench/proc"
)

func TestMain(m *testing.M) {
	if proc.IsChild() {
		os.Exit(proc.Run(hubRole))
	}
	os.Exit(m.Run())
}

// BenchmarkCurves checks that every curve works and loses nothing. It measures nothing.
func BenchmarkCurves(b *testing.B) {
	for b.Loop() {
		if err := drawAll(b.Context(), "", options{dir: b.TempDir(), maxSize: 10, probes: 200}); err != nil {
			b.Fatal(err)
		}
	}
}
