package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// BenchmarkRealRow checks the trials with programs of this repository, so that it needs none of the
// modules of real/.
func BenchmarkRealRow(b *testing.B) {
	o := options{N: 1, Sides: []string{goOnOne, "go", "distgear"}, programs: new(programs)}
	defer o.programs.removeAll()

	for b.Loop() {
		sound := realProgram{Name: "collatz", Package: "./examples/unchanged/collatz/mended", folder: ".."}
		if r := sound.row().measure(o, io.Discard); len(r.Errors) > 0 || len(r.Lines[0].Medians) != 3 {
			b.Errorf("a sound program: %+v", r)
		}

		// This program prints how long it has taken.
		varying := realProgram{Name: "varying", Package: "./ordinary", Args: []string{"-count", "100000", "locals"}, folder: "."}
		if r := varying.row().measure(o, io.Discard); len(r.Errors) != 2 || !strings.Contains(r.Errors[1], "the output differs") {
			b.Errorf("a program whose output varies: %+v", r)
		}
	}
}

func TestReadRealPrograms(t *testing.T) {
	if listed, err := readRealPrograms(realFolder); err != nil || len(listed) == 0 {
		t.Errorf("our list has %d programs, %v", len(listed), err)
	}

	for _, list := range []string{
		`[{"Name": "gonum", "Package": "."}]`,
		`[{"Name": "summary", "Package": "."}]`,
		`[{"Name": "a"}]`,
		`[{"Name": "a", "Package": ".", "Arguments": []}]`,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "programs.json"), []byte(list), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := readRealPrograms(realFolder, dir); err == nil {
			t.Errorf("%s: no error", list)
		}
	}
}

func TestRealSummary(t *testing.T) {
	program := func(one, two, woven float64) rowResult {
		return rowResult{Name: "real-x", Lines: []lineResult{{Medians: map[string]float64{goOnOne: one, "go": two, "distgear": woven}}}}
	}
	partial := program(2, 1, 0)
	delete(partial.Lines[0].Medians, "distgear")
	failed := partial
	failed.Errors = []string{"distgear: round 1: the output differs"}

	for _, c := range []struct {
		results []rowResult
		want    string // figure and verdict of each line
	}{
		{[]rowResult{program(2, 1, 1), program(4, 2, 2.5), program(1, 1, 1.1)}, "3.00 –, 2.00 –, 0.90 pass, 1.60 –, 1.10 pass"},
		{[]rowResult{program(2, 1, 4)}, "1.00 –, 1.00 –, 0.25 fail, 0.50 –, 2.00 fail"},
		{[]rowResult{program(1, 1, 1)}, "1.00 –, 0.00 –, – –, 1.00 –, 1.00 pass"},
		{[]rowResult{program(2, 1, 1), failed}, "2.00 –, 2.00 –, 0.50 fail, 1.00 –, – –"},
		{[]rowResult{partial}, ""},
		{[]rowResult{{Name: "call"}}, ""},
	} {
		var got []string
		for _, summary := range withRealSummary(slices.Clone(c.results))[len(c.results):] {
			for _, l := range summary.Lines {
				got = append(got, l.cell("distgear")+" "+l.Verdict)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%+v: got %q; want %s", c.results, got, c.want)
		}
	}
}
