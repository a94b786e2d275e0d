package machine

import (
	"fmt"
	"slices"
	"testing"
)

func say(o *semaphoresOut) (lines []string) {
	for _, e := range o.Effects {
		lines = append(lines, fmt.Sprintf("%d/%d code %d num %d", e.To.Session, e.To.Req, e.Code, e.Num))
	}
	o.Reset()
	return lines
}

func semaphoresTell(s Session, req uint64, code Code, num uint64) string {
	return fmt.Sprintf("%d/%d code %d num %d", s, req, code, num)
}

func semaphoresExpect(t *testing.T, o *semaphoresOut, want ...string) {
	t.Helper()
	if got := say(o); !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

func semaphoresWho(s Session, req uint64) Who { return Who{Session: s, Req: req} }

func TestSemaphore_L10_ALostSessionsPermitsReturn(t *testing.T) {
	var x Semaphore
	var o semaphoresOut
	x.Acquire(&o, semaphoresWho(1, 1), 3, 2, false)
	x.Acquire(&o, semaphoresWho(2, 1), 3, 1, false)
	x.Acquire(&o, semaphoresWho(1, 2), 3, 3, false)
	x.Acquire(&o, semaphoresWho(3, 1), 3, 2, false)
	semaphoresExpect(t, &o, semaphoresTell(1, 1, OK, 2), semaphoresTell(2, 1, OK, 1))
	x.Expire(&o, 1) // holds two, and waits for three
	semaphoresExpect(t, &o, semaphoresTell(3, 1, OK, 2))
	x.Expire(&o, 2)
	x.Expire(&o, 3)
	semaphoresExpect(t, &o)
	if !x.Idle() || x.Size() != 0 {
		t.Errorf("not idle: %+v", x)
	}
}

func TestSemaphore_L10_ABigRequestIsNotStarved(t *testing.T) {
	var x Semaphore
	var o semaphoresOut
	x.Acquire(&o, semaphoresWho(1, 1), 3, 1, false)
	x.Acquire(&o, semaphoresWho(2, 1), 3, 3, false) // waits for all
	x.Acquire(&o, semaphoresWho(3, 1), 3, 1, false) // there would be room
	x.Acquire(&o, semaphoresWho(3, 2), 3, 1, true)
	semaphoresExpect(t, &o, semaphoresTell(1, 1, OK, 1), semaphoresTell(3, 2, Refused, 2))
	x.Release(&o, semaphoresWho(1, 2), 1)
	semaphoresExpect(t, &o, semaphoresTell(1, 2, OK, 0), semaphoresTell(2, 1, OK, 3))
	x.Release(&o, semaphoresWho(2, 2), 2)
	semaphoresExpect(t, &o, semaphoresTell(2, 2, OK, 1), semaphoresTell(3, 1, OK, 1))
}

func TestSemaphore_L7_WhatMakesNoSenseChangesNothing(t *testing.T) {
	var x Semaphore
	var o semaphoresOut
	x.Acquire(&o, semaphoresWho(1, 1), 0, 1, false)
	x.Acquire(&o, semaphoresWho(1, 2), 3, 4, false)
	x.Acquire(&o, semaphoresWho(1, 3), 3, 0, true)
	semaphoresExpect(t, &o, semaphoresTell(1, 1, Invalid, 0), semaphoresTell(1, 2, Invalid, 0), semaphoresTell(1, 3, Invalid, 0))
	if !x.Idle() || x.Size() != 0 {
		t.Errorf("not idle: %+v", x)
	}
	x.Acquire(&o, semaphoresWho(1, 4), 3, 2, false)
	x.Acquire(&o, semaphoresWho(2, 1), 4, 1, false) // another size
	x.Release(&o, semaphoresWho(2, 2), 1)           // holds nothing
	x.Release(&o, semaphoresWho(1, 5), 3)           // holds less
	x.Release(&o, semaphoresWho(1, 6), -1)
	semaphoresExpect(t, &o, semaphoresTell(1, 4, OK, 2), semaphoresTell(2, 1, Invalid, 3), semaphoresTell(2, 2, Stale, 0), semaphoresTell(1, 5, Stale, 2), semaphoresTell(1, 6, Invalid, 2))
	if x.Free() != 1 {
		t.Errorf("%d free, want 1", x.Free())
	}
}

func TestSemaphore_AbandonLetsThoseBehindGo(t *testing.T) {
	var x Semaphore
	var o semaphoresOut
	x.Acquire(&o, semaphoresWho(1, 1), 3, 1, false)
	x.Acquire(&o, semaphoresWho(2, 1), 3, 3, false)
	x.Acquire(&o, semaphoresWho(3, 1), 3, 1, false)
	o.Reset()
	x.Abandon(&o, semaphoresWho(2, 1))
	semaphoresExpect(t, &o, semaphoresTell(2, 1, Refused, 2), semaphoresTell(3, 1, OK, 1))
	x.Abandon(&o, semaphoresWho(3, 1)) // served: its answer is on its way
	semaphoresExpect(t, &o)
	x.Acquire(&o, semaphoresWho(4, 1), 3, 3, false)
	x.Destroy(&o)
	semaphoresExpect(t, &o, semaphoresTell(4, 1, Gone, 0))
	x.Release(&o, semaphoresWho(1, 2), 1)
	semaphoresExpect(t, &o, semaphoresTell(1, 2, Stale, 0))
}
