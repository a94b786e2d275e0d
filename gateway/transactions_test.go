package gateway

import (
	"context"
	"encoding/json"
	"slices"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
)

func (*fake) commit(context.Context, []byte) (json.RawMessage, error) {
	return nil, &shared.LostError{Op: "transaction", Object: "m"}
}

func TestTransactions(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		shared.NewMap[string, int](n, "m")
		const create = `{"if": [{"map": "m", "key": "k", "revision": 0}], "read": [{"space": "s"}],
			"then": [{"do": "store", "map": "m", "key": "k", "value": 7}, {"do": "write", "space": "s", "value": [1]}]}`

		expectBody(t, do(t, h, "POST", "/v1/transactions", create), `{"read":[{"entries":[]}],"then":[{"revision":1},{"id":1,"revision":1}]}`)
		if p := do(t, h, "POST", "/v1/transactions", create).problem(t, 409, "conflict", "never ran"); p["step"] != "if[0]" {
			t.Error(p)
		}
		expectBody(t, do(t, h, "GET", "/v1/spaces/s/count", ""), `{"count":1}`)

		do(t, h, "POST", "/v1/transactions", `{"read": [{"counter": "s"}]}`).problem(t, 409, "conflict", "never ran")
		do(t, h, "POST", "/v1/transactions", `{"read": [{"map": "m"}]}`).problem(t, 400, "bad-request", "never ran")
	})

	do(t, New(joined(t), Config{}), "POST", "/v1/transactions", `{"read": [{"queue": "q"}]}`).problem(t, 404, "not-found", "never ran")
	do(t, serve(&fake{}, Config{}), "POST", "/v1/transactions", `{}`).problem(t, 504, "outcome-unknown", "unknown")
}

func TestTransactionsAndSpaces_RightsAndAudit(t *testing.T) {
	h := New(joined(t), withRights(t, someRights))
	for _, request := range [][2]string{
		{"/v1/transactions", `{"then": [{"do": "add", "counter": "n", "value": 1}]}`}, {"/v1/spaces/s/entries", "1"}, {"/v1/spaces/s/take", `{"unread": true}`},
	} {
		for _, who := range []string{"viewer", "shop"} {
			do(t, h, "POST", request[0], request[1], signedIn(who)).problem(t, 403, "no-right", "never ran")
		}
		expectBody(t, do(t, h, "POST", request[0], request[1], signedIn("anna")), "{")
	}
	expectBody(t, do(t, h, "GET", "/v1/spaces/s/entries", "", signedIn("viewer")), `{"entries":[]}`)

	want := []string{`3 anna/ /v1/spaces/s/take "" 200`, `2 anna/ /v1/spaces/s/entries "" 200`, `1 anna/ /v1/transactions "" 200`}
	if got := auditOf(t, h, ""); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}
