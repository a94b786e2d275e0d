package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

type queuesOut = Out[string]

// model is the queue in plain slices: what is in it and who wants what. An
// operation changes them, then settle does what can be done, one thing at a time.
type queuesModel struct {
	bound       int
	items       []string
	take        []Who
	put         []putter[string]
	item, space []Who
}

type world struct {
	q    [2]*queuesModel
	told queuesOut
}

func (m *queuesModel) idle() bool {
	return len(m.items)+len(m.take)+len(m.put)+len(m.item)+len(m.space) == 0
}

func (m *queuesModel) length() uint64 { return uint64(len(m.items)) }

func (m *queuesModel) fits(w *world, who Who, b Bound) bool {
	if b.Capacity < 0 || b.Limit < 0 || len(m.items) > 0 && m.bound != b.Capacity {
		n := m.bound
		if len(m.items) == 0 {
			n = 0
		}
		w.told.Emit(who, Invalid, uint64(n))
		return false
	}
	m.bound = b.Capacity
	return true
}

func (m *queuesModel) full(b Bound) bool {
	return b.Capacity > 0 && len(m.items) >= b.Capacity || b.Capacity == 0 && b.Limit > 0 && len(m.items) >= b.Limit
}

func (m *queuesModel) settle(w *world) {
	for {
		switch {
		case len(m.items) > 0 && len(m.take) > 0:
			w.told.Add(Effect[string]{To: m.take[0], Code: OK, Num: 1, Val: m.items[0]})
			m.items, m.take = m.items[1:], m.take[1:]
		case len(m.put) > 0 && len(m.items) < m.bound:
			m.items = append(m.items, m.put[0].v)
			w.told.Emit(m.put[0].who, OK, m.length())
			m.put = m.put[1:]
		case len(m.items) > 0 && len(m.item) > 0:
			w.told.Emit(m.item[0], Wake, 0)
			m.item = m.item[1:]
		case len(m.items) < m.bound && len(m.space) > 0:
			w.told.Emit(m.space[0], Wake, 0)
			m.space = m.space[1:]
		default:
			if len(m.items) == 0 {
				m.bound = 0
			}
			return
		}
	}
}

func (m *queuesModel) refuse(w *world, who Who, why uint64) {
	w.told.Add(Effect[string]{To: who, Code: Refused, Num: m.length(), Aux: why})
}

func (m *queuesModel) add(w *world, who Who, said, v string) {
	m.items = append(m.items, v)
	n := len(m.items)
	if len(m.take) > 0 {
		n-- // it goes to a taker
	}
	w.told.Add(Effect[string]{To: who, Code: OK, Num: uint64(n), Val: said})
	m.settle(w)
}

func (m *queuesModel) puts(w *world, who Who, v string, b Bound, wait bool) {
	switch {
	case !m.fits(w, who, b):
	case m.full(b) && wait && b.Capacity > 0:
		m.put = append(m.put, putter[string]{who, v})
	case m.full(b):
		m.refuse(w, who, Full)
	default:
		m.add(w, who, "", v)
	}
}

func (m *queuesModel) takes(w *world, who Who, most int, wait bool) {
	switch {
	case most <= 0:
		w.told.Emit(who, Invalid, m.length())
	case len(m.items) == 0 && wait:
		m.take = append(m.take, who)
	case len(m.items) == 0:
		m.refuse(w, who, Empty)
	default:
		got := m.items[:min(most, len(m.items))]
		m.items = m.items[len(got):]
		for i, v := range got {
			w.told.Add(Effect[string]{To: who, Code: OK, Num: uint64(len(got)), Aux: uint64(len(got) - i - 1), Val: v})
		}
		m.settle(w)
	}
}

func (w *world) transfer(from, to *queuesModel, who Who, b Bound, wait bool) {
	switch {
	case !to.fits(w, who, b):
	case len(from.items) == 0 && wait:
		from.item = append(from.item, who)
	case len(from.items) == 0:
		from.refuse(w, who, Empty)
	case from != to && to.full(b) && wait && b.Capacity > 0:
		to.space = append(to.space, who)
	case from != to && to.full(b):
		to.refuse(w, who, Full)
	default:
		v := from.items[0]
		from.items = from.items[1:]
		to.add(w, who, v, v)
		from.settle(w)
	}
}

func (m *queuesModel) abandon(w *world, is func(Who) bool) bool {
	before := len(m.take) + len(m.put) + len(m.item) + len(m.space)
	m.take = slices.DeleteFunc(slices.Clone(m.take), is)
	m.put = slices.DeleteFunc(slices.Clone(m.put), func(p putter[string]) bool { return is(p.who) })
	m.item = slices.DeleteFunc(slices.Clone(m.item), is)
	m.space = slices.DeleteFunc(slices.Clone(m.space), is)
	return len(m.take)+len(m.put)+len(m.item)+len(m.space) < before
}

func (m *queuesModel) destroy(w *world) {
	who := slices.Clone(m.take)
	for _, p := range m.put {
		who = append(who, p.who)
	}
	for _, g := range append(append(who, m.item...), m.space...) {
		w.told.Emit(g, Gone, 0)
	}
	*m = queuesModel{}
}

// all lists a ring.
func all[E any](r *Ring[E]) (es []E) {
	for i := range r.Len() {
		es = append(es, *r.At(i))
	}
	return es
}

func queuesText(b []byte, s string) []byte { return append(b, s...) }

func queuesParse(b []byte) (string, error) {
	if len(b) > 0 && b[0] == '!' {
		return "", errors.New("not an item")
	}
	return string(b), nil
}

// TestQueue_Q02_RandomHistories compares two queues with their models, step by
// step, over histories by seed. Every id that was put and was not refused is
// taken once, in order, or still there.
func TestQueue_Q02_RandomHistories(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 7))
		qs, w := [2]*Queue[string]{{}, {}}, &world{q: [2]*queuesModel{{}, {}}}
		var got queuesOut
		var asked []Who
		bounds := [2]Bound{{Capacity: rng.IntN(5)}, {Capacity: rng.IntN(3), Limit: rng.IntN(4)}}
		var frozen *FrozenQueue[string] // nil: none is being written
		var written queuesParts
		var then []byte // the state when it began
		for step := range 300 {
			got.Reset()
			w.told.Reset()
			who := Who{Session: Session(1 + rng.IntN(4)), Req: uint64(step + 1)}
			i, wait := rng.IntN(2), rng.IntN(4) > 0
			x, m, bound := qs[i], w.q[i], bounds[i]
			if rng.IntN(30) == 0 {
				bound.Capacity += 1 - rng.IntN(3)
			}
			var did string
			switch k := rng.IntN(100); {
			case k < 30:
				v := fmt.Sprint("item", step)
				did = fmt.Sprintf("put %v %+v %d, wait %t", who, bound, i, wait)
				x.Put(&got, who, v, bound, wait)
				m.puts(w, who, v, bound, wait)
				asked = append(asked, who)
			case k < 34 && bounds[i].Capacity > 0 && (m.length() == 0 || m.bound > 0):
				bounds[i].Capacity = 1 + rng.IntN(5)
				did = fmt.Sprintf("resize %d to %d", i, bounds[i].Capacity)
				x.Resize(&got, bounds[i].Capacity)
				m.bound = bounds[i].Capacity
				m.settle(w)
			case k < 55:
				most := rng.IntN(4)
				did = fmt.Sprintf("take %v %d of %d, wait %t", who, most, i, wait)
				x.Take(&got, who, most, wait)
				m.takes(w, who, most, wait)
				asked = append(asked, who)
			case k < 75:
				from, to := rng.IntN(2), i
				did = fmt.Sprintf("transfer %v %d to %d %+v, wait %t", who, from, to, bound, wait)
				Transfer(&got, qs[from], qs[to], who, bound, wait)
				w.transfer(w.q[from], w.q[to], who, bound, wait)
				asked = append(asked, who)
			case k < 85 && len(asked) > 0:
				who = asked[max(0, len(asked)-1-rng.IntN(10))]
				did = fmt.Sprintf("abandon %v", who)
				for j := range 2 {
					qs[j].Abandon(&got, who)
					if w.q[j].abandon(w, func(o Who) bool { return o == who }) {
						w.q[j].refuse(w, who, Cancelled)
					}
				}
			case k < 88:
				did = fmt.Sprintf("expire %d", who.Session)
				for j := range 2 {
					qs[j].Expire(&got, who.Session)
					w.q[j].abandon(w, func(o Who) bool { return o.Session == who.Session })
				}
			case k < 89:
				did = fmt.Sprintf("destroy %d", i)
				x.Destroy(&got)
				m.destroy(w)
			case k < 92:
				n := rng.IntN(3) - 1
				did = fmt.Sprintf("drain %d of %d", n, i)
				x.Drain(&got, who, n)
				if n <= 0 {
					n = 1000
				}
				m.takes(w, who, n, false)
			case k < 95:
				did = fmt.Sprintf("peek and len %d", i)
				x.Peek(&got, who)
				x.Len(&got, who)
				if m.length() == 0 {
					m.refuse(w, who, Empty)
				} else {
					w.told.Add(Effect[string]{To: who, Code: OK, Num: m.length(), Val: m.items[0]})
				}
				w.told.Add(Effect[string]{To: who, Code: OK, Num: m.length(), Aux: uint64(x.Capacity())})
			default:
				did = fmt.Sprintf("restore %d", i)
				b := x.AppendBinary(nil, queuesText)
				y := &Queue[string]{}
				if err := y.Restore(b, queuesParse); err != nil {
					t.Fatalf("seed %d step %d: %v: %+v", seed, step, err, x)
				}
				if again := y.AppendBinary(nil, queuesText); !slices.Equal(again, b) {
					t.Fatalf("seed %d step %d: %x restored as %x", seed, step, b, again)
				}
				qs[i] = y
			}
			if now := rng.IntN(8); now == 0 && frozen == nil {
				written, then = queuesParts{}, x.AppendBinary(nil, queuesText)
				frozen = x.Freeze(&written, queuesText)
			} else if now < 3 && frozen != nil && frozen.Next(rng.IntN(20)) {
				frozen = nil
				if b := written.thaw(t).AppendBinary(nil, queuesText); !slices.Equal(b, then) {
					t.Fatalf("seed %d step %d: written in parts and read again it is\n%q, not\n%q", seed, step, b, then)
				}
			}
			if !slices.Equal(got.Effects, w.told.Effects) {
				t.Fatalf("seed %d step %d, %s:\n got %v\nwant %v", seed, step, did, got.Effects, w.told.Effects)
			}
			for j, x := range qs {
				m := w.q[j]
				if !slices.Equal(all(&x.items.memory), m.items) || !slices.EqualFunc(all(&x.takers), m.take, func(t taker, w Who) bool { return t == taker{who: w} }) || !slices.Equal(all(&x.putters), m.put) ||
					!slices.Equal(x.transfersOut, m.item) || !slices.Equal(x.transfersIn, m.space) || x.Idle() != m.idle() || len(m.items) > 0 && x.Capacity() != m.bound {
					t.Fatalf("seed %d step %d, %s: queue %d is %+v, want %+v", seed, step, did, j, x, m)
				}
			}
		}
	}
}

// parts is a Sink that keeps what it is given.
type queuesParts struct{ all [][]byte }

func (p *queuesParts) Begin() []byte { return nil }

func (p *queuesParts) End(b []byte) { p.all = append(p.all, b) }

func (p *queuesParts) thaw(t *testing.T) *Queue[string] {
	t.Helper()
	x := &Queue[string]{}
	for _, b := range p.all {
		if err := x.Thaw(b, queuesParse); err != nil {
			t.Fatalf("%v: part %q of %q", err, b, p.all)
		}
	}
	if err := x.Thawed(); err != nil {
		t.Fatalf("%v: %q", err, p.all)
	}
	return x
}
