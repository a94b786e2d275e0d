package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
)

// A write is one operation of a load: a new key of a map, or a task with a large input.
type write struct {
	begun, acked time.Time // acked is zero if it never was
	isTask       bool
}

// A load writes to a cluster, and notes when it does. The index of a write is its key, or its task's ID.
type load struct {
	cancel  context.CancelFunc
	writers sync.WaitGroup

	mu     sync.Mutex
	writes []write
}

var unserved = &distgear.Action[[]byte, int]{Name: "unserved", Do: func(context.Context, []byte) (int, error) { return 0, nil }}

func keysOf(n *distgear.Node) *shared.Map[int, string] { return shared.NewMap[int, string](n, "keys") }

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // it cannot fail
	return b
}

// startLoad starts writers of keys, each with a pause between its writes. Two more submit tasks, and overwrite a
// value so that the hubs write snapshots.
func startLoad(ctx context.Context, n *distgear.Node, writers int, pause time.Duration) *load {
	l := &load{}
	ctx, l.cancel = context.WithCancel(ctx)

	keys, value := keysOf(n), strings.Repeat("v", 100)
	for range writers {
		l.repeat(ctx, pause, false, func(id int) error {
			_, _, err := keys.LoadOrStore(ctx, id, value) // a second try changes no revision
			return err
		})
	}

	pool := executor.Config{Durable: true}.New(n, "tasks")
	l.repeat(ctx, time.Second, true, func(id int) error {
		_, err := executor.Submit(ctx, pool, unserved, randomBytes(100_000), executor.ID(fmt.Sprint(id)))
		return err
	})

	filler := shared.NewMap[int, []byte](n, "filler")
	l.writers.Go(func() {
		for ; ctx.Err() == nil; sleep(ctx, 20*time.Millisecond) {
			_ = filler.Store(ctx, 0, randomBytes(40_000)) // nothing checks it
		}
	})
	return l
}

func (l *load) repeat(ctx context.Context, pause time.Duration, isTask bool, try func(id int) error) {
	l.writers.Go(func() {
		for ; ctx.Err() == nil; sleep(ctx, pause) {
			l.mu.Lock()
			id := len(l.writes)
			l.writes = append(l.writes, write{begun: time.Now(), isTask: isTask})
			l.mu.Unlock()

			for try(id) != nil {
				if sleep(ctx, 10*time.Millisecond); ctx.Err() != nil {
					return
				}
			}
			l.mu.Lock()
			l.writes[id].acked = time.Now()
			l.mu.Unlock()
		}
	})
}

func (l *load) stop() {
	l.cancel()
	l.writers.Wait()
}

// readKeys returns the keys in the order in which the ledger has stored them.
func readKeys(ctx context.Context, n *distgear.Node) (keys []int, err error) {
	var entries []shared.Entry[int, string]
	for e, err := range keysOf(n).All(ctx) {
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}

	slices.SortFunc(entries, func(a, b shared.Entry[int, string]) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, e := range entries {
		keys = append(keys, e.Key)
	}
	return keys, nil
}

// readRestored returns the keys of a restored hub as readKeys does, and the IDs of all writes that it has. It fails if
// a task lacks its input.
func readRestored(ctx context.Context, h *hub.Hub, n *distgear.Node) (keys []int, has map[int]bool, err error) {
	if keys, err = readKeys(ctx, n); err != nil {
		return nil, nil, err
	}
	has = make(map[int]bool, len(keys))
	for _, key := range keys {
		has[key] = true
	}

	inputs, err := listInputs(ctx, h)
	if err != nil {
		return nil, nil, err
	}
	for q := (ledger.Query{What: "tasks", Executor: "tasks", Limit: 1000}); ; {
		var answer ledger.Inspection
		if err := nodeapi.Of(n).AskHub(ctx, ledger.KindInspect, q, &answer); err != nil || answer.Error != "" {
			return nil, nil, fmt.Errorf("listing the tasks: %s%w", answer.Error, err)
		}
		for i := range answer.Page.Tasks {
			var id int
			if _, err := fmt.Sscan(answer.Page.Tasks[i].ID, &id); err != nil || !inputs[answer.Page.Tasks[i].ID] {
				return nil, nil, fmt.Errorf("task %s has no input", answer.Page.Tasks[i].ID)
			}
			has[id] = true
		}
		if q.After = answer.Page.Next; q.After == "" {
			return keys, has, nil
		}
	}
}

// listInputs returns the IDs of the tasks of which a hub has a large value. The restore has read those through.
func listInputs(ctx context.Context, h *hub.Hub) (map[string]bool, error) {
	conn, err := broker.Dial(ctx, broker.ConnConfig{URLs: h.URL()})
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	values, err := conn.Objects(ledger.LogName("default")).List(ctx)
	ids := map[string]bool{}
	for _, v := range values {
		_, id, _ := wire.ParseTaskObject(v.Name)
		ids[id] = true
	}
	return ids, err
}
