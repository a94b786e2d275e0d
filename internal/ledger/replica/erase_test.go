package replica

import (
	"context"
	"testing"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestErase_EndsOnAnIdleLedger(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	// A log in memory gets no padding, so no round follows unless Erase causes one.
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true})
	if err := a.Submit([]byte("deleted")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the entry is stored", func() (stored bool) {
		_ = a.Do(ctx, func() { stored = a.bytes > 0 && a.nothingPending() && len(a.inFlight) == 0 }) // it is repeated
		return stored
	})

	if err := a.Erase(ctx, nil); err != nil {
		t.Fatal(err)
	}
}
