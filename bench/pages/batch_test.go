package main

import (
	"testing"
	"testing/fstest"
)

func TestBatchJobs(t *testing.T) {
	r, err := readResults(fstest.MapFS{rowsFile: {Data: []byte("{}")}, commitsFile: {Data: []byte("batch-kills-a 111\n")}, batchFile: {Data: []byte(`{
		"Machine": {"CPU": "Other", "Cores": 4}, "Rows": [
		{"Name": "batch-a", "What": "A", "Lines": [
			{"What": "time", "Unit": "s", "Medians": {"go-one": 20, "go": 10, "distgear": 12.4}},
			{"What": "CPU outside home", "Unit": "%", "Medians": {"distgear": 48}}]},
		{"Name": "batch-many-a", "What": "A", "Lines": [
			{"What": "CPU outside home", "Unit": "%", "Medians": {"distgear": 90}},
			{"What": "all CPU against plain Go", "Unit": "×", "Medians": {"distgear": 1.3}},
			{"What": "bytes into and out of the hub", "Unit": "MiB", "Medians": {"distgear": 100}}]},
		{"Name": "batch-kills-a", "Lines": [{"What": "kills survived", "Trials": {"distgear": [100]}, "Medians": {"distgear": 100}}]},
		{"Name": "batch-b", "What": "B", "Lines": [{"What": "time", "Unit": "s", "Medians": {"go-one": 20, "go": 10}}], "Errors": ["distgear: lost"]},
		{"Name": "batch-c", "Lines": [{"What": "time", "Unit": "s", "Medians": {"go-one": 19, "distgear": 10}}]},
		{"Name": "batch-many-b", "What": "B", "Lines": [
			{"What": "CPU outside home", "Unit": "%", "Medians": {"distgear": 5}},
			{"What": "all CPU against plain Go", "Unit": "×", "Medians": {"distgear": 2}},
			{"What": "bytes into and out of the hub", "Unit": "MiB", "Medians": {"distgear": 1}}]},
		{"Name": "batch-kills-b", "Lines": [{"What": "kills survived"}], "Errors": ["distgear: lost"]}
	]}`)}})
	if err != nil {
		t.Fatal(err)
	}

	for source, want := range map[string]string{
		`{{otherMachine "batch.json"}}: {{figure "batch-kills-a" ""}} {{origins}}`: "4 cores of Other: 100 *Measured at commit 111, 1 round.*",

		`{{batchOnTwo "a"}}`:       "| A | 20 s | 12 s | 1.6 × faster | 48 % |",
		`{{batchOnTwo "b"}}`:       "| B | 20 s | the trial failed | – | – |",
		`{{batchOnMany "a"}}`:      "| A | 90 % | 1.3 × | 100 MiB | 100 |",
		`{{batchOnMany "b"}}`:      "| B | 5.0 % | 2.0 × | 1.0 MiB | the trial failed |",
		`{{batchSpeedUp "c" "a"}}`: "1.6 to 1.9",
		`{{batchSpeedUp "a" "a"}}`: "1.6",
		`{{batchSpeedUp "a" "b"}}`: "(not measured)",
	} {
		if got, err := renderText(r, source); err != nil || got != want {
			t.Errorf("%s gives %q, %v; want %q", source, got, err, want)
		}
	}
}
