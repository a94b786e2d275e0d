package taskqueue

// A million runs or tasks may have as many keys, and the ledger stands still while it looks at them. Walking the map
// of keys misses the processor's cache several times for each. So the keys are also in a slice, roughly in the order
// of their memory, and what only people read looks at a sample.

// addKey makes a key known.
func (d *dispatcher[V]) addKey(k *key[V]) {
	k.index = len(d.keyOrder)
	d.keys[k.name], d.keyOrder = k, append(d.keyOrder, k)
}

// deleteKey undoes addKey, unless that was done already.
func (d *dispatcher[V]) deleteKey(k *key[V]) {
	if d.keys[k.name] != k {
		return
	}

	last := len(d.keyOrder) - 1
	moved := d.keyOrder[last]
	moved.index, d.keyOrder[k.index] = k.index, moved
	d.keyOrder[last], d.keyOrder = nil, d.keyOrder[:last]
	delete(d.keys, k.name)
}

// sampledKeys is how many keys sampleLanes looks at in queues, and about how many among all.
const sampledKeys = 2048

// sampleLanes calls look with each lane, in any order. With more than sampledKeys keys it takes only the lanes
// without a key, those that are next in their queues, and those of evenly spread keys, and some of them twice.
func (d *dispatcher[V]) sampleLanes(look func(l *lane[V])) {
	for _, c := range d.classes {
		look(c.noKey)
	}
	for _, l := range d.noKeyLanes {
		look(l)
	}

	step := 1 + (len(d.keyOrder)-1)/sampledKeys
	for i := 0; i < len(d.keyOrder); i += step {
		for _, f := range d.keyOrder[i].flows {
			for _, l := range f.lanes {
				look(l)
			}
		}
	}
	if step == 1 {
		return
	}

	// Most keys may have no ready task, so the spread ones could miss all that have.
	share := 1 + sampledKeys/(1+len(d.activeClasses)+len(d.workers))
	for _, c := range d.activeClasses {
		c.queue.lookAtNext(share, look)
	}
	for _, w := range d.workers {
		w.queue.lookAtNext(share, look)
	}
}

// lookAtNext calls look with the first n lanes of each rank.
func (q *queue[V]) lookAtNext(n int, look func(l *lane[V])) {
	for i := range q.levels {
		for l, left := q.levels[i].first, n; l != nil && left > 0; l, left = l.next, left-1 {
			look(l)
		}
	}
}
