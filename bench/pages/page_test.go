package main

import (
	"strings"
	"testing"
	"testing/fstest"
)

// sampleRows has a time, a rate and a size. In each, DistGear has twice the figure of NATS.
const sampleRows = `{"Options": {"N": 3}, "Rows": [
	{"Name": "time", "Lines": [{"What": "p50", "Unit": "µs", "Medians": {"distgear": 2000, "nats": 1000, "grpc": 8000, "etcd": 1990}}]},
	{"Name": "rate", "Lines": [{"Unit": "1/s", "Medians": {"distgear": 2000, "nats": 1000, "grpc": 8000, "etcd": 0, "one-hub": 3000}}]},
	{"Name": "size", "Lines": [{"Unit": "MiB", "Medians": {"distgear": 20, "nats": 10}, "Trials": {"distgear": [20]}}], "Errors": ["grpc: round 1: lost"]},
	{"Name": "share", "Lines": [{"Unit": "%", "Medians": {"distgear": 20, "nats": 10}}]}
]}`

func renderText(r *results, source string) (string, error) {
	text, _, err := render(r, "sample", source, true)
	return text, err
}

func renderSample(source string) (string, error) {
	r, err := readResults(fstest.MapFS{
		rowsFile:  {Data: []byte(sampleRows)},
		fleetFile: {Data: []byte("   10 nodes  join        0.04 s   processor time: hubs 0.01 s, nodes 0.03 s\n")},
	})
	if err != nil {
		return "", err
	}
	return renderText(r, source)
}

func TestRender(t *testing.T) {
	for _, c := range []struct{ source, want string }{
		{`{{row "time" "p50" "a" "nats" "grpc=G" "etcd"}}`, "| a | 2.0 ms | NATS: 1.0 ms | 2.0 × slower |\n|  |  | G: 8.0 ms | 4.0 × faster |\n|  |  | etcd: 2.0 ms | equal |"},
		{`{{row "rate" "" "a" "nats" "grpc"}}`, "| a | 2 000/s | NATS: 1 000/s | 2.0 × faster |\n|  |  | gRPC: 8 000/s | 4.0 × slower |"},
		{`{{row "rate" "" "a" "etcd"}}`, "| a | 2 000/s | etcd: 0/s | – |"},
		{`{{row "rate" "" "a" "one-hub"}}`, "| a | 2 000/s | one hub | 1.5 × slower |"},
		{`{{row "size" "" "a" "nats"}}`, "| a | 20 MiB | NATS: 10 MiB | 2.0 × larger |"},
		{`{{row "size" "" "a" "grpc" "etcd"}}`, "| a | 20 MiB | gRPC: the trial failed | – |\n|  |  | etcd: not measured | – |"},
		{`{{rival "rate" "" "a" "grpc"}}`, "| a | gRPC: 8 000/s | 4.0 × slower |"},
		{`{{row "absent" "" "a"}}`, "| a | not measured | – | – |"},
		{`{{text "fleet.txt" "10 join" "hub" "s"}}`, "10 ms"},
		{`{{text "fleet.txt" "100 join" "hub" "s"}}`, "not measured"},
		{`{{text "largemap.txt" "fill" "rate" "1/s"}}`, "not measured"},
	} {
		if got, err := renderSample(c.source); err != nil || got != c.want {
			t.Errorf("%s gives %q, %v; want %q", c.source, got, err, c.want)
		}
	}
}

func TestRender_StatesOrigins(t *testing.T) {
	r, err := readResults(fstest.MapFS{
		rowsFile: {Data: []byte(`{"Rows": [
			{"Name": "a", "Lines": [{"Trials": {"distgear": [1, 2, 3]}}]},
			{"Name": "b", "Lines": [{"Trials": {"distgear": [1, 2, 3]}}]},
			{"Name": "once", "Lines": [{"Trials": {"distgear": [1]}}]},
			{"Name": "newer", "Lines": [{"Trials": {"go": [1, 2, 3]}}], "Errors": ["distgear: lost"]}]}`)},
		fleetFile:   {Data: []byte("10 nodes  join  0.04 s   processor time: hubs 0.01 s, nodes 0.03 s\n")},
		commitsFile: {Data: []byte("a 111\nb 111\nonce 111\nnewer 222\nfleet.txt 333\n")},
	})
	if err != nil {
		t.Fatal(err)
	}

	for figures, want := range map[string]string{
		`{{figure "a" ""}}{{figure "b" ""}}{{figure "absent" ""}}`:    "*Measured at commit 111, 3 rounds.*",
		`{{figure "once" ""}}{{figure "a" ""}}{{figure "b" ""}}`:      "*Measured at commit 111, 3 rounds; `once` at commit 111, 1 round.*",
		`{{figure "a" ""}}{{figure "newer" ""}}`:                      "*Measured at commit 111, 3 rounds; `newer` at commit 222, 3 rounds.*",
		`{{figure "a" ""}}{{origins}}{{figure "newer" ""}}`:           "*Measured at commit 222, 3 rounds.*",
		`{{text "fleet.txt" "10 join" "hub" "s"}}`:                    "*Measured at commit 333, 1 round.*",
		`{{figure "absent" ""}}{{text "ended.txt" "1" "rate" "1/s"}}`: "*Not measured.*",
	} {
		text, err := renderText(r, figures+"END{{origins}}")
		if _, got, _ := strings.Cut(text, "END"); err != nil || got != want {
			t.Errorf("%s gives %q, %v; want %q", figures, got, err, want)
		}
	}
}

func TestRender_SumsUpWhereDistGearIsSlower(t *testing.T) {
	text, err := renderSample(`{{losses}}END
		{{section "Locks, maps"}}{{row "time" "" "a time" "nats" "grpc" "etcd"}}{{row "rate" "" "a rate" "nats" "grpc" "one-hub" "etcd"}}{{origins}}
		{{section "No loss"}}{{row "time" "" "a time" "grpc"}}{{origins}}
		{{section "Memory"}}{{row "size" "" "a size" "nats" "grpc"}}`)
	got, _, _ := strings.Cut(text, "END")

	want := "| [Locks, maps](#locks-maps) | 3 of 6 | a rate | 4.0 × slower than gRPC |\n| [Memory](#memory) | 1 of 1 | a size | 2.0 × larger than NATS |"
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestRender_RefusesMistakesInTemplates(t *testing.T) {
	for _, source := range []string{
		`{{row "time" "" "no origin"}}{{section "Next"}}`,
		`{{row "time" "p99" "no such line"}}`,
		`{{row "time" "" "no such side" "natz"}}`,
		`{{row "share" "" "a unit without a direction" "nats"}}`,
		`{{text "fleet.txt" "10 join" "no such figure" "s"}}`,
		`{{text "no such file" "10 join" "hub" "s"}}`,
	} {
		if got, err := renderSample(source); err == nil {
			t.Errorf("%s gives %q, and no error", source, got)
		}
	}
}

func TestReadResults_Refuses(t *testing.T) {
	for name, dir := range map[string]fstest.MapFS{
		"no rows":         {},
		"-quick":          {rowsFile: {Data: []byte(`{"Options": {"Quick": true}}`)}},
		"-quick in cloud": {rowsFile: {Data: []byte(sampleRows)}, cloudFile: {Data: []byte(`{"Options": {"Quick": true}}`)}},
		"an unknown line": {rowsFile: {Data: []byte(sampleRows)}, growthFile: {Data: []byte("| entries | 10 | 5 |\n")}},
	} {
		if _, err := readResults(dir); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestQuantity(t *testing.T) {
	for want, q := range map[string]quantity{
		"300 000/s":               {value: 302644, unit: "1/s"},
		"1.0 ms":                  {value: 996, unit: "µs"},
		"250 ms":                  {value: 0.2534, unit: "s"},
		"1.4 s":                   {value: 1423, unit: "ms", rounds: []float64{1423}},
		"0 ms":                    {value: 0, unit: "ms"},
		"−0.091 MiB":              {value: -0.0912, unit: "MiB"},
		"1.8":                     {value: 1.754},
		"8":                       {value: 8},
		"1.1 ms (0.95–2.0)":       {value: 1100, unit: "µs", rounds: []float64{1100, 2010, 951}},
		"12 000/s (9 900–13 000)": {value: 12345, unit: "1/s", rounds: []float64{13400, 12345, 9876}},
	} {
		if got := q.String(); got != want {
			t.Errorf("%v %s is written %q, not %q", q.value, q.unit, got, want)
		}
	}
}
