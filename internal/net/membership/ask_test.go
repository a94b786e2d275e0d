package membership

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// askerOf returns an Asker whose hub answers with serve.
func askerOf(t *testing.T, serve func(*transport.Inbound)) *Asker {
	quiet := slog.New(slog.DiscardHandler)
	server, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)

	open := func(id transport.ID, name string) *transport.Endpoint {
		conn, err := broker.Dial(t.Context(), broker.ConnConfig{URLs: server.URL(), Name: name, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		pool := runner.New()
		e, err := transport.Open(transport.Config{ID: id, Name: name, Prefix: "dg.test", Conn: conn, Runner: pool, Serve: serve, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { e.Close(); conn.Close(); pool.Close() })
		return e
	}
	open(transport.Hub, transport.HubName)
	return &Asker{Endpoint: open(transport.NewID(time.Now()), "node")}
}

// A hub that has just restarted reports the requests that were sent before it listened as lost.
func TestAsk_RepeatsOnlyLostRequests(t *testing.T) {
	var asked atomic.Int32
	asker := askerOf(t, func(in *transport.Inbound) {
		switch {
		case asked.Add(1) <= 2*maxPendingAsks:
			in.Reply(wire.Report{Outcome: wire.NeverRan, Error: &wire.Error{Message: "the command did not arrive"}})
		case in.Kind == "known":
			in.Reply(wire.Report{Outcome: wire.OK, Payload: []byte("answer")})
		default:
			in.Reply(wire.Report{Outcome: wire.NeverRan, Error: &wire.Error{Message: "unknown kind"}})
		}
	})

	if answer, err := asker.Ask(t.Context(), "known", nil); err != nil || string(answer) != "answer" {
		t.Errorf("a lost request: %q, %v", answer, err)
	}

	before := asked.Load()
	if _, err := asker.Ask(t.Context(), "other", nil); !errors.Is(err, fault.ErrNoNode) || asked.Load() != before+1 {
		t.Errorf("a refused request: %v, after %d tries", err, asked.Load()-before)
	}
}
