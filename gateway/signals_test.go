package gateway

import (
	"context"
	"encoding/json"

	"github.com/distgear/distgear/record"
)

// Signals with IDs are tested with real nodes, in internal/test/library/talk.

func (f *fake) tell(ctx context.Context, id record.RunID, s *signalRequest) error {
	return f.signal(ctx, id, s.name, s.value, s.strict)
}

func (f *fake) awaitReply(context.Context, record.RunID, *signalRequest) (json.RawMessage, error) {
	return nil, nil
}
