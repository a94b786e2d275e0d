package tracing_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/tracing"
)

// A world records the spans of all its nodes.
type world struct {
	*tracetest.SpanRecorder
	t        *testing.T
	provider trace.TracerProvider
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	r := tracetest.NewSpanRecorder()
	return &world{r, t, sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(r))}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// join starts a node, which traces unless it hosts the hub.
func (w *world) join(cfg distgear.Config, handlers ...distgear.Handler) *distgear.Node {
	cfg.Handlers, cfg.TTL = handlers, testkit.TTL
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Serve == "" {
		cfg.Tracer = tracing.New(w.provider)
	}

	cfg.Dir = cmp.Or(cfg.Dir, distgear.InMemory)
	n := must(distgear.Join(w.t.Context(), cfg))
	w.t.Cleanup(func() { _ = n.Leave(context.Background()) })
	return n
}

func (w *world) hub() *distgear.Node {
	return w.join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
}

func (w *world) work(ex *executor.Executor, action distgear.Handler) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = ex.Work(w.t.Context(), 1, action)
	}()
	w.t.Cleanup(func() { <-done })
}

// root returns a context with a span of the application.
func (w *world) root() context.Context {
	ctx, span := w.provider.Tracer("test").Start(w.t.Context(), "root")
	span.End()
	return ctx
}

func attributeOf(s sdktrace.ReadOnlySpan, name string) string {
	set := attribute.NewSet(s.Attributes()...)
	v, _ := set.Value(attribute.Key("distgear." + name))
	return v.AsString()
}

// expect waits until all spans have ended, and compares them as a tree of one trace.
func (w *world) expect(want string) {
	w.t.Helper()
	testkit.Eventually(w.t, "all spans end", func() bool { return len(w.Ended()) == len(w.Started()) })

	spans := w.Started()
	var draw func(parent trace.SpanID, indent string) string
	draw = func(parent trace.SpanID, indent string) string {
		var b strings.Builder
		for _, s := range spans {
			if s.Parent().SpanID() == parent && s.SpanContext().TraceID() == spans[0].SpanContext().TraceID() {
				b.WriteString("\n" + indent + strings.TrimSpace(s.Name()+" "+attributeOf(s, "node")+" "+attributeOf(s, "outcome")))
				b.WriteString(draw(s.SpanContext().SpanID(), indent+"  "))
			}
		}
		return b.String()
	}

	if got := draw(spans[0].Parent().SpanID(), ""); got != want || strings.Count(got, "\n") != len(spans) {
		w.t.Errorf("%d spans:%s\nwant:%s", len(spans), got, want)
	}
}

// failing returns an action whose first attempts fail.
func failing(name string, failures int32) *distgear.Action[int, int] {
	var calls atomic.Int32
	return &distgear.Action[int, int]{
		Name: name, Retries: 1,
		Do: func(context.Context, int) (int, error) {
			if calls.Add(1) <= failures {
				return 0, distgear.Clean(errors.New("no room \xff"))
			}
			return 0, nil
		},
		Undo: func(context.Context, distgear.Did[int, int]) error { return nil },
	}
}

func TestTrace_PlanWithRetryAndUndo(t *testing.T) {
	w := newWorld(t)
	book, pay := failing("book", 0), failing("pay", 2)
	order := &distgear.Event[int, int]{Name: "order", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		ctx, own := w.provider.Tracer("test").Start(ctx, "own")
		defer own.End()

		p := distgear.Plan{Name: "p", Rollback: true}
		pay.Step(&p, distgear.Any(), 0, book.Step(&p, distgear.Any(), 0)).Named("card")
		return 0, r.Do(ctx, &p)
	}}
	url := w.hub().HubURL()
	w.join(distgear.Config{Name: "c", Hub: url}, book, pay)
	w.join(distgear.Config{Name: "b", Hub: url}, order)
	a := w.join(distgear.Config{Name: "a", Hub: url})

	_, _ = must(order.Raise(w.root(), a, 0, distgear.ID("o-1"))).Wait(t.Context())
	w.expect(`
root
  raise order a ok
    event order b failed_clean
      own
        plan order b rolled_back
          step book b ok
            attempt book b ok
              action book c ok
          step pay b failed_clean
            attempt pay b failed_clean
              action pay c failed_clean
            attempt pay b failed_clean
              action pay c failed_clean
          undo book b ok
            attempt book b ok
              action book c ok`)

	s := w.Ended()[slices.IndexFunc(w.Ended(), func(s sdktrace.ReadOnlySpan) bool { return s.Name() == "action pay" })]
	if attributeOf(s, "run") != "o-1" || attributeOf(s, "step") != "card" || s.Status() != (sdktrace.Status{Code: codes.Error, Description: "no room \uFFFD"}) {
		t.Errorf("%v %v", s.Attributes(), s.Status())
	}
}

func TestTrace_Calls(t *testing.T) {
	w := newWorld(t)
	near, far := failing("near", 1), failing("far", 0)
	arrived := make(chan struct{})
	sent := &distgear.Action[int, int]{Name: "sent", Do: func(context.Context, int) (int, error) { close(arrived); panic("oh") }}
	url := w.hub().HubURL()
	w.join(distgear.Config{Name: "b", Hub: url}, far, sent)
	a := w.join(distgear.Config{Name: "a", Hub: url}, near)

	ctx := w.root()
	must(near.Call(ctx, a, distgear.Any(), 0))
	must(far.Call(ctx, a, distgear.Any(), 0))
	must(0, sent.Send(ctx, a, distgear.Any(), 0))
	<-arrived
	w.expect(`
root
  call near a ok
    action near a failed_clean
    action near a ok
  call far a ok
    action far b ok
  action sent b failed_dirty`)
}

func TestTrace_Tasks(t *testing.T) {
	for _, c := range []struct{ alone, durable bool }{{true, false}, {false, false}, {false, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			w := newWorld(t)
			url := ""
			if !c.alone {
				url = w.hub().HubURL()
			}
			worker := w.join(distgear.Config{Name: "b", Hub: url})
			submitter := worker
			if !c.alone {
				submitter = w.join(distgear.Config{Name: "a", Hub: url})
			}

			render, cfg := failing("render", 1), executor.Config{Durable: c.durable}
			w.work(cfg.New(worker, "x"), render)
			must(must(executor.Submit(w.root(), cfg.New(submitter, "x"), render, 0)).Wait(t.Context()))
			w.expect("\nroot\n  task render b failed_clean\n  task render b ok")
		})
	}
}

func TestTrace_DurableRunChangesOwner(t *testing.T) {
	const owners = `
event order a suspended
  plan order a ok
    step book a ok
      attempt book a ok
        action book a ok
event order b ok
  plan order b ok
    step pay b ok
      attempt pay b ok
        action pay b ok`

	for name, want := range map[string]string{"traced": "\nraise order a ok" + strings.ReplaceAll(owners, "\n", "\n  "), "untraced": owners} {
		t.Run(name+" raiser", func(t *testing.T) {
			w := newWorld(t)
			book, pay := failing("book", 0), failing("pay", 0)
			var booked atomic.Bool
			order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
				var first, second distgear.Plan
				book.Step(&first, distgear.Any(), 0)
				pay.Step(&second, distgear.Any(), 0)
				if err := r.Do(ctx, &first); err != nil {
					return 0, err
				}
				booked.Store(true)
				if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
					return 0, err
				}
				return 0, r.Do(ctx, &second)
			}}

			hub := w.hub()
			a := w.join(distgear.Config{Name: "a", Hub: hub.HubURL()}, order, book, pay)
			id := must(order.Raise(t.Context(), map[string]*distgear.Node{"traced": a, "untraced": hub}[name], 0)).ID()
			testkit.Eventually(t, "the first plan ends", booked.Load)
			must(0, a.Leave(t.Context()))

			must(0, hub.TellRun(t.Context(), id, distgear.Signal{Name: "go"}))
			w.join(distgear.Config{Name: "b", Hub: hub.HubURL()}, order, book, pay)
			must(must(order.Find(t.Context(), hub, id)).Wait(t.Context()))
			w.expect(want)
		})
	}
}

func TestTrace_ThroughAGatewayThatDoesNotTrace(t *testing.T) {
	const traceID = "4bf92f3577b34da6a3ce929d0e0e4736"
	w := newWorld(t)
	describe := func(ctx context.Context, _ int) (string, error) {
		c := trace.SpanContextFromContext(ctx)
		return fmt.Sprint(c.TraceID(), " ", c.TraceFlags(), " ", c.TraceState()), nil
	}
	on := func(ctx context.Context, _ *distgear.Run, in int) (string, error) { return describe(ctx, in) }

	hub := w.hub()
	a := w.join(distgear.Config{Name: "a", Hub: hub.HubURL()},
		&distgear.Event[int, string]{Name: "plain", On: on}, &distgear.Event[int, string]{Name: "durable", Durable: true, On: on})
	ex, task := executor.Config{Durable: true}.New(a, "x"), &distgear.Action[int, string]{Name: "task", Do: describe}
	w.work(ex, task)
	must(must(executor.Submit(t.Context(), ex, task, 0)).Wait(t.Context()))
	testkit.Eventually(t, "the hub sees the node", func() bool { return len(nodeapi.Of(hub).MembersHandling("plain")) > 0 })

	g := gateway.New(hub, gateway.Config{Token: "t"})
	for path, input := range map[string]string{"/v1/events/plain": "1", "/v1/events/durable": "1", "/v1/executors/x/tasks": `{"action": "task", "input": 1}`} {
		for _, flags := range []string{"01", "00", "malformed"} {
			r := httptest.NewRequestWithContext(t.Context(), "POST", path+"?wait=1m", strings.NewReader(input))
			r.Header = http.Header{
				"Authorization": {"Bearer t"}, "Content-Type": {"application/json"},
				"Traceparent": {"00-" + traceID + "-00f067aa0ba902b7-" + flags}, "Tracestate": {"a=1", "b=2"},
			}
			answer := httptest.NewRecorder()
			g.ServeHTTP(answer, r)

			body := answer.Body.String()
			ok := strings.Contains(body, traceID+" "+flags+" a=1,b=2")
			if flags == "malformed" {
				ok = !strings.Contains(body, traceID)
			}
			if answer.Code != http.StatusOK || !ok {
				t.Errorf("%s with flags %s: %d %s", path, flags, answer.Code, body)
			}
		}
	}
}

func TestTrace_SameIDInAnotherTraceIsTheSameRun(t *testing.T) {
	w := newWorld(t)
	var calls atomic.Int32
	e := &distgear.Event[int, int32]{Name: "e", Durable: true, On: func(context.Context, *distgear.Run, int) (int32, error) { return calls.Add(1), nil }}
	n := w.join(distgear.Config{}, e)

	for range 2 {
		if got := must(must(e.Raise(w.root(), n, 0, distgear.ID("one"))).Wait(t.Context())); got != 1 {
			t.Errorf("the handler ran %d times", got)
		}
	}
}

func TestTrace_LogLinesNameTheSpan(t *testing.T) {
	w := newWorld(t)
	var log strings.Builder
	a := &distgear.Action[int, int]{Name: "a", Do: func(ctx context.Context, _ int) (int, error) { distgear.Logger(ctx).Info("hi"); return 0, nil }}
	must(a.Call(t.Context(), w.join(distgear.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, a), distgear.Any(), 0))

	c := w.Ended()[0].SpanContext()
	if want := fmt.Sprintf("msg=hi trace_id=%s span_id=%s\n", c.TraceID(), c.SpanID()); !strings.HasSuffix(log.String(), want) {
		t.Errorf("got %swant %s", &log, want)
	}
}

func TestNew_WithoutAProviderIsOff(t *testing.T) {
	if tracing.New(nil) != nil || tracing.New(noop.NewTracerProvider()) != nil {
		t.Error("there is a tracer")
	}
}
