package changes

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

func TestCallers_JSONForAnotherTypeIsReported(t *testing.T) {
	for _, from := range []source{fromInput, fromSignal} {
		t.Run(string(from), func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				beginPayout(s, from, json.RawMessage(`{"Cents": 1250}`))
				must.Equal(t, "warnings", s.logged("may be meant for another type"), 1)
			})
		})
	}
}

func TestAnIntegerThatIsRoundedInAnInterfaceIsReported(t *testing.T) {
	for id, warnings := range map[any]int{int64(1<<53 + 1): 1, int64(1 << 53): 0, "9007199254740993": 0, 0.12345678901234567: 0} {
		inSite(t, func(t *testing.T, s *site) {
			s.join(payout(s, fromResult, map[string]any{"id": id})...)
			must.Raise(t, s.hub, durable[struct{}]("payout", nil), struct{}{}, distgear.ID("a"))
			s.await("a", record.Waiting)
			must.Equal(t, "warnings", s.logged("is rounded"), warnings)
		})
	}
}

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
