package transport

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/runner"
	"github.com/distgear/distgear/internal/transport/wire"
)

// What is sent to an endpoint whose connection has ended never ran, and that is known at once. Who wants the answer of
// that very endpoint waits for it.
func TestUndelivered(t *testing.T) {
	n := newNetwork(t)
	a, b := n.open("a", nil), n.open("b", echo)
	if r, err := a.Do(t.Context(), b.ID(), &wire.Command{Kind: "echo"}, time.Minute); err != nil || r.Outcome != wire.OK {
		t.Fatal(r.Outcome, err)
	}
	b.Close()
	if err := b.cfg.Conn.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}

	undo := make(recorder, 2)
	if _, err := a.Start(b.ID(), &wire.Command{Kind: "echo", Flags: wire.Undo}, 0, undo); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		r, err := a.Do(t.Context(), b.ID(), &wire.Command{Kind: "echo"}, time.Minute)
		if err != nil || r.Outcome != wire.NeverRan || r.Error == nil {
			t.Fatalf("to an endpoint that is gone: %+v, %v", r, err)
		}
	}
	if n := a.Load(b.ID()); n != 1+doubtPenalty {
		t.Errorf("its load is %d, want that of the undo and a doubt", n)
	}

	p := runner.New()
	back, err := Open(Config{ID: b.ID(), Name: "b", Prefix: "dg.test", Conn: b.cfg.Conn, Runner: p, Serve: echo, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { back.Close(); p.Close() }()
	back.Reconnected()
	if r, err := a.Do(t.Context(), b.ID(), &wire.Command{Kind: "echo"}, time.Minute); err != nil || r.Outcome != wire.OK {
		t.Errorf("when it is back: %v, %v", r.Outcome, err)
	}
	select {
	case r := <-undo: // it is asked for when the endpoint says hello
		if r.Outcome != wire.NeverRan {
			t.Errorf("of the undo: %v", r.Outcome)
		}
	case <-time.After(10 * time.Second):
		t.Error("nothing is heard of the undo")
	}
}
