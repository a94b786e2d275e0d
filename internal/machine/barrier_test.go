package machine

import (
	"fmt"
	"slices"
	"testing"
)

func barriersTell(s Session, code Code, num, aux uint64) string {
	return fmt.Sprintf("%d code %d num %d aux %d", s, code, num, aux)
}

func barriersExpect(t *testing.T, o *barriersOut, want ...string) {
	t.Helper()
	var got []string
	for _, e := range o.Effects {
		got = append(got, barriersTell(e.To.Session, e.Code, e.Num, e.Aux))
	}
	o.Reset()
	if !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

func barriersWho(s Session) Who { return Who{Session: s, Req: uint64(s)} }

func TestBarrier_L10_GenerationsAreNumbered(t *testing.T) {
	var x Barrier
	var o barriersOut
	for gen := uint64(1); gen <= 3; gen++ {
		x.Await(&o, barriersWho(2), 2, false)
		barriersExpect(t, &o)
		x.Await(&o, barriersWho(1), 2, false)
		barriersExpect(t, &o, barriersTell(2, OK, gen, 0), barriersTell(1, OK, gen, 1))
	}
	if !x.Idle() || NewBarrier(x.Generation()).Generation() <= x.Generation() {
		t.Errorf("the barrier after %+v does not go on behind it", x)
	}
	x.Await(&o, barriersWho(1), 1, false) // of one party
	barriersExpect(t, &o, barriersTell(1, OK, 4, 0))
}

func TestBarrier_L10_ABrokenBarrierTellsAll(t *testing.T) {
	for _, c := range []struct {
		why     uint64
		present []string
		do      func(*Barrier, *barriersOut)
	}{
		{Abandoned, []string{barriersTell(1, Broken, 1, Abandoned), barriersTell(2, Broken, 1, Abandoned)}, func(x *Barrier, o *barriersOut) { x.Abandon(o, barriersWho(2)) }},
		{Lost, []string{barriersTell(1, Broken, 1, Lost)}, func(x *Barrier, o *barriersOut) { x.Expire(o, 2) }},
	} {
		var x Barrier
		var o barriersOut
		x.Await(&o, barriersWho(1), 3, false)
		x.Await(&o, barriersWho(2), 3, false)
		c.do(&x, &o)
		barriersExpect(t, &o, c.present...)
		x.Await(&o, barriersWho(3), 3, false) // and who comes later
		barriersExpect(t, &o, barriersTell(3, Broken, 1, c.why))
		if x.Idle() {
			t.Error("a broken barrier is idle")
		}
		x.Reset(&o, barriersWho(4))
		barriersExpect(t, &o, barriersTell(4, OK, 2, 0))
		x.Await(&o, barriersWho(1), 1, false)
		barriersExpect(t, &o, barriersTell(1, OK, 2, 0))
	}
}

func TestBarrier_L10_TheLastRunsTheActionFirst(t *testing.T) {
	var x Barrier
	var o barriersOut
	x.Await(&o, barriersWho(1), 2, true)
	x.Await(&o, barriersWho(2), 2, true)
	barriersExpect(t, &o, barriersTell(2, Granted, 1, 1))
	x.Await(&o, barriersWho(3), 2, true) // early: in the next generation
	x.Trip(&o, barriersWho(1), false)    // does not run it
	barriersExpect(t, &o, barriersTell(1, Stale, 1, 0))
	x.Trip(&o, barriersWho(2), false)
	barriersExpect(t, &o, barriersTell(1, OK, 1, 0), barriersTell(2, OK, 1, 1))
	x.Await(&o, barriersWho(4), 2, true)
	barriersExpect(t, &o, barriersTell(4, Granted, 2, 1))
	x.Trip(&o, barriersWho(4), true)
	barriersExpect(t, &o, barriersTell(3, Broken, 2, Failed), barriersTell(4, Broken, 2, Failed))
}

func TestBarrier_L10_ThoseWhoCameEarlyMayCompleteTheNext(t *testing.T) {
	var x Barrier
	var o barriersOut
	for s := Session(1); s <= 5; s++ {
		x.Await(&o, barriersWho(s), 2, s%4 == 2)
	}
	barriersExpect(t, &o, barriersTell(2, Granted, 1, 1))
	x.Trip(&o, barriersWho(2), false)
	barriersExpect(t, &o, barriersTell(1, OK, 1, 0), barriersTell(2, OK, 1, 1), barriersTell(3, OK, 2, 0), barriersTell(4, OK, 2, 1))
	if x.Waiting() != 1 || x.Generation() != 3 {
		t.Errorf("state %+v", x)
	}
}

func TestBarrier_L10_AnActionWhoseRunnerIsLost(t *testing.T) {
	var x Barrier
	var o barriersOut
	x.Await(&o, barriersWho(1), 2, true)
	x.Await(&o, barriersWho(2), 2, true)
	x.Await(&o, barriersWho(3), 2, true)
	o.Reset()
	x.Expire(&o, 2)
	barriersExpect(t, &o, barriersTell(1, Broken, 1, Lost), barriersTell(3, Broken, 1, Lost))
}

func TestBarrier_L10_ResetWhileAnActionRuns(t *testing.T) {
	var x Barrier
	var o barriersOut
	x.Await(&o, barriersWho(1), 2, true)
	x.Await(&o, barriersWho(2), 2, true)
	x.Await(&o, barriersWho(3), 2, true)
	o.Reset()
	x.Reset(&o, barriersWho(4))
	barriersExpect(t, &o, barriersTell(1, Broken, 1, WasReset), barriersTell(2, Broken, 1, WasReset), barriersTell(4, OK, 2, 0))
	x.Trip(&o, barriersWho(2), false)
	barriersExpect(t, &o, barriersTell(2, Stale, 2, 0))
	x.Await(&o, barriersWho(5), 2, false)
	barriersExpect(t, &o, barriersTell(3, OK, 2, 0), barriersTell(5, OK, 2, 1))
}

func TestBarrier_WhatMakesNoSenseChangesNothing(t *testing.T) {
	var x Barrier
	var o barriersOut
	x.Await(&o, barriersWho(1), 0, false)
	barriersExpect(t, &o, barriersTell(1, Invalid, 0, 0))
	x.Await(&o, barriersWho(1), 2, false)
	x.Await(&o, barriersWho(2), 3, false)
	barriersExpect(t, &o, barriersTell(2, Invalid, 2, 0))
	x.Destroy(&o)
	barriersExpect(t, &o, barriersTell(1, Gone, 1, 0))
	if !x.Idle() || x.Generation() != 2 {
		t.Errorf("state %+v", x)
	}
}

// TestBarrier_L24_AThousandTimes goes round with early ones and actions; the model's twin of it is in RandomHistories.
func TestBarrier_L24_AThousandTimes(t *testing.T) {
	var x Barrier
	var o barriersOut
	const parties = 5
	released := map[uint64]uint64{} // by generation: sum of indices
	for i := range uint64(1000 * parties) {
		w := Who{Session: Session(i%parties + 1), Req: i + 1}
		x.Await(&o, w, parties, i%2 == 0)
		for len(o.Effects) > 0 {
			effects := slices.Clone(o.Effects)
			o.Reset()
			for _, e := range effects {
				switch e.Code {
				case Granted:
					x.Trip(&o, e.To, false)
				case OK:
					released[e.Num] += e.Aux
				default:
					t.Fatalf("told %+v", e)
				}
			}
		}
	}
	for gen := uint64(1); gen <= 1000; gen++ {
		if released[gen] != 0+1+2+3+4 {
			t.Errorf("generation %d: indices add up to %d", gen, released[gen])
		}
	}
}
