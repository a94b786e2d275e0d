package main

import (
	"strconv"
	"testing"
	"testing/fstest"
)

func TestRealPrograms(t *testing.T) {
	r, err := readResults(fstest.MapFS{rowsFile: {Data: []byte(`{"Rows": [
		{"Name": "real-a", "What": "A", "Lines": [
			{"What": "time", "Unit": "s", "Medians": {"go-one": 2, "go": 1, "distgear": 1.25}},
			{"What": "CPU", "Unit": "s", "Medians": {"go-one": 2, "go": 2, "distgear": 2.4}}]},
		{"Name": "real-b", "What": "B", "Lines": [{"What": "time", "Unit": "s", "Medians": {"go-one": 2, "go": 1}}], "Errors": ["distgear: lost"]}
	]}`)}})
	if err != nil {
		t.Fatal(err)
	}

	got, err := renderText(r, `{{realProgram "a"}}{{realProgram "b"}}`)
	want := "| A | 2.0 s | 1.0 s | 1.2 s | 1.6 × faster | 1.2 × || B | 2.0 s | 1.0 s | the trial failed | – | – |"
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestRealSummary(t *testing.T) {
	program := func(one, two, ours float64) benchRow {
		return benchRow{Lines: []benchLine{{What: "time", Medians: map[string]float64{goOnOne: one, "go": two, "distgear": ours}}}}
	}

	for _, c := range []struct {
		rows []benchRow
		want string
	}{
		{
			[]benchRow{program(2, 1, 1.25), program(2, 1, 2), program(2, 1.8, 4)},
			"is faster in 1 of these 3 programs, equal in 1 and slower in 1. Plain Go runs 2 of them at least 1.6 times as fast on two processors. " +
				"The median of DistGear's speeds is 65 % of that.",
		},
		{
			[]benchRow{program(2, 1, 1), program(2, 1, 0)},
			"is faster in 1 of these 2 programs, equal in 0 and slower in 0. There is no figure for 1. " +
				"Plain Go runs 2 of them at least 1.6 times as fast on two processors. The median of DistGear's speeds is 50 % of that.",
		},
		{[]benchRow{program(1, 1, 1)}, "is faster in 0 of these 1 programs, equal in 1 and slower in 0."},
	} {
		var names []string
		for i := range c.rows {
			names = append(names, strconv.Itoa(i))
			c.rows[i].Name = realPrefix + names[i]
		}

		got, err := (&page{results: &results{Rows: c.rows}, needs: needs{}}).realSummary(names)
		if want := "Against plain Go on one processor, DistGear " + c.want; err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
