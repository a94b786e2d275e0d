package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

func TestMain(m *testing.M) {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	if proc.IsChild() {
		os.Exit(proc.Run(newRole))
	}
	os.Exit(m.Run())
}

func TestForEach_GivesUpWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := forEach("runs have ended", 0, 10, 30*time.Second, func(ctx context.Context, i int) error {
			if i == 3 {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		if want := "9 of 10 runs have ended, and no more for 30s"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	})
}

// BenchmarkTrials checks that the trials work, and that a kept folder can be used again. It
// measures nothing.
func BenchmarkTrials(b *testing.B) {
	for b.Loop() {
		o := options{dir: b.TempDir(), patience: 30 * time.Second, base: 10, ended: 100, step: true, backlog: 100}
		o.keep = filepath.Join(o.dir, "kept")
		if err := run("", o, io.Discard); err != nil {
			b.Fatal(err)
		}

		o.sleepers, o.sleep = o.base, 5*time.Second
		if err := run("sleepers", o, io.Discard); err != nil {
			b.Fatal(err)
		}

		o.from, o.keep = o.keep, ""
		if err := run("ended", o, io.Discard); err != nil {
			b.Fatal(err)
		}

		// A hub that has lost its directory has forgotten the first order, and the trial must notice.
		if err := os.RemoveAll(hubDir(o.from)); err != nil {
			b.Fatal(err)
		}
		if err := run("ended", o, io.Discard); err == nil || !strings.Contains(err.Error(), "not the same run") {
			b.Fatalf("a forgotten ID gives %v", err)
		}
	}
}
