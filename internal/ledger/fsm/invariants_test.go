package fsm

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/membership/members"
)

func TestInvariants_FindARunThatNothingWillWake(t *testing.T) {
	for want, plant := range map[string]func(l *runsLedger){
		// The rules below proto.LevelChecks end a withdrawn ticket without waking its run.
		"no ticket": func(l *runsLedger) {
			l.declare(taskqueue.Gate{Running: 1})
			l.askForTicket(1, runlog.Ticket{Claimed: true})
			l.askForTicket(2, runlog.Ticket{Name: "step", Run: l.leases["r"].Number})
			l.suspend("r", runlog.WaitLimit("pay"))
			l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketWithdrawn, B: 2})
			l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
		},

		// The owner forgets to name the child.
		"no open child": func(l *runsLedger) {
			l.raise("r/1/pay/do", "order", 0)
			l.suspend("r", runlog.WaitChild)
		},

		// The executor is not told of a new member.
		"the worker is there": func(l *runsLedger) {
			l.suspend("r", runlog.WaitWorker("pay", nil))
			member := members.Member{Name: "w", Life: 1, State: members.Alive, Kinds: []string{"pay"}}
			l.roster.Apply(&members.Decisions{Changes: []members.Changed{{Version: 1, Member: member}}})
			l.pass(1)
		},
	} {
		t.Run(want, func(t *testing.T) {
			l := newLimitsLedger(t)
			var found error
			l.cfg.Violated = func(err error) { found = err }
			l.raise("r", "order", 0)

			if plant(l); found == nil || !strings.Contains(found.Error(), want) {
				t.Errorf("the check has found %v", found)
			}
		})
	}
}
