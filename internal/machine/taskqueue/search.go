package taskqueue

import "github.com/distgear/distgear/internal/machine"

// The heaps of workers by credit serve tasks that all have the same claim to a slot. While tasks are nested or
// suspect, a claim depends on the task, and the dispatcher also searches the workers that lend. While there are
// suspects, or workers that stop, it may search all workers.

// mustSearch reports whether pick has to use pickBySearch.
func (d *dispatcher[V]) mustSearch() bool {
	return len(d.lent) > 0 || len(d.readyNested) > 0 || d.suspects > 0
}

// pickBySearch returns the lane whose turn it is among those that searchWorker finds a worker for, and that worker.
func (d *dispatcher[V]) pickBySearch() (best *lane[V], by *worker[V]) {
	d.chooseDrained()

	// The first lane of a queue may have no claim to a lent slot although one of a lower priority has.
	consider := func(q *queue[V]) {
		for i := range q.levels {
			l := d.nextThroughGate(q.levels[i].first)
			if l == nil || best != nil && !l.before(best) {
				continue
			}
			if w := d.searchWorker(l); w != nil {
				best, by = l, w
			}
		}
	}

	for _, c := range d.activeClasses {
		consider(&c.queue)
	}
	for _, w := range d.preferred {
		consider(&w.queue)
	}
	for _, w := range d.lenders {
		consider(&w.queue)
	}
	return best, by
}

// fit is how well a worker can take a task now. Greater is better.
type fit uint8

const (
	noFit fit = iota
	fitsPrefetched
	fitsLentSlot
	fitsFreeSlot
)

// searchWorker returns the worker that gets the first task of a lane; nil: none may have it now.
func (d *dispatcher[V]) searchWorker(l *lane[V]) *worker[V] {
	depth := l.flow.rank.depth()
	if d.limits.Running > 0 && d.leased-d.lent.lentTo(depth) >= d.limits.Running {
		return nil
	}
	if w := l.queue.worker; w != nil {
		if d.fitOf(w, l, w.offer.Slots) == noFit {
			return nil
		}
		return w
	}

	slots := func(o *Offer) int { return o.Slots }
	if d.suspects == 0 && d.nestedSlots == 0 {
		best := d.bestByCredit(l)
		if best == nil || best.freeSlots() <= 0 {
			if lender, _ := d.bestFit(d.lenders, l, slots); lender != nil && d.fitOf(lender, l, lender.offer.Slots) == fitsLentSlot {
				return lender
			}
		}
		return best
	}

	best, served := d.bestFit(d.workers, l, slots)
	if !served && depth > 0 {
		// Any other worker is better than one that stops, which may have to cancel the task.
		best, _ = d.bestFit(d.workers, l, func(o *Offer) int { return o.NestedSlots })
	}
	return best
}

// bestFit returns the worker that fits a lane best, if slots are those of its offer; nil: none fits. served
// reports whether a worker has such slots for the lane at all, free or not.
func (d *dispatcher[V]) bestFit(among map[machine.Session]*worker[V], l *lane[V], slots func(*Offer) int) (best *worker[V], served bool) {
	bestFit := noFit
	for _, w := range among {
		n := slots(&w.offer)
		if n <= 0 || w.quiet || !w.canRun(l.class) {
			continue
		}

		served = true
		f := d.fitOf(w, l, n)
		if f > bestFit || f == bestFit && f != noFit && (creditRank[V]{w}).before(creditRank[V]{best}) {
			best, bestFit = w, f
		}
	}
	return best, served
}

// fitOf returns how a worker with so many slots, which can run the tasks of a lane, can take the first one.
func (d *dispatcher[V]) fitOf(w *worker[V], l *lane[V], slots int) fit {
	switch {
	case w.mustWait(), !d.suspectsAllow(w.main, l):
		return noFit
	case w.leased < slots:
		return fitsFreeSlot
	case l.class.Suspect && w.hung < slots, w.leased < slots+d.lentSlots(w, l.flow.rank.depth()):
		return fitsLentSlot // the tasks beside a suspect wait or hang
	case w.creditIndex >= 0 && w.hasCreditFor(l):
		return fitsPrefetched
	}
	return noFit
}
