package runs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A node of an earlier release does not know kindReserve, but has a record of each of its runs.
func TestReserve_AsksAnOlderNodeForTheRun(t *testing.T) {
	rivals := []*members.Member{{Name: "new", Life: 1}, {Name: "old", Life: 2}}
	old := NewRegistry(&Host{Here: membership.PlaceOf(rivals[1])})
	if _, err := old.Begin(new(Run), Invocation{Event: "hook", Key: "taken"}); err != nil {
		t.Fatal(err)
	}
	handlers := old.QueryHandlers()
	delete(handlers, kindReserve)

	g := NewRegistry(&Host{
		Here:   membership.PlaceOf(rivals[0]),
		Rivals: func(string) ([]*members.Member, bool) { return rivals, true },
		ReportError: func(rep wire.Report, _ cluster.NodeName, _ string) error {
			if rep.Outcome == wire.OK {
				return nil
			}
			return fault.TraceOf(rep.Error)
		},
		SendCommand: func(_ membership.Place, c *wire.Command, _ time.Time, _ time.Duration, r transport.Receiver) (SentCommand, error) {
			rep := fault.NeverRan(fault.ErrNoNode, 0)
			if serve := handlers[c.Kind]; serve != nil {
				out, err := serve(context.Background(), "new", c)
				rep = fault.ResultReport(nil, out, err, wire.MaxPayload)
			}
			r.Report(rep)
			return SentCommand{}, nil
		},
	})

	if _, err := g.Reserve("hook", "free", true, time.Second); err != nil {
		t.Errorf("an ID that is free: %v", err)
	}
	_, err := g.Reserve("hook", "taken", true, time.Second)
	if detour, ok := errors.AsType[*Detour](err); !ok || detour.To.Node != "old" {
		t.Errorf("an ID that the older node has: %v", err)
	}
}
