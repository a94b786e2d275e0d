package machine

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

func latchesTell(s Session, code Code, num, aux uint64) string {
	return fmt.Sprintf("%d code %d num %d aux %d", s, code, num, aux)
}

func latchesExpect(t *testing.T, o *latchesOut, want ...string) {
	t.Helper()
	var got []string
	for _, e := range o.Effects {
		got = append(got, latchesTell(e.To.Session, e.Code, e.Num, e.Aux))
	}
	o.Reset()
	if !slices.Equal(got, want) {
		t.Errorf("told %q, want %q", got, want)
	}
}

func latchesWho(s Session) Who { return Who{Session: s, Req: uint64(s)} }

func TestLatch_L10_CountsIDsNotCalls(t *testing.T) {
	var x Latch
	var o latchesOut
	x.Wait(&o, latchesWho(9), 2)
	x.CountDown(&o, latchesWho(1), 2, "a")
	x.CountDown(&o, latchesWho(1), 2, "a") // again, after a crash
	x.CountDown(&o, latchesWho(2), 2, "a") // and for another
	latchesExpect(t, &o, latchesTell(1, OK, 1, 1), latchesTell(1, OK, 1, 0), latchesTell(2, OK, 1, 0))
	x.Expire(&o, 1) // what it counted stays
	x.CountDown(&o, latchesWho(2), 2, "b")
	latchesExpect(t, &o, latchesTell(2, OK, 0, 1), latchesTell(9, OK, 0, 0))
	x.CountDown(&o, latchesWho(2), 2, "c")
	x.Wait(&o, latchesWho(3), 2)
	x.Load(&o, latchesWho(4))
	latchesExpect(t, &o, latchesTell(2, OK, 0, 0), latchesTell(3, OK, 0, 0), latchesTell(4, OK, 0, 1))
	if x.Idle() {
		t.Error("an open latch is idle")
	}
}

func TestLatch_OfNoneIsOpen(t *testing.T) {
	var x Latch
	var o latchesOut
	x.Wait(&o, latchesWho(1), 0)
	latchesExpect(t, &o, latchesTell(1, OK, 0, 0))
	x.Wait(&o, latchesWho(1), 1)
	latchesExpect(t, &o, latchesTell(1, Invalid, 0, 0))
}

func TestLatch_AnotherCountChangesNothing(t *testing.T) {
	var x Latch
	var o latchesOut
	x.Wait(&o, latchesWho(1), -1)
	x.CountDown(&o, latchesWho(1), 3, "a")
	x.CountDown(&o, latchesWho(2), 2, "b")
	x.Wait(&o, latchesWho(2), 4)
	x.Load(&o, latchesWho(3))
	latchesExpect(t, &o, latchesTell(1, Invalid, 0, 0), latchesTell(1, OK, 2, 1), latchesTell(2, Invalid, 3, 0), latchesTell(2, Invalid, 3, 0), latchesTell(3, OK, 2, 0))
	x.Wait(&o, latchesWho(1), 3)
	x.Destroy(&o)
	latchesExpect(t, &o, latchesTell(1, Gone, 0, 0))
}

func TestWaitGroup_BelowZeroChangesNothing(t *testing.T) {
	var x WaitGroup
	var o latchesOut
	x.Add(&o, latchesWho(1), 2)
	x.Wait(&o, latchesWho(2))
	x.Add(&o, latchesWho(1), -3)
	x.Add(&o, latchesWho(1), math.MinInt64)
	x.Add(&o, latchesWho(1), math.MaxInt64)
	x.Load(&o, latchesWho(3))
	latchesExpect(t, &o, latchesTell(1, OK, 2, 0), latchesTell(1, Invalid, 2, 0), latchesTell(1, Invalid, 2, 0), latchesTell(1, Invalid, 2, 0), latchesTell(3, OK, 2, 0))
	x.Add(&o, latchesWho(1), -2)
	latchesExpect(t, &o, latchesTell(1, OK, 0, 0), latchesTell(2, OK, 0, 0))
}
