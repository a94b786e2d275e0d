package changes

import (
	"encoding/json"
	"testing"

	"github.com/distgear/distgear"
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
