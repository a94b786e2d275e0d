package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/bench/sides"
)

func TestMain(m *testing.M) {
	if proc.IsChild() {
		os.Exit(proc.Run(sides.New))
	}
	os.Exit(m.Run())
}

// BenchmarkRow runs each side of each row with small sizes: a check that all of it works and that nothing is lost. `go run .` measures.
func BenchmarkRow(b *testing.B) {
	o := options{Quick: true, Hub: "own", Server: "plain", programs: new(programs)}
	defer o.programs.removeAll()
	for _, r := range rows() {
		for _, side := range r.sides {
			b.Run(r.Name+"/"+side, func(b *testing.B) {
				if why := leftOut(r.Name, side); why != "" {
					b.Skip(why)
				}
				var v map[string]float64
				for b.Loop() {
					sp := r.size(true)
					sp.Row, sp.Side = r.Name, side
					var err error
					if v, err = r.trial(sp, o); err != nil {
						b.Fatal(err)
					}
				}
				for _, l := range r.lines {
					unit := strings.ReplaceAll(strings.TrimSpace(l.What+" "+l.Unit), " ", "-")
					b.ReportMetric(v[l.value]*l.factor(), unit)
				}
			})
		}
	}
}

// leftOut says why a side of a row is not run by BenchmarkRow; empty: it is.
func leftOut(row, side string) string {
	switch side {
	case "redsync", "asynq", "asynq-memory", "redis":
		if _, err := exec.LookPath("redis-server"); err != nil {
			return "redis-server is not installed (apt-get install redis-server)"
		}
	case "river":
		if _, err := proc.Postgres(); err != nil {
			return err.Error()
		}
	case dask:
		if exec.Command("python3", "-c", "import distributed").Run() != nil {
			return "Dask is not installed (see methods/machines.md)"
		}
	case "dbos", "goworkflows", "temporal":
		return "not of this module (see methods/durable.md)"
	}
	if strings.HasPrefix(row, "shared-takeover-") && row != "shared-takeover-hub" {
		return "ten seconds, for the code of shared-takeover-hub once more: go run . -quick -run takeover"
	}
	if strings.HasPrefix(row, "three-") && !slices.Contains([]string{"three-map/distgear", "three-map/one-hub", "three-map/etcd", "three-map/jetstream", "three-queue/jetstream"}, row+"/"+side) {
		return "seconds to start three servers, for the code of another row once more: go run . -quick -run ^three-"
	}
	if strings.HasPrefix(row, copiesPrefix) && (side == "go" || strings.Count(row, "-") > 1) {
		return "the code of another row or side once more: go run . -quick -run ^copies-"
	}
	return ""
}

// A few more bytes in a frame on the way of an event double the stack of each that waits.
func TestAWaitingEventHasASmallStack(t *testing.T) {
	all := rows()
	r := all[slices.IndexFunc(all, func(r row) bool { return r.Name == "memory" })]
	sp := r.size(true)
	sp.Row, sp.Side, sp.Count = r.Name, "distgear", 10_000

	v, err := r.trial(sp, options{Quick: true, Hub: "own", Server: "plain"})
	if err != nil {
		t.Fatal(err)
	}
	if stack := v["stacks"]; stack < 2<<10 || stack > 6<<10 {
		t.Errorf("a waiting event has %.0f B of stack, want about 4 KiB", stack)
	}
}

func TestBar(t *testing.T) {
	for _, c := range []struct {
		b         bar
		gear, riv float64
		ok, known bool
		text      string
	}{
		{bar{limit: 4, of: "nats"}, 800, 200, true, true, "≥ 4 × nats"},
		{bar{limit: 4, of: "nats"}, 799, 200, false, true, "≥ 4 × nats"},
		{bar{limit: 1.25, atMost: true, of: "nats"}, 90, 70, false, true, "≤ 1.25 × nats"},
		{bar{limit: 60e3}, 60e3, 1, true, true, "≥ 60 000"},
		{bar{limit: 1, atMost: true, of: "nats", added: true}, 1.4, 0.5, true, true, "≤ nats + 1"},
		{bar{limit: 1, atMost: true, of: "nats", added: true}, 1.6, 0.5, false, true, "≤ nats + 1"},
		{bar{}, 1, 1, false, false, "–"},
	} {
		ok, known := c.b.met(map[string]float64{"distgear": c.gear, "nats": c.riv})
		if ok != c.ok || known != c.known || c.b.String() != c.text {
			t.Errorf("%v with %v and %v: %v, %v; not %v, %v, %q", c.b, c.gear, c.riv, ok, known, c.ok, c.known, c.text)
		}
	}
	if _, known := (bar{limit: 4, of: "nats"}).met(map[string]float64{"distgear": 1}); known {
		t.Error("a bar without its rival is known")
	}
}

func TestNumber(t *testing.T) {
	for v, want := range map[float64]string{0: "0.00", 1.234: "1.23", 12.34: "12.3", 123.4: "123", 1234.5: "1 235", 1234567: "1 234 567", -1234: "-1 234"} {
		if got := formatNumber(v); got != want {
			t.Errorf("number(%v) = %q, not %q", v, got, want)
		}
	}
	if m := median([]float64{5, 1, 4, 2}); m != 3 {
		t.Errorf("median: %v", m)
	}
}

// BenchmarkRow reports each line as a metric, and package testing panics if one has no name.
func TestRows_EveryLineIsLabelled(t *testing.T) {
	for _, r := range rows() {
		for _, l := range r.lines {
			if strings.TrimSpace(l.What+l.Unit) == "" {
				t.Errorf("%s: %q has neither a unit nor a description", r.Name, l.value)
			}
		}
	}
}

// The pages show a row that a run lacks as not measured. A misspelt name would look the same.
func TestRows_ThePagesNameOnlyRowsThatExist(t *testing.T) {
	templates, err := filepath.Glob("pages/templates/*.tmpl")
	if err != nil || len(templates) == 0 {
		t.Fatalf("no templates: %v", err)
	}

	ofPrograms, err := realRows(options{})
	if err != nil {
		t.Fatal(err)
	}

	all, use := slices.Concat(rows(), cloudRows(), ofPrograms, []row{{Name: realSummary}}), regexp.MustCompile(`\{\{(?:row\w*|figure) "([^"]*)"`)
	for _, name := range templates {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range use.FindAllStringSubmatch(string(text), -1) {
			if !slices.ContainsFunc(all, func(r row) bool { return r.Name == match[1] }) {
				t.Errorf("%s: there is no row %q", name, match[1])
			}
		}
	}
}
