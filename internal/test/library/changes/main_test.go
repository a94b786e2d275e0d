package changes

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// site is a cluster in a bubble, and the effects of its programs.
type site struct {
	t       *testing.T
	network *testcluster.Network
	hub     *distgear.Node // it handles nothing
	joined  int

	mu      sync.Mutex
	effects []string
	log     strings.Builder
}

func inSite(t *testing.T, body func(t *testing.T, s *site)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		body(t, &site{t: t, network: network, hub: network.StartHub("hub", 0)})
	})
}

func (s *site) join(handlers ...distgear.Handler) *distgear.Node {
	s.joined++
	defer synctest.Wait()
	return s.network.Join(distgear.Config{
		Name: cluster.NodeName(fmt.Sprint("n", s.joined)), Hub: s.hub.HubURL(), Handlers: handlers, Logger: slog.New(slog.NewTextHandler(s, nil)),
	})
}

// Write takes the logs of the nodes.
func (s *site) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

func (s *site) logged(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(s.log.String(), text)
}

// deploy replaces a node by one with other handlers.
func (s *site) deploy(old *distgear.Node, handlers ...distgear.Handler) *distgear.Node {
	s.t.Helper()
	must.OK(s.t, old.Leave(s.t.Context()))
	return s.join(handlers...)
}

func jobsOf(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true}.New(n, "jobs")
}

// work adds a node that works on durable tasks.
func (s *site) work(slots int, actions ...distgear.Handler) *distgear.Node {
	n := s.join()
	go jobsOf(n).Work(context.Background(), slots, actions...) //nolint:errcheck // it ends with the node
	synctest.Wait()
	return n
}

func (s *site) effect(parts ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.effects = append(s.effects, strings.TrimSpace(fmt.Sprintln(parts...)))
}

func (s *site) wantEffects(want ...string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.effects, want) {
		s.t.Fatalf("the effects are %q, want %q", s.effects, want)
	}
}

// await waits until a run stays in a state, and checks that its error has the texts.
func (s *site) await(id record.RunID, state record.RunState, texts ...string) {
	s.t.Helper()
	var rec record.Run
	for end := time.Now().Add(testkit.Patience); rec.State != state; rec = must.FindRun(s.t, s.hub, id) {
		if time.Now().After(end) {
			s.t.Fatalf("run %s is %s, want %s: %s", id, rec.State, state, rec.Error)
		}
		testkit.Elapse(5 * time.Second) // a run that only waits has left its node by then
	}

	for _, text := range texts {
		if !strings.Contains(rec.Error, text) {
			s.t.Fatalf("run %s is %s, but not because of %q: %s", id, state, text, rec.Error)
		}
	}
}

func (s *site) signal(id record.RunID, name string, v any) {
	s.t.Helper()
	must.OK(s.t, s.hub.TellRun(s.t.Context(), id, distgear.Signal{Name: name, Value: v}))
}

// noting returns an action whose effects are its name and its input.
func noting[In any](s *site, name string, formerly ...string) *distgear.Action[In, In] {
	return &distgear.Action[In, In]{
		Name: name, Formerly: formerly,
		Do: func(_ context.Context, in In) (In, error) {
			s.effect(name, in)
			return in, nil
		},
		Undo: func(_ context.Context, d distgear.Did[In, In]) error {
			s.effect("undo", name, d.In, d.Out)
			return nil
		},
	}
}

func durable[In any](name string, on func(context.Context, *distgear.Run, In) error) *distgear.Event[In, struct{}] {
	return &distgear.Event[In, struct{}]{Name: name, Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in In) (struct{}, error) {
		return struct{}{}, on(ctx, r, in)
	}}
}
