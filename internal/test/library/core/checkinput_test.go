package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// TestCheckInput: a node that handles an event tells whether it reads an input, here or from elsewhere; nothing is raised.
func TestCheckInput(t *testing.T) {
	type rollout struct {
		Version string   `json:"version"`
		Servers []string `json:"servers"`
	}
	raised := func(context.Context, *distgear.Run, rollout) (int, error) {
		t.Error("the event was raised")
		return 0, nil
	}
	handlers := []distgear.Handler{
		&distgear.Event[rollout, int]{Name: "rollout", On: raised},
		&distgear.Event[struct{}, int]{Name: "tidy", On: func(context.Context, *distgear.Run, struct{}) (int, error) { return 0, nil }},
	}
	hub := testcluster.Join(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", Handlers: handlers})
	other := testcluster.Join(t, distgear.Config{Name: "other", Hub: hub.HubURL()})

	for _, n := range []*distgear.Node{hub, other} {
		for _, c := range []struct {
			event, in    string
			strict       bool
			wrong, isNot string
		}{
			{event: "rollout", in: `{"version":"v9","servers":["n1"]}`, strict: true},
			{event: "rollout", in: `{"version":"v9","Sevrers":["n1"]}`, wrong: `Sevrers: unknown field: did you mean "servers"?`},
			{event: "rollout", in: `{"version":"v9","versions":3,"colour":"red"}`}, // for others
			{event: "rollout", in: `{"version":"v9","colour":"red"}`, strict: true, wrong: "colour: unknown field"},
			{event: "rollout", in: `{"version":"v9","servers":"n1","colour":"red"}`, wrong: "servers: want a list, found a string", isNot: "colour"},
			{event: "rollout", in: "", wrong: "no input"},
			{event: "rollout", in: "null", strict: true},
			{event: "tidy", in: "", strict: true},
			{event: "unheard", in: "7", strict: true}, // raising it says more
		} {
			err := n.CheckInput(t.Context(), c.event, json.RawMessage(c.in), c.strict)
			switch {
			case c.wrong == "" && err != nil:
				t.Errorf("%s: %+v: %v", n.Name(), c, err)
			case c.wrong != "" && (!errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), c.wrong) || c.isNot != "" && strings.Contains(err.Error(), c.isNot)):
				t.Errorf("%s: %+v: %v", n.Name(), c, err)
			}
		}
	}
}
