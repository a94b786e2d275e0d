package hub_test

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// The transport repeats a request at the hub that takes over, which has not issued its ticket.
func TestStateEdits_NeedATicketOfThisHub(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)

	var answer status.StateAnswer
	q := status.StateRequest{Verb: status.DeleteValue, Name: h.run.Name, Path: "queue[0]", Edit: &status.StateEdit{Ticket: "of another hub"}}
	succeed(t, nodeapi.Of(joinAsOperator(t, h.run)).AskHub(within(t), ledger.KindState, q, &answer))
	if answer.Error == nil || answer.Error.Cause != status.OutcomeUnknown {
		t.Errorf("%+v", answer)
	}
}
