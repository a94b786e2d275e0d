package relay

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
)

func TestCheckPlaceOfCopy(t *testing.T) {
	for want, test := range map[string]struct {
		config Config
		place  proto.ProgramAnswer
	}{
		"upgrade the hubs":    {place: proto.ProgramAnswer{Heap: true, Refusal: "a reason that is meant for members"}},
		"the hub's reason":    {place: proto.ProgramAnswer{Copies: true, Refusal: "the hub's reason"}},
		"start it with --dir": {Config{Durable: true}, proto.ProgramAnswer{Copies: true}},
		"no such state":       {Config{NeedsState: true}, proto.ProgramAnswer{Copies: true}},
		"<nil>":               {Config{Durable: true, NeedsState: true}, proto.ProgramAnswer{Copies: true, Durable: true, HasState: true}},
	} {
		if err := new(Process).checkPlaceOfCopy(&test.config, &test.place); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
