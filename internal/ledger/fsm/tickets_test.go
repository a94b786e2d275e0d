package fsm

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// newLimitsLedger returns a ledger at proto.LevelWorkflows whose session also has the tickets open.
func newLimitsLedger(t *testing.T) *runsLedger {
	l := newRunsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelWorkflows, 0))
	l.toTickets(proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindExecutor), Key: []byte(proto.LimitsExecutor)})
	return l
}

// toTickets applies an operation to the executor of the tickets, and returns the requests that get leave.
func (l *runsLedger) toTickets(op proto.Op) (leaves []uint64) {
	l.sent++
	op.Handle, op.Req = 2, uint64(l.sent)
	for _, o := range l.apply(entry(7, op.Req, uint64(l.acked), op)) {
		if o.Req == 0 && o.Aux == proto.AuxTicket {
			leaves = append(leaves, o.Num)
		}
	}
	return leaves
}

func (l *runsLedger) declare(g taskqueue.Gate) []uint64 {
	return l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.LimitsDeclare, Val: taskqueue.AppendKindGate(nil, taskqueue.KindGate{Kind: "pay", Gate: g})})
}

func (l *runsLedger) askForTicket(request uint64, t runlog.Ticket) []uint64 {
	t.Kind = "pay"
	return l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketAsk, B: request, Val: runlog.AppendTicket(nil, &t)})
}

func TestTickets_LeaveNeedsADeclaration_AndLapsesWithoutAClaim(t *testing.T) {
	l := newLimitsLedger(t)
	run := l.raise("r", "order", 0).Aux
	if leaves := append(l.askForTicket(1, runlog.Ticket{Name: "a"}), l.askForTicket(2, runlog.Ticket{Name: "b", Run: run})...); leaves != nil {
		t.Errorf("before any limits are known, %v have leave", leaves)
	}
	if leaves := l.declare(taskqueue.Gate{Running: 1}); !slices.Equal(leaves, []uint64{1}) {
		t.Errorf("%v have leave", leaves)
	}

	l.suspend("r", runlog.WaitLimit("pay"))
	l.pass(work.ClaimTimeout - 1)
	l.wantLeased(false, "r")
	l.pass(1)
	l.wantLeased(true, "r")

	// Neither a leave that overtakes the suspension nor a ticket that has lapsed lets the run wait for ever.
	l.suspend("r", runlog.WaitLimit("pay"))
	l.wantLeased(true, "r")
	l.pass(work.ClaimTimeout)
	l.suspend("r", runlog.WaitLimit("pay"))
	l.wantLeased(true, "r")
}

func TestTickets_AFormerOwnerDoesNotLeaveItsRunWaiting(t *testing.T) {
	const blocker, present, former = 1, 2, 3
	waitingRun := func(t *testing.T) (l *runsLedger, run uint64) {
		l = newLimitsLedger(t)
		l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
		l.declare(taskqueue.Gate{Running: 1})
		l.askForTicket(blocker, runlog.Ticket{Claimed: true})

		run = l.raise("r", "order", 0).Aux
		l.suspend("r", runlog.WaitLimit("pay")) // without a ticket it is leased again, under the epoch 2
		l.askForTicket(present, runlog.Ticket{Name: "step", Run: run, Epoch: 2})
		l.suspend("r", runlog.WaitLimit("pay"))
		l.wantLeased(false, "r")
		return l, run
	}

	t.Run("a late request takes nothing", func(t *testing.T) {
		l, run := waitingRun(t)
		l.askForTicket(former, runlog.Ticket{Name: "step", Run: run, Epoch: 1})
		l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketWithdrawn, B: former})
		if leaves := l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketFinished, B: blocker}); !slices.Equal(leaves, []uint64{present}) {
			t.Errorf("%v have leave", leaves)
		}
		l.wantLeased(true, "r")
	})
	t.Run("a late withdrawal wakes the run", func(t *testing.T) {
		l, _ := waitingRun(t)
		l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketWithdrawn, B: present})
		l.wantLeased(true, "r")
	})
}

// An operator who lists the tasks of all executors also lists the tickets, which have no IDs.
func TestTickets_CanBeListed(t *testing.T) {
	l := newLimitsLedger(t)
	l.declare(taskqueue.Gate{Running: 1})
	l.askForTicket(1, runlog.Ticket{Name: "a"})
	l.askForTicket(2, runlog.Ticket{Name: "b"})

	page, _ := l.State.Page(proto.Query{What: proto.QueryTasks, Executor: proto.LimitsExecutor})
	if len(page.Tasks) != 2 || page.Tasks[0].Limit != "Concurrency of pay" || page.Tasks[1].Limit != "" {
		t.Errorf("the tickets are %+v, want one that waits and one that has leave", page.Tasks)
	}
}

func TestTickets_ATryIsAnsweredAtOnce_AndClaimsOnlyWithLeave(t *testing.T) {
	l := newLimitsLedger(t)
	l.declare(taskqueue.Gate{Running: 1})
	try := func(request uint64, task string, wantAnswers ...uint64) {
		t.Helper()
		ticket := runlog.Ticket{Kind: "pay", Name: proto.TaskTicketPrefix + task}
		answers := l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketTry, B: request, Val: runlog.AppendTicket(nil, &ticket)})
		if !slices.Equal(answers, wantAnswers) {
			t.Errorf("the try %d has answers for %v, want %v", request, answers, wantAnswers)
		}
	}

	try(1, "a", 1)
	try(2, "b", 2)
	try(3, "b", 2, 3) // the worker from which it takes the ticket does not wait on

	l.pass(2 * work.ClaimTimeout)
	if g := l.executor(proto.LimitsExecutor).Queue().GateStats()[0]; g.Running != 1 || g.Waiting != 1 {
		t.Errorf("the gate is %+v, want a claimed ticket and one that waits", g)
	}
}

// randomLimitStep does something with runs, tickets, their limits or the time.
func (l *runsLedger) randomLimitStep(rng *rand.Rand) {
	key := []string{"", "a", "b", "c/d"}[rng.IntN(4)]
	gate := taskqueue.Gate{Running: rng.IntN(3) * 8, Rate: float64(rng.IntN(3)) * 12.5, KeyRunning: rng.IntN(3) * 2, KeyRate: float64(rng.IntN(3)) * 1.5}
	leased := ""
	if ids := slices.Sorted(maps.Keys(l.leases)); len(ids) > 0 {
		leased = ids[rng.IntN(len(ids))]
	}
	raise := func(id string) {
		l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns, Val: taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: id, Kind: "order", Key: key, Idempotent: true}, nil, []byte("in"))})
	}
	name, request := strconv.Itoa(rng.IntN(20)), rng.Uint64N(30)

	switch n := rng.IntN(40); {
	case n == 0:
		l.declare(gate)
	case n == 1:
		limits := taskqueue.AppendKindGate(nil, taskqueue.KindGate{Kind: "order", Gate: gate})
		l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1000), B: uint64(len(limits)), Key: runlog.AppendRetention(limits, runlog.Retention{Kind: "order"})})
	case n < 7:
		raise("r" + strconv.FormatInt(l.sent, 10))
	case n < 12:
		l.pass(rng.Int64N(500))
	case n == 15:
		ticket := runlog.Ticket{Kind: "pay", Key: key, Name: proto.TaskTicketPrefix + name}
		l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketTry, B: request, Val: runlog.AppendTicket(nil, &ticket)})
	case n < 16:
		l.askForTicket(request, runlog.Ticket{Name: name, Key: key, Claimed: true, Nested: n == 12})
	case n < 24:
		l.toTickets(proto.Op{Verb: proto.VerbTaskOperate, A: proto.TicketStarted + rng.Uint64N(3), B: request})
	case n == 24:
		l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunUnwind + rng.Uint64N(2), Key: []byte("r" + strconv.FormatInt(l.sent-rng.Int64N(40), 10))})
	case leased == "":
		l.pass(1)
	case n < 27:
		raise(leased + "/1/" + name + "/do")
	case n < 33:
		l.askForTicket(request, runlog.Ticket{Name: leased, Key: key, Run: l.leases[leased].Number})
		l.suspend(leased, runlog.WaitLimit("pay"))
	default:
		l.end(leased, taskqueue.OK)
	}
}

// A replica that starts from a snapshot, which was written while limits were at work, answers as the writer did.
func TestLimits_ReplicasAgree(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))

	var l *runsLedger
	for round := range testkit.Sized(40, 600) {
		if round%5 == 0 {
			l = newLimitsLedger(t)
		}

		replica := l.replicateDuring(100, func() { l.randomLimitStep(rng) })
		for _, name := range []string{proto.RunsExecutor, proto.LimitsExecutor} {
			got, want := replica.executor(name), l.executor(name)
			if !bytes.Equal(got.AppendBinary(nil), want.AppendBinary(nil)) || got.Due() != want.Due() || !slices.Equal(got.Queue().GateStats(), want.Queue().GateStats()) {
				t.Fatalf("%s differs in round %d:\nreplica %+v\nwriter  %+v", name, round, got.Queue().GateStats(), want.Queue().GateStats())
			}
		}
	}
}
