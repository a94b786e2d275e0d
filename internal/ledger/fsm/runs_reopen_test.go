package fsm

import (
	"testing"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A run that no node can take must not hold up the others, nor start beside one of them when a node can.
func TestRate_ARunWithoutItsLeaseHoldsNoShare(t *testing.T) {
	offerKeys := func(l *runsLedger, keys ...byte) {
		l.offerKeys(keys...)
		l.executor(proto.RunsExecutor).Queue().DeclareGate(7, "order", taskqueue.Gate{Rate: 1})
	}

	for name, loseLease := range map[string]func(l *runsLedger){
		"revoked": func(l *runsLedger) {
			l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsNeedKey, Key: []byte("sealed"), Val: []byte(sealed.KeyOf(sealedWith('b')))})
		},
		"given back": func(l *runsLedger) {
			offerKeys(l)
			l.talk("sealed", runlog.Entry{Reason: runlog.Suspended}, runlog.EntryTalk{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newRoundsLedger(t)
			wantLeased := func(id string, want bool) {
				t.Helper()
				if state := l.executor(proto.RunsExecutor).Queue().Find(id).State; state == taskqueue.Leased != want {
					t.Fatalf("after %d ms the run %q is %v", l.now, id, state)
				}
			}

			offerKeys(l, 'a')
			l.raiseWith("sealed", sealedWith('a'))
			l.raiseWith("plain", nil)
			wantLeased("sealed", true)
			loseLease(l)

			l.pass(1000) // its handler may have been called
			wantLeased("plain", false)
			l.pass(1)
			wantLeased("plain", true)
			l.end("plain", taskqueue.OK)

			offerKeys(l, 'a', 'b')
			wantLeased("sealed", false)
			l.pass(1001)
			wantLeased("sealed", true)
		})
	}
}

func TestRate_ARunThatContinuesHasStarted(t *testing.T) {
	l := newRoundsLedger(t)
	queue := l.executor(proto.RunsExecutor).Queue()
	queue.DeclareGate(7, "order", taskqueue.Gate{Rate: 1})
	l.raise("first", "order", 0)
	l.raise("second", "order", 0)

	l.nextRound("first")
	l.pass(1001)
	if state := queue.Find("second").State; state != taskqueue.Leased {
		t.Errorf("the second run is %v", state)
	}
}
