package shared_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

type (
	price   struct{ cents int64 }
	article struct {
		Name  string
		Tags  []string
		draft bool `json:"-"`
	}
	motor struct{ stop func() }
)

// TestValuesThatCannotTravel: they are refused by name.
func TestValuesThatCannotTravel(t *testing.T) {
	alone := testcluster.Join(t, distgear.Config{Name: "alone"})
	hub := testcluster.Join(t, distgear.Config{Name: "n0", Serve: "127.0.0.1:0"})
	encoded := testcluster.Join(t, distgear.Config{Name: "encoded", EncodeAll: true})
	for _, n := range []*distgear.Node{alone, hub, encoded} {
		ctx := t.Context()
		_, published := shared.NewTopic[price](n, "topic").Publish(ctx, price{500})
		_, subscribed := shared.NewTopic[price](n, "topic").Subscribe(ctx, 0)
		for what, err := range map[string]error{
			`"map"`: shared.NewMap[string, price](n, "map").Store(ctx, "a", price{500}), `"queue"`: shared.NewQueue[price](n, "queue", 0).Put(ctx, price{500}),
			`"topic"`: published, `topic "topic"`: subscribed, "key: ": shared.NewMap[price, int](n, "keys").Store(ctx, price{500}, 1),
		} {
			if !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), "shared_test.price would arrive empty") || !strings.Contains(err.Error(), what) {
				t.Errorf("%s, %s: %v", n.Name(), what, err)
			}
		}

		if err := shared.NewMap[string, *motor](n, "motors").Store(ctx, "a", &motor{func() {}}); !errors.Is(err, shared.ErrInvalid) {
			t.Errorf("%s: %v", n.Name(), err)
		}
	}
}

// TestEncodeAll: objects of a process that is alone show what nodes would see.
func TestEncodeAll(t *testing.T) {
	hub := testcluster.Join(t, distgear.Config{Name: "n0", Serve: "127.0.0.1:0"})
	for name, n := range map[cluster.NodeName]*distgear.Node{"cluster": hub, "encoded": testcluster.Join(t, distgear.Config{Name: "encoded", EncodeAll: true})} {
		ctx, a := t.Context(), &article{"a", []string{"new"}, true}
		check := func(what string, got *article, err error) {
			t.Helper()
			if err != nil || got == nil || got == a || got.Name != "a" || got.Tags[0] != "new" || got.draft {
				t.Errorf("%s: %s: %+v, %v", name, what, got, err)
				return
			}
			got.Tags[0] = "changed by a reader"
		}
		m, q, topic := shared.NewMap[string, *article](n, "m"), shared.NewQueue[*article](n, "q", 0), shared.NewTopic[*article](n, "t")
		s, err := topic.Subscribe(ctx, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = topic.Publish(ctx, a)
		if err = errors.Join(err, m.Store(ctx, "k", a), q.Put(ctx, a)); err != nil {
			t.Fatal(err)
		}
		a.Tags[0] = "changed by the writer"

		for range 2 {
			got, _, err := m.Load(ctx, "k")
			check("Load", got, err)
			got, _, err = m.LoadLatest(ctx, "k")
			check("LoadLatest", got, err)
			got, _, err = q.Peek(ctx)
			check("Peek", got, err)
			for e, err := range m.All(ctx) {
				check("All", e.Value, err)
			}
		}
		got, err := q.Take(ctx)
		check("Take", got, err)
		message, err := s.Next(ctx)
		check("Next", message.Value, err)

		large := &article{Name: strings.Repeat("x", 800<<10)}
		_, err = topic.Publish(ctx, large)
		for what, err := range map[string]error{"Store": m.Store(ctx, "k", large), "Put": q.Put(ctx, large), "Publish": err} {
			if !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), "at most 716800 bytes") {
				t.Errorf("%s: %s of a large value: %v", name, what, err)
			}
		}
	}
}

// A value with a field that would be lost is refused by the field's name, and is not stored.
func TestFieldsThatCannotTravel(t *testing.T) {
	type item struct {
		Name  string
		Price price
		Err   error
	}
	hub := testcluster.Join(t, distgear.Config{Name: "n0", Serve: "127.0.0.1:0"})
	encoded := testcluster.Join(t, distgear.Config{Name: "encoded", EncodeAll: true})
	for _, n := range []*distgear.Node{hub, encoded} {
		ctx := t.Context()
		q := shared.NewQueue[item](n, "queue", 0)
		for v, want := range map[item]string{
			{Price: price{500}}:            "item.Price",
			{Err: errors.New("no room")}:   "item.Err",
			{Err: &distgear.RemoteError{}}: "item.Err",
		} {
			_, published := shared.NewTopic[item](n, "topic").Publish(ctx, v)
			for _, err := range []error{published, q.Put(ctx, v), shared.NewMap[string, item](n, "map").Store(ctx, "a", v)} {
				if !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: %v, want …%s…", n.Name(), err, want)
				}
			}
		}

		if err := q.Put(ctx, item{Name: "whole"}); err != nil {
			t.Fatal(err)
		}
		if got, err := q.Take(ctx); err != nil || got.Name != "whole" {
			t.Errorf("%s: %+v, %v", n.Name(), got, err)
		}
	}
}
