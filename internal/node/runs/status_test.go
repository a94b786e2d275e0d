package runs

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A run that wakes a thousand times must not send the status from before its first wait a thousand times.
func TestStatus_AReplayDoesNotSendItAgain(t *testing.T) {
	for name, c := range map[string]struct {
		later journal.Record // what the journal has after the call
		sent  uint64         // the number of the ledger's status
		again bool
	}{
		"before a sleep":            {journal.Record{Kind: journal.Slept, Until: 1}, 1, false},
		"before a signal":           {journal.Record{Kind: journal.Value, Name: journal.SignalValue + "go"}, 1, false},
		"before a plan":             {journal.Record{Kind: journal.Planned, Shape: &journal.Plan{Name: "1", Steps: []journal.Step{{Name: "a", Kind: "a"}}}}, 1, false},
		"beyond the journal":        {journal.Record{Kind: journal.Value, Name: "began"}, 1, true},
		"a handler that lost calls": {journal.Record{Kind: journal.Slept, Until: 1}, 2, true},
	} {
		var u journal.Unit
		u.Add(&c.later)
		past, err := journal.Read([][]byte{u.Bytes(1)})
		if err != nil {
			t.Fatal(err)
		}

		r := &Run{host: &Host{Clock: time.Now}}
		r.durable = &durableState{Lease: journal.Lease{StatusNumber: c.sent}, run: r, past: past}
		r.SetStatus([]byte("status"))
		r.durable.catchUp()
		if again := r.durable.takeTalk() != nil; again != c.again {
			t.Errorf("%s: the status is sent again: %t", name, again)
		}
	}
}
