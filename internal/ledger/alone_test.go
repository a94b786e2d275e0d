package ledger_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// The tokens of a process that is alone begin at its clock. If they began at 1 after each restart, a store that remembers the highest token
// would refuse them for a long time.
func TestAlone_L1_TokensGrowOverRestarts(t *testing.T) {
	before := uint64(time.Now().UnixMilli()) << proto.TokenBits
	c := ledger.NewAlone()
	defer c.Close()
	last := before - 1
	for round := range 3 {
		for o, op := range map[*ledger.Object]proto.Op{
			c.Object(proto.KindSemaphore, "s", 9, nil):                   {Verb: proto.VerbSemaphoreAcquire, A: 1},
			c.Object(proto.KindElection, fmt.Sprint("e", round), 0, nil): {Verb: proto.VerbElectionCampaign, Key: []byte("a")},
		} {
			a, err := o.Wait(t.Context(), op)
			if err != nil || a.Aux <= last {
				t.Errorf("%s: %+v, %v, and the token before it was %d", o.Name(), a, err, last)
			}
			last = a.Aux
		}
	}
}

// closingReceiver closes the client while it handles an output.
type closingReceiver struct {
	c             *ledger.Client
	outputs, lost int
}

func (r *closingReceiver) Output(*proto.Output) bool {
	r.outputs++
	r.c.Close()
	return true
}

func (r *closingReceiver) Lost() { r.lost++ }

// A receiver that gets its answer while the client is closed is not notified of a loss as well.
func TestAlone_AnsweredOrLost(t *testing.T) {
	c := ledger.NewAlone()
	o := c.Object(proto.KindSemaphore, "s", 9, nil)
	of, err := o.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r := &closingReceiver{c: c}
	if _, err := o.Start(of, r, proto.Op{Verb: proto.VerbSemaphoreAcquire, A: 1}); err != nil {
		t.Fatal(err)
	}
	if r.outputs != 1 || r.lost != 0 {
		t.Errorf("%d outputs, and %d notices of a loss", r.outputs, r.lost)
	}
}

// slowReceiver handles an output when the channel is closed.
type slowReceiver chan struct{}

func (r slowReceiver) Output(*proto.Output) bool {
	<-r
	return true
}

func (slowReceiver) Lost() {}

// An operation returns before its output is delivered if another goroutine is delivering.
func TestAlone_AwaitOutputs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ledger.NewAlone()
		defer c.Close()
		o := c.Object(proto.KindCounter, "n", 0, nil)
		session, err := o.Open(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		start := func(r ledger.Receiver) {
			if _, err := o.Start(session, r, add(1)); err != nil {
				t.Error(err)
			}
		}

		first, second := make(slowReceiver), make(slowReceiver)
		go start(first)
		synctest.Wait()
		start(second)

		for _, r := range []slowReceiver{first, second} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if c.AwaitOutputs(ctx) {
				t.Error("it has not waited for an output")
			}
			cancel()
			time.AfterFunc(time.Millisecond, func() { close(r) })
		}
		if !c.AwaitOutputs(t.Context()) {
			t.Error("it has given up")
		}
	})
}
