package taskqueue

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// A Part is a share of a worker's slots with an offer of its own: one call of Work, among several in a session.
//
// To the dispatcher each part is a worker, under an ID that is made up like a session's. The main worker, which has
// the session's own ID, then offers no slots. Reports, losses and effects go by the session.
type Part struct {
	Number uint32 // from 1; the session does not use it again
	Offer  Offer
}

// SetParts is SetOffer for a worker that has parts. A part that is not among them any more gets no further tasks.
func (m *Machine[V]) SetParts(out *Out[V], worker machine.Session, parts []Part) {
	m.clearQuiet(worker)
	misfits := m.unservedMisfits()
	m.dispatch.setParts(worker, parts)
	m.resumeMisfits(out, misfits)
	m.releaseSchedules()
	m.leaseReady(out)
}

// noKind is the kind that a worker offers if it is to match no task: none would mean any.
const noKind = "\n"

func (d *dispatcher[V]) setParts(s machine.Session, parts []Part) {
	main := d.findOrAddWorker(s)
	d.applyOffer(main, Offer{Kinds: []string{noKind}})

	offered := make(map[uint32]bool, len(parts))
	for _, p := range parts {
		offered[p.Number] = true
		d.applyOffer(d.findOrAddPart(main, p.Number), p.Offer)
	}

	main.parts = slices.DeleteFunc(main.parts, func(w *worker[V]) bool {
		switch {
		case offered[w.part]:
		case w.tasks.first != nil:
			d.applyOffer(w, Offer{Kinds: []string{noKind}})
		default:
			d.dropWorker(w)
			return true
		}
		return false
	})
}

// findOrAddPart returns a main worker's part with a number. The caller applies an offer to a new one.
func (d *dispatcher[V]) findOrAddPart(main *worker[V], number uint32) *worker[V] {
	if i, found := main.findPart(number); found {
		return main.parts[i]
	}

	id := machine.Session(scatter(uint64(main.session) ^ scatter(uint64(number))))
	for id == 0 || d.workers[id] != nil {
		id++
	}
	w := d.findOrAddWorker(id)
	main.adopt(w, number)
	return w
}

func (w *worker[V]) findPart(number uint32) (index int, found bool) {
	return slices.BinarySearchFunc(w.parts, number, func(p *worker[V], n uint32) int { return cmp.Compare(p.part, n) })
}

// adopt makes another worker a part of w, under a number that w does not have.
func (w *worker[V]) adopt(part *worker[V], number uint32) {
	part.main, part.part = w, number
	i, _ := w.findPart(number)
	w.parts = slices.Insert(w.parts, i, part)
}

// workersOf returns the main worker of a session and its parts; nil: the session is not a worker.
func (d *dispatcher[V]) workersOf(s machine.Session) []*worker[V] {
	w := d.workers[s]
	if w == nil || w.main != w {
		return nil
	}
	return append([]*worker[V]{w}, w.parts...)
}
