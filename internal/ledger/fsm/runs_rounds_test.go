package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// newRoundsLedger returns a runsLedger at proto.LevelWorkflows, whose session knows rounds.
func newRoundsLedger(t *testing.T) *runsLedger {
	l := newRunsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelWorkflows, 0))
	l.offerRounds()
	return l
}

func (l *runsLedger) offerRounds() {
	o := taskqueue.Offer{Slots: 1000, Labels: map[string]string{runlog.RoundsLabel: "1"}}
	l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &o)})
}

// talk appends an entry with an extension.
func (l *runsLedger) talk(id string, e runlog.Entry, talk runlog.EntryTalk) {
	if e.Lease = l.leases[id]; talk.Continues {
		delete(l.leases, id)
	}
	extension := talk.Extension()
	l.do(proto.Op{Verb: proto.VerbRunAppend, B: uint64(len(extension)), Val: runlog.AppendEntry(extension, &e)})
}

func (l *runsLedger) nextRound(id string) {
	l.talk(id, runlog.Entry{Reason: runlog.Suspended}, runlog.EntryTalk{Continues: true, NextInput: []byte("next")})
}

func (l *runsLedger) reply(id string, signal uint64) {
	taken := []uint64{signal}
	l.talk(id, runlog.Entry{Unit: []byte("unit"), TakenSignals: taken}, runlog.EntryTalk{
		Status: []byte("status"), StatusNumber: signal, Received: taken, Replies: []runlog.Reply{{Signal: signal, Report: []byte("reply")}},
	})
}

// ask sends a signal with an ID, and returns the reply if that comes at once.
func (l *runsLedger) ask(id, signalID string) (answer proto.Output, reply string) {
	m := runlog.Message{Name: "add", ID: signalID, Ticket: uint64(l.sent)}
	answer = l.do(proto.Op{Verb: proto.VerbRunSignal, A: proto.SignalMessage, Key: []byte(id), Val: runlog.AppendMessage(nil, &m)})

	outputs := l.log[len(l.log)-1].outputs
	if i := slices.IndexFunc(outputs, func(o proto.Output) bool { return o.Req == 0 && o.Aux == proto.AuxRunReply }); i >= 0 {
		reply = string(outputs[i].Val)
	}
	return answer, reply
}

func (l *runsLedger) raiseOrSignal(id, kind, key, signalID string) proto.Output {
	raising := runlog.Raising{Labels: "by=" + signalID, Signal: string(runlog.AppendMessage(nil, &runlog.Message{Name: "add", ID: signalID}))}
	val := taskqueue.AppendSpec(binenc.AppendBytes(nil, raising.Extension()), &taskqueue.Spec{ID: id, Kind: kind, Key: key, Idempotent: true}, nil, []byte("in"))
	return l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | proto.SubmitRaising | proto.SubmitWatches, Val: val})
}

func TestRounds_AnOlderNodeGetsNoLaterRound(t *testing.T) {
	l := newRunsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelWorkflows, 0))
	l.raise("r", "order", 0)
	l.nextRound("r")
	l.pass(day)
	l.wantLeased(false, "r")

	l.offerRounds()
	l.wantLeased(true, "r")
}

// An older node that forked the run would undo its steps under the keys of round 0.
func TestRounds_AnOlderNodeCannotReadTheJournal(t *testing.T) {
	l := newRoundsLedger(t)
	l.raise("r", "order", 0)
	l.nextRound("r")
	l.end("r", taskqueue.Dirty)

	encoded := l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte("r")}).Val
	v, err := runlog.ParseView(encoded)
	if err != nil || string(v.Journal) != "\x04unit" {
		t.Fatalf("this version reads %q, %v", v.Journal, err)
	}
	if slices.Equal(runlog.AppendView(nil, &v), encoded) {
		t.Error("an older node reads the same")
	}
}

func TestRounds_AnArchivedRunRepliesAndIsRaisedAgain(t *testing.T) {
	l := newRoundsLedger(t)
	l.raiseOrSignal("r", "order", "", "a")
	l.reply("r", 1)
	l.end("r", taskqueue.OK)
	l.others(0)
	if l.executor(proto.RunsExecutor).Queue().Find("r") != nil {
		t.Fatal("the run is not in the archive")
	}

	if _, reply := l.ask("r", "a"); reply != "reply" {
		t.Errorf("the reply to a repeat is %q", reply)
	}
	if answer, _ := l.ask("r", "new"); answer.Code != machine.Refused {
		t.Errorf("a new signal is answered %+v", answer)
	}
	l.raiseOrSignal("r", "order", "", "a")
	l.wantLeased(false, "r")
	l.raiseOrSignal("r", "order", "ann", "b")
	l.wantLeased(true, "r")
}

func TestRounds_ReplicasAgree(t *testing.T) {
	checkReplicasAgree(t, testkit.Sized(30, 300), newRoundsLedger, func(l *runsLedger, rng *rand.Rand) {
		id, signalID := fmt.Sprint("run-", rng.IntN(12)), fmt.Sprint(rng.IntN(20))
		switch rng.IntN(10) {
		case 0:
			l.raiseOrSignal(id, []string{"order", "brief"}[len(id)%2], []string{"", "ann", "bob"}[rng.IntN(3)], signalID)
		case 1:
			l.ask(id, signalID)
		case 2:
			l.reply(id, 1+rng.Uint64N(8))
		case 3:
			l.nextRound(id)
		case 4:
			l.end(id, []taskqueue.Outcome{taskqueue.OK, taskqueue.Dirty}[rng.IntN(2)])
		default:
			l.randomStep(rng)
		}
	})
}
