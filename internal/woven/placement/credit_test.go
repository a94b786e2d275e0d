package placement

import (
	"slices"
	"testing"
)

const second = 1000 * millisecond

// openedAt is long enough after the clock's 0 for a first pause to be the shortest.
const openedAt = 100 * second

func newCredit() *Credit {
	c := new(Credit)
	c.Open(openedAt)
	return c
}

func TestCredit_BeginsPause(t *testing.T) {
	for _, test := range []struct {
		name      string
		charged   int64
		stalled   int64
		shift     Shift // Now counts from openedAt
		unlimited bool
		pauses    bool
		allowance int64
	}{
		{name: "within the first credit", charged: firstCredit},
		{name: "beyond it", charged: firstCredit + 1, pauses: true},
		{name: "spent without the lock", shift: Shift{Spent: firstCredit + 1}, pauses: true},
		{name: "a tenth of each processor", charged: firstCredit, shift: Shift{Now: second, Processors: 4}, allowance: 400 * millisecond},
		{name: "more than that tenth", charged: firstCredit + 401*millisecond, shift: Shift{Now: second, Processors: 4}, pauses: true},
		{name: "a stall earns nothing", charged: firstCredit + 1, stalled: 4 * second, shift: Shift{Now: second, Processors: 4}, pauses: true},
		{name: "and costs nothing", stalled: 9 * second, shift: Shift{Now: second, Processors: 4}, allowance: firstCredit},
		{name: "savings are bounded", shift: Shift{Now: 100 * second, Processors: 4}, allowance: mostCredit},
		{name: "idle time saves nothing", shift: Shift{Now: second, Processors: 4, IsIdle: true}, allowance: firstCredit},
		{name: "but pays debts", charged: 2 * firstCredit, shift: Shift{Now: second, Processors: 4, IsIdle: true}, allowance: firstCredit},
		{name: "at any price", charged: 100 * second, unlimited: true, allowance: Unlimited},
	} {
		c := newCredit()
		c.IsUnlimited = test.unlimited
		c.Charge(test.charged)
		c.NoteStall(test.stalled)
		test.shift.Now += openedAt

		if pauses := c.BeginsPause(test.shift); pauses != test.pauses || c.Allowance() != test.allowance {
			t.Errorf("%s: pauses is %v and the allowance %d, want %v and %d", test.name, pauses, c.Allowance(), test.pauses, test.allowance)
		}
	}
}

func TestCredit_PausesDoubleUntilOneIsLongPast(t *testing.T) {
	c, now := newCredit(), int64(openedAt)
	var seconds []int64
	for _, calm := range []int64{0, 0, 0, 0, 0, 0, longestPause, longestPause + 1, 0} {
		now += calm
		if !c.BeginsPause(Shift{Now: now, Spent: 100 * second}) {
			t.Fatal("an overdrawn credit begins no pause")
		}

		began := now
		for !c.EndsPause(Shift{Now: now}) {
			now += second
		}
		seconds = append(seconds, (now-began)/second)
	}

	if want := []int64{1, 2, 4, 8, 16, 32, 32, 1, 2}; !slices.Equal(seconds, want) {
		t.Errorf("the pauses last %v s, want %v", seconds, want)
	}
}

func TestCredit_EarnsLessDuringAPause(t *testing.T) {
	c := newCredit()
	c.BeginsPause(Shift{Now: openedAt, Spent: second})
	c.EndsPause(Shift{Now: openedAt + second, Processors: 2})
	if got, want := c.Allowance(), int64(40*millisecond); got != want || EarnedBy(2*second) != 5*want {
		t.Errorf("a pause has earned %d, want %d, and a fifth of %d", got, want, EarnedBy(2*second))
	}
}

func TestCredit_APauseForATestLeavesTheReserve(t *testing.T) {
	c := newCredit()
	c.PauseUntil(openedAt + 5)
	early, inTime := c.EndsPause(Shift{Now: openedAt + 4}), c.EndsPause(Shift{Now: openedAt + 5})
	if early || !inTime || c.BudgetOfCheckpoint(0) != firstCredit+firstReserve {
		t.Errorf("it ends early: %v; in time: %v; the budget is %d", early, inTime, c.BudgetOfCheckpoint(0))
	}
}

func TestCredit_Reserve(t *testing.T) {
	const withReserve = firstCredit + firstReserve
	for _, test := range []struct {
		name          string
		before        func(*Credit)
		taken         int
		cost          int64
		budget, drawn int64
	}{
		{"a large early checkpoint", nil, earlyCheckpoints - 1, largeCheckpoint, withReserve, largeCheckpoint},
		{"a small one", nil, 0, largeCheckpoint - 1, withReserve, 0},
		{"a late one", nil, earlyCheckpoints, largeCheckpoint, firstCredit, 0},
		{"more than the reserve", nil, 0, 2 * firstReserve, withReserve, firstReserve},
		{"after a pause", func(c *Credit) { c.BeginsPause(Shift{Now: openedAt, Spent: second}) }, 0, largeCheckpoint, 0, 0},
		{"at any price", func(c *Credit) { c.IsUnlimited = true }, 0, largeCheckpoint, Unlimited, 0},
	} {
		c := newCredit()
		if test.before != nil {
			test.before(c)
		}
		untouched, budget := *c, c.BudgetOfCheckpoint(test.taken)

		c.Charge(test.cost)
		drawn := c.DrawOnReserve(test.cost, test.taken)
		if budget != test.budget || drawn != test.drawn || c.balance != untouched.balance-test.cost+drawn || c.reserve != firstReserve-drawn {
			t.Errorf("%s: the budget is %d, and %d is drawn, want %d and %d; left is %+v", test.name, budget, drawn, test.budget, test.drawn, *c)
		}

		c.Refund(test.cost, drawn)
		if *c != untouched {
			t.Errorf("%s: a refund leaves %+v, want %+v", test.name, *c, untouched)
		}
	}
}

func TestCredit_EarlySharingIsFreeIfACommitIsNeeded(t *testing.T) {
	c := newCredit()
	c.ChargeEarlySharing(100) // charged at the next step
	c.ChargeEarlySharing(20)
	c.WaiveEarlySharing()
	c.ChargeEarlySharing(3) // not charged yet

	if spent := firstCredit - c.Allowance(); spent != 100 {
		t.Errorf("spent %d, want 100", spent)
	}
}

func TestCheckpointDebt(t *testing.T) {
	for name, c := range map[string]struct {
		earlierWork, cost, work int64
		tolerated               int // of a thousand checkpoints
	}{
		"cheap":             {0, 20 * millisecond, 50 * millisecond, 1000},
		"costly":            {0, 110 * millisecond, 20 * millisecond, 5},
		"costly after work": {100_000 * millisecond, 110 * millisecond, 20 * millisecond, 5},
	} {
		var debt CheckpointDebt
		debt.Add(0, c.earlierWork)
		tolerated := 0
		for tolerated < 1000 && !debt.Add(c.cost, c.work) {
			tolerated++
		}
		if tolerated != c.tolerated {
			t.Errorf("%s: %d checkpoints are tolerated, want %d", name, tolerated, c.tolerated)
		}
	}
}
