package memory_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/hubapi"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A pressedHub is a hub in this process, to which the test reports the pressure of another hub.
type pressedHub struct {
	t        *testing.T
	url      string
	conn     *broker.Conn
	node     *distgear.Node
	pressure atomic.Uint32
}

func startPressedHub(t *testing.T) *pressedHub {
	quiet := slog.New(slog.DiscardHandler)
	h, err := hub.Start(t.Context(), hub.Config{Dir: hub.InMemory, Listen: "127.0.0.1:0", TTL: testkit.TTL, Logger: quiet})
	must.OK(t, err)
	t.Cleanup(h.Close)
	conn, err := broker.Dial(t.Context(), broker.ConnConfig{Server: hubapi.Of(h).Server(), Logger: quiet})
	must.OK(t, err)
	t.Cleanup(conn.Close)

	p := &pressedHub{t: t, url: h.URL(), conn: conn, node: join(t, h.URL())}
	var reporter sync.WaitGroup
	t.Cleanup(reporter.Wait)
	reporter.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				_ = conn.Publish(h.Prefix()+".log.memory", append([]byte("otherhub"), byte(p.pressure.Load()))) // it is repeated
			case <-t.Context().Done():
				return
			}
		}
	})
	return p
}

// press sets the pressure, and waits until the hub refuses, or has stopped refusing.
func (p *pressedHub) press(pressure proto.Pressure) {
	p.pressure.Store(uint32(pressure))
	testkit.Eventually(p.t, "the hub follows the pressure", func() bool {
		err := shared.NewQueue[int](p.node, "probe", 0).Put(p.t.Context(), 1)
		return (err != nil) == (pressure != proto.MemoryAmple)
	})
}

var echo = &distgear.Action[string, string]{Name: "echo", Idempotent: true, Do: func(_ context.Context, in string) (string, error) { return in, nil }}

var note = &distgear.Event[string, string]{Name: "note", Durable: true, On: func(_ context.Context, _ *distgear.Run, in string) (string, error) { return in, nil }}

func errorOf[T any](_ T, err error) error { return err }

// growths returns a call for each way in which a program makes a hub's state larger.
func growths(n *distgear.Node) map[string]func(context.Context) error {
	queue, entries := shared.NewQueue[int](n, "queue", 0), shared.NewMap[string, int](n, "map")
	tasks := executor.Config{Durable: true}.New(n, "tasks")
	large := strings.Repeat("x", 5<<20)

	return map[string]func(context.Context) error{
		"put":     func(ctx context.Context) error { return queue.Put(ctx, 1) },
		"offer":   func(ctx context.Context) error { return errorOf(queue.Offer(ctx, 1)) },
		"put all": func(ctx context.Context) error { return errorOf(queue.PutAll(ctx, 1, 2, 3)) },
		"store":   func(ctx context.Context) error { return entries.Store(ctx, "stored", 1) },
		"publish": func(ctx context.Context) error { return errorOf(shared.NewTopic[int](n, "topic").Publish(ctx, 1)) },
		"write": func(ctx context.Context) error {
			return errorOf(space.New[struct{ A int }](n, "space").Write(ctx, struct{ A int }{1}))
		},
		"counter":    func(ctx context.Context) error { return errorOf(shared.NewCounter(n, "counter").Add(ctx, 1)) },
		"task":       func(ctx context.Context) error { return errorOf(executor.Submit(ctx, tasks, echo, "")) },
		"large task": func(ctx context.Context) error { return errorOf(executor.Submit(ctx, tasks, echo, large)) },
		"run":        func(ctx context.Context) error { return errorOf(note.Raise(ctx, n, "")) },
		"large run":  func(ctx context.Context) error { return errorOf(note.Raise(ctx, n, large)) },
		"schedule": func(ctx context.Context) error {
			return schedule.EveryWith(ctx, n, "daily", "@daily", note, "", schedule.Config{})
		},
		"schedule of tasks": func(ctx context.Context) error {
			return executor.Every(ctx, tasks, "daily", "@daily", echo, "")
		},
		"once": func(ctx context.Context) error {
			return shared.NewOnce(n, "once").Do(ctx, func(context.Context) error { return nil })
		},
		"transaction": func(ctx context.Context) error {
			return shared.Atomically(ctx, n, func(tx *shared.Tx) error { entries.In(tx).Store("transacted", 1); return nil })
		},
		"large task in a transaction": func(ctx context.Context) error {
			return shared.Atomically(ctx, n, func(tx *shared.Tx) error { return errorOf(executor.SubmitIn(ctx, tx, tasks, echo, large)) })
		},
	}
}

func TestRefusal_IsClearAndEnds(t *testing.T) {
	t.Parallel()
	p := startPressedHub(t)
	must.OK(t, p.node.Handle(note))
	all := growths(p.node)

	p.press(proto.MemoryShort)
	for name, grow := range all {
		if err := grow(t.Context()); !isRefusal(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	stored, err := p.conn.Objects(ledger.LogName("default")).List(t.Context())
	must.OK(t, err)
	must.Equal(t, "large inputs at the hub", len(stored), 0)

	p.press(proto.MemoryAmple)
	for name, grow := range all {
		if err := grow(t.Context()); err != nil {
			t.Errorf("%s, after the refusal: %v", name, err)
		}
	}
	length, err := shared.NewQueue[int](p.node, "queue", 0).Len(t.Context())
	must.OK(t, err)
	must.Equal(t, "items", length, 5)
}

func TestRefusal_SparesAcceptedWork(t *testing.T) {
	t.Parallel()
	p := startPressedHub(t)
	grow := &distgear.Action[string, string]{Name: "grow", Do: func(ctx context.Context, _ string) (string, error) {
		var failures []error
		for _, grow := range growths(p.node) {
			failures = append(failures, grow(ctx))
		}
		return "done", errors.Join(failures...)
	}}
	child := &distgear.Event[string, string]{Name: "child", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		return grow.Run(ctx, r, distgear.Any(), in)
	}}
	order := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if err := testkit.ReceiveSignal(ctx, r, "paid", &in); err != nil {
			return "", err
		}
		return child.Run(ctx, r, distgear.Any(), in)
	}}
	must.OK(t, p.node.Handle(note, grow, child, order))

	accepted := must.Raise(t, p.node, order, "", distgear.ID("order"))
	p.press(proto.MemoryShort)
	testkit.Eventually(t, "the run takes its signal", func() bool {
		return p.node.TellRun(t.Context(), "order", distgear.Signal{Name: "paid", Value: ""}) == nil
	})
	must.Equal(t, "result", must.Result(t, accepted), "done")
}

func TestRefusal_AcceptedWorkWaitsForMemory(t *testing.T) {
	t.Parallel()
	p := startPressedHub(t)
	queue := shared.NewQueue[int](p.node, "queue", 0)
	put := &distgear.Action[int, bool]{Name: "put", Do: func(ctx context.Context, item int) (bool, error) {
		brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		if queue.Put(brief, item) == nil {
			return false, errors.New("the hub has accepted an item")
		}

		time.AfterFunc(100*time.Millisecond, func() { p.pressure.Store(uint32(proto.MemoryShort)) })
		return true, queue.Put(ctx, item)
	}}
	must.OK(t, p.node.Handle(put))

	p.press(proto.MemoryExhausted)
	must.OK(t, errorOf(put.Call(t.Context(), p.node, distgear.Any(), 1)))
}

func TestRefusal_IsServiceUnavailable(t *testing.T) {
	t.Parallel()
	p := startPressedHub(t)
	must.OK(t, p.node.Handle(note))
	routes := gateway.New(p.node, gateway.Config{})
	p.press(proto.MemoryShort)

	for path, body := range map[string]string{
		"/v1/transactions": `{"then": [{"do": "put", "queue": "jobs", "value": 1}]}`,
		"/v1/events/note":  `""`,
	} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://127.0.0.1"+path, strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		response := httptest.NewRecorder()
		routes.ServeHTTP(response, request)
		if response.Code != http.StatusServiceUnavailable || !strings.Contains(response.Body.String(), "memory limit") {
			t.Errorf("%s: %d %s", path, response.Code, response.Body)
		}
	}
}
