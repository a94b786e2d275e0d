package changes

import (
	"context"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

func TestAHandlerThatSpinsIsNamed(t *testing.T) {
	e := &distgear.Event[struct{}, struct{}]{Name: "cart", Durable: true, On: func(ctx context.Context, r *distgear.Run, in struct{}) (struct{}, error) {
		for testkit.ReceiveSignal(ctx, r, "add", nil) != nil {
			testkit.Elapse(100 * time.Millisecond)
		}
		return in, nil
	}}

	inSite(t, func(t *testing.T, s *site) {
		s.join(e)
		must.Raise(t, s.hub, e, struct{}{}, distgear.ID("a"))
		testkit.Elapse(10 * time.Second)
		must.Equal(t, "reports", s.logged("keeps calling its run after ErrSuspended"), 1)
		must.Equal(t, "the stack names the handler", s.logged("TestAHandlerThatSpinsIsNamed.func1") > 0, true)
	})
}
