package heap

// This file writes and reads the stored forms: of a group of objects, and of all that is not in pages.
// One function describes each form for both directions.

import (
	"bytes"
	"errors"
	"maps"
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// ErrMalformed is the error for bytes that are not the state of a Machine.
var ErrMalformed = errors.New("heap: malformed state")

// A codec writes the values that it is shown, or reads them.
type codec struct {
	reads   bool
	borrows bool // the bytes that it reads are not copied
	r       protocol.Reader
	w       protocol.Writer
}

func numbers[T ~uint8 | ~uint32 | ~uint64 | ~int | ~int64](c *codec, values ...*T) {
	for _, v := range values {
		if c.reads {
			*v = T(c.r.Uint())
		} else {
			c.w.Uint(uint64(*v))
		}
	}
}

func (c *codec) flags(values ...*bool) {
	for _, v := range values {
		if c.reads {
			*v = c.r.Bool()
		} else {
			c.w.Bool(*v)
		}
	}
}

func (c *codec) bytes(values ...*[]byte) {
	for _, v := range values {
		switch {
		case c.borrows:
			*v = slices.Clip(c.r.Bytes())
		case c.reads:
			*v = bytes.Clone(c.r.Bytes())
		default:
			c.w.Bytes(*v)
		}
	}
}

func (c *codec) text(v *string) {
	if c.reads {
		*v = c.r.Text()
	} else {
		c.w.Text(*v)
	}
}

func row[T any](c *codec, elements *[]T, each func(*T)) {
	count := uint64(len(*elements))
	numbers(c, &count)
	if c.reads {
		c.r.Failed = c.r.Failed || count > uint64(len(c.r.Rest))
		*elements = nil
		if !c.r.Failed && count > 0 {
			*elements = make([]T, count)
		}
	}
	for i := range *elements {
		each(&(*elements)[i])
	}
}

func (c *codec) ids(ids *[]uint64) { row(c, ids, func(id *uint64) { numbers(c, id) }) }

// optional reports whether a pointer is not nil, in which case its value must follow.
func optional[T any](c *codec, p **T) bool {
	exists := *p != nil
	c.flags(&exists)
	if exists && c.reads {
		*p = new(T)
	}
	return exists
}

func (g *group) append(b []byte) []byte {
	c := codec{w: b}
	numbers(&c, &g.present)
	for i := range g.objects {
		o := &g.objects[i]
		isLikeLast := i > 0 && o.encoded == g.objects[i-1].encoded && o.holders == g.objects[i-1].holders
		c.w.Bool(isLikeLast)
		if !isLikeLast {
			c.w.Text(o.encoded)
			c.w.Text(string(o.holders))
		}
		c.object(o)
	}
	return c.w
}

func (h *Machine) readGroup(data []byte) *group {
	c, g := codec{reads: true, borrows: h.ofCopies, r: protocol.Reader{Rest: data}}, new(group)
	if c.borrows {
		g.borrowed = uint32(cap(data))
	}
	numbers(&c, &g.present)
	g.objects = make([]object, bits.OnesCount32(g.present))

	var last object
	for i := range g.objects {
		if !c.r.Bool() {
			last = object{shape: h.internShape(c.r.Bytes()), holders: h.internHolders(c.r.Bytes())}
		}
		g.objects[i] = last
		c.object(&g.objects[i])
	}
	return g
}

func (c *codec) object(o *object) {
	c.bytes(&o.first)
	numbers(c, &o.mark)
	c.flags(&o.leaving, &o.leftMaker)
	if !optional(c, &o.detail) {
		return
	}

	c.bytes(&o.mapType)
	numbers(c, &o.entries, &o.splits, &o.taken, &o.put)
	row(c, &o.facts, func(f *fact) {
		numbers(c, &f.key)
		c.bytes(&f.value)
	})
	row(c, &o.shares, func(s *share) {
		numbers(c, &s.process, &s.generation)
		numbers(c, &s.values)
		c.bytes(&s.chunks)
	})
}

// AppendBinary appends the state that is not in pages, between two slices. Equal states give equal bytes.
func (h *Machine) AppendBinary(b []byte) []byte {
	c := codec{w: b}
	c.machine(h)
	return c.w
}

// Restore returns the heap whose state AppendBinary wrote. Its Store must be as Save left it at that time.
func Restore(state []byte, owner Owner) (*Machine, error) {
	c, h := codec{reads: true, r: protocol.Reader{Rest: state}}, New(owner)
	c.machine(h)
	if c.r.Failed || len(c.r.Rest) > 0 || h.commit.sender != 0 && h.live(h.commit.sender) == nil {
		return nil, ErrMalformed
	}
	h.cache.hasStored = true
	return h, nil
}

func (c *codec) machine(h *Machine) {
	numbers(c, &h.objects, &h.bytes)
	numbers(c, &h.clock, &h.seed)
	numbers(c, &h.stalledBy)
	numbers(c, &h.drop.kind)
	c.flags(&h.seeded, &h.drop.underWay)
	c.ids(&h.variables)
	for _, l := range h.lists() {
		numbers(c, &l.length)
	}

	c.processes(h)
	goroutines := slices.Sorted(maps.Keys(h.carried))
	row(c, &goroutines, func(id *uint64) {
		numbers(c, id)
		names := h.carried[*id]
		c.ids(&names)
		if c.reads {
			h.carried[*id] = names
		}
	})
	row(c, &h.tasks, c.task)
	c.commit(&h.commit)
	c.collector(&h.collector)

	// The state of a run with a home ends here.
	if c.reads {
		h.ofCopies = len(c.r.Rest) > 0
	}
	if h.ofCopies {
		c.copies(h)
	}
}

func (c *codec) copies(h *Machine) {
	row(c, &h.roots, func(root *protocol.Root) {
		c.text(&root.Path)
		numbers(c, &root.Object)
		c.flags(&root.IsVariable)
		c.bytes(&root.Fields)
	})
	for _, p := range h.processes {
		c.flags(&p.hasHeld)
	}
	numbers(c, &h.collector.reached.length)
	numbers(c, &h.refusal.sender)
	c.text(&h.refusal.reason)
	c.check(&h.check)

	// A state without a retired copy ends here.
	if len(c.r.Rest) > 0 || slices.ContainsFunc(h.processes, func(p *process) bool { return p.retired }) {
		for _, p := range h.processes {
			c.flags(&p.retired)
		}
	}
}

func (c *codec) check(x *check) {
	c.flags(&x.underWay, &x.surveying, &x.dropping)
	numbers(c, &x.section, &x.offset)
	numbers(c, &x.piece)

	channels := slices.Sorted(maps.Keys(x.buffers))
	row(c, &channels, func(id *uint64) {
		b := x.buffers[*id]
		numbers(c, id, &b.taken, &b.put)
		if c.reads {
			x.setBuffer(*id, b)
		}
	})
}

// processes has each process of a run with a home at the index of its number.
func (c *codec) processes(h *Machine) {
	stored := h.processes
	if !h.ofCopies {
		stored = make([]*process, h.numbered)
		for _, p := range h.processes {
			stored[p.number] = p
		}
	}

	row(c, &stored, func(p **process) {
		if optional(c, p) {
			c.process(h, *p)
		}
	})
	if c.reads {
		h.numbered = len(stored)
		h.processes = slices.DeleteFunc(stored, func(p *process) bool { return p == nil })
		for _, p := range h.processes {
			h.numbered = max(h.numbered, int(p.number)+1)
		}
	}
}

func (c *codec) process(h *Machine, p *process) {
	numbers(c, &p.number, &p.era, &p.generation)
	if c.reads {
		p.named = h.newList(spaceOfNamed, p.number)
	}
	numbers(c, &p.lazyFrom, &p.clock, &p.named.length)
	c.flags(&p.joining, &p.gone, &p.hasVariables, &p.surveying, &p.freeing, &p.outdated, &p.open)
	for section := range p.staged {
		numbers(c, &p.staged[section])
	}
	row(c, &p.words, func(record *[]byte) { c.bytes(record) })
	row(c, &p.stale, func(f *factKey) { numbers(c, &f.id, &f.key) })
}

func (c *codec) task(t *task) {
	numbers(c, &t.kind)
	numbers(c, &t.process)
	c.ids(&t.objects)
	c.bytes(&t.frame)
	c.flags(&t.mayWait)
}

func (c *codec) commit(x *commit) {
	numbers(c, &x.sender)
	numbers(c, &x.section)
	numbers(c, &x.piece)
	c.bytes(&x.rest, &x.tail, &x.record)
	row(c, &x.receivers, func(number *uint32) { numbers(c, number) })
}

func (c *codec) collector(x *collector) {
	numbers(c, &x.phase)
	numbers(c, &x.cycle, &x.reclaimer, &x.nextReclaimer)
	numbers(c, &x.next, &x.surviving, &x.orphaned, &x.work, &x.credit)
	c.flags(&x.hurried, &x.keptForGoroutine)
}
