package hubdir

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/net/broker"
)

func TestJudge(t *testing.T) {
	var (
		same    = Description{Hub: "h2", Logs: []string{"ours"}, Stamp: "other"}
		aCopy   = Description{Hub: "h2", Logs: []string{"ours"}, Stamp: "own"}
		foreign = Description{Hub: "h3", Logs: []string{"theirs"}}
		empty   = Description{Hub: "h3"}
	)
	const admitted, waits = "admitted", "waits"

	for name, c := range map[string]struct {
		recorded string // the hub that the record names
		others   []Description
		silent   int
		settled  bool
		want     string
	}{
		"nobody":                        {"h1", nil, 0, true, waits},
		"one has the same log":          {"h1", []Description{same}, 0, false, admitted},
		"no record":                     {"", []Description{same}, 0, false, admitted},
		"the third is the foreign one":  {"h1", []Description{same, foreign}, 0, false, admitted},
		"one against one":               {"h1", []Description{foreign}, 0, true, waits},
		"one against two":               {"h1", []Description{foreign, foreign}, 0, false, "another cluster"},
		"a foreign and an empty one":    {"h1", []Description{foreign, empty}, 0, false, "another cluster"},
		"two are empty":                 {"h1", []Description{empty, empty}, 0, false, admitted},
		"one is empty, one may answer":  {"h1", []Description{empty}, 1, false, waits},
		"one is empty":                  {"h1", []Description{empty}, 0, true, admitted},
		"older releases may answer":     {"h1", nil, 2, false, waits},
		"older releases":                {"h1", nil, 2, true, admitted},
		"swapped":                       {"h2", []Description{same, same}, 0, false, `belongs to the hub "h2"`},
		"swapped, one is away":          {"h2", []Description{same}, 0, true, `belongs to the hub "h2"`},
		"swapped among older releases":  {"h2", nil, 2, true, `belongs to the hub "h2"`},
		"another's, a copy may answer":  {"h2", []Description{same}, 1, false, waits},
		"all restored from the one dir": {"h2", []Description{aCopy}, 0, false, admitted},
	} {
		d := &Dir{
			owner: Owner{Cluster: "c", Hubs: 3, Hub: "h1"}, found: Record{Hub: c.recorded, Stamp: "own"},
			stored: broker.Stored{Streams: map[string]broker.StoredStream{"distgear-c": {Groups: []string{"ours"}}}},
		}
		got := waits
		if ok, err := d.Judge(c.others, c.silent, c.settled); err != nil {
			got = err.Error()
		} else if ok {
			got = admitted
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
}
