package fsm

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// numberedOps opens a map and an executor, and has each give a number.
func numberedOps() []proto.Op {
	return []proto.Op{
		{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindMap), Key: []byte("m")},
		{Verb: proto.VerbOpen, Handle: 2, A: uint64(proto.KindExecutor), Key: []byte("x")},
		{Verb: proto.VerbMapStore, Handle: 1, Key: []byte("k")},
		{Verb: proto.VerbTaskSubmit, Handle: 2, Val: taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: "t", Kind: "k"}, nil, nil)},
	}
}

// throughSnapshot returns a state that is restored from a snapshot of w.
func throughSnapshot(t *testing.T, w *world) *world {
	next, stop := w.State.Snapshot()
	defer stop()
	part, last := next(1 << 20)

	restored := newWorld()
	if err := restored.State.Restore(slices.Values([][]byte{part})); err != nil || !last {
		t.Fatal(last, err)
	}
	return restored
}

func TestHistory_NumbersFollowTheClock(t *testing.T) {
	const began, year2500 = numberEra + 1000, 16_725_225_600_000
	for _, c := range []struct {
		level       proto.Level
		began       int64
		least, most uint64
	}{
		{proto.LevelTransactions, began, 1, 1}, // as older replicas count
		{proto.LevelHistory, began, 1000<<numberBits + 1, 1000<<numberBits + 1},
		{proto.LevelHistory, year2500, 1 << 52, 1 << 53},
	} {
		w := newWorld()
		w.Apply(1, proto.AppendCluster(nil, c.level, c.began))
		w.Apply(2, proto.AppendCluster(nil, proto.LevelFirst, 5)) // nothing falls

		for _, w := range []*world{throughSnapshot(t, w), w} {
			w.Apply(3, opening(7))
			w.Apply(4, entry(7, 1, 0, numberedOps()...))
			revision, task := w.names["m"].floor(), w.names["x"].floor()
			if w.Level() != c.level || revision != task || task < c.least || task > c.most {
				t.Errorf("%+v: level %d, revision %d, task %d", c, w.Level(), revision, task)
			}
		}
	}
}

// An older node says no more about its past than which outputs it has.
func TestHistory_UnknownOutputsEndASession(t *testing.T) {
	for level, want := range map[proto.Level]int{proto.LevelTransactions: 1, proto.LevelHistory: 0} {
		w := newWorld()
		w.Apply(1, proto.AppendCluster(nil, level, 0))
		w.Apply(2, opening(7))
		w.Apply(3, entry(7, 1, 9))
		if got := len(w.Sessions()); got != want {
			t.Errorf("level %d: %d sessions, want %d", level, got, want)
		}
	}
}

func TestNeedsSnapshot_UntilOneReplacesTheOldHistory(t *testing.T) {
	expect := func(what string, w *world, want bool) {
		t.Helper()
		if got := w.NeedsSnapshot(); got != want {
			t.Errorf("%s: NeedsSnapshot = %t, want %t", what, got, want)
		}
	}

	w := newWorld()
	w.Apply(1, proto.AppendCluster(nil, proto.MinLevel, 0))
	w.Apply(2, opening(7))
	expect("a log that begins at the lowest level", w, false)

	w = newWorld()
	w.Apply(1, opening(7))
	expect("an old log", w, true)
	w = throughSnapshot(t, w)
	expect("an old snapshot", w, true)
	w.Apply(2, proto.AppendCluster(nil, proto.MinLevel, 0))
	expect("an old snapshot and the new level", w, true)
	expect("the state from a new snapshot", throughSnapshot(t, w), false)
	expect("the state that has written it", w, false)
}
