package backupfeed

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The leader lists a value that the replica which answers opValue does not have.
func TestGet_ReplicaLags(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	check := func(err error) { // package must imports this one
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	quiet := slog.New(slog.DiscardHandler)
	server, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Logger: quiet})
	check(err)
	defer server.Close()
	conn, err := broker.Dial(ctx, broker.ConnConfig{Server: server, Logger: quiet})
	check(err)
	defer conn.Close()

	var isDeleted atomic.Bool
	w := &writer{id: 1, conn: conn, prefix: "test"}
	unsubscribe, err := conn.Subscribe(Subject(w.prefix), func(data []byte) {
		q, _ := parseRequest(data)
		a := answer{Values: Values{Done: true}}
		if q.Op == opValue {
			a.Error, a.Kind = "no such object", 3
		} else if !isDeleted.Load() {
			a.Names = []string{"value"}
		}
		head, _ := json.Marshal(a)
		encoded := binenc.AppendBytes(nil, head)
		w.send(&q, &part{total: uint64(len(encoded)), data: encoded})
	})
	check(err)
	defer unsubscribe()

	for _, isWhole := range []bool{true, false} {
		c, err := NewClient(conn, w.prefix)
		check(err)
		isDeleted.Store(false)
		if isWhole {
			_, err = c.List(ctx)
		} else {
			_, _, err = c.ValuesAfter(ctx, broker.ObjectCursor{})
		}
		check(err)

		if _, err := c.Get(ctx, "value"); !errors.Is(err, broker.ErrUnavailable) {
			t.Errorf("Get of a value that is still listed: %v", err)
		}
		isDeleted.Store(true)
		if _, err := c.Get(ctx, "value"); !errors.Is(err, broker.ErrNoObject) {
			t.Errorf("Get of a deleted value: %v", err)
		}
		c.Close()
	}
}
