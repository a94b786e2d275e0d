package hub_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

func TestBacklog_IsRefusedBeforeItFillsTheDisk(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), MemoryBudget: 1})
	h.SetFreeDiskForBacklog(1)
	n := joinHub(t, h.URL())
	queue := shared.NewQueue[string](n, "backlog", 0)

	accepted := 0
	for ; ; accepted++ {
		err := queue.Put(within(t), pagedValue(accepted))
		if errors.Is(err, distgear.ErrOverloaded) && strings.Contains(err.Error(), "disk space") {
			break
		}
		if err != nil || accepted == 1000 {
			t.Fatalf("no refusal after %d items: %v", accepted, err)
		}
	}

	testkit.Eventually(t, "doctor reports the backlog", func() bool {
		health, err := shared.Doctor(within(t), n)
		return err == nil && slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return f.Code == "large-backlog" })
	})

	for i := range accepted {
		if item, err := queue.Take(within(t)); err != nil || item != pagedValue(i) {
			t.Fatalf("item %d is wrong: %v", i, err)
		}
	}
	testkit.Eventually(t, "the refusal ends", func() bool { return queue.Put(within(t), "") == nil })
}
