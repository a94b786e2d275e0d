package fsm

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

func TestNotifyGone_VisitsOnlyTheOpeners(t *testing.T) {
	w := newWorld()
	for _, id := range []machine.Session{3, 1, 4, 2} {
		w.Apply(1, opening(id))
		w.Apply(1, entry(id, 1, 0, proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindCounter), Key: []byte("x")}))
	}

	c := call{State: w.State, obj: w.names["x"]}
	c.notifyGone()
	var notified []machine.Session
	for _, e := range c.effects.Effects {
		notified = append(notified, e.To.Session)
	}
	if !slices.Equal(notified, []machine.Session{1, 2, 3, 4}) {
		t.Errorf("notified %v", notified)
	}

	allocations := func() float64 {
		return testing.AllocsPerRun(10, func() { c.effects.Effects = c.effects.Effects[:0]; c.notifyGone() })
	}
	few := allocations()
	for id := range machine.Session(1000) {
		w.Apply(1, opening(5+id))
	}
	if many := allocations(); many > few {
		t.Errorf("%v allocations beside other sessions, and %v without them", many, few)
	}
}
