package shared

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// maxPauseNotes is how many pauses get a note of their own.
const maxPauseNotes = 16

// erasureOverdue is well above the time in which the hubs erase deleted data.
const erasureOverdue = time.Hour

// checkPauses adds a note for each pause, and the findings about pauses and deletions that do not take effect.
func (h *Health) checkPauses(ctx context.Context, n *distgear.Node) {
	page, err := durable.ClientOf(nodeapi.Of(n)).ReadPauses(ctx, nil)
	if err != nil {
		return
	}

	for i, p := range page.Pauses {
		if p.Key != "" {
			p.Key = fault.Quotable(ctx, p.Key)
		}
		if i < maxPauseNotes {
			h.addNote("paused", fmt.Sprintf("%s is paused since %s (%s); runs and tasks that wait for it: %d",
				p.PauseTarget, time.UnixMilli(p.Since).UTC().Format(time.DateTime+" MST"), fault.Quotable(ctx, p.Reason), p.Waiting),
				"`distgear pauses` lists all pauses, and `distgear resume` ends one")
		}
	}

	if since := time.UnixMilli(page.Erasure.Oldest); page.Erasure.Oldest != 0 && !h.Alone {
		what := "the hubs' log still holds data that was deleted at " + since.UTC().Format(time.DateTime+" MST") + " or later"
		if h.Hub.Time.Sub(since) > erasureOverdue {
			h.addFinding("erasure", what, "see the log of the hub "+h.Ledger.Writer+"; an erasure needs disk space for a snapshot")
		} else {
			h.addNote("erasure", what, "wait: the hubs erase it within 15 minutes")
		}
	}
}
