package hub_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	expect "github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/shared"
)

// The answer to the last step of a purge may be lost, and the empty queue be gone when the purge is repeated.
func TestErase_APurgeThatFindsNoQueueErasesToo(t *testing.T) {
	t.Parallel()
	c := joinCustomers(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir()}).URL())
	for _, dryRun := range []bool{true, false} {
		_, err := shared.PurgeQueue(t.Context(), c.node, "gone", shared.Purge{Reason: "again", DryRun: dryRun}, nil)
		expect.Fail(t, err, shared.ErrInvalid)
		expect.Equal(t, "doctor notes an erasure", c.awaitsErasure(), !dryRun)
	}
}

func TestErase_AnItemLeavesABlockThatOthersStayIn(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), MemoryBudget: 1}
	h, dirs, ctx := startHub(t, cfg), []string{cfg.Dir}, t.Context()
	c := joinCustomers(t, h.URL())
	q, later := shared.NewQueue[string](c.node, "mixed", 0), slices.Repeat([]string{strings.Repeat("x", 100)}, 100)
	_, err := q.PutAll(ctx, append([]string{secret("first")}, later...)...)
	expect.OK(t, err)
	expect.OK(t, h.FlushStateFile(ctx))
	expect.Equal(t, "the item is in the state file", strings.Contains(wantSecrets(t, dirs, []string{"first"})["first"], "state"), true)

	// This is how a purge ends if the other items were put after it began.
	_, err = q.Take(ctx)
	expect.OK(t, err)
	c.store("ann")
	c.delete("ann")
	testkit.Eventually(t, "the erasure is recorded", func() bool {
		expect.OK(t, h.EraseNow(ctx))
		return !c.awaitsErasure()
	})
	expect.OK(t, h.EraseNow(ctx))
	if found := findSecrets(t, dirs, []string{"first"}); len(found) > 0 {
		t.Errorf("the files still have %q", found)
	}

	left, err := q.Drain(ctx)
	expect.OK(t, err)
	expect.Equal(t, "the other items stay", slices.Equal(left, later), true)
}
