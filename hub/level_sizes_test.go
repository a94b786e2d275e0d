package hub_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/shared"
)

func TestLevel_SizesChangeOnlyFromTheirLevel(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", MaxLevel: int(proto.LevelDeploys - 1), Logger: quiet()})
	succeed(t, shared.NewQueue[int](joinHub(t, h.URL()), "jobs", 1).Put(within(t), 1))

	err := shared.NewQueue[int](joinHub(t, h.URL()), "jobs", 2).Put(within(t), 2)
	if !errors.Is(err, shared.ErrMismatch) || !strings.Contains(err.Error(), "needs feature level 8") {
		t.Errorf("a larger queue: %v", err)
	}
}
