package runs

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// ackingJournal acknowledges every entry and stores nothing.
type ackingJournal struct{}

func (ackingJournal) Append(_ journal.Entry, then func(error)) { go then(nil) }

// TestEvictionKeepsNewerLease: a durable run that has failed can be leased to the same node again.
// Evicting the finished run must not make the running one unreachable.
func TestEvictionKeepsNewerLease(t *testing.T) {
	g := NewRegistry(&Host{Clock: time.Now})
	begin := func(inv Invocation) *Run {
		r := new(Run)
		if _, err := g.Begin(r, inv); err != nil {
			t.Fatal(err)
		}
		return r
	}

	failure := errors.New("failed")
	first := begin(Invocation{Key: "run", Lease: &journal.Lease{Journal: ackingJournal{}, Epoch: 1}})
	if _, err := g.End(first, nil, failure); !errors.Is(err, failure) {
		t.Fatalf("the first lease ended with %v", err)
	}

	ctx := new(runner.Context)
	begin(Invocation{Key: "run", Ctx: ctx, Lease: &journal.Lease{Journal: ackingJournal{}, Epoch: 2}})
	for range maxFinished {
		if _, err := g.End(begin(Invocation{}), nil, nil); err != nil {
			t.Fatal(err)
		}
	}

	g.Supersede("run")
	if ctx.Err() == nil {
		t.Error("the registry has lost the run of the second lease: it was not stopped")
	}
}
