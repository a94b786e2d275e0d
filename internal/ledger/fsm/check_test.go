package fsm

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// checkedPair is a writer and a standby, each with the session 7.
type checkedPair struct {
	writer, standby *State
	checks          uint64
}

func newCheckedPair() *checkedPair {
	p := &checkedPair{writer: New(Config{Compared: true}), standby: New(Config{Compared: true})}
	p.writer.Lead(1)
	for _, s := range []*State{p.writer, p.standby} {
		s.JoinChecks(testRelease)
		s.Apply(1, proto.AppendCluster(nil, proto.LevelChecks, 0))
		s.Apply(1, opening(7))
	}
	return p
}

func (p *checkedPair) apply(entry []byte) {
	p.writer.Apply(1, entry)
	p.standby.Apply(1, entry)
}

func (p *checkedPair) do(ops ...proto.Op) {
	p.writer.applyNext(1, 7, ops...)
	p.standby.applyNext(1, 7, ops...)
}

// logCheck applies both entries of a check. The standby has not worked on its digest by then.
func (p *checkedPair) logCheck() {
	p.checks++
	p.apply(proto.AppendCheck(nil, &proto.Check{Release: testRelease, ID: p.checks}))
	for p.writer.StepCheck() {
	}
	p.apply(p.writer.CheckResult(p.checks))
}

func (p *checkedPair) check() error {
	p.logCheck()
	return p.standby.Difference(true)
}

// A divergence makes the standby apply one operation with another argument. The object has the handle 1.
type divergence struct {
	name  string // empty: any
	param uint64
	setup []proto.Op
	op    func(n uint64) proto.Op // adds an element; n and n+1 must give elements of one size
}

func number(n uint64) []byte { return fmt.Appendf(nil, "%d", 1000+n) }

var divergences = [proto.KindEnd]divergence{
	proto.KindLock: {param: 1, op: func(n uint64) proto.Op {
		return proto.EncodeLockOp(machine.LockOp{Verb: machine.DoWant, Mode: machine.Mode(1 + n%2)})
	}},
	proto.KindSemaphore: {param: 9, op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbSemaphoreAcquire, Req: 1, A: n} }},
	proto.KindBarrier:   {param: 9, op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbBarrierAwait, Req: n} }},
	proto.KindLatch:     {param: 9, op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbLatchCountDown, Key: number(n)} }},
	proto.KindWaitGroup: {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbWaitGroupAdd, A: n} }},
	proto.KindCounter:   {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbCounterAdd, A: n} }},
	proto.KindMap:       {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbMapStore, Key: number(n), Val: []byte("v")} }},
	proto.KindQueue:     {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbQueuePut, Val: number(n)} }},
	proto.KindTopic:     {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbTopicSubscribe, Req: n} }},
	proto.KindElection:  {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbElectionCampaign, Req: 1, Key: number(n)} }},
	proto.KindExecutor:  {op: func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbTaskSubmit, Val: spec(string(number(n)))} }},
	proto.KindProgram: {
		name:  proto.ProgramPrefix + "p",
		setup: []proto.Op{{Verb: proto.VerbProgramAttach, Key: []byte("build")}},
		op: func(n uint64) proto.Op {
			change := protocol.Writer{protocol.StorePut}
			change.Text("key")
			change.Bytes(number(n))
			return proto.Op{Verb: proto.VerbProgramStore, A: 1, Val: change}
		},
	},
	proto.KindSpace: {op: func(n uint64) proto.Op {
		return proto.Op{Verb: proto.VerbSpaceWrite, Val: tuples.AppendRecord(nil, &tuples.Record{Data: number(n)})}
	}},
	proto.KindTransactions: {
		name:  proto.TransactionsName,
		setup: []proto.Op{open(2, "map", proto.KindMap, 0)},
		op: func(n uint64) proto.Op {
			return proto.Op{Verb: proto.VerbAwaitChange, Req: 1, Val: proto.AppendOp(nil, &proto.Op{Verb: proto.IfMapRevision, Handle: 2, Key: number(n)})}
		},
	},
}

func withHandle(op proto.Op) proto.Op {
	op.Handle = max(op.Handle, 1)
	return op
}

// plant gives an object so many equal elements, and one that differs. It reports false if the kind has no large form.
func (d *divergence) plant(t *testing.T, p *checkedPair, kind proto.Kind, equal uint64) bool {
	t.Helper()
	name := cmp.Or(d.name, "x")
	p.do(open(1, name, kind, d.param))
	large, isFreezable := p.writer.names[name].stateMachine.(freezable)
	if equal > 0 && !isFreezable {
		return false
	}

	for _, op := range d.setup {
		p.do(withHandle(op))
	}
	for n := range equal {
		p.do(withHandle(d.op(10 + n)))
	}
	if equal > 0 && large.elements() <= maxWhole {
		t.Fatal("the object is not written in parts")
	}
	if err := p.check(); err != nil {
		t.Fatal("a false alarm:", err)
	}

	p.writer.applyNext(1, 7, withHandle(d.op(1)))
	p.standby.applyNext(1, 7, withHandle(d.op(2)))
	return true
}

func TestCheck_NamesADivergenceInEachKind(t *testing.T) {
	for kind := proto.Kind(1); kind < proto.KindEnd; kind++ {
		t.Run(kind.String(), func(t *testing.T) {
			d := &divergences[kind]
			if d.op == nil {
				t.Fatal("add the kind to divergences")
			}

			for _, equal := range []uint64{0, 3 * maxWhole} {
				p := newCheckedPair()
				if !d.plant(t, p, kind, equal) {
					continue
				}
				if err := p.check(); err == nil || !strings.Contains(err.Error(), sectionName(int(kind))) {
					t.Errorf("beside %d equal elements: %v", equal, err)
				}
			}
		})
	}
}

func TestCheck_NamesOtherDivergences(t *testing.T) {
	put := func(n uint64) proto.Op { return proto.Op{Verb: proto.VerbQueuePut, Handle: 1, Val: number(n)} }
	for name, tc := range map[string]struct {
		section int
		diverge func(s *State, n uint64)
	}{
		"the order of a queue": {int(proto.KindQueue), func(s *State, n uint64) {
			for range maxWhole {
				s.applyNext(1, 7, put(n), put(3-n))
			}
		}},
		"an output whose cause is gone": {sectionOutputs, func(s *State, n uint64) {
			s.applyNext(1, 7, put(n), proto.Op{Verb: proto.VerbQueueTake, Handle: 1, Req: 1, A: 1})
		}},
		"a session": {sectionSessions, func(s *State, n uint64) { s.sessions[7].ttl = n }},
		"a token":   {sectionCluster, func(s *State, n uint64) { s.token = n }},
		"an archived task": {int(proto.KindExecutor), func(s *State, n uint64) {
			limits := taskqueue.AppendLimits(nil, &taskqueue.Limits{Retain: day, MaxRetained: 1})
			s.applyNext(1, 7, open(2, "tasks", proto.KindExecutor, 0), proto.Op{Verb: proto.VerbExecutorConfigure, Handle: 2, Val: limits})
			for i := range uint64(2000) {
				id, input := string(number(i)), number(max(n, 10*i))
				s.applyNext(1, 7,
					proto.Op{Verb: proto.VerbTaskSubmit, Handle: 2, Val: taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: id + string(input), Kind: "k"}, nil, nil)},
					proto.Op{Verb: proto.VerbTaskOperate, Handle: 2, A: proto.TaskCancel, Key: []byte(id + string(input))})
			}
			if x := s.executor("tasks"); x.Queue().Find(string(number(0))+string(number(n))) != nil || s.executorState("tasks", x).ArchivedBytes == 0 {
				t.Error("the task that differs is not in the archive")
			}
		}},
	} {
		p := newCheckedPair()
		p.do(open(1, "q", proto.KindQueue, 0))
		tc.diverge(p.writer, 1)
		tc.diverge(p.standby, 2)
		if err := p.check(); err == nil || !strings.Contains(err.Error(), sectionName(tc.section)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Another release may encode its snapshots in any other way, which looks like another state.
func TestCheck_OtherReleasesTakeNoPart(t *testing.T) {
	p := newCheckedPair()
	p.standby.JoinChecks(testRelease + 1)
	p.standby.token++
	if err := p.check(); err != nil || p.standby.IsChecking() {
		t.Fatal(err)
	}

	p.standby.JoinChecks(testRelease)
	if p.check() == nil {
		t.Error("the same release takes no part either")
	}
}

func TestCheck_AStandbyThatLagsSkipsNone(t *testing.T) {
	p := newCheckedPair()
	p.standby.token++
	p.logCheck()
	if err := p.standby.Difference(false); err != nil {
		t.Fatal("the standby has computed its digest without a step:", err)
	}

	p.standby.token--
	if p.logCheck(); p.standby.Difference(false) == nil {
		t.Error("the next check has replaced the first")
	}
}
