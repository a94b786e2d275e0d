package nodeapi

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/fault"
)

// AskHub sends a question to the hub and waits for its answer. Both are JSON. kind is one of
// the kinds of package ledger, such as ledger.KindWaits. The node must not be alone.
func (n *Node) AskHub(ctx context.Context, kind string, question, answer any) error {
	request, err := json.Marshal(question)
	if err != nil {
		return fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}

	reply, err := n.Ask(ctx, kind, request)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(reply, answer); err != nil {
		return fmt.Errorf("%w: the hub's response: %w", fault.ErrNoNode, err)
	}
	return nil
}

// Inspect answers a query about the ledger. It asks the hub or, if the node is alone, the
// ledger of this process.
func (n *Node) Inspect(ctx context.Context, q ledger.Query) (in ledger.Inspection, err error) {
	if n.Ledger.Alone() {
		if in, err = n.Ledger.Inspect(ctx, q); err != nil {
			return in, fault.ErrLeft
		}
	} else if err = n.AskHub(ctx, ledger.KindInspect, q, &in); err != nil {
		return in, err
	}

	if in.Error != "" {
		return in, fmt.Errorf("%w: the hub cannot serve the request: %s", fault.ErrNoNode, in.Error)
	}

	n.OpenTexts(&in.Page)
	return in, nil
}
