package main

import (
	"testing"
	"testing/fstest"
)

func TestRealPrograms(t *testing.T) {
	r, err := readResults(fstest.MapFS{rowsFile: {Data: []byte(`{"Rows": [
		{"Name": "real-a", "What": "A", "Lines": [
			{"What": "time", "Unit": "s", "Medians": {"go-one": 2, "go": 1, "distgear": 1.25}},
			{"What": "CPU", "Unit": "s", "Medians": {"go-one": 2, "go": 2, "distgear": 2.4}}]},
		{"Name": "real-b", "What": "B", "Lines": [{"What": "time", "Unit": "s", "Medians": {"go-one": 2, "go": 1}}], "Errors": ["distgear: lost"]},
		{"Name": "real-summary"}
	]}`)}})
	if err != nil {
		t.Fatal(err)
	}

	got, err := render(r, "sample", "{{realPrograms}}")
	want := "| A | 2 s | 1 s | 1.25 s | 1.6 × faster | 1.2 × |\n| B | 2 s | 1 s | the trial failed | – | – |"
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
