package runlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

func TestRun_LeaseBringsTheJournalAndWhatIsNotTaken(t *testing.T) {
	var r runlog.Run
	for _, name := range []string{"go", "stop", "go"} {
		if _, wake, err := r.Signal(name, []byte(name)); err != nil || wake {
			t.Fatal(wake, err)
		}
	}
	for _, u := range []string{"one", "two"} {
		if err := r.Append([]byte(u), nil, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Append(nil, []uint64{1}, 0); err != nil {
		t.Fatal(err)
	}
	r.Cancel()
	l, err := runlog.ParseLease(r.AppendLease(nil))
	want := runlog.Lease{
		Cancelled: true, Units: [][]byte{[]byte("one"), []byte("two")},
		Signals: []runlog.Signal{{Number: 2, Name: "stop", Value: []byte("stop")}, {Number: 3, Name: "go", Value: []byte("go")}},
	}
	if err != nil || !reflect.DeepEqual(l, want) {
		t.Fatalf("%+v, %v; not %+v", l, err, want)
	}
}

func TestRun_SignalWakesWhoWaitsForIt(t *testing.T) {
	var r runlog.Run
	if r.Suspend([]string{"a", "b"}, false) {
		t.Fatal("ready without a signal")
	}
	if _, wake, _ := r.Signal("c", nil); wake {
		t.Error("woken by another signal")
	}
	if _, wake, _ := r.Signal("b", nil); !wake {
		t.Error("not woken")
	}
	if _, wake, _ := r.Signal("b", nil); wake {
		t.Error("woken twice")
	}
	if !r.Suspend([]string{"b"}, false) {
		t.Error("the signal is there, and it waits all the same")
	}
	if err := r.Append(nil, []uint64{2, 3}, 0); err != nil {
		t.Fatal(err)
	}
	if r.Suspend([]string{"b"}, false) {
		t.Error("ready for a signal that was taken")
	}
	if r.Suspend(nil, false) {
		t.Error("ready before its time")
	}
	if _, wake, _ := r.Signal("b", nil); wake {
		t.Error("woken by what it waited for before")
	}
	r.Cancel()
	if !r.Suspend(nil, false) {
		t.Error("a cancelled run rests")
	}
}

func TestRun_PanicsInARowPark(t *testing.T) {
	var r runlog.Run
	twice := func() {
		t.Helper()
		for range 2 {
			if r.Panicked() {
				t.Fatal("parked too early")
			}
		}
	}
	twice()
	if err := r.Append([]byte("u"), nil, 0); err != nil {
		t.Fatal(err)
	}
	if twice(); !r.Panicked() {
		t.Error("want the third in a row")
	}
}

func TestRun_Bounds(t *testing.T) {
	var r runlog.Run
	if err := r.Append(make([]byte, runlog.MaxJournal+1), nil, 0); !errors.Is(err, taskqueue.ErrJournalFull) || !strings.Contains(err.Error(), fmt.Sprint(runlog.MaxJournal>>20, " MiB")) {
		t.Error(err)
	}
	for range runlog.MaxSignals {
		if _, _, err := r.Signal("s", nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := r.Signal("s", nil); !errors.Is(err, taskqueue.ErrTooManySignals) {
		t.Error(err)
	}
}

func TestRun_Snapshot(t *testing.T) {
	var r runlog.Run
	states := []func(){
		func() {},
		func() { _ = r.Append([]byte("unit"), nil, 0) },
		func() { _, _, _ = r.Signal("s", []byte("v")) },
		func() { r.Suspend([]string{"x", "y"}, false) },
		func() { r.Panicked() },
		func() { r.Cancel(); r.Adopt() },
		func() { r.Begin(1<<63 | 5) },
		func() { r.SetRaisedVersion(300) },
		func() { r.Note(runlog.Note{At: 5, Verb: "cancel", Node: "n", By: "anna", Text: "why"}, false) },
		func() { r.End([]byte("summary"), []byte("in"), true) },
		func() { r.Unwind() },
	}
	for i, f := range states {
		f()
		b := r.AppendBinary(nil)
		var o runlog.Run
		if err := o.Restore(b); err != nil {
			t.Fatal(i, err)
		}
		if !reflect.DeepEqual(r, o) || !bytes.Equal(o.AppendBinary(nil), b) {
			t.Errorf("%d: %+v, not %+v", i, o, r)
		}
	}
}

func entries() []runlog.Entry {
	l := taskqueue.Lease{Number: 7, Epoch: 3}
	return []runlog.Entry{
		{Lease: l, Unit: []byte("unit"), TakenSignals: []uint64{1, 300}},
		{Lease: l, Unit: []byte{}, Reason: runlog.Suspended, WakeIn: 5000, Signals: []string{"a", "b"}},
		{Lease: l, Unit: []byte{}, Reason: runlog.Suspended},
		{Lease: l, Unit: []byte("u"), Reason: runlog.Parked, Text: "waiting for version"},
		{Lease: l, Unit: []byte{}, Reason: runlog.Panicked, Text: "boom"},
		{Lease: l, Unit: []byte("u"), Reason: runlog.Ended, Outcome: taskqueue.OK, Report: []byte("r"), Summary: []byte("{}"), Keep: true},
		{Lease: l, Unit: []byte("u"), Reason: runlog.Ended, Outcome: taskqueue.Dirty, Report: []byte("r"), Summary: []byte("{}"), State: "rolled back"},
		{Lease: l, Unit: []byte("u"), Stuck: "pay"},
	}
}

func TestEntry(t *testing.T) {
	for _, e := range entries() {
		got, err := runlog.ParseEntry(runlog.AppendEntry(nil, &e))
		if err != nil || !reflect.DeepEqual(got, e) {
			t.Errorf("%+v, %v; not %+v", got, err, e)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, e := range entries() {
		f.Add(runlog.AppendEntry(nil, &e))
	}
	var r runlog.Run
	_ = r.Append([]byte("unit"), nil, 0)
	_, _, _ = r.Signal("s", []byte("v"))
	f.Add(r.AppendLease(nil))
	f.Add(r.AppendBinary(nil))
	r.Note(runlog.Note{At: 5, Verb: "cancel", By: "anna"}, false)
	f.Add(r.AppendBinary(nil))
	f.Add(append([]byte{extendedFlag, 0, 3, 99, 1, 7}, r.AppendBinary(nil)[2:]...)) // with an unknown field
	f.Fuzz(func(t *testing.T, b []byte) {
		if e, err := runlog.ParseEntry(b); err == nil {
			if !bytes.Equal(runlog.AppendEntry(nil, &e), b) {
				t.Errorf("entry %x reads as %+v", b, e)
			}
		}
		_, _ = runlog.ParseLease(b)
		_, _ = runlog.ParseSignal(b)
		var r runlog.Run
		if r.Restore(b) == nil && !bytes.Equal(withoutExtension(r.AppendBinary(nil)), withoutExtension(b)) {
			t.Errorf("state %x is written otherwise", b)
		}
	})
}

// extendedFlag, in the first byte of a state, says that an extension follows the second.
const extendedFlag = 1 << 5

// withoutExtension returns a valid state without its extension, whose unknown fields Restore skips.
func withoutExtension(state []byte) []byte {
	if state[0]&extendedFlag == 0 {
		return state
	}
	rest := binenc.NewReader(state[2:])
	rest.Bytes()
	return append([]byte{state[0] &^ extendedFlag, state[1]}, rest.Rest()...)
}

// Entries of older logs ask for no reserve, and are refused as they were then.
func TestRun_Reserve(t *testing.T) {
	var r runlog.Run
	r.Cancel()
	for i, e := range []struct {
		size    int
		reserve uint64
		want    error
	}{
		{runlog.MaxJournal, 0, nil},
		{1, 0, taskqueue.ErrJournalFull},
		{0, 0, taskqueue.ErrJournalFull},
		{0, runlog.Reserve, nil},
		{runlog.Reserve - 4, runlog.Reserve, nil},
		{1, runlog.Reserve, taskqueue.ErrJournalFull},
		{0, runlog.Reserve, nil},
		{0, 0, nil},
	} {
		if err := r.Append(make([]byte, e.size), nil, e.reserve); !errors.Is(err, e.want) {
			t.Errorf("entry %d: %v, want %v", i, err, e.want)
		}
	}
}
