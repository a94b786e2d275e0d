package fsm

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

func TestRunID_AHandlerKeepsItsKeyAcrossTheUpgrade(t *testing.T) {
	l := newRunsLedger(t)
	offer := func(marks string) {
		o := taskqueue.Offer{Kinds: []string{"order"}, Slots: 10, Labels: map[string]string{taskqueue.MarksLabel: marks}}
		l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &o)})
	}

	// sumAtNextLease takes a run from its owner, who gets it again.
	sumAtNextLease := func(id string) (sum uint64) {
		l.release(id, runlog.Entry{Reason: runlog.Suspended}, runlog.Suspension{})
		for _, o := range l.log[len(l.log)-1].outputs {
			if o.Req == 0 && o.Aux == proto.AuxRunFields {
				sum = runlog.ParseLeaseFields(o.Val).HandlerSum
			}
		}
		return sum
	}

	l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
	offer("1")
	l.raiseWith("at level 11", []byte("desk"))
	l.apply(proto.AppendCluster(nil, proto.LevelStrict, 0))
	offer("")
	l.raiseWith("beside an older owner", []byte("desk"))
	offer("1")
	l.raiseWith("upgraded", []byte("desk"))

	for _, id := range []string{"at level 11", "beside an older owner"} {
		if sum := sumAtNextLease(id); sum != 0 {
			t.Errorf("the run that began %s has the checksum %x", id, sum)
		}
	}

	sum := sumAtNextLease("upgraded")
	l.replicateDuring(100, func() {
		if again := sumAtNextLease("upgraded"); sum == 0 || again != sum {
			t.Fatalf("the checksums of a run: %x, then %x", sum, again)
		}
	})
}
