package fsm

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// The handles that each session of a hubPair has.
const (
	pairSpace = 1 + iota
	pairMap
	pairCounter
	pairExecutor
	pairTransactions
)

// A hubPair is a writer that holds operations back, and a standby that applies what the writer stores.
// After each round it checks that both have sent the same.
type hubPair struct {
	t               *testing.T
	writer, standby *world
	now             int64
	last            map[machine.Session]uint64 // operation
	answers         map[machine.Session][]proto.Output
	stamps          map[machine.Session]uint64 // that were confirmed
	mostWork        int64                      // of the writer's space in one round, or one Prepare
}

func newHubPair(t *testing.T, level proto.Level) *hubPair {
	p := &hubPair{t: t, writer: newWorld(), standby: newWorld(), now: 1, last: map[machine.Session]uint64{},
		answers: map[machine.Session][]proto.Output{}, stamps: map[machine.Session]uint64{}}
	p.round(proto.AppendCluster(nil, level, 0))

	open := func(handle uint64, kind proto.Kind, name string) proto.Op {
		return proto.Op{Verb: proto.VerbOpen, Handle: handle, A: uint64(kind), Key: []byte(name)}
	}
	for _, id := range []machine.Session{7, 8} {
		p.round(opening(id), p.entry(id, open(pairSpace, proto.KindSpace, "s"), open(pairMap, proto.KindMap, "m"), open(pairCounter, proto.KindCounter, "c"),
			open(pairExecutor, proto.KindExecutor, "x"), open(pairTransactions, proto.KindTransactions, proto.TransactionsName)))
	}
	return p
}

func (p *hubPair) space() *tupleSpace {
	if o := p.writer.names["s"]; o != nil {
		return o.stateMachine.(*tupleSpace)
	}
	return &tupleSpace{}
}

// entry returns the next entry of a session. Each operation is a request with its own number.
func (p *hubPair) entry(id machine.Session, ops ...proto.Op) []byte {
	head := proto.Entry{Type: proto.EntryOps, Session: id, First: p.last[id] + 1, Stamp: uint64(p.now)}
	if ses := p.writer.sessions[id]; ses != nil {
		head.Ack = ses.out.last
	}

	b := proto.AppendEntry(nil, &head)
	for _, op := range ops {
		p.last[id]++
		op.Req = p.last[id]
		b = proto.AppendOp(b, &op)
	}
	return b
}

func (p *hubPair) measure(f func()) {
	before := p.space().Work()
	f()
	p.mostWork = max(p.mostWork, p.space().Work()-before)
}

func (p *hubPair) round(entries ...[]byte) {
	p.t.Helper()
	p.measure(func() {
		for _, e := range entries {
			p.standby.Apply(p.now, e[:p.writer.Admit(p.now, e)])
		}
	})
	p.writer.cut()
	p.standby.cut()

	for id := range p.writer.sessions {
		sent, frame := p.writer.told(p.t, id)
		if other, _ := p.standby.told(p.t, id); !reflect.DeepEqual(sent, other) {
			p.t.Fatalf("at %d the standby has %d outputs for session %d, and the writer %d; or they differ", p.now, len(other), id, len(sent))
		}
		p.answers[id], p.stamps[id] = append(p.answers[id], sent...), max(p.stamps[id], frame.Stamp)
	}
}

// step is one turn of the writer's loop, a millisecond later.
func (p *hubPair) step() {
	p.t.Helper()
	p.now++
	p.round(nil)
	p.measure(func() { p.writer.Prepare() })
	p.round(p.writer.Resume()...)
}

// answer returns the last answer to the last operation of a session, and reports whether it has come.
func (p *hubPair) answer(id machine.Session) (last proto.Output, ok bool) {
	for _, o := range p.answers[id] {
		if o.Req == p.last[id] {
			last, ok = o, true
		}
	}
	return last, ok
}

// do sends operations, and returns the answer to the last one and how many steps that has taken.
func (p *hubPair) do(id machine.Session, ops ...proto.Op) (answer proto.Output, steps int) {
	p.t.Helper()
	p.answers[id] = nil
	p.round(p.entry(id, ops...))
	for ; steps < 1000; steps++ {
		if answer, ok := p.answer(id); ok {
			return answer, steps
		}
		p.step()
	}
	p.t.Fatalf("%+v is not answered", ops)
	return answer, steps
}

// restoreStandby replaces the standby's state by a snapshot of the writer's.
func (p *hubPair) restoreStandby() {
	p.t.Helper()
	if err := p.standby.State.Restore(p.writer.slices(4096)); err != nil {
		p.t.Fatal(err)
	}
	p.standby.Lead(1)
	p.standby.cut()
	clear(p.standby.sent)
}

// writeNumbers writes the entries {"N":0} and so on, with a time to live in ms.
func (p *hubPair) writeNumbers(count int, ttl int64) {
	p.t.Helper()
	for n := 0; n < count; {
		var records []byte
		for end := min(n+1000, count); n < end; n++ {
			records = tuples.AppendRecord(records, &tuples.Record{TTL: ttl, Data: fmt.Appendf(nil, `{"N":%d}`, n)})
		}
		p.do(7, proto.Op{Verb: proto.VerbSpaceWrite, Handle: pairSpace, Val: records})
	}
}

// queryFrom returns a query for the entries whose N is at least n.
func queryFrom(n int, mode tuples.Mode) []byte {
	key, _ := tuples.AppendKey(nil, tuples.Number, fmt.Sprint(n))
	term := tuples.Term{Field: tuples.Field{Path: "N", Type: tuples.Number}, From: string(key)}
	return (&tuples.Query{Pattern: tuples.Pattern{Terms: []tuples.Term{term}}, Mode: mode, Max: 1}).AppendBinary(nil)
}

func countFrom(n int) proto.Op {
	return proto.Op{Verb: proto.VerbSpaceFind, Handle: pairSpace, B: 1, Val: queryFrom(n, tuples.Count)}
}

var addOne = proto.Op{Verb: proto.VerbCounterAdd, Handle: pairCounter, A: 1}

// While the first use of a pattern is prepared, other sessions are answered at once, even in that space.
// The asking session keeps its lease and its order, also if it sends its operations again.
func TestAdmit_OthersGoOnWhileAQueryIsPrepared(t *testing.T) {
	const count = 30_000
	p := newHubPair(t, proto.LevelTransactions) // an older standby must agree too
	p.writeNumbers(count, 0)

	p.answers[7] = nil
	first, second := p.entry(7, addOne, countFrom(100)), p.entry(7, addOne)
	p.round(first, second)
	steps := 0
	for ; len(p.answers[7]) < 3 && steps < 1000; steps++ {
		if _, waited := p.do(8, addOne, proto.Op{Verb: proto.VerbSpaceCancel, Handle: pairSpace, A: uint64(count - steps)}); waited > 0 {
			t.Fatalf("another session has waited for %d steps", waited)
		}
		p.round(first, second, p.entry(7))
		if p.step(); p.stamps[7] == 0 || p.now-int64(p.stamps[7]) > confirmWithin+2 {
			t.Fatalf("at %d the lease was last renewed at %d", p.now, p.stamps[7])
		}
	}

	got := p.answers[7]
	if len(got) != 3 || got[1].Num != uint64(count-100-steps) || got[2].Num != uint64(2+steps) || steps < 5 {
		t.Errorf("after %d steps the answers are %+v", steps, got)
	}
	if p.mostWork > 2*roundWork || len(p.writer.holding) > 0 || objectStates(p.writer.State) != objectStates(p.standby.State) {
		t.Errorf("the most work at once is %d; %d sessions are held; or the standby differs", p.mostWork, len(p.writer.holding))
	}
}

func TestAdmit_TransactionsAndTheirWaits(t *testing.T) {
	const count = 30_000
	p := newHubPair(t, proto.LevelHistory)
	p.writeNumbers(count, 0)
	condition := func(from, matches int) []byte {
		return proto.AppendOp(nil, &proto.Op{Verb: proto.IfSpaceAnswers, Handle: pairSpace, A: uint64(matches), Val: queryFrom(from, tuples.Count)})
	}
	both := append(condition(1, count-1), condition(2, count-2)...)

	answer, steps := p.do(7, proto.Op{Verb: proto.VerbTransact, Handle: pairTransactions, Val: both})
	if answer.Aux != uint64(proto.Applied) || steps < 10 {
		t.Errorf("after %d steps the answer is %+v", steps, answer)
	}

	p.round(p.entry(7, proto.Op{Verb: proto.VerbAwaitChange, Handle: pairTransactions, Val: both}))
	for len(p.writer.holding) > 0 {
		p.step()
	}
	p.do(8, proto.Op{Verb: proto.VerbSpaceReplace, Handle: pairSpace, A: 10, Val: []byte(`{"N":5}`)})
	_, early := p.answer(7)
	p.do(8, proto.Op{Verb: proto.VerbSpaceCancel, Handle: pairSpace, A: 10})
	if _, woken := p.answer(7); early || !woken || p.mostWork > 2*roundWork {
		t.Errorf("woken too early: %v; woken: %v; the most work at once is %d", early, woken, p.mostWork)
	}
}

// Many queries that are quick one by one are spread over rounds.
func TestAdmit_LimitsTheWorkOfARound(t *testing.T) {
	p := newHubPair(t, proto.LevelHistory)
	p.writeNumbers(1500, 0)
	var counts []proto.Op
	for range 200 {
		counts = append(counts, countFrom(0))
	}

	if answer, steps := p.do(7, counts...); answer.Num != 1500 || steps < 3 || p.mostWork > 2*roundWork {
		t.Errorf("after %d steps the answer is %+v; the most work at once is %d", steps, answer, p.mostWork)
	}
}

func TestAdmit_ForgetsWhatItHolds(t *testing.T) {
	for name, end := range map[string]func(*hubPair){
		"with the session": func(p *hubPair) { p.round(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: 7})) },
		"as a standby":     func(p *hubPair) { p.writer.Follow() },
	} {
		p := newHubPair(t, proto.LevelHistory)
		p.writeNumbers(5000, 0)
		p.round(p.entry(7, countFrom(0), addOne))
		held := len(p.writer.holding)

		end(p)
		if more := p.writer.Prepare(); held != 1 || more || len(p.writer.Resume())+len(p.writer.holding) > 0 {
			t.Errorf("%s: %d sessions were held, and %d still are", name, held, len(p.writer.holding))
		}
	}
}

// Older hubs do not read patterns leniently, so a hub does not while they may be its standbys.
func TestSpace_LenientOnlyFromItsLevelOn(t *testing.T) {
	for level, want := range map[proto.Level]uint64{proto.LevelTransactions: 0, proto.LevelHistory: 1} {
		p := newHubPair(t, level)
		term := tuples.Term{Field: tuples.Field{Path: "a" + tuples.PathSeparator + "b", Type: tuples.String}, Equal: true, From: "x"}
		q := tuples.Query{Pattern: tuples.Pattern{Terms: []tuples.Term{term}}, Min: 1, Max: 1}
		q.Normalize()
		p.round(p.entry(8, proto.Op{Verb: proto.VerbSpaceFind, Handle: pairSpace, Val: q.AppendBinary(nil)}))
		p.restoreStandby()

		p.do(7, proto.Op{Verb: proto.VerbSpaceWrite, Handle: pairSpace, Val: tuples.AppendRecord(nil, &tuples.Record{Data: []byte(`{"a.b":"x"}`)})})
		if answer, _ := p.answer(8); answer.Num != want {
			t.Errorf("at level %d the waiter gets %d matches, want %d", level, answer.Num, want)
		}
	}
}

// Older hubs answer Invalid to a query for an exact number, so a hub does too while they may be its standbys.
func TestSpace_ExactOnlyFromItsLevelOn(t *testing.T) {
	for level, want := range map[proto.Level]machine.Code{proto.LevelRetention: machine.Invalid, proto.LevelDeploys: machine.OK} {
		p := newHubPair(t, level)
		key, _ := tuples.NumberKey("18446744073709551617")
		term := tuples.Term{Field: tuples.Field{Type: tuples.Number, Exact: true}, Equal: true, From: key}
		q := tuples.Query{Pattern: tuples.Pattern{Terms: []tuples.Term{term}}, Min: 1, Max: 1}
		p.round(p.entry(8, proto.Op{Verb: proto.VerbSpaceFind, Handle: pairSpace, Val: q.AppendBinary(nil)}))
		p.restoreStandby()

		p.do(7, proto.Op{Verb: proto.VerbSpaceWrite, Handle: pairSpace, Val: tuples.AppendRecord(nil, &tuples.Record{Data: []byte("18446744073709551617")})})
		if answer, ok := p.answer(8); !ok || answer.Code != want {
			t.Errorf("at level %d the waiter gets %v, want %v", level, answer.Code, want)
		}
	}
}
