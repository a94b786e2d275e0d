package heap

// This file follows pointers, one part of an object at a time, and gives objects to processes.

import "github.com/distgear/distgear/internal/woven/protocol"

// A visit is work on the parts of an object, from one of them on.
type visit struct {
	purpose  purpose
	process  uint32
	id, part uint64
}

type purpose byte

const (
	toSend        purpose = iota // to a new holder
	toSendEntries                // of a map, to a new holder
	toSendValues                 // of a channel, to a taker
	toRevive                     // the process reaches again what it has only kept
	toRescue                     // from a drop
	toKeep                       // in a drop
	toMark                       // for the collector
	toDiscard                    // the pages of the space id; the number at which they end lies beneath the visit
)

// add puts a visit on a list. The last is made first, which is about the order in which a process shares
// objects, and so that of the pages.
func (l *list) add(v visit) {
	hasPart := min(v.part, 1)
	if hasPart != 0 {
		l.push(v.part)
	}
	l.push(v.id)
	l.push(uint64(v.process)<<32 | hasPart<<8 | uint64(v.purpose))
}

func (l *list) next() visit {
	head := l.pop()
	v := visit{purpose: purpose(head), process: uint32(head >> 32), id: l.pop()}
	if head>>8&1 != 0 {
		v.part = l.pop()
	}
	return v
}

// discard adds the removal of a range of pages to a list of visits.
func (l *list) discard(space, from, end uint64) {
	if from < end {
		l.push(end)
		l.add(visit{purpose: toDiscard, id: space, part: from})
	}
}

// visitNext visits one part, and leaves the object's other parts on the list.
func (h *Machine) visitNext(l *list) {
	v := l.next()
	if v.purpose == toDiscard {
		h.budget -= 4 * costOfPage
		h.cache.remove(pageKey{v.id, v.part})
		l.discard(v.id, v.part+1, l.pop())
		return
	}

	o, p := h.find(v.id), h.live(v.process)
	from, end := o.parts()
	number := max(v.part, from)
	if number+1 < end {
		v.part = number + 1
		l.add(v)
	}

	h.names = h.names[:0]
	switch part := h.part(v.id, o, number); {
	case len(part) == 0:
	case v.purpose == toSendEntries:
		h.sendEntries(p, v.id, o, part)
	case v.purpose == toSendValues:
		h.sendValues(p, v.id, o, number, part)
	default:
		h.addNamesOfPart(o, part)
		for _, id := range h.names {
			h.follow(v.purpose, p, id)
		}
		if v.purpose == toSend && o.isMemory() {
			h.sendMemory(p, v.id, o, number, part)
		}
	}
}

func (h *Machine) addNamesOfPart(o *object, part []byte) {
	switch {
	case o.class == protocol.Map:
		eachEntry(part, h.addNamesOfEntry)
	case o.class == protocol.Channel:
		h.addNamesOfValues(valuesFrom(part, o.taken))
	case !o.hasOnlyNumbers():
		h.addNames(part)
	}
}

// follow deals with an object that a visited one names.
func (h *Machine) follow(why purpose, p *process, id uint64) {
	if why == toSend {
		h.give(p, id)
		return
	}
	if why == toMark && h.ofCopies {
		h.noteReached(id)
		return
	}

	// Garbage that a process keeps may name what the collector has freed already.
	switch o := h.find(id); {
	case o == nil:
	case why == toMark:
		h.shade(id, o)
	case why == toRevive:
		h.revive(p, id, o)
	default:
		h.spare(why, p, id, o)
	}
}

// addIfItMayName adds a visit that only follows pointers.
func (l *list) addIfItMayName(o *object, v visit) {
	if !o.hasOnlyNumbers() && o.class != protocol.Immovable {
		l.add(v)
	}
}

// give precedes a record that names an object to a process. It declares the object if the process lacks
// it, and leaves its content to a visit.
func (h *Machine) give(p *process, id uint64) {
	o := h.find(id)
	if o == nil {
		h.fail("the object %#x is named, and does not exist", id)
		return
	}
	if p.surveying {
		p.named.push(id)
	}
	if o.holders.has(p.number) {
		h.revive(p, id, o)
		return
	}

	p.hasHeld = true
	p.declarations.Write(h.writerFor(p), id, o.encoded)
	h.setHolders(id, o, h.with(o.holders, hold{process: p.number}))
	h.sendFacts(p, id, o)

	switch {
	case o.class == protocol.Channel:
		if p.number == protocol.Home {
			o.addTaker(p.number)
		}
	case p.getsLazily(o.shape):
		o.needDetail()
		o.shares = append(o.shares, share{process: p.number, generation: p.generation})
	case h.isLargeMap(o):
		h.giveLazily(p, id, o)
	case o.class == protocol.Map:
		h.lateMaps.add(visit{purpose: toSendEntries, process: p.number, id: id})
		fallthrough
	default:
		h.visits.add(visit{purpose: toSend, process: p.number, id: id})
	}
}

func (h *Machine) giveAll(p *process, ids []uint64) {
	for _, id := range ids {
		h.give(p, id)
	}
}

func (h *Machine) giveVariables(p *process) {
	if !p.hasVariables {
		p.hasVariables = true
		h.giveAll(p, h.variables)
	}
}

// revive lets a process hold an object plainly if it has only kept it, and likewise all that it leads to.
func (h *Machine) revive(p *process, id uint64, o *object) {
	if o.holders.isKeptBy(p) {
		h.setHolders(id, o, h.with(o.holders, hold{process: p.number}))
		h.visits.addIfItMayName(o, visit{purpose: toRevive, process: p.number, id: id})
	}
}

// setHolders is how the holders of an object change, which the collector must know.
func (h *Machine) setHolders(id uint64, o *object, s holders) {
	h.touch(id)
	o.holders = s
	if h.collector.phase == marking {
		h.shade(id, o)
	}
}
