package core_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// triedAgain is a cluster with a parked run, which a node has just begun to try again: a node that joins, or has new handlers, does so.
type triedAgain struct {
	*geartest.Cluster

	run    *distgear.Future[string]
	order  *distgear.Event[string, string]
	undone atomic.Int64
	goOn   func() // ends the attempt: the run is parked again
}

// tryAgain returns such a cluster. The attempt stands still before the run's handler is called, or within it.
func tryAgain(t *testing.T, network *testcluster.Network, within bool) *triedAgain {
	const last = 2 // a node that joins has parked runs tried again twice: nobody does after this attempt
	var changed, joined atomic.Bool
	var attempts atomic.Int64
	trying, goOn := make(chan struct{}), make(chan struct{})
	attempt := func() {
		if joined.Load() && attempts.Add(1) == last {
			close(trying)
			<-goOn
		}
	}
	s := &triedAgain{}
	check := &distgear.Action[string, string]{Name: "check", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	reserve := &distgear.Action[string, string]{Name: "reserve", Do: check.Do, Undo: func(context.Context, distgear.Did[string, string]) error {
		s.undone.Add(1)
		return nil
	}}
	s.order = &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if within {
			attempt()
		}
		p := distgear.Plan{Name: "accept", Rollback: true}
		var after []distgear.Dep
		if changed.Load() { // it does not fit to what was done
			after = append(after, check.Step(&p, distgear.Any(), in))
		}
		reserve.Step(&p, distgear.Any(), in, after...)
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		return in, testkit.ReceiveSignal(ctx, r, "paid", nil)
	}}
	s.Cluster = network.New(geartest.Nodes{
		Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{check, reserve, s.order} },
		Configure: func(c *distgear.Config) {
			c.Wrap = func(h distgear.Handler) distgear.Handler {
				if h.Kind() != "order" || within {
					return h
				}
				return before{h, attempt}
			}
		},
	})
	n := s.Here()
	var err error
	if s.run, err = s.order.Raise(t.Context(), n, "goods"); err != nil {
		t.Fatal(err)
	}
	s.becomes(t, record.Waiting)
	changed.Store(true)
	if err := n.TellRun(t.Context(), s.run.ID(), distgear.Signal{Name: "paid"}); err != nil {
		t.Fatal(err)
	}
	s.becomes(t, record.Parked)

	joined.Store(true)
	if err := s.Node(s.Name(0)).Handle(&distgear.Event[string, string]{Name: "other", Durable: true, On: s.order.On}); err != nil {
		t.Fatal(err)
	}
	testkit.Receive(t, "the run is tried again", trying)
	s.goOn = func() { close(goOn) }
	return s
}

func (s *triedAgain) becomes(t *testing.T, state record.RunState) {
	t.Helper()
	testkit.Eventually(t, "the run is "+string(state), func() bool {
		rec, err := s.Here().FindRun(t.Context(), s.run.ID())
		return err == nil && rec.State == state && (state != record.Waiting || len(rec.Waits) > 0)
	})
}

// before is a handler with something before it.
type before struct {
	distgear.Handler

	do func()
}

func (b before) Serve(ctx context.Context, c *distgear.Command) ([]byte, error) {
	b.do()
	return b.Handler.Serve(ctx, c)
}

// A node that joins has parked runs tried again. What a person does with one in that moment takes effect, as if it were still parked.
func TestParked_OperatedWhileItIsTriedAgain(t *testing.T) {
	for _, within := range []bool{false, true} {
		for verb, do := range map[string]func(*testing.T, *triedAgain){
			"cancel": func(t *testing.T, s *triedAgain) {
				if err := s.Here().CancelRun(t.Context(), s.run.ID()); err != nil {
					t.Error(err)
				}
				s.goOn()
				s.becomes(t, record.Cancelled)
				if s.undone.Load() != 1 {
					t.Errorf("undone %d times", s.undone.Load())
				}
			},
			"terminate": func(t *testing.T, s *triedAgain) {
				if err := s.Here().TerminateRun(t.Context(), s.run.ID(), "it is of no use"); err != nil {
					t.Error(err)
				}
				s.goOn()
				s.becomes(t, record.Failed)
				if _, err := s.run.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "it is of no use") {
					t.Error(err)
				}
			},
			"fork": func(t *testing.T, s *triedAgain) {
				s.soon(t, func() error {
					_, err := s.Here().ForkRun(t.Context(), s.run.ID(), "reserve", nil, distgear.ID("fork"))
					return err
				})
				if _, err := s.Here().FindRun(t.Context(), "fork"); err != nil {
					t.Error(err)
				}
			},
		} {
			t.Run(fmt.Sprintf("%s/in its handler %v", verb, within), func(t *testing.T) {
				testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) { do(t, tryAgain(t, network, within)) })
			})
		}
	}
}

// soon does something that waits for the end of the attempt.
func (s *triedAgain) soon(t *testing.T, do func() error) {
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case err := <-done:
		t.Errorf("while it is tried again: %v", err)
		s.goOn()
		return
	case <-time.After(100 * time.Millisecond):
	}
	s.goOn()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
