package tenure

// This file decides when a goroutine of a member makes a burst: a row of small operations with one checkpoint at its end.
//
// A goroutine can take a checkpoint only within an operation. If it puts that off at the last one before a long
// computation, others wait for it in vain. So a burst needs two things: checkpoints must be costly (Haste), and the next
// operation must be likely to follow soon (Habit).

const millisecond = 1_000_000

const (
	// A go statement may spend one part in calmShare of the time on small operations, and calmReserve at once.
	calmShare   = 100
	calmReserve = 5 * millisecond

	// A burst that has kept others waiting for longStall of its own work has stalled.
	longStall  = 50 * millisecond
	mostStalls = 2
)

// A Haste is what the small operations of one go statement cost in one process, or would cost without bursts. The zero
// value has seen none.
type Haste struct {
	debt   int64
	stalls uint8 // in a row
}

// Spend records the cost of operations, and reports whether they have lately been too costly. Only the gap since the
// goroutine's last operation pays for them. By the clock, operations over a slow link would pay for themselves.
func (h *Haste) Spend(gap, cost int64) (isHasty bool) {
	h.debt = min(max(h.debt-gap/calmShare, 0)+cost, 2*calmReserve)
	return h.debt > calmReserve
}

// NoteAnswer records for how long a goroutine has worked before it ended a burst that others were waiting for.
func (h *Haste) NoteAnswer(worked int64) {
	switch {
	case h.HasGivenUp():
	case worked > longStall:
		h.stalls++
	default:
		h.stalls = 0
	}
}

// GiveUp follows a burst that had to be broken off.
func (h *Haste) GiveUp() { h.stalls = mostStalls }

// HasGivenUp reports whether the go statement makes no more bursts. That is final.
func (h *Haste) HasGivenUp() bool { return h.stalls >= mostStalls }

const (
	// The next operation follows soon if it begins within such a gap. Other goroutines cannot use a token that a burst
	// keeps, while additions and writes hold up no goroutine.
	gapWithTokens, gapWithout = 200_000, 10 * millisecond

	// A late operation outweighs latePenalty that have followed soon, so rows of a few make no habit.
	latePenalty, mostScore = 8, 32
)

// A Habit records whether one kind of operation is soon followed by another. The zero value expects none.
type Habit struct{ score uint8 }

// NoteGap records the time from the end of such an operation to the beginning of the next.
func (h *Habit) NoteGap(gap int64, keepsToken bool) {
	if gap <= gapWithTokens || gap <= gapWithout && !keepsToken {
		h.score = min(h.score+1, mostScore)
	} else {
		h.score -= min(h.score, latePenalty)
	}
}

// ExpectsMore reports whether another operation is likely to follow soon.
func (h *Habit) ExpectsMore() bool { return h.score >= latePenalty }

// longestTurn bounds how long a burst or a sweep keeps a token from others.
const longestTurn = 20 * millisecond

// TurnOfBurst returns how long a burst may keep a token that others want, if its checkpoint has some cost.
func TurnOfBurst(cost int64) int64 { return min(max(10*cost, Length), longestTurn) }

// LengthOfBurst returns the time after which a burst ends although no goroutine waits, so that its effects show.
func LengthOfBurst(cost int64) int64 {
	return min(max(calmShare*cost, 100*millisecond), 1000*millisecond)
}

// An Overdue describes a burst whose goroutine was asked to end it, and has made no operation since.
type Overdue struct {
	Waited, Worked int64 // the time since then, and the goroutine's work in that time
	Sleeps         bool
	IsAwaited      bool // another goroutine waits for one of its tokens
}

// MustBeBrokenOff reports whether the burst has to end without a checkpoint. A goroutine that has only lacked a processor
// gets more time.
func (o Overdue) MustBeBrokenOff() bool {
	const patience, longestPatience = 1000 * millisecond, 10_000 * millisecond
	return o.Waited > longestPatience || o.IsAwaited && o.Waited > patience && (o.Sleeps || o.Worked > patience/2)
}
