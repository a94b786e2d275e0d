package main

import (
	"log/slog"
	"os"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) != "" {
		serveParent()
		return
	}
	m.Run()
}

// A small fleet goes through the phases that need one hub. It measures nothing.
func TestSmallFleet(t *testing.T) {
	o := options{
		hubs: 1, locks: 20, guests: 2, phases: []string{"idle", "churn", "hub", "restart", "leave"},
		idle: 20 * time.Millisecond, ttl: time.Second, limit: time.Minute, dir: t.TempDir(), log: slog.LevelError,
	}
	if err := run(t.Context(), o, 10, t.Output()); err != nil {
		t.Fatal(err)
	}
}
