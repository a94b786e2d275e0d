package tests_test

// This file has the code of docs/library/executors.md, besides its first program.

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
)

// startCluster starts a hub and two nodes, whose sessions outlast the stalls of a busy machine.
func startCluster(t *testing.T) *geartest.Cluster {
	t.Helper()
	return geartest.StartCluster(t, geartest.Nodes{
		Count:     2,
		Configure: func(c *distgear.Config) { c.TTL = 30 * time.Second },
	})
}

func TestSubmit(t *testing.T) {
	ctx, n := t.Context(), geartest.Alone(t, geartest.Nodes{EncodeAll: true}).Here()

	ex := executor.Config{Concurrency: 20, KeyConcurrency: 2}.New(n, "primes")
	f, err := executor.Submit(ctx, ex, countPrimes, 100, executor.Key("ann"), executor.Priority(1))
	if err != nil {
		t.Fatal(err)
	}
	line, err := f.Wait(ctx)

	if err != nil || line != "25 primes below 100" {
		t.Errorf("got %q, %v", line, err)
	}
}

func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opens := time.Now().Add(90 * time.Minute)
		call := &distgear.Action[string, string]{
			Name: "call", Retries: 3,
			Do: func(_ context.Context, shop string) (string, error) {
				if time.Now().Before(opens) {
					return "", distgear.RetryAfter(errors.New("closed"), time.Hour)
				}
				return shop + " has answered", nil
			},
		}

		n := geartest.Alone(t, geartest.Nodes{EncodeAll: true}).Here()
		f, err := executor.Submit(t.Context(), executor.New(n, "calls"), call, "the baker")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := f.Wait(t.Context()); err != nil || got != "the baker has answered" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// A durable task outlives the node that has submitted it, and a third node finds its result.
func TestDurableTask(t *testing.T) {
	ctx, c := t.Context(), startCluster(t)
	submitter, worker, reader := c.Node(c.Name(0)), c.Node(c.Name(1)), c.Here()

	durable := executor.Config{Durable: true}
	_, err := executor.Submit(ctx, durable.New(submitter, "reports"), countPrimes, 1000, executor.ID("report-7"))
	if err := errors.Join(err, submitter.Leave(ctx)); err != nil {
		t.Fatal(err)
	}

	var working sync.WaitGroup
	t.Cleanup(working.Wait)
	working.Go(func() {
		err := durable.New(worker, "reports").Work(ctx, 4, countPrimes)
		if err != nil {
			t.Error(err)
		}
	})

	f, err := executor.Find[string](ctx, durable.New(reader, "reports"), "report-7")
	if err != nil {
		t.Fatal(err)
	}
	if line, err := f.Wait(ctx); err != nil || line != "168 primes below 1000" {
		t.Errorf("got %q, %v", line, err)
	}
}
