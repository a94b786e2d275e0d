package runs

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// approvalPrefix begins the name of the signals that carry an approval or a refusal.
const approvalPrefix = "approve "

// AwaitApproval waits until the named request is approved or refused, and returns the decision. It
// returns errors as AwaitSignal does, and fault.ErrInvalid if the signal carries no decision.
func (r *Run) AwaitApproval(ctx context.Context, name string) (a record.Approval, err error) {
	v, err := r.AwaitSignal(ctx, approvalPrefix+name)
	if err != nil {
		return a, err
	}
	if err = json.Unmarshal(v, &a); err != nil {
		err = fmt.Errorf("%w: the decision about %s: %w", fault.ErrInvalid, name, err)
	}
	return a, err
}

// ApprovalSignal returns the signal that AwaitApproval waits for.
func ApprovalSignal(name string, a record.Approval) (journal.Signal, error) {
	v, err := json.Marshal(a)
	return journal.Signal{Name: approvalPrefix + name, Value: v}, err
}
