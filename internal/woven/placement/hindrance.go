package placement

// This file tells an explanation why goroutines that could travel have not, as far as the Placer knows.

// A Hindrance is such a reason.
type Hindrance uint8

// The hindrances.
const (
	Unknown    Hindrance = iota
	TooFew               // no more ran at once than the process has processors
	ByVerdict            // see Site.Verdict
	ByData               // see Site.Lacking
	ByDebt               // those that have travelled have cost more than they have done
	NoIdleness           // no other process has asked for goroutines while they waited
)

// Hindrance returns why the goroutines of a site that is not AtHome do not travel now.
func (s *Site) Hindrance() Hindrance {
	switch {
	case !s.Held && !s.wasCrowded:
		return TooFew
	case s.verdict.Stays():
		return ByVerdict
	case s.isDeepInDebt(0):
		return ByDebt
	case s.Lacking() != 0:
		return ByData
	case s.Held && !s.sawIdle:
		return NoIdleness
	}
	return Unknown
}

// SynchronisesOften reports whether the site's probes synchronise too often to migrate. Unlike Verdict it takes a new
// look at them, since the Placer need not judge a site with few goroutines.
func (s *Site) SynchronisesOften() bool {
	judged := *s // an explanation must not change the placement
	judged.judge()
	return judged.verdict.Stays() && judged.verdict != Short
}

// HardlyWorks reports whether the CPU time that was measured for the site is negligible in a run of that duration. Both
// are in nanoseconds.
func (s *Site) HardlyWorks(work, elapsed int64) bool {
	const (
		parts = 100
		least = 5 * millisecond
		most  = 1000 * millisecond // a server may be idle for hours, and its bursts of work still matter
	)

	// Only a sample of a flood is measured.
	if s.started > floodSize {
		work *= floodSample
	}
	return work < min(max(elapsed/parts, least), most)
}

// MigrationMatters reports whether the cost of the site's migrated goroutines needs explaining even if they hardly work:
// the user has spread them, or the cost may have prolonged the run. Both times are in nanoseconds.
func (s *Site) MigrationMatters(cost, elapsed int64) bool {
	const parts = 20
	return s.Spread || cost >= elapsed/parts
}
