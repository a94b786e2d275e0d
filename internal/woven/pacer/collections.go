package pacer

const (
	// leastGrowth is how many bytes must have become shared before a round begins, at GOGC=100.
	leastGrowth = 32 << 20

	// A process rests for so many times the length of a round: before one that the program has requested,
	// and before one that only follows a garbage collection.
	shortRest, longRest = 3, 40

	// A round is in vain if it frees less than one in so many of the bytes that had become shared.
	leastYield = 16

	// plainRoundEvery says how often a round is plain although maps are paged.
	plainRoundEvery = 8
)

// Heap is the state of Go's own collector.
type Heap struct {
	Live    int64  // what the last garbage collection has left
	Percent int64  // GOGC; negative for off
	Cycles  uint32 // the number of garbage collections that have begun
}

// Collections paces the rounds in which a process looks for objects to let go of, by how much it has got.
type Collections struct {
	growth        int64 // since the latest round began
	earlierGrowth int64 // in all the time before
	surveyed      int64 // the growth that the latest round has begun with
	beganAt       int64 // of the latest round

	// Of the last completed round.
	endedAt, took int64
	cycles        uint32 // Heap.Cycles at its end
	keptInVain    int64  // Heap.Live at its end, if it has freed next to nothing; otherwise 0
}

// Grow notes that so many bytes have become shared.
func (c *Collections) Grow(bytes int64) { c.growth += bytes }

// Growth returns the bytes that have become shared since the latest round began.
func (c *Collections) Growth() int64 { return c.growth }

// Took returns the duration of the last completed round.
func (c *Collections) Took() int64 { return c.took }

// IsDue reports whether to begin a round. If the program has requested one and the process must rest first,
// askAgainAt is the end of that rest; otherwise it is 0.
func (c *Collections) IsDue(now int64, heap Heap, requested bool) (due bool, askAgainAt int64) {
	if c.hasGrownEnough(heap) {
		return true, 0
	}

	// A program that calls runtime.GC in a loop must not spend all its time in rounds.
	if requested {
		if restUntil := c.endedAt + shortRest*c.took; now < restUntil {
			return false, restUntil
		}
		return true, 0
	}

	// A program may drop much and share nothing new. Only a garbage collection hints at that.
	muchIsShared := min(heap.Live, c.earlierGrowth+c.growth) > leastGrowth
	return muchIsShared && heap.Cycles != c.cycles && now > c.endedAt+longRest*c.took, 0
}

// hasGrownEnough reports whether the growth alone calls for a round. At GOGC=100 that takes a quarter
// of the live heap, and leastGrowth at least. A program that keeps what it shares would be surveyed over
// and over, so after a round in vain it takes the whole live heap, as for Go's own collector.
func (c *Collections) hasGrownEnough(heap Heap) bool {
	if heap.Percent < 0 {
		return false
	}

	// Below 100 the need falls with the square of GOGC, so that a small one tries the collection hard.
	needed := max(heap.Live/2-c.growth, leastGrowth, c.keptInVain) * heap.Percent / 100 * min(heap.Percent, 100) / 100
	return c.growth > needed
}

// Begin notes the beginning of a round.
func (c *Collections) Begin(now int64) {
	c.earlierGrowth += c.growth
	c.surveyed, c.growth = c.growth, 0
	c.beganAt = now
}

// Ended notes that the latest round is complete, and Heap.Cycles at this time.
func (c *Collections) Ended(now int64, cycles uint32) {
	c.endedAt, c.took = now, now-c.beganAt
	c.cycles = cycles
}

// Freed follows Ended. It notes the bytes that the round has freed, counted as for Grow, and Heap.Live.
func (c *Collections) Freed(bytes, live int64) {
	c.keptInVain = 0
	if bytes < c.surveyed/leastYield {
		c.keptInVain = live
	}
}

// Reclaims chooses between the two kinds of rounds of collection.
//
// A value of a paged map that a member has had is shared, and a shared object is never evicted. So
// most rounds reclaim: they ignore the entries of paged maps, and thereby make private again what
// only those lead to. Such a round cannot tell that from garbage, so it must spare every object that
// could not be used once it is private: one with a finalizer, for example. A plain round counts the
// entries as in use, and frees all garbage.
type Reclaims struct {
	// Reclaiming says that the latest round reclaims.
	Reclaiming bool

	// PlainFollows says that a plain round must follow the latest at once. The program has requested
	// a round, by runtime.GC, and may now wait for a finalizer that a reclaiming round does not run.
	PlainFollows bool

	rounds int
}

// Begin chooses the kind of a round, and reports whether the members must give back their entries.
func (r *Reclaims) Begin(requested, hasPagedMaps bool) (recall bool) {
	r.rounds++
	switch {
	case !hasPagedMaps:
		r.Reclaiming = false
	case r.rounds%plainRoundEvery == 0:
		r.Reclaiming = false // to free what the others spare
	case requested && r.Reclaiming:
		r.Reclaiming = false // this may be the round that PlainFollows has asked for
	default:
		r.Reclaiming = true
	}
	r.PlainFollows = requested && r.Reclaiming
	return hasPagedMaps
}
