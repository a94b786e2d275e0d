package storage_test

import (
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestOrdinaryLimits_AllowOneSubmitter(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", 0)
		a, b := network.JoinHub(hub, "a"), network.JoinHub(hub, "b")
		submit := func(n *distgear.Node, name string, cfg executor.Config) error {
			return errOf(executor.Submit(t.Context(), cfg.New(n, name), echo, "", executor.Key("ann")))
		}

		for name, cfg := range map[string]executor.Config{"c": {Concurrency: 1}, "kc": {KeyConcurrency: 1}, "r": {Rate: 1}, "kr": {KeyRate: 1}} {
			cfg.Grace = time.Second
			must.OK(t, submit(a, name, cfg))
			must.Fail(t, submit(b, name, cfg), distgear.ErrInvalid, "PerProcess: true")
			must.OK(t, submit(a, name, cfg))
		}
		for name, cfg := range map[string]executor.Config{"free": {}, "each": {Concurrency: 1, PerProcess: true}, "shared": {Concurrency: 1, Durable: true}} {
			must.OK(t, submit(a, name, cfg))
			must.OK(t, submit(b, name, cfg))
		}

		// Of two that begin together, exactly one may submit.
		errs := make(chan error)
		for _, n := range []*distgear.Node{a, b} {
			go func() { errs <- submit(n, "raced", executor.Config{Concurrency: 1, Grace: time.Second}) }()
		}
		must.OK(t, <-errs)
		must.Fail(t, <-errs, distgear.ErrInvalid)

		// In a rolling deploy, the successor waits for its predecessor.
		must.OK(t, submit(a, "deployed", executor.Config{Concurrency: 1}))
		go func() { errs <- submit(b, "deployed", executor.Config{Concurrency: 1}) }()
		time.Sleep(10 * time.Second)
		must.Fail(t, a.Leave(t.Context()), distgear.ErrDropped) // no worker has run its tasks
		must.OK(t, <-errs)
	})
}
