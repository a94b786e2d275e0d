package runlog

import (
	"reflect"
	"testing"
)

func TestTalk_SurvivesASnapshot(t *testing.T) {
	var r, restored Run
	s, _, _ := r.Signal("add", []byte("1"))
	r.OpenReply(s.Number)
	r.AddRaise(Raise{Signal: s.Number, Input: []byte("reference"), Sum: 8, Version: 2, Key: "ann", Labels: "a=b"})
	r.AddAsker(Asker{Session: 3, Ticket: 4, Signal: s.Number})
	r.Restart(&Raise{Version: 5, Sum: 7})
	r.SetStatus([]byte("busy"), 6)

	if err := restored.Restore(r.AppendBinary(nil)); err != nil || !reflect.DeepEqual(r, restored) {
		t.Errorf("restored %+v, want %+v: %v", restored.readTalk(), r.readTalk(), err)
	}
	if !r.Refers([]byte("reference")) {
		t.Error("the hub would delete the large input of a pending raise")
	}
}

func TestRounds_DoNotGrow(t *testing.T) {
	var r Run
	sizeAfter := func(rounds int) int {
		for range rounds {
			s, _, _ := r.Signal("add", nil)
			r.OpenReply(s.Number)
			taken := []uint64{s.Number}
			if err := r.Append([]byte("unit"), taken, 0); err != nil {
				t.Fatal(err)
			}
			r.NoteTaken(taken, taken)
			r.Continue(0)
		}
		return len(r.AppendBinary(nil)) + len(r.AppendLease(nil))
	}

	const counters = 4 // the round and the last signal's number each grow by two bytes
	if first, last := sizeAfter(1), sizeAfter(1_000_000); last > first+counters {
		t.Errorf("a run has %d bytes after one round, and %d after a million", first, last)
	}
}

func TestRounds_OlderNodesCannotReadTheLease(t *testing.T) {
	var r Run
	r.Continue(0)
	lease := r.AppendLease(nil)

	// The flags, the length of the journal and that of its first unit precede the unit's version.
	const newestReadable = 1
	if version := lease[3]; version <= newestReadable {
		t.Errorf("an older node would run the round: the lease is %x", lease)
	}
	if l, err := ParseLease(lease); err != nil || len(l.Units) != 0 {
		t.Errorf("this version reads %+v, %v", l, err)
	}
}

func TestRounds_ALateDecisionDoesNotReachTheNextRound(t *testing.T) {
	var r Run
	_, _, _ = r.Signal(WaitDecision, []byte("skip"))
	_, _, _ = r.Signal("add", nil)
	r.Continue(0)

	if pending := r.Signals(); len(pending) != 1 || pending[0].Name != "add" {
		t.Errorf("the next round begins with %+v", pending)
	}
}
