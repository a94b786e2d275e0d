package relay

import (
	"encoding/json"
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
		"the hub's reason":    {place: proto.ProgramAnswer{Refusal: "the hub's reason"}},
		"start it with --dir": {Config{Durable: true}, proto.ProgramAnswer{}},
		"no such state":       {Config{NeedsState: true}, proto.ProgramAnswer{}},
		"<nil>":               {Config{Durable: true, NeedsState: true}, proto.ProgramAnswer{Durable: true, HasState: true}},
	} {
		if err := new(Process).checkPlaceOfCopy(&test.config, &test.place); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAnswer_IsBelowMinLevel(t *testing.T) {
	for answer, want := range map[string]bool{
		`{"prefix":"dg.default"}`:                     true,
		`{"level":10,"stateTools":true}`:              true,
		`{"level":11,"notices":true}`:                 true, // an older hub keeps the cluster's level down
		`{"level":11,"lazyResults":true}`:             false,
		`{"level":11,"stateTools":true}`:              false,
		`{"level":11,"refusal":"the name is in use"}`: false,
	} {
		var place proto.ProgramAnswer
		if err := json.Unmarshal([]byte(answer), &place); err != nil || place.IsBelowMinLevel() != want {
			t.Errorf("%s: want %t, error %v", answer, want, err)
		}
	}
}
