package heap

// This file keeps facts: what processes say about an object, beside its content.
//
// The facts of a channel change with each operation, and all workers of a pool hold the channel. So the
// heap only notes that a holder's copy is stale, and sends the latest value before anything else.

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostStale is the number of stale facts at which a process is sent them without another reason.
const mostStale = 64

type fact struct {
	key   uint64
	value []byte
}

type factKey struct{ id, key uint64 }

func (d *detail) searchFact(key uint64) (int, bool) {
	return slices.BinarySearchFunc(d.facts, key, func(f fact, key uint64) int { return cmp.Compare(f.key, key) })
}

// setFact reports whether the key had a fact before.
func (o *object) setFact(key uint64, value []byte) (existed bool) {
	o.needDetail()
	i, existed := o.searchFact(key)
	switch {
	case existed && len(value) == 0:
		o.facts = slices.Delete(o.facts, i, i+1)
	case existed:
		replace(&o.facts[i].value, value)
	case len(value) > 0:
		o.facts = slices.Insert(o.facts, i, fact{key, bytes.Clone(value)})
	}
	return existed
}

// markStale follows a change of a channel's fact by the sender of the commit.
func (h *Machine) markStale(o *object, changed factKey) {
	for i := range o.holders.count() {
		p := h.live(o.holders.at(i).process)
		if p == nil || p.retired || p.number == h.commit.sender || slices.Contains(p.stale, changed) {
			continue
		}
		h.budget -= costOfObject
		p.stale = append(p.stale, changed)
		if len(p.stale) >= mostStale {
			h.writerFor(p)
		}
	}
}

// sendStale empties a process's list of stale facts into its update.
func (h *Machine) sendStale(p *process) {
	for _, stale := range p.stale {
		o := h.find(stale.id)
		if o == nil || !o.holders.has(p.number) {
			continue
		}

		var value []byte
		if i, found := o.searchFact(stale.key); found {
			value = o.facts[i].value
		}
		p.records.Fact(stale.id, stale.key, value)
	}
	p.stale = p.stale[:0]
}

// sendFacts sends all facts of an object to a new holder.
func (h *Machine) sendFacts(p *process, id uint64, o *object) {
	if o.detail == nil {
		return
	}
	for _, f := range o.facts {
		if o.class != protocol.Channel || f.key == 0 || h.follows(uint32(f.key)) {
			h.writerFor(p).Fact(id, f.key, f.value)
		}
	}
}
