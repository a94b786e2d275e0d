package main

import (
	"context"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/geartest"
)

func TestMain(m *testing.M) {
	geartest.Main(m, geartest.Roles{"cipher": func(context.Context, []string) error { main(); return nil }})
}

// TestCipher_Placements runs the program as one process, as one that hosts the hub, and as four.
func TestCipher_Placements(t *testing.T) {
	got := geartest.Same(t, geartest.Program{
		Role: "cipher", Processes: 4, Leads: 1,
		Args: func(i, _ int) []string {
			if i > 0 {
				return []string{"-work"}
			}
			return nil
		},
		Keep: func(line string) bool { return !strings.HasPrefix(line, "works as ") },
	})
	if got != message+"\n" {
		t.Errorf("it printed %q, want %q", got, message)
	}
}

// TestCipher_Guesses: a right guess is adopted, a wrong one does no harm, and the picture shows the end.
func TestCipher_Guesses(t *testing.T) {
	ctx := t.Context()
	b := blackboard.New(geartest.Alone(t, geartest.Nodes{}).Here(), "cipher")
	if err := pose(ctx, b, encipher(wordsOf(message))); err != nil {
		t.Fatal(err)
	}

	secret := encipher([]string{"through", "e"})
	for line, valid := range map[string]bool{secret[0] + "=through": true, secret[1] + "=x": true, "ab=c": false, "ab=cc": false, "?": false} {
		if err := guess(ctx, b, line); (err == nil) != valid {
			t.Errorf("guess %q: %v", line, err)
		}
	}

	cfg := newSolver(wordsOf(opticks)).config(0)
	if _, err := b.Run(ctx, cfg); err != nil {
		t.Fatal(err)
	}
	lines, err := picture(ctx, b)
	if err != nil || len(lines) != height || lines[2] != message[:width] {
		t.Errorf("the picture is %q, %v", lines, err)
	}

	// The actions depend on nothing but the board.
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Leave(ctx)
	if err := b.Replay(ctx, blackboard.New(n, "again"), 0, cfg.Sources...); err != nil {
		t.Error(err)
	}
}
