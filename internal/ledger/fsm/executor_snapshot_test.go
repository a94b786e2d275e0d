package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestSnapshot_WhileRunsGoOn: the journals and signals of runs are written as they were when the snapshot began, while they are
// raised, go on and end.
func TestSnapshot_WhileRunsGoOn(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 5))
	c := newCrew(t, 7, 8)
	compareDigests(t, c.State)
	c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1000)})
	var (
		leases []taskqueue.Lease
		then   []byte
		parts  [][]byte
		more   func(int) ([]byte, bool)
		stop   func()
	)
	snapshots := 0
	for i := range 1500 {
		switch n := r.IntN(10); {
		case n < 4 || len(leases) == 0:
			c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns, Val: spec(fmt.Sprint("r", i))})
			for _, o := range c.hear(8) {
				if o.Req != 0 || o.Code != machine.Message || taskqueue.Code(o.Aux) != taskqueue.StartTask {
					continue
				}
				g, err := taskqueue.ParseGrant(o.Num, o.Val)
				if err != nil {
					t.Fatal(err)
				}
				leases = append(leases, g.Lease)
			}
		case n < 7:
			c.entry(8, runlog.Entry{Lease: leases[r.IntN(len(leases))], Unit: fmt.Append(nil, "unit ", i)})
		case n < 9:
			c.do(7, proto.Op{Verb: proto.VerbRunSignal, Key: fmt.Append(nil, "r", r.IntN(i)), Val: runlog.AppendSignal(nil, &runlog.Signal{Name: "go", Value: fmt.Append(nil, i)})})
		default:
			at := r.IntN(len(leases))
			c.entry(8, runlog.Entry{Lease: leases[at], Reason: runlog.Ended, Outcome: taskqueue.OK, Report: []byte("out"), Summary: []byte("{}")})
			leases = slices.Delete(leases, at, at+1)
		}

		if then == nil && r.IntN(10) == 0 {
			then, parts = c.whole(), nil
			more, stop = c.State.Snapshot()
		}
		if then == nil {
			continue
		}
		part, last := more(1 + r.IntN(2000))
		if parts = append(parts, bytes.Clone(part)); !last {
			continue
		}
		stop()
		o := New(Config{})
		if err := o.Restore(slices.Values(parts)); err != nil {
			t.Fatalf("seed %d entry %d: %v", seed, i, err)
		}
		if !bytes.Equal(o.whole(), then) {
			t.Fatalf("seed %d entry %d: the snapshot is another state", seed, i)
		}
		then = nil
		snapshots++
	}
	if snapshots < 5 {
		t.Errorf("only %d snapshots were complete", snapshots)
	}
}
