package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

func newSupersedingLedger(t *testing.T) *runsLedger {
	l := newRoundsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
	return l
}

// retry retries an ended run with a journal of one unit.
func (l *runsLedger) retry(id string) proto.Output {
	v, _ := runlog.ParseView(l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte(id)}).Val)
	retrial := runlog.Retrial{Epoch: v.Epoch, Journal: []byte("\x07retried")}
	return l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunRetry, Key: []byte(id), Val: runlog.AppendRetrial(nil, &retrial)})
}

// failAndSupersede has the run "r" fail with a child, and a signal raise the next.
func (l *runsLedger) failAndSupersede() {
	l.raiseOrSignal("r", "order", "", "a")
	l.reply("r", 1)
	l.raise("r/1/pay/do", "brief", 0)
	l.end("r/1/pay/do", taskqueue.OK)
	l.release("r", runlog.Entry{Reason: runlog.Ended, Outcome: taskqueue.Dirty, Summary: []byte("a large value")}, runlog.Suspension{})
	l.raiseOrSignal("r", "order", "", "b")
	l.reply("r", 2)
}

func TestSuperseded_NeedsItsLevel(t *testing.T) {
	l := newRoundsLedger(t)
	l.failAndSupersede()
	l.wantKnown(false, "r/@0")
}

func TestSuperseded_IsKeptWithAllThatItNeeds(t *testing.T) {
	l := newSupersedingLedger(t)
	l.failAndSupersede()
	l.end("r", taskqueue.OK)
	l.others(0)

	l.pass(runlog.DefaultRetainFailed - day)
	l.wantKnown(true, "r", "r/@0", "r/1/pay/do")
	if _, refers := l.Refers(proto.RunsExecutor, "r", "a large value"); !refers {
		t.Error("its large value would be deleted")
	}

	l.pass(3 * day)
	l.pass(day)
	l.wantKnown(false, "r", "r/@0", "r/1/pay/do")
}

func TestSuperseded_ARetryWaitsForItsIDBeyondTheRetention(t *testing.T) {
	l := newSupersedingLedger(t)
	l.failAndSupersede()
	if first, second := l.retry("r/@0"), l.retry("r/@0"); first.Code != machine.OK || second.Code != machine.Refused {
		t.Fatalf("two retries are answered %+v and %+v", first, second)
	}

	l.pass(2 * runlog.DefaultRetainFailed)
	l.wantKnown(true, "r/1/pay/do")
	l.end("r", taskqueue.Dirty)
	l.wantLeased(true, "r")
	l.wantKnown(true, "r/@1")

	// The next round must not repeat the keys of round 1.
	l.nextRound("r")
	l.end("r", taskqueue.Dirty)
	l.raiseOrSignal("r", "order", "", "c")
	l.wantKnown(true, "r/@1", "r/@2")
}

func TestSuperseded_ReplicasAgree(t *testing.T) {
	checkReplicasAgree(t, testkit.Sized(40, 300), newSupersedingLedger, func(l *runsLedger, rng *rand.Rand) {
		id := fmt.Sprint("run-", rng.IntN(6))
		switch rng.IntN(10) {
		case 0, 1:
			l.raiseOrSignal(id, []string{"order", "brief"}[len(id)%2], []string{"", "ann"}[rng.IntN(2)], fmt.Sprint(l.sent))
		case 2, 3:
			l.retry(runlog.SupersededID(id, rng.Uint64N(4)))
		case 4:
			l.nextRound(id)
		case 5, 6:
			l.end(id, []taskqueue.Outcome{taskqueue.OK, taskqueue.Dirty, taskqueue.Dirty}[rng.IntN(3)])
		default:
			l.randomStep(rng)
		}
	})
}
