package trial

// This file brings about the faults of a plan, one at a time.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"syscall"
)

// forever is a limit of await.
const forever = math.MaxInt64

// inflict begins faults until ctx ends. It returns when the copy of the last one serves again, or the trial has failed.
//
// A fault waits for as long as it finds no victim without work. Skipping it would let the timing choose the faults.
func (t *trial) inflict(ctx context.Context, f fault, p *plan) {
	defer t.update(func() { t.due = never })

	for t.await(ctx, forever, func() bool { return t.isAwaited }) {
		following := p.next()
		conclude := func() {
			t.due, t.isAwaited = t.steps+following.gap, false
			t.faults = append(t.faults, f.kind)
		}

		for left, hasBegun := t.targetsOf(f), false; len(left) > 0; hasBegun = true {
			t.look() // the victim's memory ends with it
			var struck *life
			if struck, left = t.strike(ctx, f.kind, left, hasBegun, conclude); struck == nil {
				break
			}
			if err := t.replace(struck); err != nil {
				t.fail(err)
				return
			}
		}
		f = following
	}
}

// targetsOf returns the copies that a fault may end, in their order. Only Restart ends more than one of them.
func (t *trial) targetsOf(f fault) []*life {
	// The loss of a standby would prove nothing. The active copy comes last in a restart, as in a deploy.
	first := f.copy
	if t.Sharing.HasOneActive() {
		t.await(t.ctx, t.Patience, func() bool {
			active := t.activeCopy()
			if active != nil {
				if first = active.number; f.kind == Restart {
					first = active.number%len(t.copies) + 1
				}
			}
			return active != nil
		})
	}

	// Only this goroutine changes t.copies.
	targets := slices.Concat(t.copies[first-1:], t.copies[:first-1])
	if f.kind == Cut || f.kind != Restart && t.Sharing.HasOneActive() {
		return targets[:1]
	}
	return targets
}

// strike sends one of the targets the signal of a fault at the right moment. It returns that one, and those which the
// fault has yet to end. If none is left, it has called conclude with mu held.
//
// It strikes none if ctx ends first, or if a restart that has begun has only copies left that it passes over.
func (t *trial) strike(ctx context.Context, kind Kind, targets []*life, hasBegun bool, conclude func()) (struck *life, left []*life) {
	end := func(l *life) {
		if kind == Stop || kind == Restart {
			t.endLife(l, syscall.SIGTERM)
		} else {
			t.endLife(l, syscall.SIGKILL)
		}
		t.printf("fault %d: %s", len(t.faults)+1, t.describe(kind, l))
		t.broken += len(l.work)
		struck, t.targets, t.cut = l, nil, nil

		if kind == Restart {
			left = slices.DeleteFunc(slices.Clone(targets), func(other *life) bool { return other == l })
		} else if kind != Cut && l != targets[0] {
			t.spared++
		}
		if len(left) == 0 {
			conclude()
		}
		t.notify()
	}

	t.update(func() {
		if t.targets = targets; kind == Cut {
			t.cut = end
		}
	})
	t.await(ctx, forever, func() bool {
		switch victim := t.victim(); {
		case kind == Cut:
		case len(victim.work) == 0:
			end(victim)
		case hasBegun && t.keepsConnection(victim) && !t.Sharing.HasOneActive():
			t.spared++
			conclude()
			return true
		}
		return struck != nil
	})

	t.update(func() { t.targets, t.cut = nil, nil })
	return struck, left
}

// describe is called with mu held.
func (t *trial) describe(kind Kind, l *life) string {
	text := fmt.Sprintf("%s copy %d", kind, l.number)
	if t.Sharing.HasOneActive() && l.accepts() {
		text += ", the active one"
	}
	if kind == Cut {
		text += ", with " + counted(len(l.work), "connection") + " in use"
	}
	return text
}

// replace waits for the end of a copy that has got its signal, and for its successor to serve.
func (t *trial) replace(l *life) error {
	if err := t.awaitEnd(l); err != nil {
		return err
	}
	if err := t.startCopy(l.number); err != nil {
		return err
	}
	if err := t.awaitServing(l.number); err != nil {
		return err
	}
	t.beginLooks(false)
	return nil
}
