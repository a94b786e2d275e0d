package core_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// shop is a cluster whose nodes reserve goods, wait for a payment and ship them.
type shop struct {
	t       *testing.T
	network *testcluster.Network
	c       *geartest.Cluster
	order   *distgear.Event[string, string]

	mu       sync.Mutex
	reserved map[string]int // by order: how often, less how often that was undone
}

// join has a node join that handles orders; a new one checks them before it reserves anything.
func (s *shop) join(name string, isNew bool) *distgear.Node {
	count := func(what string, by int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reserved[what] += by
	}
	check := &distgear.Action[string, string]{Name: "check", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	reserve := &distgear.Action[string, string]{
		Name: "reserve", Do: func(_ context.Context, in string) (string, error) { count(in, 1); return in, nil },
		Undo: func(_ context.Context, did distgear.Did[string, string]) error { count(did.In, -1); return nil },
	}
	order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		p := distgear.Plan{Name: "accept", Rollback: true}
		var checked []distgear.Dep
		if isNew {
			checked = append(checked, check.Step(&p, distgear.Any(), in))
		}
		reserve.Step(&p, distgear.Any(), in, checked...)
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		return "shipped " + in, testkit.ReceiveSignal(ctx, r, "paid", nil)
	}}
	return s.network.Join(distgear.Config{
		Hub: s.c.Here().HubURL(), Name: cluster.NodeName(name), Handlers: []distgear.Handler{check, reserve, order}, Logger: slog.New(slog.DiscardHandler),
	})
}

func (s *shop) leave(n *distgear.Node) {
	if err := n.Leave(context.WithoutCancel(s.t.Context())); err != nil {
		s.t.Error(err)
	}
}

// until waits until a run is in a state.
func (s *shop) until(f *distgear.Future[string], is record.RunState) (rec record.Run) {
	s.t.Helper()
	testkit.Eventually(s.t, string(f.ID())+" is "+string(is), func() bool {
		var err error
		rec, err = s.c.Here().FindRun(s.t.Context(), f.ID())
		return err == nil && rec.State == is
	})
	return rec
}

func (s *shop) pay(f *distgear.Future[string]) {
	if err := s.c.Here().TellRun(s.t.Context(), f.ID(), distgear.Signal{Name: "paid"}); err != nil {
		s.t.Fatal(err)
	}
}

// TestVersions replaces a program by one that cannot go on with the runs under way: they are parked,
// and each way out works or says why it does not.
func TestVersions(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		s := &shop{t: t, network: network, c: network.New(geartest.Nodes{Count: 1}), order: &distgear.Event[string, string]{Name: "order", Durable: true}, reserved: map[string]int{}}
		here := s.c.Here()
		old := s.join("old", false)
		var runs []*distgear.Future[string]
		for _, id := range []string{"cancelled", "continued", "not-adopted", "shared"} {
			f, err := s.order.Raise(t.Context(), here, id, distgear.ID(id))
			if err != nil {
				t.Fatal(err)
			}
			runs = append(runs, f)
		}
		for _, f := range runs {
			testkit.Eventually(t, string(f.ID())+" waits for its payment", func() bool {
				rec, err := here.FindRun(t.Context(), f.ID())
				return err == nil && rec.State == record.Waiting && len(rec.Waits) > 0
			})
		}
		s.leave(old)

		now := s.join("new", true)
		for _, f := range runs[:3] {
			s.pay(f)
			if rec := s.until(f, record.Parked); !strings.Contains(rec.Error, "came after nothing, now check") || !strings.Contains(rec.Error, "step check: new") {
				t.Errorf("parked since %q", rec.Error)
			}
		}
		for _, f := range []*distgear.Future[string]{runs[0], runs[2]} {
			if err := here.AdoptRun(t.Context(), f.ID()); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "cannot go on in another shape") {
				t.Errorf("adopted: %v", err)
			}
		}
		s.leave(now)
		if err := here.CancelRun(t.Context(), runs[0].ID()); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "start a program") {
			t.Errorf("cancelled while nobody handles it: %v", err)
		}

		now = s.join("newer", true)
		defer s.leave(now)
		if err := here.CancelRun(t.Context(), runs[0].ID()); err != nil {
			t.Error(err)
		}
		s.until(runs[0], record.Cancelled)

		old = s.join("old-again", false) // it goes on with what is parked, and has what the other cannot do
		defer s.leave(old)
		s.pay(runs[3])
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		for _, f := range runs[1:] {
			if out, err := f.Wait(ctx); err != nil || out != "shipped "+string(f.ID()) {
				t.Errorf("%s: %q, %v", f.ID(), out, err)
			}
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		for id, want := range map[string]int{"cancelled": 0, "continued": 1, "not-adopted": 1, "shared": 1} {
			if s.reserved[id] != want {
				t.Errorf("%s is reserved %d times, want %d", id, s.reserved[id], want)
			}
		}
	})
}

// TestAdopt_Refused: when a run cannot be adopted, a later version of its handler does not adopt it by itself. A person decides again.
func TestAdopt_Refused(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var version atomic.Int64
		act := func(name string) *distgear.Action[string, string] {
			return &distgear.Action[string, string]{Name: name, Do: func(_ context.Context, in string) (string, error) { return in, nil }}
		}
		check, reserve, pack := act("check"), act("reserve"), act("pack")
		order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			p := distgear.Plan{Name: "accept"}
			var after []distgear.Dep
			if version.Load() == 1 { // it does not fit to what was done
				after = append(after, check.Step(&p, distgear.Any(), in))
			}
			reserved := reserve.Step(&p, distgear.Any(), in, after...)
			if version.Load() == 2 {
				pack.Step(&p, distgear.Any(), in, reserved)
			}
			if err := r.Do(ctx, &p); err != nil {
				return "", err
			}
			return in, testkit.ReceiveSignal(ctx, r, "paid", nil)
		}}
		c := network.New(geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{check, reserve, pack, order} }})
		n := c.Here()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		f, err := order.Raise(ctx, n, "goods")
		if err != nil {
			t.Fatal(err)
		}
		until := func(what string, is func(record.Run) bool) (rec record.Run) {
			t.Helper()
			testkit.Eventually(t, what, func() bool {
				rec, err = n.FindRun(ctx, f.ID())
				return err == nil && is(rec)
			})
			return rec
		}
		until("it waits for its payment", func(rec record.Run) bool { return rec.State == record.Waiting && len(rec.Waits) > 0 })

		version.Store(1)
		if err := n.TellRun(ctx, f.ID(), distgear.Signal{Name: "paid"}); err != nil {
			t.Fatal(err)
		}
		until("it is parked", func(rec record.Run) bool { return rec.State == record.Parked })
		if err := n.AdoptRun(ctx, f.ID()); !errors.Is(err, distgear.ErrInvalid) {
			t.Fatalf("adopted: %v", err)
		}

		version.Store(2)
		if err := c.Node(c.Name(0)).Handle(&distgear.Event[string, string]{Name: "other", Durable: true, On: order.On}); err != nil { // parked runs are tried again
			t.Fatal(err)
		}
		rec := until("it was tried again", func(rec record.Run) bool {
			return rec.State.Final() || rec.State == record.Parked && strings.Contains(rec.Error, "pack")
		})
		if rec.State != record.Parked {
			t.Errorf("nobody adopted it, and it is %s", rec.State)
		}
		if err := n.AdoptRun(ctx, f.ID()); err != nil {
			t.Error(err)
		}
		if out, err := f.Wait(ctx); err != nil || out != "goods" {
			t.Error(out, err)
		}
		var said []string
		for _, e := range until("it has ended", func(rec record.Run) bool { return rec.State.Final() }).Journal {
			if e.What == record.Operated && e.Name == "adopt" {
				said = append(said, e.Text)
			}
		}
		if !slices.Equal(said, []string{"refused", ""}) {
			t.Errorf("its journal tells of adopting: %q", said)
		}
	})
}

// A node that joins has parked runs tried again. Who saw the run parked adopts it all the same: when that attempt is over.
func TestAdopt_WhileItIsTriedAgain(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var version atomic.Int64
		trying, goOn := make(chan struct{}), make(chan struct{})
		act := func(name string) *distgear.Action[string, string] {
			return &distgear.Action[string, string]{Name: name, Do: func(_ context.Context, in string) (string, error) { return in, nil }}
		}
		check, reserve := act("check"), act("reserve")
		order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			is := version.Load()
			if is == 2 && version.CompareAndSwap(2, 3) { // the attempt after a node has joined
				close(trying)
				<-goOn
			}
			p := distgear.Plan{Name: "accept"}
			var after []distgear.Dep
			if is == 1 || is == 2 { // it does not fit to what was done
				after = append(after, check.Step(&p, distgear.Any(), in))
			}
			reserve.Step(&p, distgear.Any(), in, after...)
			if err := r.Do(ctx, &p); err != nil {
				return "", err
			}
			return in, testkit.ReceiveSignal(ctx, r, "paid", nil)
		}}
		c := network.New(geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{check, reserve, order} }})
		n := c.Here()
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		f, err := order.Raise(ctx, n, "goods")
		if err != nil {
			t.Fatal(err)
		}
		becomes := func(state record.RunState) {
			t.Helper()
			testkit.Eventually(t, "the run is "+string(state), func() bool {
				rec, err := n.FindRun(ctx, f.ID())
				return err == nil && rec.State == state && (state != record.Waiting || len(rec.Waits) > 0)
			})
		}
		becomes(record.Waiting)
		version.Store(1)
		if err := n.TellRun(ctx, f.ID(), distgear.Signal{Name: "paid"}); err != nil {
			t.Fatal(err)
		}
		becomes(record.Parked)

		version.Store(2)
		if err := c.Node(c.Name(0)).Handle(&distgear.Event[string, string]{Name: "other", Durable: true, On: order.On}); err != nil {
			t.Fatal(err)
		}
		<-trying
		adopted := make(chan error, 1)
		go func() { adopted <- n.AdoptRun(ctx, f.ID()) }()
		select {
		case err := <-adopted:
			t.Errorf("while it is tried again: %v", err)
		case <-time.After(100 * time.Millisecond):
		}
		close(goOn)
		if err := <-adopted; err != nil {
			t.Error(err)
		}
		if out, err := f.Wait(ctx); err != nil || out != "goods" {
			t.Error(out, err)
		}
	})
}
