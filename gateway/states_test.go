package gateway

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/status"
)

// statesByName is a stateBackend that fails as the name of a state says. The value of any other is the request.
type statesByName struct{}

func (statesByName) askAboutState(_ context.Context, q status.StateRequest) (status.StateAnswer, error) {
	switch q.Name {
	case status.BadRequest, status.Conflict, status.Unavailable, status.OutcomeUnknown:
		return status.StateAnswer{}, &status.StateError{Cause: q.Name, Text: "why"}
	case "silent":
		return status.StateAnswer{}, distgear.ErrNoNode
	}

	value, err := json.Marshal(q)
	return status.StateAnswer{
		Value:   &status.StateValue{Value: value, Omitted: []status.Omission{{Next: "7"}}},
		Locks:   &status.MovingLocks{Locks: []status.MovingLock{{Name: "main.mu"}}},
		Copies:  &status.StateCopies{Name: q.Name, Copies: []status.Copy{}, Held: []status.LongLock{}, Ends: []status.CopyEnd{}},
		Tree:    &status.StateTree{Node: status.StateNode{Value: value}, Children: []status.StateNode{}},
		Matches: &status.StateMatches{Matches: []status.StateMatch{{In: status.InKey, Text: q.Text}}},
		Sizes:   &status.StateSizes{Fields: []status.FieldSize{{Name: q.Verb}}},
		Dropped: &status.State{Name: q.Name},

		AllCopies: &status.AllCopies{States: []status.StateCopies{}},
	}, err
}

func TestStates_RequestsAndProblems(t *testing.T) {
	h := serve(&fake{stateBackend: statesByName{}}, Config{})
	for _, c := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "a%2Fb?path=srv.x&depth=2&limit=3&after=4", "", 200, `{"verb":"show","name":"a/b","limit":3,"path":"srv.x","depth":2,"after":"4"}`},
		{"GET", "a?depth=-1", "", 400, "depth=-1"},
		{"GET", "a?limit=0", "", 400, "limit=0"},
		{"GET", "a/locks", "", 200, "main.mu"},
		{"GET", "a/locks?path=x", "", 400, "unknown query parameter"},
		{"GET", "a/copies", "", 200, `"copies":[]`},
		{"GET", "a/copies?limit=1", "", 400, "unknown query parameter"},
		{"GET", "a/tree?path=srv&after=4&limit=3", "", 200, `{"verb":"tree","name":"a","limit":3,"path":"srv","after":"4"}`},
		{"GET", "a/search?text=tea", "", 200, `"text":"tea"`},
		{"GET", "a/search", "", 400, "a search needs a text"},
		{"GET", "a/search?text=%FF", "", 400, "UTF-8"},
		{"GET", "a/sizes", "", 200, status.SampleSizes},
		{"GET", "a/sizes?exact=true&after=4", "", 200, status.CountSizes},
		{"GET", "a/sizes?after=4", "", 400, "exact=true"},
		{"GET", "a/sizes?exact=very", "", 400, "neither true nor false"},
		{"GET", "bad-request", "", 400, "why"},
		{"GET", "silent", "", 503, "never ran"},
		{"POST", "a/drop", `{"reason":"old"}`, 200, `"name":"a"`},
		{"POST", "a/drop", `{"force":true}`, 400, "never ran"},
		{"POST", "conflict/drop", "", 409, "never ran"},
		{"POST", "unavailable/drop", "", 503, "never ran"},
		{"POST", "outcome-unknown/drop", "", 504, `"unknown"`},
		{"POST", "conflict/handover", "", 409, "never ran"},
		{"POST", "silent/handover", "", 504, "whether the role was handed over"},
		{"POST", "silent/drop", "", 504, `"unknown"`},
	} {
		if a := do(t, h, c.method, "/v1/states/"+c.path, c.body); a.status != c.status || !strings.Contains(a.body, c.want) {
			t.Errorf("%s %s: %d %s", c.method, c.path, a.status, a.body)
		}
	}
}

func TestStates_ThereAreNone(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, _ *distgear.Node, h *handler) {
		if a := do(t, h, "GET", "/v1/states", ""); a.body != `{"states":[]}`+"\n" {
			t.Errorf("the list: %d %s", a.status, a.body)
		}
		if a := do(t, h, "GET", "/v1/copies", ""); a.body != `{"states":[]}`+"\n" {
			t.Errorf("the copies: %d %s", a.status, a.body)
		}
		do(t, h, "GET", "/v1/states/shop", "").problem(t, 404, "not-found", "never ran")
		do(t, h, "POST", "/v1/states/shop/drop", "").problem(t, 404, "not-found", "never ran")
	})
}
