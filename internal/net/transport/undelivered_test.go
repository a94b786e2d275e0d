package transport

import (
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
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
	// The undo is asked for when the endpoint says hello.
	if r := testkit.Receive(t, "the report of the undo", undo); r.Outcome != wire.NeverRan {
		t.Errorf("of the undo: %v", r.Outcome)
	}
}

func TestLostCommandsMayBeSentAgain(t *testing.T) {
	n := newNetwork(t)
	a, b := n.open("a", nil), n.open("b", echo)
	l := a.linkTo(b.ID())

	for _, attach := range []bool{false, true} {
		l.mu.Lock()
		a.cfg.Gone = &wire.Error{Flags: 1}
		l.queued = true // holds back the flush
		l.mu.Unlock()

		reports := make(recorder, 1)
		if _, err := a.Start(b.ID(), &wire.Command{Kind: "echo", Owner: wire.Owner{Attach: attach}}, 0, reports); err != nil {
			t.Fatal(err)
		}
		l.mu.Lock()
		l.buf, l.number, l.bytes, l.queued = nil, 0, 0, false
		l.mu.Unlock()
		l.sweep(a.now(), true)

		if r := <-reports; r.Outcome != wire.NeverRan || (r.Error.Flags == 0) != attach {
			t.Errorf("attach %t: %v, %+v", attach, r.Outcome, r.Error)
		}
	}
}
