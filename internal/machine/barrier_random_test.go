package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

type barriersOut = Out[None]

// model has who is there and who came early in two lists, and admits the early
// ones one by one.
type barriersModel struct {
	gen, why uint64
	parties  int
	acting   bool
	here     []arrival
	early    []arrival
	told     barriersOut
}

func (m *barriersModel) tell(who Who, code Code, aux uint64) {
	m.told.Add(Effect[None]{To: who, Code: code, Num: m.gen, Aux: aux})
}

func (m *barriersModel) await(a arrival, parties int) {
	switch {
	case parties <= 0 || len(m.here)+len(m.early) > 0 && m.parties != parties:
		n := 0
		if len(m.here)+len(m.early) > 0 {
			n = m.parties
		}
		m.told.Emit(a.who, Invalid, uint64(n))
	case m.why != 0:
		m.tell(a.who, Broken, m.why)
	default:
		m.parties = parties
		m.arrive(a)
	}
}

func (m *barriersModel) arrive(a arrival) {
	if m.acting {
		m.early = append(m.early, a)
		return
	}
	m.here = append(m.here, a)
	if len(m.here) < m.parties {
		return
	}
	if a.action {
		m.acting = true
		m.tell(a.who, Granted, uint64(m.parties-1))
		return
	}
	m.open()
}

func (m *barriersModel) open() {
	for i, a := range m.here {
		m.tell(a.who, OK, uint64(i))
	}
	m.next()
}

func (m *barriersModel) next() {
	m.gen++
	m.here, m.acting, m.why = nil, false, 0
	m.admit()
}

func (m *barriersModel) admit() {
	early := m.early
	m.early = nil
	for _, a := range early {
		m.arrive(a)
	}
}

func (m *barriersModel) trip(who Who, failed bool) {
	switch {
	case !m.acting || m.here[len(m.here)-1].who != who:
		m.told.Emit(who, Stale, m.gen)
	case failed:
		m.fail(Failed)
	default:
		m.open()
	}
}

func (m *barriersModel) fail(why uint64) {
	for _, a := range append(m.here, m.early...) {
		m.tell(a.who, Broken, why)
	}
	m.here, m.early, m.acting, m.why = nil, nil, false, why
}

func (m *barriersModel) reset(who Who) {
	for _, a := range m.here {
		m.tell(a.who, Broken, WasReset)
	}
	m.gen++
	m.told.Emit(who, OK, m.gen)
	m.here, m.acting, m.why = nil, false, 0
	m.admit()
}

func (m *barriersModel) abandon(who Who) {
	is := func(a arrival) bool { return a.who == who }
	if slices.ContainsFunc(m.here, is) {
		m.fail(Abandoned)
	} else if slices.ContainsFunc(m.early, is) {
		m.tell(who, Broken, Abandoned)
		m.early = slices.DeleteFunc(m.early, is)
	}
}

func (m *barriersModel) expire(s Session) {
	of := func(a arrival) bool { return a.who.Session == s }
	n := len(m.here)
	m.here = slices.DeleteFunc(m.here, of)
	m.early = slices.DeleteFunc(m.early, of)
	if len(m.here) < n {
		m.fail(Lost)
	}
}

func (m *barriersModel) destroy() {
	for _, a := range append(m.here, m.early...) {
		m.tell(a.who, Gone, 0)
	}
	*m = barriersModel{gen: m.gen + 1, told: m.told}
}

// TestBarrier_L10_RandomHistories compares with the model, step by step, over histories by seed.
func TestBarrier_L10_RandomHistories(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 2))
		x, m := NewBarrier(seed), &barriersModel{gen: seed + 1}
		var got barriersOut
		h := randomHistory{t: t, seed: seed, got: &got, want: &m.told}
		parties := 1 + rng.IntN(4)

		step := func(req uint64) {
			who := Who{Session: Session(1 + rng.IntN(5)), Req: req}
			switch k := rng.IntN(100); {
			case k < 55:
				action, named := rng.IntN(2) == 0, parties+rng.IntN(20)/19-rng.IntN(40)/39*parties
				h.describe("await %v of %d, action %t", who, named, action)
				x.Await(&got, who, named, action)
				m.await(arrival{who, action}, named)
				h.asked = append(h.asked, who)
			case k < 80 && len(h.asked) > 0:
				failed := rng.IntN(4) == 0
				who = h.recent(rng.IntN(6))
				if m.acting && rng.IntN(4) > 0 {
					who = m.here[len(m.here)-1].who
				}
				h.describe("trip %v, failed %t", who, failed)
				x.Trip(&got, who, failed)
				m.trip(who, failed)
			case k < 88 || m.why != 0 && k < 94:
				h.describe("reset %v", who)
				x.Reset(&got, who)
				m.reset(who)
			case k < 92 && len(h.asked) > 0:
				who = h.recent(rng.IntN(8))
				h.describe("abandon %v", who)
				x.Abandon(&got, who)
				m.abandon(who)
			case k < 96:
				h.describe("expire %d", who.Session)
				x.Expire(&got, who.Session)
				m.expire(who.Session)
			case k < 97:
				h.describe("destroy")
				x.Destroy(&got)
				m.destroy()
			default:
				restored := &Barrier{}
				h.restore(x, restored)
				x = restored
			}
		}

		h.play(300, step, func() error {
			if !slices.Equal(x.arrivals, append(slices.Clone(m.here), m.early...)) || x.Generation() != m.gen || x.BrokenReason() != m.why || x.acting != m.acting || x.Idle() != (len(m.here)+len(m.early) == 0 && m.why == 0) {
				return fmt.Errorf("state %+v, want %+v", x, m)
			}
			return nil
		})
	}
}

// FuzzRestore: what is no state is an error, and what is one restores again to the same and works.
func FuzzBarriers_Restore(f *testing.F) {
	var x Barrier
	var o barriersOut
	f.Add(x.AppendBinary(nil))
	for i := range uint64(5) {
		x.Await(&o, Who{Session: Session(i), Req: i}, 3, true)
		f.Add(x.AppendBinary(nil))
	}
	x.Expire(&o, 1)
	f.Add(x.AppendBinary(nil))
	f.Add([]byte{})
	f.Add([]byte{1, 0, 1, 0, 1, 0})
	f.Add([]byte{1, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		var x, y Barrier
		if x.Restore(b) != nil {
			return
		}
		b = x.AppendBinary(nil)
		if err := y.Restore(b); err != nil || !slices.Equal(y.AppendBinary(nil), b) {
			t.Fatalf("%x restored as %x, %v", b, y.AppendBinary(nil), err)
		}
		var o barriersOut
		who := Who{Session: 1, Req: 1}
		x.Await(&o, who, max(x.Parties(), 1), true)
		x.Trip(&o, who, false)
		x.Abandon(&o, who)
		y.Expire(&o, 1)
		y.Reset(&o, who)
		y.Destroy(&o)
	})
}

func BenchmarkAwait(b *testing.B) {
	var x Barrier
	var o barriersOut
	who := Who{Session: 1}
	b.ReportAllocs()
	for b.Loop() {
		who.Req++
		x.Await(&o, who, 4, false)
		o.Reset()
	}
}
