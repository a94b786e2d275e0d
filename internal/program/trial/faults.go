package trial

// This file brings about the faults of a plan, one at a time.

import (
	"context"
	"fmt"
	"math"
	"syscall"
)

// forever is a limit of await.
const forever = math.MaxInt64

// inflict begins faults until ctx ends. It returns when the copy of the last one serves again, or the trial has failed.
//
// A fault waits for as long as its victim has work. Skipping it would let the timing choose the faults.
func (t *trial) inflict(ctx context.Context, f fault, p *plan) {
	defer t.update(func() { t.due, t.victim, t.cut = never, nil, nil })

	for t.await(ctx, forever, func() bool { return t.isAwaited }) {
		following := p.next()
		victims := t.victimsOf(f)
		for i, number := range victims {
			struck := t.strike(ctx, f.kind, number, func() {
				if i == len(victims)-1 {
					t.due, t.isAwaited = t.steps+following.gap, false
					t.faults = append(t.faults, f.kind)
				}
			})
			if struck == nil {
				return
			}
			if err := t.replace(struck); err != nil {
				t.fail(err)
				return
			}
		}
		f = following
	}
}

// victimsOf returns the numbers of the copies that a fault ends, in their order.
func (t *trial) victimsOf(f fault) (numbers []int) {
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

	if f.kind != Restart {
		return []int{first}
	}
	for i := range t.copies {
		numbers = append(numbers, (first-1+i)%len(t.copies)+1)
	}
	return numbers
}

// strike sends a copy the signal of a fault at the right moment, and calls then with mu held. It returns the life that it
// has ended, or nil if ctx has ended first.
func (t *trial) strike(ctx context.Context, kind Kind, number int, then func()) (struck *life) {
	end := func(l *life) {
		if kind == Stop || kind == Restart {
			t.endLife(l, syscall.SIGTERM)
		} else {
			t.endLife(l, syscall.SIGKILL)
		}
		t.printf("fault %d: %s", len(t.faults)+1, t.describe(kind, l))
		t.broken += len(l.work)
		struck, t.victim, t.cut = l, nil, nil
		then()
		t.notify()
	}

	t.update(func() {
		if t.victim = t.copies[number-1]; kind == Cut {
			t.cut = end
		}
	})
	t.await(ctx, forever, func() bool {
		if kind != Cut && len(t.victim.work) == 0 {
			end(t.victim)
		}
		return struck != nil
	})

	t.mu.Lock()
	defer t.mu.Unlock()
	t.cut = nil
	return struck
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
	return t.awaitServing(l.number)
}
