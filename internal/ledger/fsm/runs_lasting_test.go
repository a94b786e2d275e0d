package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

func newStrictLedger(t *testing.T) *runsLedger {
	l := newRoundsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelStrict, 0))
	return l
}

func (l *runsLedger) operateOn(id string, what uint64) proto.Output {
	return l.do(proto.Op{Verb: proto.VerbTaskOperate, A: what, Key: []byte(id)})
}

func (l *runsLedger) sendSignal(id string) {
	l.do(proto.Op{Verb: proto.VerbRunSignal, Key: []byte(id), Val: runlog.AppendSignal(nil, &runlog.Signal{Name: "paid"})})
}

// passAYear lets the archive ask several times whether its runs are still needed.
func (l *runsLedger) passAYear() {
	for range 12 {
		l.pass(30 * day)
	}
}

func TestFailedRuns_StayUntilTheyAreDeleted(t *testing.T) {
	l := newStrictLedger(t)
	l.raise("failed", "order", proto.SubmitGenerated)
	l.raise("failed/1/a/do", "order", proto.SubmitGenerated)
	l.end("failed/1/a/do", taskqueue.OK)
	l.end("failed", taskqueue.Dirty)

	l.raise("ok", "order", 0)
	l.raise("ok/1/handled/do", "order", 0)
	l.end("ok/1/handled/do", taskqueue.Dirty)
	l.end("ok", taskqueue.OK)
	l.raise("with RetainFailed", "brief", 0)
	l.end("with RetainFailed", taskqueue.Dirty)
	l.raise("terminated", "order", 0)
	l.operateOn("terminated", proto.RunTerminate)
	l.others(proto.SubmitGenerated)

	l.cfg.RetainBytes = func() int64 { return 1 }
	l.judge()
	l.passAYear()
	l.wantKnown(true, "failed", "failed/1/a/do")
	l.wantKnown(false, "ok", "ok/1/handled/do", "with RetainFailed", "terminated")
	if answer := l.raise("new", "order", 0); answer.Code != machine.Refused {
		t.Errorf("a full hub answers a new run with %+v", answer)
	}

	l.operateOn("failed", proto.OperatorDelete)
	l.passAYear()
	l.wantKnown(false, "failed", "failed/1/a/do")
	if bytes := l.ArchivedBytes(); bytes > 20 { // the retention of one event
		t.Errorf("%d bytes are left of the archive", bytes)
	}
}

func TestFailedRuns_KeepTheirIDsOnlyWhileTheyStay(t *testing.T) {
	l := newStrictLedger(t)
	l.failAndSupersede()
	l.end("r", taskqueue.OK)
	l.operateOn("r", proto.RunAcknowledge)
	l.others(0)

	l.passAYear()
	l.wantKnown(true, "r", "r/@0", "r/1/pay/do")

	l.operateOn("r/@0", proto.OperatorDelete)
	l.passAYear()
	l.wantKnown(false, "r", "r/@0", "r/1/pay/do")
}

func TestSuperseded_ARetryKeepsTheResultThatItReplaces(t *testing.T) {
	l := newStrictLedger(t)
	l.failAndSupersede()
	l.end("r", taskqueue.OK)
	l.retry("r/@0")
	l.wantLeased(true, "r")

	v, _ := runlog.ParseView(l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte("r/@1")}).Val)
	if v.Outcome != taskqueue.OK || string(v.Report) != "result of r" {
		t.Errorf("the run that had succeeded is kept as %+v", v)
	}
}

func TestUntakenSignals_OutlastTheRetentionAndTheReuseOfTheID(t *testing.T) {
	l := newStrictLedger(t)
	for _, id := range []string{"kept", "reused"} {
		l.raise(id, "brief", 0)
		l.sendSignal(id)
		l.end(id, taskqueue.OK)
	}
	l.raiseOrSignal("reused", "brief", "", "a")
	l.reply("reused", 2)
	l.end("reused", taskqueue.OK)
	l.others(0)

	l.passAYear()
	l.wantKnown(true, "kept", "reused/@0")
	for _, id := range []string{"kept", "reused/@0"} {
		if first := l.operateOn(id, proto.RunAcknowledge); first.Code != machine.OK {
			t.Errorf("the acknowledgement of %s is answered %+v", id, first)
		}
	}

	l.passAYear()
	l.wantKnown(false, "kept", "reused", "reused/@0")
}

func TestLastingRuns_ReplicasAgree(t *testing.T) {
	const snapshots = 9 // little expires here, and each snapshot takes more steps than the one before
	checkReplicasAgree(t, snapshots, newStrictLedger, func(l *runsLedger, rng *rand.Rand) {
		id := fmt.Sprint("run-", rng.IntN(6))
		superseded := runlog.SupersededID(id, rng.Uint64N(4))
		switch rng.IntN(12) {
		case 0, 1:
			l.raiseOrSignal(id, []string{"order", "brief"}[rng.IntN(2)], "", fmt.Sprint(l.sent))
		case 2:
			l.retry([]string{id, superseded}[rng.IntN(2)])
		case 3, 4:
			l.sendSignal(id)
		case 5:
			l.operateOn([]string{id, superseded}[rng.IntN(2)], []uint64{proto.RunAcknowledge, proto.OperatorDelete}[rng.IntN(2)])
		case 6, 7:
			l.end(id, []taskqueue.Outcome{taskqueue.OK, taskqueue.Dirty}[rng.IntN(2)])
		default:
			l.randomStep(rng)
		}
	})
}

// The node that retries a run may have read it before the hand-over.
func TestHandOver_OutlastsLaterNotesAndRefusesARetry(t *testing.T) {
	l := newStrictLedger(t)
	note := func(id, verb string) {
		l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunNote, Key: []byte(id), Val: []byte(verb + "\x00text")})
	}

	for id, want := range map[string]machine.Code{"forked": machine.Refused, "plain": machine.OK} {
		l.raise(id, "order", proto.SubmitGenerated)
		l.end(id, taskqueue.Dirty)
		if id == "forked" {
			note(id, runlog.HandOverVerb)
		}
		for range 100 {
			note(id, "fork")
		}

		if got := l.retry(id); got.Code != want {
			t.Errorf("the retry of run %s is answered %+v, want %v", id, got, want)
		}
	}
}
