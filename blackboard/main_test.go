package blackboard

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(6) // the tests with faults mostly wait
	geartest.Main(m, geartest.Roles{"relay": geartest.ScenarioRole(relay), "hubs": geartest.HubsRole, "victim": victim})
}

const (
	inputs  = Level[int]("input")
	outputs = Level[int]("output")
	knobs   = Level[int]("knob")
)

type number = Hypothesis[int]

// alone returns a board of a node that is alone.
func alone(t *testing.T) *Board {
	t.Helper()
	n, err := distgear.Join(t.Context(), distgear.Config{EncodeAll: true})
	check(t, err)
	t.Cleanup(func() { check(t, n.Leave(context.Background())) })
	return New(n, "test")
}

// everywhere calls test with two handles of one board: of a node that is alone, and of two nodes.
func everywhere(t *testing.T, test func(t *testing.T, b, other *Board)) {
	t.Run("alone", func(t *testing.T) {
		b := alone(t)
		test(t, b, New(b.node, b.name))
	})
	t.Run("nodes", func(t *testing.T) {
		c := testcluster.New(t, geartest.Nodes{Count: 1})
		test(t, New(c.Here(), "test"), New(c.Node("node-1"), "test"))
	})
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func update(t testing.TB, b *Board, f func(tx *Tx)) {
	t.Helper()
	check(t, b.Update(t.Context(), func(tx *Tx) error { f(tx); return nil }))
}

// post posts hypotheses in one step.
func post[T any](t testing.TB, b *Board, l Level[T], hs ...Hypothesis[T]) []ID {
	t.Helper()
	ids := make([]ID, len(hs))
	update(t, b, func(tx *Tx) {
		for i, h := range hs {
			ids[i] = l.Post(tx, h)
		}
	})
	return ids
}

// numbers returns hypotheses with the values from 1 to count.
func numbers(count int) []number {
	hs := make([]number, count)
	for i := range hs {
		hs[i].Value = i + 1
	}
	return hs
}

func find[T any](t testing.TB, b *Board, l Level[T], filters ...Filter) (found []Hypothesis[T]) {
	t.Helper()
	check(t, b.View(t.Context(), func(tx *Tx) (err error) {
		found, err = l.Find(tx, filters...)
		return err
	}))
	return found
}

func run(t testing.TB, b *Board, cfg Config) Status {
	t.Helper()
	s, err := b.Run(t.Context(), cfg)
	check(t, err)
	return s
}

// serve serves a board until the test ends or stop is called.
func serve(t testing.TB, b *Board, cfg Config) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- b.Serve(ctx, cfg) }()

	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-served; !errors.Is(err, context.Canceled) {
			t.Errorf("Serve: %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func wait(t testing.TB, b *Board) Status {
	t.Helper()
	s, err := b.Wait(t.Context())
	check(t, err)
	return s
}

func snapshot(t testing.TB, b *Board) Snapshot {
	t.Helper()
	s, err := b.Snapshot(t.Context(), 20)
	check(t, err)
	return s
}

// records returns the records of a kind, or all.
func records(t testing.TB, b *Board, kind Kind) (all []Record) {
	t.Helper()
	for r, err := range b.Trace(t.Context(), 0) {
		check(t, err)
		if kind == "" || r.Kind == kind {
			all = append(all, r)
		}
	}
	return all
}

// outputValues returns the values of the outputs in the order of their steps.
func outputValues(t testing.TB, b *Board) (values []int) {
	t.Helper()
	for _, r := range records(t, b, Posted) {
		if r.Hypothesis.Level == string(outputs) {
			h, err := decodeHypothesis[int](r.Hypothesis)
			check(t, err)
			values = append(values, h.Value)
		}
	}
	return values
}

// echo returns a source that copies each input to an output, the greatest first.
func echo() Source {
	return Source{
		Name: "echo", On: inputs.On(Posted, Changed),
		Rate: func(tx *Tx, e Event) (float64, error) {
			h, _, err := inputs.Get(tx, e.ID)
			return float64(h.Value), err
		},
		Act: func(_ context.Context, tx *Tx, e Event) error {
			h, _, err := inputs.Get(tx, e.ID)
			outputs.Post(tx, number{Value: h.Value, Support: []ID{h.ID}})
			return err
		},
	}
}

// after returns s with an action that calls f at its end.
func after(s Source, f func(ctx context.Context, tx *Tx, e Event) error) Source {
	act := s.Act
	s.Act = func(ctx context.Context, tx *Tx, e Event) error { return errors.Join(act(ctx, tx, e), f(ctx, tx, e)) }
	return s
}

func configOf(sources ...Source) Config { return Config{Sources: sources} }
