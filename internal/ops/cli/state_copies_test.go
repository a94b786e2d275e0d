package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
)

func TestHeldLockRows(t *testing.T) {
	locks := []status.LongLock{
		{
			ID: "1", Name: "main.cart.mu", Waiting: 5, Deadlock: true,
			Holders: []status.LockHolder{{Copy: "a", Goroutine: 7, Reads: true, For: 61_900, LockedAt: "here", NowAt: "there", WaitsFor: "2"}},
			Waiters: []status.LockWaiter{{Copy: "b", Goroutine: 9, Count: 3, For: 2000, At: "yonder"}},
		},
		{ID: "2", Name: "main.cart.mu", Holders: []status.LockHolder{{Copy: "b", Doing: "is frozen or cut off"}}},
	}
	want := []string{
		"main.cart.mu #1|a|7|reads|1m1s|here|waits for main.cart.mu #2 in there",
		"main.cart.mu #1|b|9 and 2 more|waits|2s|yonder|-",
		"main.cart.mu #1|-|2 more|waits|-|-|-",
		"main.cart.mu #2|b|-|holds|-|-|is frozen or cut off",
	}

	var got []string
	for _, row := range heldLockRows(locks)[1:] {
		got = append(got, strings.Join(row, "|"))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s", strings.Join(got, "\n"))
	}
	if advice := adviceOnLock(&locks[0]); !strings.HasSuffix(advice, "kill a") || adviceOnLock(&locks[1]) != "" {
		t.Errorf("the advice is %q", advice)
	}
}
