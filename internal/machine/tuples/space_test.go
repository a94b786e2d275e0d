package tuples

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The model is a space as a list that is searched from end to end. It shares no code with Space: its
// patterns are Go functions over decoded entries.
type model struct {
	revision uint64
	entries  []*modelEntry
	waiters  []modelQuery
	said     []string
}

type modelEntry struct {
	Kind, N      int
	id, revision uint64
	expires      int64
	holder       machine.Session // 0: it is visible
	claimEnd     int64
}

type modelQuery struct {
	who machine.Who
	Query
	matches func(*modelEntry) bool
	byN     bool
}

func numberKey(n int) string {
	key, _ := AppendKey(nil, Number, strconv.Itoa(n))
	return string(key)
}

func randomQuery(r *rand.Rand, who machine.Who) modelQuery {
	q := modelQuery{who: who, Query: Query{Mode: []Mode{Read, Take, Take, Claim}[r.IntN(4)], Min: 1, Max: 1 + r.IntN(3), Lease: r.Int64N(3) * 40}}
	if r.IntN(4) == 0 {
		q.Min = q.Max
	}

	kind, low, high := r.IntN(6), r.IntN(20)-5, r.IntN(30)
	byKind, byN := r.IntN(3) > 0, r.IntN(3) == 0
	if byN {
		q.Terms = append(q.Terms, Term{Field: Field{Path: "N", Type: Number}, From: numberKey(low), To: numberKey(high), OrZero: true})
	}
	if byKind {
		q.Terms = append(q.Terms, Term{Field: Field{Path: "Kind", Type: Number}, Equal: true, From: numberKey(kind), OrZero: true})
	}
	q.Normalize()

	q.byN = byN
	q.matches = func(e *modelEntry) bool { return (!byKind || e.Kind == kind) && (!byN || low <= e.N && e.N < high) }
	return q
}

// answer reports whether a query has enough matches, and answers it if so.
func (m *model) answer(q modelQuery, now int64) bool {
	found := slices.DeleteFunc(slices.Clone(m.entries), func(e *modelEntry) bool { return e.holder != 0 || !q.matches(e) })
	if q.byN {
		slices.SortStableFunc(found, func(a, b *modelEntry) int { return cmp.Compare(a.N, b.N) })
	}
	if len(found) < q.Min {
		return false
	}

	for _, e := range found[:min(len(found), q.Max)] {
		switch q.Mode {
		case Take:
			m.remove(func(other *modelEntry) bool { return other == e })
		case Claim:
			m.revision++
			e.revision, e.holder, e.claimEnd = m.revision, q.who.Session, endOf(q.Lease, now)
		default:
		}
		m.said = append(m.said, fmt.Sprint(q.who, Version{e.id, e.revision}))
	}
	return true
}

func (m *model) remove(goes func(*modelEntry) bool) { m.entries = slices.DeleteFunc(m.entries, goes) }

func (m *model) giveBack(ends func(*modelEntry) bool, now int64) {
	claimed := slices.DeleteFunc(slices.Clone(m.entries), func(e *modelEntry) bool { return e.holder == 0 || !ends(e) })
	for _, e := range claimed {
		if e.holder = 0; e.expires == 0 || e.expires > now {
			m.revision++
			e.revision = m.revision
		}
	}
	m.remove(func(e *modelEntry) bool { return e.holder == 0 && e.expires != 0 && e.expires <= now })
}

func (m *model) settle(now int64) {
	m.waiters = slices.DeleteFunc(m.waiters, func(q modelQuery) bool { return m.answer(q, now) })
}

// step applies a random operation to the model, and returns the same for a Space.
func (m *model) step(r *rand.Rand, who machine.Who, now int64, writes int) func(*Space, *Out) {
	var some modelEntry
	target := &some
	if len(m.entries) > 0 {
		target = m.entries[r.IntN(len(m.entries))]
	}
	version := Version{target.id, target.revision}
	isTarget := func(e *modelEntry) bool { return e == target }

	switch n := r.IntN(12 + writes); {
	case n < 6:
		q, wait := randomQuery(r, who), r.IntN(2) == 0
		if !m.answer(q, now) && wait {
			m.waiters = append(m.waiters, q)
		}
		return func(s *Space, out *Out) { s.Find(out, who, &q.Query, wait, now) }
	case n == 6:
		if target.holder == who.Session {
			m.remove(isTarget)
		}
		return func(s *Space, out *Out) { s.Confirm(out, who, version, now) }
	case n == 7:
		m.giveBack(func(e *modelEntry) bool { return e == target && e.holder == who.Session }, now)
		return func(s *Space, out *Out) { s.Release(out, who, version, now) }
	case n == 8:
		kind, value := r.IntN(6), r.IntN(25)-3
		if target.id != 0 && target.holder == 0 {
			m.revision++
			target.Kind, target.N, target.revision = kind, value, m.revision
		}
		return func(s *Space, out *Out) { s.Replace(out, who, version, entryJSON(kind, value), now) }
	case n == 9:
		ttl := r.Int64N(3) * 100
		target.expires = endOf(ttl, now)
		return func(s *Space, out *Out) { s.Renew(out, who, version.ID, ttl, now) }
	case n == 10:
		m.remove(isTarget)
		return func(s *Space, out *Out) { s.Cancel(out, who, version.ID, now) }
	case n == 11:
		m.waiters = slices.DeleteFunc(m.waiters, func(q modelQuery) bool { return q.who.Session == who.Session })
		m.giveBack(func(e *modelEntry) bool { return e.holder == who.Session }, now)
		return func(s *Space, out *Out) { s.Expire(out, who.Session, now) }
	}

	var records []byte
	for range 1 + r.IntN(4) {
		m.revision++
		ttl := r.Int64N(6) / 5 * 50
		e := &modelEntry{Kind: r.IntN(6), N: r.IntN(25) - 3, id: m.revision, revision: m.revision, expires: endOf(ttl, now)}
		m.entries = append(m.entries, e)
		records = AppendRecord(records, &Record{TTL: ttl, Data: entryJSON(e.Kind, e.N)})
	}
	return func(s *Space, out *Out) { s.Write(out, who, records, now) }
}

// entryJSON leaves zeros out, as an older version of a type would.
func entryJSON(kind, n int) []byte {
	b, _ := json.Marshal(struct {
		Text    string
		Kind, N int `json:",omitempty"`
	}{`a "N": [1, {`, kind, n})
	return b
}

// answersIn returns the entries that effects hand to callers, as the model notes them.
func answersIn(out *Out) (said []string) {
	for _, e := range out.Effects {
		for r, list := (Record{}), e.Val; len(list) > 0 && e.Code == machine.OK; {
			list, _ = r.Next(list)
			said = append(said, fmt.Sprint(e.To, r.Version))
		}
	}
	return said
}

type partsSink struct{ parts [][]byte }

func (*partsSink) Begin() []byte     { return nil }
func (p *partsSink) End(part []byte) { p.parts = append(p.parts, part) }

// A space answers as the model does. A replica that is restored now and then, and so has other indexes, has
// the same effects, and a snapshot that is written meanwhile has the state of its beginning.
func TestSpace_AgreesWithAModelAndItsReplica(t *testing.T) {
	for seed := range testkit.Sized[uint64](9, 60) {
		r := rand.New(rand.NewPCG(seed, 16))
		var m model
		var s, replica Space
		var frozen *Frozen
		var sink partsSink
		var then []byte

		for i := range 800 {
			now, who := int64(i+1), machine.Who{Session: machine.Session(1 + r.IntN(4)), Req: uint64(i + 1)}
			m.said = nil
			m.tick(now)
			step := m.step(r, who, now, []int{1, 4, 12}[seed%3]) // mostly empty, in between, or growing
			m.settle(now)
			watched := randomQuery(r, who).Pattern

			var out, replicaOut Out
			for space, out := range map[*Space]*Out{&s: &out, &replica: &replicaOut} {
				space.Tick(out, now)
				space.Settle(out, now)
				step(space, out)
				space.Settle(out, now)
				if i%10 == 0 {
					space.Watch(out, machine.Who{Session: who.Session, Req: 1<<20 + who.Req}, watched)
				}
			}
			if got := answersIn(&out); !slices.Equal(got, m.said) {
				t.Fatalf("seed %d, step %d: the answers are %v, want %v", seed, i, got, m.said)
			}
			if fmt.Sprint(out.Effects) != fmt.Sprint(replicaOut.Effects) {
				t.Fatalf("seed %d, step %d: the replica has the effects %v, want %v", seed, i, replicaOut.Effects, out.Effects)
			}

			switch {
			case i%37 == 0:
				if err := replica.Restore(s.AppendBinary(nil)); err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, i, err)
				}
			case frozen == nil:
				sink.parts, then = nil, s.AppendBinary(nil)
				frozen = s.Freeze(&sink)
			case frozen.Next(200):
				frozen = nil
				var thawed Space
				for _, part := range sink.parts {
					if err := thawed.Thaw(part); err != nil {
						t.Fatalf("seed %d, step %d: %v", seed, i, err)
					}
				}
				if !bytes.Equal(thawed.AppendBinary(nil), then) {
					t.Fatalf("seed %d, step %d: the snapshot is not the state of its beginning", seed, i)
				}
			}
		}
	}
}

// tick ends the claims that are due. Those of one tick end at the same time, so they are ordered by ID.
func (m *model) tick(now int64) {
	m.giveBack(func(e *modelEntry) bool { return e.claimEnd != 0 && e.claimEnd <= now }, now)
	m.settle(now)
}

func writeNumbers(s *Space, count int) {
	var out Out
	for n := range count {
		s.Write(&out, machine.Who{}, AppendRecord(nil, &Record{Data: fmt.Appendf(nil, `{"N":%d}`, n)}), 1)
		s.Settle(&out, 1)
		out.Reset()
	}
}

func equalTo(path string, n int) Pattern {
	return Pattern{Terms: []Term{{Field: Field{Path: path, Type: Number}, Equal: true, From: numberKey(n), OrZero: true}}}
}

func TestSpace_IndexesComeAndGo(t *testing.T) {
	var s Space
	var out Out
	writeNumbers(&s, 100)
	for i := range 2 * MaxIndexes {
		s.Find(&out, machine.Who{}, &Query{Pattern: equalTo(fmt.Sprint("missing", i), 0), Mode: Count, Max: 1}, false, 1)
		if got := out.Effects[i].Num; got != 100 {
			t.Fatalf("pattern %d has %d matches, want 100", i, got)
		}
	}
	if got := s.Info().Indexes; got != MaxIndexes {
		t.Fatalf("%d indexes, want %d", got, MaxIndexes)
	}

	for range 5000 {
		s.Find(&out, machine.Who{}, &Query{Pattern: equalTo("missing0", 0), Mode: Take, Min: 1, Max: 1}, false, 1)
		writeNumbers(&s, 1)
	}
	if got := s.Info().Indexes; got != 1 {
		t.Errorf("%d indexes are left, want the one that is used", got)
	}
}

// Each waiter wants an entry of its own. To offer every entry to every waiter would take minutes.
func TestSpace_ManyWaitersForDifferentEntries(t *testing.T) {
	const count = 50_000
	var s Space
	var out Out
	for n := range count {
		s.Find(&out, machine.Who{Session: 1, Req: uint64(count - n)}, &Query{Pattern: equalTo("N", count-1-n), Mode: Take, Min: 1, Max: 1}, true, 1)
	}

	if writeNumbers(&s, count); !s.Idle() {
		t.Errorf("left over: %+v", s.Info())
	}
}

func TestSpace_LargeAnswers(t *testing.T) {
	var s Space
	var out Out
	large := AppendRecord(nil, &Record{Data: bytes.Repeat([]byte("1"), MaxEntrySize)})
	s.Write(&out, machine.Who{}, large, 1)
	s.Write(&out, machine.Who{}, large, 1)
	s.Write(&out, machine.Who{}, AppendRecord(large[:0:0], &Record{Data: make([]byte, MaxEntrySize+1)}), 1)
	s.Find(&out, machine.Who{}, &Query{Mode: Take, Min: 2, Max: 2}, false, 1)
	s.Find(&out, machine.Who{}, &Query{Mode: Take, Min: 1, Max: 2}, false, 1)

	var got []string
	for _, e := range out.Effects[2:] {
		got = append(got, fmt.Sprint(e.Code, e.Num, e.Aux))
	}
	want := []string{fmt.Sprint(machine.Invalid, 0, 0), fmt.Sprint(machine.Invalid, 0, Truncated), fmt.Sprint(machine.OK, 1, Truncated)}
	if !slices.Equal(got, want) || s.Info().Entries != 1 {
		t.Errorf("the answers are %v, want %v; %d entries are left", got, want, s.Info().Entries)
	}
}

func FuzzSpace(f *testing.F) {
	var s Space
	writeNumbers(&s, 3)
	q := Query{Pattern: equalTo("a\x000\x00b", 1), Min: 1, Max: 2}
	f.Add([]byte(`{"a": [{"b": 1}, "\"\\"]}`), q.AppendBinary(nil), s.AppendBinary(nil))
	f.Add([]byte(`{"a":[{"b`), q.AppendBinary(nil), []byte{1, partHead})

	f.Fuzz(func(t *testing.T, data, query, snapshot []byte) {
		var s Space
		var out Out
		var q Query
		_ = s.Restore(snapshot)
		s.Write(&out, machine.Who{}, AppendRecord(nil, &Record{Data: data}), 1)
		if q.Parse(query) {
			s.Find(&out, machine.Who{Session: 1, Req: 1}, &q, true, 1)
		}
		s.Settle(&out, 1)
		if err := new(Space).Restore(s.AppendBinary(nil)); err != nil && s.Revision() > 0 {
			t.Error(err)
		}
	})
}
