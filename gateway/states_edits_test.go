package gateway

import (
	"context"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/status"
)

// editedStates is a stateBackend whose hub falls silent where the name of the state says.
type editedStates struct{ changes *int }

func (b editedStates) askAboutState(_ context.Context, q status.StateRequest) (status.StateAnswer, error) {
	isChange := q.Edit.Ticket != ""
	if isChange {
		*b.changes++
	}
	if q.Name == "rehearsal" || q.Name == "change" && isChange {
		return status.StateAnswer{}, distgear.ErrNoNode
	}
	return status.StateAnswer{Edited: &status.EditedValue{Path: q.Path, Old: q.Edit.If, New: q.Edit.Value}, Ticket: "1"}, nil
}

func TestStates_AnEditIsRehearsedAndSentOnce(t *testing.T) {
	for _, c := range []struct {
		path, body      string
		status, changes int
		want            string
	}{
		{"a/set", `{"path":"x","value":18446744073709551615}`, 200, 1, `"new":18446744073709551615`},
		{"a/set", `{"path":"x","value":null,"if":null}`, 200, 1, `"old":null,"new":null`},
		{"a/set", `{"path":"x","value":1,"dry_run":true}`, 200, 0, `"new":1`},
		{"a/set", `{"path":"x"}`, 400, 0, "never ran"},
		{"a/delete", `{"path":"x","value":1}`, 400, 0, "unknown member"},
		{"rehearsal/delete", `{"path":"x"}`, 503, 0, "never ran"},
		{"change/delete", `{"path":"x"}`, 504, 1, "whether the value was changed"},
	} {
		changes := 0
		a := do(t, serve(&fake{stateBackend: editedStates{&changes}}, Config{}), "POST", "/v1/states/"+c.path, c.body)
		if a.status != c.status || changes != c.changes || !strings.Contains(a.body, c.want) {
			t.Errorf("%s %s: %d %s, after %d changes", c.path, c.body, a.status, a.body, changes)
		}
	}
}
