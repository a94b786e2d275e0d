package heap

// This file lets a process drop the objects that it no longer reaches. No other process takes part.
//
//  1. The process announces a survey. From then on the heap notes each object that it names to the process.
//  2. When the process has the answer, it finds what it does not reach, and lists that before any change
//     that it makes afterwards.
//  3. A name may have been on its way meanwhile. So the heap spares what the noted objects lead to. A pointer
//     that another process has overwritten since does not count: to read it would have been a race.
//  4. Of the rest, the process goes on holding what it wants to keep, and what that leads to. Such a hold
//     keeps nothing alive, and becomes a plain one when the heap names the object to the process.
//  5. The process holds the others no longer. If one is named to it again, it is sent again.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// survey is the part of a process that concerns what it lets go of.
type survey struct {
	surveying bool
	named     list

	// era tells the holds by which the process keeps objects. To raise it makes them all plain.
	era uint32

	// A process may use an object again that the hub has freed, for a finalizer, and so all that the object
	// leads to. A survey that has not seen that is of no use.
	freeing  bool // it was sent RecordFreed, and not yet the end
	outdated bool // it was sent that end during the survey
}

func (s *survey) isOfUse() bool { return !s.freeing && !s.outdated }

// drop is the drop of the commit's sender.
type drop struct {
	unreached, kept list
	underWay        bool // the lists are complete
	kind            protocol.Drop
}

func (h *Machine) applySurvey(p *process, kind byte, r *protocol.Reader) {
	if p.surveying == (kind == protocol.RecordSurvey) {
		r.Failed = true
		return
	}

	switch kind {
	case protocol.RecordSurvey:
		p.surveying, p.outdated = true, false
		h.writerFor(p).Byte(protocol.RecordSurvey)
		h.Post(p.number, nil, false)
	case protocol.RecordDrop:
		h.drop.underWay, h.drop.kind = true, r.Byte()
	default:
		id := r.Object()
		if o := h.find(id); o != nil && o.holders.has(p.number) && p.isOfUse() {
			h.touch(id)
			o.leaving = true
			if kind == protocol.RecordKept {
				h.drop.kept.push(id)
			} else {
				h.drop.unreached.push(id)
			}
		}
	}
}

// advanceDrop deals with one object. The visits that it adds are made before the next call.
func (h *Machine) advanceDrop() {
	switch p, d := h.live(h.commit.sender), &h.drop; {
	case p.named.length > 0:
		h.follow(toRescue, p, p.named.pop())
	case d.kept.length > 0:
		h.follow(toKeep, p, d.kept.pop())
	case d.unreached.length > 0:
		id := d.unreached.pop()
		if o := h.find(id); o != nil && o.leaving {
			h.letGo(p, id, o)
		}
	default:
		w := h.writerFor(p)
		w.Byte(protocol.RecordDropEnd)
		w.Bool(p.isOfUse())
		p.generation = (p.generation + 1) % protocol.Generations
		h.Post(p.number, nil, false)

		d.underWay, p.surveying = false, false
		if d.kind == protocol.DropReclaiming && p.isOfUse() {
			h.collector.reclaimFor(p.number)
		} else if d.kind == protocol.DropUrgent {
			h.Hurry()
		}
	}
}

// spare takes an object out of the drop, to be held as before or to be kept.
func (h *Machine) spare(why purpose, p *process, id uint64, o *object) {
	if !o.leaving {
		return
	}
	h.touch(id)
	o.leaving = false
	h.visits.addIfItMayName(o, visit{purpose: why, process: p.number, id: id})

	if why == toKeep && !o.holders.isKeptBy(p) {
		h.setHolders(id, o, h.with(o.holders, hold{p.number, p.era}))
		h.noteIfOrphaned(o)
	}
}

func (h *Machine) letGo(p *process, id uint64, o *object) {
	h.writerFor(p).Record(protocol.RecordDropped, id)
	h.setHolders(id, o, h.without(o.holders, p.number))
	o.leaving = false
	o.leftMaker = o.leftMaker || p.number == protocol.Maker(id)
	hadFact := o.forget(p.number)
	if hadFact {
		h.markStale(o, factKey{id, uint64(p.number)})
	}

	h.noteIfOrphaned(o)
	h.owner.Dropped(p.number, id)
}

// forget removes what the detail has about a former holder.
func (o *object) forget(process uint32) (hadFact bool) {
	if o.detail != nil {
		o.shares = slices.DeleteFunc(o.shares, func(s share) bool { return s.process == process })
	}
	return o.class == protocol.Channel && o.setFact(uint64(process), nil)
}
