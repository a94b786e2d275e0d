package hub

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
)

// Every request is answered when more of them wait than the loop handles in one batch.
func TestAuthority_AnswersMoreThanABatch(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	h, err := startInstance(ctx, Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()

	var a *authority
	testkit.Eventually(t, "the hub is the authority", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		a = h.authority
		return a != nil
	})

	// Another endpoint collects the requests, so that the loop finds them all waiting.
	const requests = 2*maxBatch + 1
	inbox := make(chan *transport.Inbound, requests)
	collect := func(in *transport.Inbound) {
		inbox <- in
		if len(inbox) == requests {
			a.post(func() { a.inbox = inbox })
		}
	}
	id := transport.NewID(time.Now())
	collector, err := transport.Open(transport.Config{ID: id, Name: "collector", Prefix: h.prefix, Conn: h.conn, Runner: a.pool, Serve: collect, Logger: h.log})
	if err != nil {
		t.Fatal(err)
	}
	defer collector.Close()

	var wg sync.WaitGroup
	for i := range requests {
		wg.Go(func() {
			rep, err := a.events.Do(ctx, id, &wire.Command{Kind: membership.KindProbe}, 0)
			if err != nil || rep.Outcome != wire.OK {
				t.Errorf("request %d: outcome %v, error %v", i, rep.Outcome, err)
			}
		})
	}
	wg.Wait()
}
