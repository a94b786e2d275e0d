package main

// This file measures the hub's memory during the life of one large state.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"time"
)

// measureMemory takes one state through its life. The hub has no other at any time.
func (s *site) measureMemory(ctx context.Context) error {
	file := filepath.Join(s.dir, "sessions.jsonl")
	steps := []struct {
		what string
		run  func() error
	}{
		{"a copy makes them", func() error { return s.fill(ctx) }},
		{"another changes some, and the hub collects", func() error { return s.visitSome(ctx) }},
		{"export", func() error { return s.shell(ctx, `"$0" state export sessions >"$1"`, file) }},
		{"drop and import", func() error {
			return s.shell(ctx, `"$0" state drop sessions && "$0" state import sessions <"$1"`, file)
		}},
		{"the hub is killed, and starts", func() error { kill(s.hub); return s.startHub(ctx) }},
		{"a copy changes some, and the hub collects", func() error { return s.visitSome(ctx) }},
	}

	fmt.Println("| step | sessions | seconds | CPU of the hub, s | hub, MiB | hub / content |")
	fmt.Println("|---|---|---|---|---|---|")
	for _, step := range steps {
		began, hub, cpu := time.Now(), s.hub, cpuSeconds(s.hub)
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.what, err)
		}
		took := time.Since(began)
		if s.hub != hub {
			cpu = 0
		}

		// A snapshot or a collection may outlast the step that has caused it.
		s.awaitQuiet()
		peak := takePeak(s.hub)
		fmt.Printf("| %s | %d | %.1f | %.1f | %d | %.2f |\n", step.what, s.sessions, took.Seconds(), cpuSeconds(s.hub)-cpu, peak>>20,
			float64(peak)/float64(s.sessions*s.size))
	}
	return nil
}

func (s *site) fill(ctx context.Context) error {
	c, err := s.startCopy(ctx, "DISTGEAR_MEMORY=160MiB")
	if err != nil {
		return err
	}
	defer c.stop()

	for first := 0; first < s.sessions && err == nil; first += batch {
		err = c.request("add", first, batch, first+batch)
	}
	return err
}

// visitSome changes a five-hundredth of the sessions, at random. The end of its copy makes the hub collect the whole state.
func (s *site) visitSome(ctx context.Context) error {
	const together = 10

	c, err := s.startCopy(ctx)
	if err != nil {
		return err
	}
	defer c.stop()

	for i := 0; i < s.sessions/500/together && err == nil; i++ {
		err = c.request("visit", rand.IntN(s.sessions-together), together, s.sessions)
	}
	return err
}
