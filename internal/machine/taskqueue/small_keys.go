package taskqueue

// Turns alone do not help a small key. After UseGates, two rules keep a large one from being in its way:
//
//   - Its tasks could hold all slots. So the last tenth of each worker's slots is not for a key that has a twentieth
//     of that number leased.
//   - Thousands of its leases could be on their way, and each message of the small key would queue behind them. So
//     while maxUnheard leases have had no MarkStarted, no key gets more than a few further ones.
//
// Neither applies to tasks without a key.
const (
	reservedShare = 10
	largeKeyShare = 20

	maxUnheard    = 256
	maxKeyUnheard = 8

	maxLargeKeys = 128 // with more in a row, no key is small beside them
)

// skipLargeKeys returns the lane, from first on, that may be served now, or nil.
func (d *dispatcher[V]) skipLargeKeys(first *lane[V]) *lane[V] {
	if first.flow.key.gated == nil {
		return first
	}
	w := d.bestByCredit(first)
	if w == nil {
		return first
	}

	scarce := w.offer.Slots >= largeKeyShare && w.freeSlots() <= w.offer.Slots/reservedShare
	isLarge := func(k *key[V]) bool {
		return k.gated != nil && (scarce && k.running >= w.offer.Slots/largeKeyShare || d.unheard >= maxUnheard && k.gated.unheard >= maxKeyUnheard)
	}

	l := first
	for skipped := 0; l != nil && isLarge(l.flow.key); l = l.next {
		if skipped++; skipped > maxLargeKeys {
			return first
		}
	}
	return l
}

// expectStart marks the lease that a task is about to get as unheard. A worker with the most slots that there can be
// is the host itself, and has nothing on its way.
func (t *Task[V]) expectStart(w *worker[V]) {
	if t.lane.flow.key.gated != nil && w.offer.Slots < maxSlots {
		t.recall |= unheard
	}
}

// countUnheard adds a leased task to the counts if it is unheard, or with n = -1 removes it.
func (d *dispatcher[V]) countUnheard(t *Task[V], n int) {
	if k := t.lane.flow.key.gated; k != nil && t.recall&unheard != 0 {
		k.unheard += n
		d.unheard += n
	}
}
