package damage

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// A history writes to a cluster, and remembers what was acknowledged.
type history struct {
	t       *testing.T
	next    int   // key of the next entry
	entries []int // the acknowledged keys
	tasks   int   // each has a large value
}

var checksum = &distgear.Action[string, uint32]{Name: "checksum", Do: func(_ context.Context, s string) (uint32, error) {
	return crc32.ChecksumIEEE([]byte(s)), nil
}}

func valueOf(key int) string  { return strings.Repeat(fmt.Sprint(key, " "), 1+key%50) }
func inputOf(task int) string { return strings.Repeat(fmt.Sprint("task", task), 40_000) }

// visit calls f with a node. The node leaves without waiting for the hubs if f has cancelled ctx.
func (h *history) visit(urls string, f func(ctx context.Context, cancel func(), n *distgear.Node)) {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), testkit.Patience)
	defer cancel()
	n, err := distgear.Join(ctx, distgear.Config{Hub: urls, Logger: slog.New(slog.DiscardHandler)})
	must(h.t, err)
	logStep(h.t, "joined")
	defer func() { _ = n.Leave(ctx); logStep(h.t, "left") }()
	f(ctx, cancel, n)
}

// write stores some entries and a large value. Now and then it first writes enough for several blocks
// in each log, and for a snapshot.
func (h *history) write(urls string, random *rand.Rand) {
	h.t.Helper()
	count, large := 1+random.IntN(20), random.IntN(12) == 0
	h.visit(urls, func(ctx context.Context, _ func(), n *distgear.Node) {
		if large && !testkit.RaceDetector { // with it, three hubs need most of a minute
			h.t.Log("write 20 MB")
			for i := range 340 {
				must(h.t, shared.NewMap[int, string](n, "filler").Store(ctx, i%8, strings.Repeat("x", 60_000)))
			}
		}

		h.submitLarge(ctx, n, "work")
		h.tasks++
		logStep(h.t, "stored a large value")
		for range count {
			must(h.t, h.store(ctx, n))
		}
	})
}

// submitLarge submits the next task to an executor.
func (h *history) submitLarge(ctx context.Context, n *distgear.Node, name string) {
	h.t.Helper()

	// An upload that meets an election is repeated only after half a minute.
	testkit.Eventually(h.t, "a large value is stored", func() bool {
		attempt, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err := executor.Submit(attempt, executor.Config{Durable: true}.New(n, name), checksum, inputOf(h.tasks), executor.ID(fmt.Sprint(h.tasks)))
		return err == nil
	})
}

func (h *history) store(ctx context.Context, n *distgear.Node) error {
	key := h.next
	h.next++
	err := shared.NewMap[int, string](n, "entries").Store(ctx, key, valueOf(key))
	if err == nil {
		h.entries = append(h.entries, key)
	}
	return err
}

// writeDuring calls f while entries are being stored.
func (h *history) writeDuring(urls string, f func()) {
	h.t.Helper()
	h.visit(urls, func(ctx context.Context, cancel func(), n *distgear.Node) {
		must(h.t, h.store(ctx, n))

		var writer sync.WaitGroup
		defer writer.Wait()
		defer cancel()
		began := make(chan struct{})
		writer.Go(func() {
			err := h.store(ctx, n)
			close(began)
			for i := 0; err == nil && i < 50; i++ {
				err = h.store(ctx, n)
			}
		})
		<-began
		f()
	})
}

// missing returns the acknowledged keys that a cluster lacks. It fails the test if a value has changed.
func (h *history) missing(urls string) (keys []int) {
	h.t.Helper()
	h.visit(urls, func(ctx context.Context, _ func(), n *distgear.Node) {
		stored := map[int]bool{}
		for entry, err := range shared.NewMap[int, string](n, "entries").All(ctx) {
			must(h.t, err)
			stored[entry.Key] = true
			if entry.Value != valueOf(entry.Key) {
				h.t.Fatalf("entry %d has changed to %q", entry.Key, entry.Value)
			}
		}
		keys = slices.DeleteFunc(slices.Clone(h.entries), func(key int) bool { return stored[key] })
	})
	return keys
}

func (h *history) checkEntries(urls string) {
	h.t.Helper()
	if keys := h.missing(urls); len(keys) > 0 {
		h.t.Fatalf("%d of %d acknowledged entries are lost: %v", len(keys), len(h.entries), keys)
	}
}

// checkAll also runs the tasks, which reads their large values.
func (h *history) checkAll(urls string) {
	h.t.Helper()
	h.checkEntries(urls)
	h.visit(urls, func(ctx context.Context, _ func(), n *distgear.Node) {
		pool := executor.Config{Durable: true}.New(n, "work")
		working, stop := context.WithCancel(ctx)
		var worker sync.WaitGroup
		defer worker.Wait()
		defer stop()
		worker.Go(func() { _ = pool.Work(working, 4, checksum) })

		for i := range h.tasks {
			task, err := executor.Find[uint32](ctx, pool, executor.TaskID(fmt.Sprint(i)))
			must(h.t, err)
			if got, err := task.Wait(ctx); err != nil || got != crc32.ChecksumIEEE([]byte(inputOf(i))) {
				h.t.Fatalf("the large value of task %d has the checksum %x: %v", i, got, err)
			}
		}
	})
}
