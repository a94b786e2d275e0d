package shared

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// ErrNoQuarantine means that the hub has no quarantine with an ID. It may have been lifted already.
var ErrNoQuarantine = errors.New("shared: no such quarantine")

// A QuarantineInfo describes something that has made the hub's ledger panic, and what the hub has set aside to keep
// that from recurring. A panic is a bug of DistGear.
type QuarantineInfo struct {
	ID uint64 `json:"id"`

	// Effect is one of:
	//
	//   - "refused": operations with the same arguments fail with distgear.ErrInvalid.
	//   - "parked": the task or run is parked.
	//   - "frozen": all operations on the object fail with distgear.ErrInvalid, and its timers wait.
	//   - "none": the cause has panicked only once, or is not known.
	Effect string `json:"effect"`

	Object string `json:"object,omitempty"` // its name in the ledger; empty if the cause is not known
	Cause  string `json:"cause"`            // the operation, task or object, for people
	Panics int    `json:"panics"`           // how often it has panicked

	// These describe the latest panic.
	Hub   string    `json:"hub"`
	At    time.Time `json:"at"`
	Value string    `json:"value"`
	Stack string    `json:"stack,omitempty"` // the innermost calls; only the first 32 quarantines have them
}

// Quarantines returns an iterator over the hub's quarantines, the oldest first. It reads them in pages, as Locks
// does. A process that is alone has none.
func Quarantines(ctx context.Context, n *distgear.Node) iter.Seq2[QuarantineInfo, error] {
	return pages(ctx, n, proto.Query{What: proto.QueryQuarantines}, func(in *ledger.Inspection) []QuarantineInfo {
		return convert(in.Page.Quarantines, func(q *proto.QuarantineState) QuarantineInfo {
			return QuarantineInfo{q.ID, q.Effect, q.Object, q.Culprit, q.Panics, q.Hub, time.UnixMilli(q.At).UTC(), q.Value, q.Stack}
		})
	})
}

// LiftQuarantine ends a quarantine: the operation is accepted again, the task or run is retried, or the object
// continues. With a frozen object, the quarantines of its operations and tasks end too. If the bug is not fixed, the
// ledger panics again, and a new quarantine begins.
//
// Nil means that the hub has stored the change. After ErrNoQuarantine nothing was changed. After other errors the
// outcome is unknown, and the caller may repeat the call.
func LiftQuarantine(ctx context.Context, n *distgear.Node, id uint64) error {
	if err := nodeapi.Of(n).RefuseRepeat(ctx, "shared.LiftQuarantine", nodeapi.UseAction); err != nil {
		return err
	}

	var answer ledger.LiftAnswer
	if node := nodeapi.Of(n); !node.Ledger.Alone() {
		if err := node.AskHub(ctx, ledger.KindLift, id, &answer); err != nil {
			return err
		}
	}

	switch {
	case answer.Error != "":
		return fmt.Errorf("%w: lifting quarantine %d: %s", distgear.ErrUnknown, id, answer.Error)
	case !answer.Found:
		return fmt.Errorf("%w: %d", ErrNoQuarantine, id)
	}
	return nil
}
