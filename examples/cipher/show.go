package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear/blackboard"
)

// The picture fits into a terminal of 80 by 24. The person types below it.
const width, height = 79, 22

// showLive draws the board ten times a second, and once more when ended is closed.
func showLive(ctx context.Context, b *blackboard.Board, ended <-chan struct{}) {
	fmt.Print("\x1b[2J")
	prompt("type a guess, such as q=e")
	defer fmt.Printf("\x1b[%dH\x1b[J", height+1)

	for last := false; !last; {
		select {
		case <-ended:
			last = true
		case <-time.After(100 * time.Millisecond):
		}

		if lines, err := picture(ctx, b); err == nil { // Run reports the errors that last
			fmt.Print("\x1b7\x1b[H" + strings.Join(lines, "\x1b[K\n") + "\x1b[K\x1b8") // keeps the cursor where the person types
		}
	}
}

func prompt(text string) { fmt.Printf("\x1b[%dH\x1b[J%s> ", height+1, text) }

// picture returns height lines that show the best reading, the best hypotheses and the agenda.
func picture(ctx context.Context, b *blackboard.Board) ([]string, error) {
	s, err := b.Snapshot(ctx, 4)
	if err != nil {
		return nil, err
	}
	cipher, plain, err := bestReading(ctx, b)
	if err != nil {
		return nil, err
	}

	var lines []string
	add := func(format string, args ...any) {
		quoted := fmt.Sprintf("%+q", fmt.Sprintf(format, args...)) // others can write on the board: no control characters
		lines = append(lines, fmt.Sprintf("%.*s", width, strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)))
	}

	add("%s: step %d, %d hypotheses, %d offers, %d workers", s.Status.State, s.Status.Steps, s.Status.Hypotheses, s.Status.Offers, s.Status.Workers)
	for at := 0; at < min(len(cipher), 3*width); at += width {
		add("%s", strings.ToUpper(cipher[at:]))
		add("%s", plain[at:])
	}

	add("")
	for _, level := range s.Levels {
		for i, h := range level.Best {
			if level.Name != string(Texts) && i < 3 {
				add("%-8s %-7v %.2f  %-14s %s", level.Name, h.ID, h.Belief, h.Source, h.Value)
			}
		}
	}

	add("")
	for _, o := range s.Agenda {
		add("offer    %-7d %.2f  %-14s for %s %v %s  %s", o.Step, o.Priority, o.Source, o.Event.Level, o.Event.ID, o.Event.Kind, o.Node)
	}
	return append(lines, make([]string, height)...)[:height], nil
}
