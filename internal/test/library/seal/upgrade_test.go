package seal_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// These tests have keys in a cluster whose upgrade is not complete.

// joinOlder adds a member that says it is of release 0.3.0 and handles durable events. It takes no run from the
// ledger, and answers each command with the report.
func (b *bed) joinOlder(answer wire.Report, events ...string) {
	quiet, prefix := testcluster.Quiet(), hub.Prefix("default")
	conn, err := broker.Dial(b.ctx, broker.ConnConfig{URLs: b.hub.HubURL(), Logger: quiet})
	must.OK(b.t, err)
	b.t.Cleanup(conn.Close)

	pool := runner.New()
	b.t.Cleanup(pool.Close)
	endpoint, err := transport.Open(transport.Config{
		ID: 3, Name: "older", Prefix: prefix, Conn: conn, Runner: pool, Logger: quiet, Serve: func(in *transport.Inbound) { in.Reply(answer) },
	})
	must.OK(b.t, err)
	b.t.Cleanup(endpoint.Close)

	var kinds []string
	for _, e := range events {
		kinds = append(kinds, "_durable:"+e)
	}
	session, err := membership.Open(b.ctx, membership.Config{
		Name: "older", Version: "0.3.0", Endpoint: endpoint, Conn: conn, Prefix: prefix, Logger: quiet, Kinds: func() []string { return kinds },
	})
	must.OK(b.t, err)
	b.t.Cleanup(session.Close)
	settle()
}

// belowLevel is inBed with a hub that does not understand sealed work.
func belowLevel(t *testing.T, body func(t *testing.T, b *bed)) {
	t.Helper()
	inBed(t, false, func(t *testing.T, b *bed) {
		b.hub = b.start(distgear.Config{Name: "held", Serve: "127.0.0.1:0", TTL: testkit.TTL, MaxLevel: int(proto.LevelWorkflows - 1)})
		body(t, b)
	})
}

// parentOf returns a durable event whose only step is a child.
func parentOf(inner *event, on distgear.Target) *event {
	return &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		return inner.Run(ctx, r, on, in)
	}}
}

func greeter() *event {
	return &event{Name: "inner", Durable: true, On: func(_ context.Context, _ *run, in string) (string, error) { return "hello " + in, nil }}
}

// waiter returns an event that ends with the signal "go", and then fails if its input says so.
func waiter() *event {
	return &event{Name: "inner", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
			return "", err
		}
		if in == "fail" {
			return "", errors.New("the child's own error")
		}
		return "hello " + in, nil
	}}
}

// outcome returns the result or the error of a future, and does not wait for ever.
func outcome(t *testing.T, f *distgear.Future[string]) string {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	out, err := f.Wait(ctx)
	if err != nil {
		return fmt.Sprint("error: ", err)
	}
	return out
}

func TestSeal_BelowTheLevelPlainRunsGoOn(t *testing.T) {
	inner := greeter()
	raiser := &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, in string) (string, error) {
		_, err := inner.RaiseFrom(ctx, r, in)
		return "hello " + in, err
	}}

	for name, c := range map[string]struct {
		parent    *event
		withOlder bool
	}{
		"a child":                {parent: parentOf(inner, distgear.Any())},
		"a child through a node": {parent: parentOf(inner, distgear.Any()), withOlder: true},
		"RaiseFrom":              {parent: raiser},
	} {
		t.Run(name, func(t *testing.T) {
			belowLevel(t, func(t *testing.T, b *bed) {
				if c.withOlder {
					b.joinOlder(wire.Report{Over: true}, "parent")
				}
				f := raise(t, b.hub, c.parent, "r", "ann")
				b.join("n", oldKey, c.parent, inner)
				must.Equal(t, "outcome", outcome(t, f), "hello ann")
			})
		})
	}
}

func TestSeal_BelowTheLevelPlainTasksStayPlain(t *testing.T) {
	belowLevel(t, func(t *testing.T, b *bed) {
		task := &action{Name: "task", Do: func(_ context.Context, in string) (string, error) { return "hello " + in, nil }}
		f, err := executor.Submit(t.Context(), executor.Config{Durable: true}.New(b.hub, "x"), task, "ann")
		must.OK(t, err)

		work(t, executor.Config{Durable: true}.New(b.join("n", oldKey), "x"), task)
		must.Equal(t, "result", must.Result(t, f), "hello ann")
	})
}

// The values of a run that is not durable have never been at the hub.
func TestSeal_BelowTheLevelNewWorkIsRefused(t *testing.T) {
	belowLevel(t, func(t *testing.T, b *bed) {
		const canary = "a value that the hub must not see"
		inner := greeter()
		parent := parentOf(inner, distgear.Any())
		parent.Durable = false
		n := b.join("n", oldKey, parent, inner)

		_, err := inner.Raise(t.Context(), n, canary)
		must.Fail(t, err, distgear.ErrInvalid)
		wantIn(t, "outcome", outcome(t, raise(t, n, parent, "r", canary)), "EncryptionKeys needs feature level")
		b.wantSecret(canary)
	})
}

// While an older node handles the parent's event, a child is a command to a node, which waits for it.
func TestSeal_ChildIsSealedBehindANodeWithoutTheKey(t *testing.T) {
	for in, want := range map[string]string{"ann": "hello ann", "fail": "the child's own error"} {
		t.Run(in, func(t *testing.T) {
			inBed(t, false, func(t *testing.T, b *bed) {
				inner := waiter()
				parent := parentOf(inner, distgear.On("between"))
				b.joinOlder(wire.Report{Over: true}, "parent")
				b.join("between", "", inner)
				path, replace := keyFile(t, "none", oldKey)
				owner := b.join("owner", path, parent, inner)
				f := raise(t, owner, parent, "r", in)
				settle()

				replace(oldKey)
				reseal(t, owner)
				must.OK(t, owner.TellRun(t.Context(), "r/1/inner/do", distgear.Signal{Name: "go"}))
				wantIn(t, "outcome", outcome(t, f), want)
			})
		})
	}
}

// A node of 0.3.0 passes the sealed outcome of a child on as it is.
func TestSeal_OlderNodePassesOnASealedOutcome(t *testing.T) {
	ring, err := seal.Load(oldKey)
	must.OK(t, err)

	for name, report := range map[string]wire.Report{
		"a result": {Outcome: wire.OK, Over: true, Payload: []byte("rhello ann")},
		"an error": {Outcome: wire.Dirty, Over: true, Error: &wire.Error{Message: "no"}},
	} {
		t.Run(name, func(t *testing.T) {
			inBed(t, false, func(t *testing.T, b *bed) {
				inner := greeter()
				parent := parentOf(inner, distgear.On("older"))
				b.joinOlder(ring.First().SealReport(report, seal.Result("r/1/inner/do")), "parent", "inner")
				owner := b.join("owner", "none,"+oldKey, parent, inner)
				must.Equal(t, "the outcome that the ledger has", outcome(t, raise(t, owner, parent, "r", "ann")), "hello ann")
			})
		})
	}
}

// No older node can own a sealed run, so such a run need not keep its node for the sake of one.
func TestSeal_SealedParentIgnoresOlderNodes(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		inner := waiter()
		parent := parentOf(inner, distgear.Any())
		b.joinOlder(wire.Report{Over: true}, "parent")
		n := b.join("n", oldKey, parent, inner)
		f := raise(t, n, parent, "r", "ann")
		settle()
		must.Equal(t, "state", must.FindRun(t, n, "r").State, record.Waiting)

		must.OK(t, n.TellRun(t.Context(), "r/1/inner/do", distgear.Signal{Name: "go"}))
		must.Equal(t, "outcome", outcome(t, f), "hello ann")
	})
}

func TestSeal_UndoLeavesANodeWithoutTheKey(t *testing.T) {
	inBed(t, false, func(t *testing.T, b *bed) {
		undone := make(chan string, 2) // one for each worker
		reserveAt := func(node string) *action {
			return &action{
				Name: "reserve", Do: func(context.Context, string) (string, error) { return node, nil },
				Undo: func(_ context.Context, d distgear.Did[string, string]) error {
					undone <- "done at " + d.Out + ", undone at " + node
					return nil
				},
			}
		}
		order := &event{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *run, in string) (string, error) {
			if _, err := reserveAt("").Run(ctx, r, distgear.Any(), in); err != nil {
				return "", err
			}
			return "", testkit.ReceiveSignal(ctx, r, "never", nil)
		}}

		b.join("without", "", reserveAt("without"))
		path, replace := keyFile(t, "none", oldKey)
		owner := b.join("owner", path, order)
		raise(t, owner, order, "r", "desk")
		settle()

		replace(oldKey)
		b.join("with", oldKey, reserveAt("with"))
		must.OK(t, owner.CancelRun(t.Context(), "r"))
		must.Equal(t, "undo", testkit.Receive(t, "the undo", undone), "done at without, undone at with")
	})
}
