package long_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// joinOlder adds a member that says it is of release 0.3.0 and handles an action. It must not get that action.
func (w *world) joinOlder(t *testing.T, action string) *transport.Endpoint {
	ctx, quiet, prefix := w.network.Context(), testcluster.Quiet(), hub.Prefix("default")
	conn, err := broker.Dial(ctx, broker.ConnConfig{URLs: w.hub.HubURL(), Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)

	pool := runner.New()
	t.Cleanup(pool.Close)
	endpoint, err := transport.Open(transport.Config{ID: 3, Name: "older", Prefix: prefix, Conn: conn, Runner: pool, Logger: quiet, Serve: func(in *transport.Inbound) {
		if in.Kind == action {
			t.Error("the older node has got the step")
		}
		in.Reply(wire.Report{Outcome: wire.Dirty, Over: true})
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(endpoint.Close)

	session, err := membership.Open(ctx, membership.Config{
		Name: "older", Version: "0.3.0", Endpoint: endpoint, Conn: conn, Prefix: prefix, Logger: quiet, Kinds: func() []string { return []string{action} },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)

	synctest.Wait()
	return endpoint
}

// An older node would take a reference for the value itself.
func TestLarge_OlderNodeGetsNoReference(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		const advice = "node older is of a release that allows 1000000: upgrade that node"
		p := newPipeline(true)
		worker := w.join("worker", p.job, p.child, &distgear.Action[int, []byte]{Name: "fill", Do: func(_ context.Context, size int) ([]byte, error) {
			return make([]byte, size), nil
		}})
		older := w.joinOlder(t, p.stamp.Name)

		if _, err := p.run(t, worker, make([]byte, 1<<20)); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), advice) {
			t.Errorf("a large input: %v", err)
		}

		size, _ := codec.Append(nil, 1<<20) // a number can be encoded
		to := nodeapi.Of(worker).Links.ID()
		waiter, ref, err := older.Ask(to, &wire.Command{Kind: "fill", Key: "run/plan/fill/do", Input: size}, 0)
		if err != nil {
			t.Fatal(err)
		}
		var report wire.Report
		if older.Await(t.Context(), to, waiter, ref, &report); report.Outcome != wire.Dirty || !strings.Contains(report.Message(), advice) {
			t.Errorf("a large result: outcome %d, %d bytes, %q", report.Outcome, len(report.Payload), report.Message())
		}
	})
}

// unreadable is an event whose handler, while times is positive, has its run parked in the words of release 0.3.0.
type unreadable struct {
	*distgear.Event[int, int]

	times atomic.Int32
}

func (u *unreadable) Serve(ctx context.Context, c *distgear.Command) ([]byte, error) {
	if u.times.Add(-1) >= 0 {
		return nil, errors.New("unit 1 of 4: journal: written by a newer version: version 178")
	}
	return u.Event.Serve(ctx, c)
}

// An older node parks a run that it cannot read, even if a newer one is there. That one must take the run although
// no further node joins: while the older node stays, and also if it ends at once.
func TestOlderNode_WhatItParksGoesOn(t *testing.T) {
	for name, ends := range map[string]bool{"it stays": false, "it ends": true} {
		t.Run(name, func(t *testing.T) {
			inClusterBubble(t, func(t *testing.T, w *world) {
				ctx := t.Context()
				job := &unreadable{Event: &distgear.Event[int, int]{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
					r.Now() // a run without a journal would fail instead
					return in, testkit.ReceiveSignal(ctx, r, "go", new(int))
				}}}
				n := w.join("newer", job)
				if _, err := job.Raise(ctx, n, 7, distgear.ID("it")); err != nil {
					t.Fatal(err)
				}
				wantAfter := func(d time.Duration, want record.RunState) {
					t.Helper()
					time.Sleep(d)
					if rec, err := n.FindRun(ctx, "it"); err != nil || rec.State != want {
						t.Fatalf("the run is %s, want %s: %v", rec.State, want, err)
					}
				}
				wantAfter(5*time.Second, record.Waiting)

				older := w.joinOlder(t, "_durable:job")
				if job.times.Store(4); ends {
					job.times.Store(1)
					older.Close()
				}
				if err := n.TellRun(ctx, "it", distgear.Signal{Name: "go", Value: 8}); err != nil {
					t.Fatal(err)
				}
				wantAfter(time.Second, record.Parked)
				wantAfter(30*time.Second, record.OK)
			})
		})
	}
}
