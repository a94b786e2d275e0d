package changes

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/shared"
)

// Two versions of an input. A Limit of 0 differs from none.
type (
	charge           struct{ Cents int }
	discountedCharge struct {
		Cents, Discount int
		Limit           *int
	}
)

// charging returns an action and an event that name the version which has served them.
func charging[In any](version string) []distgear.Handler {
	return []distgear.Handler{
		&distgear.Action[In, string]{Name: "charge", Do: func(context.Context, In) (string, error) { return version, nil }},
		&distgear.Event[In, string]{Name: "order", On: func(context.Context, *distgear.Run, In) (string, error) { return version, nil }},
	}
}

// waysToCharge returns the ways to have a charge served that are not durable.
func waysToCharge[In any](ctx context.Context, n *distgear.Node) map[string]func(In) (string, error) {
	action, task := &distgear.Action[In, string]{Name: "charge"}, charging[In]("not served")[0].(*distgear.Action[In, string])
	raise := func(e *distgear.Event[In, string]) func(In) (string, error) {
		return func(in In) (string, error) {
			f, err := e.Raise(ctx, n, in)
			if err != nil {
				return "", err
			}
			return f.Wait(ctx)
		}
	}
	parent := &distgear.Event[In, string]{Name: "parent", On: func(ctx context.Context, r *distgear.Run, in In) (string, error) {
		return action.Run(ctx, r, distgear.Any(), in)
	}}
	if err := n.Handle(parent); err != nil {
		panic(err)
	}

	return map[string]func(In) (string, error){
		"call":  func(in In) (string, error) { return action.Call(ctx, n, distgear.Any(), in) },
		"event": raise(&distgear.Event[In, string]{Name: "order"}),
		"step":  raise(parent),
		"task": func(in In) (string, error) {
			f, err := executor.Submit(ctx, executor.New(n, "charges"), task, in)
			if err != nil {
				return "", err
			}
			return f.Wait(ctx)
		},
	}
}

func (s *site) joinCharging(handlers []distgear.Handler) {
	go executor.New(s.join(handlers...), "charges").Work(context.Background(), 1, handlers[0]) //nolint:errcheck // it ends with the node
	synctest.Wait()
}

func TestAddedField_GoesToANodeThatFits(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		for range 3 {
			s.joinCharging(charging[charge]("old"))
		}
		ways := waysToCharge[discountedCharge](t.Context(), s.join())
		set := []discountedCharge{{Cents: 1000, Discount: 400}, {Cents: 1000, Limit: new(0)}}

		for way, send := range ways {
			version, err := send(discountedCharge{Cents: 1000})
			must.OK(t, err)
			must.Equal(t, way+" with zero fields", version, "old")

			_, err = send(set[0])
			must.Fail(t, err, distgear.ErrInvalid, `distgear:"dropped=Discount"`)
		}

		s.joinCharging(charging[discountedCharge]("new"))
		for way, send := range ways {
			for _, in := range set {
				version, err := send(in)
				must.OK(t, err)
				must.Equal(t, way, version, "new")
			}
		}
	})
}

// A program may pass on what a webhook has sent.
func TestUntypedJSON_MayHaveExtraFields(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.joinCharging(charging[charge]("old"))
		for _, send := range waysToCharge[json.RawMessage](t.Context(), s.join()) {
			_, err := send(json.RawMessage(`{"Cents": 1000, "livemode": true}`))
			must.OK(t, err)
		}
	})
}

func TestAlone_RefusesWhatAClusterWouldLose(t *testing.T) {
	type order struct {
		ID    string
		cents int
	}
	inSite(t, func(t *testing.T, s *site) {
		pass := &distgear.Action[order, order]{Name: "pass", Do: func(_ context.Context, o order) (order, error) { return order{o.ID, len(o.ID)}, nil }}
		ctx, n := t.Context(), s.network.Join(distgear.Config{Name: "lone", Handlers: []distgear.Handler{pass}})
		refused := func(_ any, err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), "order.cents is set") {
				t.Errorf("got %v", err)
			}
		}

		set := order{cents: 1250}
		refused(pass.Call(ctx, n, distgear.Any(), set))
		refused(pass.Call(ctx, n, distgear.Any(), order{ID: "a"}))
		refused(executor.Submit(ctx, executor.New(n, "jobs"), pass, set))
		f, err := executor.Submit(ctx, executor.New(n, "jobs"), pass, order{ID: "a"})
		must.OK(t, err)
		refused(f.Wait(ctx))

		refused(shared.NewTopic[order](n, "topic").Publish(ctx, set))
		refused(nil, shared.NewMap[int, order](n, "map").Store(ctx, 1, set))
		refused(nil, shared.NewQueue[order](n, "queue", 0).Put(ctx, set))
		refused(nil, shared.Commit(ctx, n, shared.NewMap[int, order](n, "map").ThenStore(1, set)))
		refused(nil, shared.Commit(ctx, n, shared.NewQueue[order](n, "queue", 0).ThenPut(set)))
	})
}
