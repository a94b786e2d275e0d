package machine

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

type semaphoresOut = Out[None]

// model is the semaphore as one would first write it: one line for each permit
// that is out, and all who wait in a slice.
type semaphoresModel struct {
	size int64
	out  []Session
	wait []permitWaiter
	told semaphoresOut
}

func (m *semaphoresModel) free() int64 { return max(m.size-int64(len(m.out)), 0) }

func (m *semaphoresModel) has(s Session) (n int64) {
	for _, o := range m.out {
		if o == s {
			n++
		}
	}
	return n
}

func (m *semaphoresModel) settle() {
	for len(m.wait) > 0 && m.wait[0].n <= m.free() {
		w := m.wait[0]
		m.wait = m.wait[1:]
		for range w.n {
			m.out = append(m.out, w.who.Session)
		}
		m.told.Emit(w.who, OK, uint64(w.n))
	}
	if len(m.wait)+len(m.out) == 0 {
		m.size = 0
	}
}

func (m *semaphoresModel) acquire(who Who, size, n int64, try bool) {
	if size <= 0 || n <= 0 || n > size || m.size > 0 && m.size != size {
		m.told.Emit(who, Invalid, uint64(m.size))
		return
	}
	m.size = size
	if try && (len(m.wait) > 0 || m.free() < n) {
		m.told.Emit(who, Refused, uint64(m.free()))
		return
	}
	m.wait = append(m.wait, permitWaiter{who, n})
	m.settle()
}

func (m *semaphoresModel) release(who Who, n int64) {
	has := m.has(who.Session)
	switch {
	case n <= 0:
		m.told.Emit(who, Invalid, uint64(has))
	case has < n:
		m.told.Emit(who, Stale, uint64(has))
	default:
		for range n {
			i := slices.Index(m.out, who.Session)
			m.out = slices.Delete(m.out, i, i+1)
		}
		m.told.Emit(who, OK, uint64(has-n))
		m.settle()
	}
}

func (m *semaphoresModel) abandon(who Who) {
	for i, w := range m.wait {
		if w.who == who {
			m.told.Emit(who, Refused, uint64(m.free()))
			m.wait = slices.Delete(m.wait, i, i+1)
			m.settle()
			return
		}
	}
}

func (m *semaphoresModel) expire(s Session) {
	m.out = slices.DeleteFunc(m.out, func(o Session) bool { return o == s })
	m.wait = slices.DeleteFunc(m.wait, func(w permitWaiter) bool { return w.who.Session == s })
	m.settle()
}

func (m *semaphoresModel) destroy() {
	for _, w := range m.wait {
		m.told.Emit(w.who, Gone, 0)
	}
	*m = semaphoresModel{told: m.told}
}

// TestSemaphore_L10_RandomHistories compares with the model, step by step, over histories by seed.
func TestSemaphore_L10_RandomHistories(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 1))
		x, m := &Semaphore{}, &semaphoresModel{}
		var got semaphoresOut
		h := randomHistory{t: t, seed: seed, got: &got, want: &m.told}
		size := 1 + rng.Int64N(6)

		step := func(req uint64) {
			who := Who{Session: Session(1 + rng.IntN(4)), Req: req}
			n := rng.Int64N(size+2) + rng.Int64N(40)/39*1000 // 0, and too many, now and then
			switch k := rng.IntN(100); {
			case k < 45:
				try, named := rng.IntN(4) == 0, size+rng.Int64N(20)/19
				h.describe("acquire %v %d of %d, try %t", who, n, named, try)
				x.Acquire(&got, who, named, n, try)
				m.acquire(who, named, n, try)
				h.asked = append(h.asked, who)
			case k < 50:
				size = 1 + rng.Int64N(6)
				h.describe("resize to %d", size)
				x.Resize(&got, size)
				m.size = size
				m.settle()
			case k < 80:
				h.describe("release %v %d", who, n)
				x.Release(&got, who, n)
				m.release(who, n)
			case k < 90 && len(h.asked) > 0:
				who = h.recent(rng.IntN(8))
				h.describe("abandon %v", who)
				x.Abandon(&got, who)
				m.abandon(who)
			case k < 97:
				h.describe("expire %d", who.Session)
				x.Expire(&got, who.Session)
				m.expire(who.Session)
			case k < 98:
				h.describe("destroy")
				x.Destroy(&got)
				m.destroy()
			default:
				restored := &Semaphore{}
				h.restore(x, restored)
				x = restored
			}
		}

		h.play(300, step, func() error {
			if x.Free() != m.free() || x.Size() != m.size || !reflect.DeepEqual(append([]permitWaiter{}, x.waiters[x.head:]...), append([]permitWaiter{}, m.wait...)) || x.Idle() != (len(m.out)+len(m.wait) == 0) {
				return fmt.Errorf("state %+v, want %+v", x, m)
			}
			return nil
		})
	}
}

// FuzzRestore: what is no state is an error, and what is one restores again to the same and works.
func FuzzSemaphores_Restore(f *testing.F) {
	var x Semaphore
	var o semaphoresOut
	f.Add(x.AppendBinary(nil))
	for i := range uint64(6) {
		x.Acquire(&o, Who{Session: Session(i % 3), Req: i}, 5, 1+int64(i)%3, false)
		f.Add(x.AppendBinary(nil))
	}
	f.Add([]byte{})
	f.Add([]byte{1, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1})
	f.Add([]byte{1, 5, 200, 1, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		var x, y Semaphore
		if x.Restore(b) != nil {
			return
		}
		b = x.AppendBinary(nil)
		if err := y.Restore(b); err != nil || !slices.Equal(y.AppendBinary(nil), b) {
			t.Fatalf("%x restored as %x, %v", b, y.AppendBinary(nil), err)
		}
		var o semaphoresOut
		who := Who{Session: 1, Req: 1}
		x.Acquire(&o, who, max(x.Size(), 1), 1, false)
		x.Release(&o, who, 1)
		x.Abandon(&o, who)
		x.Expire(&o, 1)
		x.Destroy(&o)
	})
}

func BenchmarkAcquireRelease(b *testing.B) {
	var x Semaphore
	var o semaphoresOut
	who := Who{Session: 1}
	b.ReportAllocs()
	for b.Loop() {
		who.Req++
		x.Acquire(&o, who, 10, 3, false)
		x.Release(&o, who, 3)
		o.Reset()
	}
}

// BenchmarkHandOver is one wait and one release with a thousand waiting.
func BenchmarkSemaphores_HandOver(b *testing.B) {
	var x Semaphore
	var o semaphoresOut
	who := Who{Session: 1}
	for range 1000 {
		who.Req++
		x.Acquire(&o, who, 1, 1, false)
	}
	b.ReportAllocs()
	for b.Loop() {
		who.Req++
		x.Acquire(&o, who, 1, 1, false)
		x.Release(&o, who, 1)
		o.Reset()
	}
}
