package taskqueue

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// Gates in messages, and what a snapshot has in addition after UseGates.

// KindGate is the limits that a session declares for a kind.
type KindGate struct {
	Kind string
	Gate Gate
}

// AppendKindGate appends a declaration to a list.
func AppendKindGate(b []byte, g KindGate) []byte { return appendGate(appendText(b, g.Kind), g.Gate) }

// ParseKindGates parses a list of declarations.
func ParseKindGates(b []byte) (all []KindGate, err error) {
	r := newReader(b)
	for !r.atEnd() {
		g := KindGate{r.Text(), r.gate()}
		r.require(g.Kind != "" && len(g.Kind) <= maxText)
		all = append(all, g)
	}
	return all, r.end()
}

func appendGate(b []byte, g Gate) []byte {
	for _, v := range []uint64{uint64(g.Running), math.Float64bits(g.Rate), uint64(g.KeyRunning), math.Float64bits(g.KeyRate)} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func (r *reader) gate() Gate {
	return Gate{Running: int(r.Uint(math.MaxInt)), Rate: r.rate(), KeyRunning: int(r.Uint(math.MaxInt)), KeyRate: r.rate()}
}

func (r *reader) rate() float64 {
	v := math.Float64frombits(r.Uvarint())
	if valid := v == 0 || v >= MinGateRate && v <= MaxGateRate; !valid {
		r.Fail()
		return 0
	}
	return v
}

// gates writes the gates that differ from new ones.
func (w *writer[V]) gates(d *dispatcher[V]) {
	kinds := slices.DeleteFunc(slices.Sorted(maps.Keys(d.gates)), func(kind string) bool { return !d.gates[kind].hasState() })
	w.uint(uint64(len(kinds)))

	for _, kind := range kinds {
		g := d.gates[kind]
		w.b = appendGate(binenc.AppendBytes(w.b, kind), g.limits)
		w.usage(&g.usage)

		w.uint(uint64(len(g.wishes)))
		for _, s := range slices.Sorted(maps.Keys(g.wishes)) {
			w.uint(uint64(s))
			w.b = appendGate(w.b, g.wishes[s])
		}
	}
}

func (r *restorer[V]) gates(d *dispatcher[V]) {
	for range r.Count(9) {
		g := d.findOrAddGate(r.Text())
		g.setLimits(r.gate())
		g.usage = r.usage()

		g.wishes = map[machine.Session]Gate{}
		for range r.Count(5) {
			s := r.session()
			g.wishes[s] = r.gate()
		}
	}
}

// usage writes a usage without its counts of tasks.
func (w *writer[V]) usage(u *usage) {
	w.uint(uint64(u.bucket.used), uint64(u.bucket.at), uint64(len(u.recent)))
	for _, s := range u.recent {
		w.uint(uint64(s.at), uint64(s.n))
	}
}

func (r *reader) usage() usage {
	u := usage{bucket: r.bucket()}
	for range r.Count(2) {
		s := startCount{at: r.time(), n: int(r.Uint(math.MaxInt32))}
		u.recent, u.started = append(u.recent, s), u.started+s.n
	}
	return u
}
