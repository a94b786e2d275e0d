//go:build unix

package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// The data comes in batches. Each has entries of a map, which are in the ledger's log, and a durable task
// whose input is so large that it is in the object store. NATS replicates these two separately.
const (
	entriesPerBatch = 20
	largeInputWords = 20_000
)

var checksum = &distgear.Action[string, uint32]{
	Name: "checksum", Idempotent: true,
	Do: func(_ context.Context, input string) (uint32, error) { return crc32.ChecksumIEEE([]byte(input)), nil },
}

func entryValue(key int) string { return strings.Repeat(fmt.Sprintf("entry %d ", key), 50) }
func largeInput(batch int) string {
	return strings.Repeat(fmt.Sprintf("batch %d ", batch), largeInputWords)
}
func taskID(batch int) string { return fmt.Sprint("batch-", batch) }

func entries(n *distgear.Node) *shared.Map[int, string] {
	return shared.NewMap[int, string](n, "entries")
}
func tasks(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true, Retain: time.Hour}.New(n, "tasks")
}

// attemptTime limits one attempt of visit.
const attemptTime = 20 * time.Second

// visit calls f with a node, which leaves afterwards. On a busy machine a node may lose its session, so
// visit tries again after an error. f must therefore report wrong data to the test itself.
func (c *cluster) visit(what string, f func(context.Context, *distgear.Node) error) {
	c.t.Helper()
	log := slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	testkit.Eventually(c.t, what, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), attemptTime)
		defer cancel()

		n, err := distgear.Join(ctx, distgear.Config{Hub: c.urls(), Token: token, TLS: c.clientTLS, Logger: log})
		if err == nil {
			defer func() { _ = n.Leave(ctx) }() // the hub ends the session anyway
			err = f(ctx, n)
		}
		if err != nil {
			c.t.Logf("%s: %v", what, err)
		}
		return err == nil
	})
}

// store stores one more batch.
func (c *cluster) store() {
	c.t.Helper()
	batch := c.batches
	c.visit("a batch is stored", func(ctx context.Context, n *distgear.Node) error {
		_, err := executor.Submit(ctx, tasks(n), checksum, largeInput(batch), executor.ID(taskID(batch)))
		for key := batch * entriesPerBatch; key < (batch+1)*entriesPerBatch && err == nil; key++ {
			err = entries(n).Store(ctx, key, entryValue(key))
		}
		return err
	})
	c.batches++
}

// checkEntries fails the test unless the map has the entries of all batches, and no others.
func (c *cluster) checkEntries() {
	c.t.Helper()
	c.visit("the entries are read", func(ctx context.Context, n *distgear.Node) error {
		count, err := entries(n).Len(ctx)
		if err != nil {
			return err
		}
		if want := c.batches * entriesPerBatch; count != want {
			c.t.Fatalf("the map has %d entries, want %d", count, want)
		}

		for key := range count {
			value, _, err := entries(n).Load(ctx, key)
			if err != nil {
				return err
			}
			if value != entryValue(key) {
				c.t.Fatalf("entry %d is %q", key, value)
			}
		}
		return nil
	})
}

// checkTasks runs the tasks of all batches, and fails the test unless each has got its input.
func (c *cluster) checkTasks() {
	c.t.Helper()
	c.visit("the tasks are run", func(ctx context.Context, n *distgear.Node) error {
		pool := tasks(n)
		ctx, cancel := context.WithCancel(ctx)
		var worker sync.WaitGroup
		defer worker.Wait()
		defer cancel()
		worker.Go(func() { _ = pool.Work(ctx, 2, checksum) }) // without it, Wait fails

		for batch := range c.batches {
			task, err := executor.Find[uint32](ctx, pool, executor.TaskID(taskID(batch)))
			if err != nil {
				return err
			}
			sum, err := task.Wait(ctx)
			if err != nil {
				shown, _ := c.try("tasks", "show", "tasks", taskID(batch), "--gateway", c.hubs[len(c.hubs)-1].gateway())
				return fmt.Errorf("%w\n%.1000s", err, shown)
			}
			if sum != crc32.ChecksumIEEE([]byte(largeInput(batch))) {
				c.t.Fatalf("the task of batch %d has got another input", batch)
			}
		}
		return nil
	})
}

// doctor returns the report of `distgear doctor`, which exits with 1 if it has findings.
func (c *cluster) doctor() (health shared.Health, err error) {
	h := c.hubs[slices.IndexFunc(c.hubs, (*hub).runs)]
	out, failure := c.try("doctor", "--json", "--gateway", h.gateway())
	if err := json.Unmarshal([]byte(out), &health); err != nil {
		return health, errors.Join(failure, err)
	}
	return health, nil
}

// awaitHealth waits until doctor finds nothing but the tasks that wait for checkTasks.
func (c *cluster) awaitHealth() {
	c.t.Helper()
	var previous string
	testkit.Eventually(c.t, "doctor finds nothing", func() bool {
		health, err := c.doctor()
		findings := slices.DeleteFunc(health.Findings, func(f shared.Finding) bool { return f.Code == "no-worker" })
		if err == nil && len(findings) == 0 {
			return true
		}

		if report := fmt.Sprint(findings, err); report != previous {
			previous = report
			c.t.Logf("doctor: %s", report)
		}
		return false
	})
}

// judge ends a test whose hubs are all ready. If there are three, it kills h1 on the way: the tests give
// that hub the data, so the others must have their own copies by then.
func (c *cluster) judge() {
	c.t.Helper()
	c.checkEntries()
	c.awaitHealth()

	if len(c.hubs) > 1 {
		c.end(kill, c.hubs[0])
		c.awaitReady(c.hubs[1:]...)
	}
	c.store()
	c.checkEntries()
	c.checkTasks()
}
