package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// sealedWith returns what the ledger takes for a value with the key of a letter.
func sealedWith(key byte) []byte {
	return []byte(sealed.Magic + strings.Repeat(string(key), sealed.Overhead))
}

func (l *runsLedger) offerKeys(keys ...byte) {
	o := taskqueue.Offer{Slots: 1000, Labels: map[string]string{runlog.RoundsLabel: "1", sealed.None.Label(): ""}}
	for _, key := range keys {
		o.Labels[sealed.KeyOf(sealedWith(key)).Label()] = ""
	}
	l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &o)})
}

func (l *runsLedger) raiseWith(id string, input []byte) {
	spec := taskqueue.Spec{ID: id, Kind: "order", Idempotent: true, Labels: sealed.WithKeys("", sealed.KeyOf(input))}
	l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns, Val: taskqueue.AppendSpec(nil, &spec, nil, input)})
}

// reseal moves a run to the key of a value, as its owner if it has one.
func (l *runsLedger) reseal(id string, value []byte) (done bool) {
	answer := l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte(id)})
	v, err := runlog.ParseView(answer.Val)
	if err != nil {
		return false
	}
	v.ReadTalk(runlog.ViewExtension(answer.Key))
	v.ReadKeys(runlog.ViewExtension(answer.Key))

	s := runlog.Resealing{
		Before: runlog.Fingerprint(v.Input, v.Journal, v.Status, v.Sum), Key: sealed.KeyOf(value), Sum: v.Sum + 1, Input: value, Journal: v.Journal,
		Texts: []runlog.ResealedText{{Old: "why", New: "why, sealed"}},
	}
	if v.State == taskqueue.Leased {
		s.Epoch = v.Epoch
	}
	return l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsReseal, Key: []byte(id), Val: runlog.AppendResealing(nil, &s)}).Code == machine.OK
}

func TestKeys_ReplicasAgree(t *testing.T) {
	resealed := 0
	checkReplicasAgree(t, testkit.Sized(10, 200), newRoundsLedger, func(l *runsLedger, rng *rand.Rand) {
		id := fmt.Sprint("run-", rng.IntN(12)) + []string{"", "", "/1/a/do"}[rng.IntN(3)]
		value := [][]byte{nil, sealedWith('a'), sealedWith('b')}[rng.IntN(3)]
		switch rng.IntN(13) {
		case 0, 1:
			l.raiseWith(id, value)
		case 2:
			l.offerKeys([][]byte{nil, {'a'}, {'a', 'b'}, {'a', 'b'}}[rng.IntN(4)]...)
		case 3, 4:
			if l.reseal(id, value) {
				resealed++
			}
		case 5:
			m := runlog.Message{Name: "add", ID: fmt.Sprint(l.sent), Value: value}
			signal := l.do(proto.Op{Verb: proto.VerbRunSignal, A: proto.SignalMessage, Key: []byte(id), Val: runlog.AppendMessage(nil, &m)}).Num
			l.talk(id, runlog.Entry{}, runlog.EntryTalk{Replies: []runlog.Reply{{Signal: signal, Report: value}}})
		case 6:
			l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsNeedKey, Key: []byte(id), Val: []byte(sealed.KeyOf(value))})
		case 7:
			l.suspend(id, "add")
		case 8:
			l.release(id, runlog.Entry{Reason: runlog.Parked, Text: "why"}, runlog.Suspension{})
		case 9:
			l.do(proto.Op{Verb: proto.VerbTaskOperate, A: []uint64{proto.RunAdopt, proto.RunUnwind}[rng.IntN(2)], Key: []byte(id)})
		case 10, 11:
			l.end(id, taskqueue.OK)
		case 12:
			l.pass(rng.Int64N(day / 20))
			if rng.IntN(4) == 0 {
				l.others(0)
			}
		}
	})

	if resealed == 0 {
		t.Error("no run was sealed anew")
	}
}

// The archive, like a snapshot, does not tell an empty input from none.
func TestArchive_ARunWithAnEmptyInputIsUnwoundWithIt(t *testing.T) {
	l := newRunsLedger(t)
	l.raiseWith("r", nil)
	l.end("r", taskqueue.OK)
	l.others(0)

	l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunUnwind, Key: []byte("r")})
	outputs := l.log[len(l.log)-1].outputs
	lease := outputs[slices.IndexFunc(outputs, func(o proto.Output) bool { return o.Req == 0 && taskqueue.Code(o.Aux) == taskqueue.StartTask })]
	if g, err := taskqueue.ParseGrant(lease.Num, lease.Val); err != nil || len(g.Input) > 0 {
		t.Errorf("the lease has the input %q, %v", g.Input, err)
	}

	l.end("r", taskqueue.OK)
	v, err := runlog.ParseView(l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadRun, Key: []byte("r")}).Val)
	if err != nil || len(v.Input) > 0 {
		t.Errorf("after its second end the run has the input %q, %v", v.Input, err)
	}
}
