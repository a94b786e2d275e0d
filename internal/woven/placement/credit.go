package placement

// This file decides when a member pauses its checkpoints and steps, because they cost too much.

import "github.com/distgear/distgear/internal/woven/pacer"

// A member earns a share of its processors' time, and a smaller one during a pause.
var (
	checkpointShare = pacer.Share{Parts: 10}
	pausedShare     = pacer.Share{Parts: 50}
)

const (
	firstCredit, mostCredit = 30 * millisecond, 1000 * millisecond

	// The first goroutines of a member fill its caches amid their work, all at once and with large checkpoints. A
	// reserve that is never refilled pays for those. A loop around a lock gets little of it.
	firstReserve                      = 500 * millisecond
	earlyCheckpoints, largeCheckpoint = 32, 200 * microsecond

	recallCredit = 100 * millisecond

	// A pause is twice as long as the last, unless that one is long past.
	firstPause, longestPause = 1000 * millisecond, 32_000 * millisecond
)

// EarlySharingBudget bounds the cost of objects that are shared only for the sake of checkpoints. No pause
// would make them private again, so only a few small ones are worth it.
const EarlySharingBudget = 50 * microsecond

// A Credit is the time that a member may spend on checkpoints. The member charges it as it goes, and pauses
// when it is overdrawn. Its invariants are:
//
//   - The reserve lies between 0 and firstReserve. Only Refund adds to it, and only what DrawOnReserve took.
//   - The balance is 0 at the beginning of a pause, and time alone never raises it above mostCredit.
//   - A credit that IsUnlimited begins no pause.
type Credit struct {
	// IsUnlimited is set by a member that pays any price: the user has said so, or the member is leaving.
	IsUnlimited bool

	balance, earnedUntil int64
	reserve              int64
	stalled              int64 // see NoteStall
	sharedEarly          int64 // see ChargeEarlySharing
	pause, resumeAt      int64 // the length and the end of the latest pause
}

// A Shift describes a member at the moment at which it earns.
type Shift struct {
	Now        int64
	Processors int
	IsIdle     bool  // it runs no goroutine of the program
	Spent      int64 // since the last Shift, in addition to what was charged
}

// Open gives a new member its first credit and its reserve.
func (c *Credit) Open(now int64) {
	c.balance, c.reserve, c.earnedUntil = firstCredit, firstReserve, now
}

// Charge books a cost.
func (c *Credit) Charge(cost int64) { c.balance -= cost }

// NoteStall records time for which a checkpoint has kept processors from any work, in sum. That time earns nothing.
// Otherwise a loop of checkpoints would pay for itself wherever it is slow or has many idle processors beside it.
func (c *Credit) NoteStall(time int64) { c.stalled += time }

// ChargeEarlySharing follows a step that has shared objects at some cost. That is free if a commit is needed anyway
// before the next step. Otherwise the objects might never have left the process. So each call charges the cost
// of the call before.
func (c *Credit) ChargeEarlySharing(cost int64) {
	c.balance -= c.sharedEarly
	c.sharedEarly = cost
}

// WaiveEarlySharing notes that a commit is needed anyway.
func (c *Credit) WaiveEarlySharing() { c.sharedEarly = 0 }

// Allowance returns what the member may spend now. It is negative if a pause may be due.
func (c *Credit) Allowance() int64 {
	if c.IsUnlimited {
		return Unlimited
	}
	return c.balance
}

// BudgetOfCheckpoint returns what the next checkpoint may cost of a goroutine that has taken so many.
func (c *Credit) BudgetOfCheckpoint(taken int) int64 { return c.Allowance() + c.reserveFor(taken) }

func (c *Credit) reserveFor(taken int) int64 {
	if taken >= earlyCheckpoints || c.pause > 0 || c.IsUnlimited {
		return 0
	}
	return c.reserve
}

// DrawOnReserve follows the charges for such a checkpoint, and returns the part of its cost that the reserve pays.
func (c *Credit) DrawOnReserve(cost int64, taken int) (drawn int64) {
	if cost >= largeCheckpoint {
		drawn = min(cost, c.reserveFor(taken))
	}
	c.reserve -= drawn
	c.balance += drawn
	return drawn
}

// Refund takes back the charge for sending a checkpoint that was replaced before it left. The reserve has paid
// the part drawn of it.
func (c *Credit) Refund(cost, drawn int64) {
	c.balance += cost - drawn
	c.reserve += drawn
}

// EarnedBy returns what so much time of one processor adds to a credit.
func EarnedBy(time int64) int64 { return checkpointShare.Of(time) }

func (c *Credit) earn(s Shift, share *pacer.Share) {
	earned := share.Of(max((s.Now-c.earnedUntil)*int64(s.Processors)-c.stalled, 0))
	c.stalled = 0

	// A member that has long been idle must not spend all that time on its first short task.
	most := int64(mostCredit)
	if s.IsIdle {
		most = max(c.balance, firstCredit)
	}
	c.balance, c.earnedUntil = min(c.balance+earned-s.Spent, most), s.Now
}

// BeginsPause earns for a member that takes checkpoints, and reports whether the member must pause now.
func (c *Credit) BeginsPause(s Shift) bool {
	c.earn(s, &checkpointShare)
	if c.Allowance() >= 0 {
		return false
	}

	if s.Now-c.resumeAt > longestPause {
		c.pause = 0
	}
	c.pause = min(max(2*c.pause, firstPause), longestPause)
	c.balance, c.resumeAt = 0, s.Now+c.pause
	return true
}

// PauseUntil begins a pause for no reason of cost, as tests want it.
func (c *Credit) PauseUntil(end int64) { c.resumeAt = end }

// GrantRecall ends a pause, and pays for the checkpoints with which goroutines go home.
func (c *Credit) GrantRecall(now int64) {
	c.balance, c.resumeAt = max(c.balance, recallCredit), min(c.resumeAt, now)
}

// EndsPause earns for a member that pauses, and reports whether the pause is over.
func (c *Credit) EndsPause(s Shift) bool {
	c.earn(s, &pausedShare)
	return s.Now >= c.resumeAt
}

// A CheckpointDebt takes the place of a Credit for the goroutines of one site whose checkpoints must not pause. It is
// what these have lately cost beyond half of the goroutines' work.
type CheckpointDebt int64

// Add books a checkpoint and the work that has preceded it, and reports whether the goroutines had better stay at home.
// Earlier work pays for no later checkpoint, but the large ones of a start are tolerated.
func (d *CheckpointDebt) Add(cost, work int64) (isTooMuch bool) {
	*d = max(*d+CheckpointDebt(cost-work/2), 0)
	return *d > firstReserve
}
