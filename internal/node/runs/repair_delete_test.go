package runs

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// The request to forget a run can reach its owner before the ledger's acknowledgment of its end does.
func TestServeDrop_RunThatIsAboutToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewRegistry(&Host{})
		ending, open := &Run{id: "c", host: g.host}, &Run{id: "c/p/s/do", host: g.host}
		g.runs[ending.id], g.runs[open.id] = ending, open

		served := make(chan error)
		go func() {
			_, err := g.serveDrop(t.Context(), "", &wire.Command{Input: []byte("c")})
			served <- err
		}()
		synctest.Wait()
		_, _ = g.End(ending, nil, errors.New("it has failed"))

		if err := <-served; err != nil || len(g.finished) != 0 || len(g.runs) != 1 || g.runs[open.id] != open {
			t.Errorf("%v; the node keeps %v, and %d finished runs; want only the open run", err, g.runs, len(g.finished))
		}
	})
}
