package main

import (
	"encoding/json"
	"strconv"
	"time"
)

// mostCustomersInGo bounds Go's side, which keeps all in memory.
const mostCustomersInGo = 1 << 20

// pagedRows returns the rows about maps that are larger than memory.
func pagedRows() []row {
	within := bar{limit: 256, atMost: true}
	twiceGo := bar{limit: 2, atMost: true, of: "go"}
	return []row{{
		Name: "paged", What: "a map of 12 GiB of customers, 1 KiB each, with -memory 256MiB (Go: 1 GiB)", sides: []string{"distgear", "go"},
		trial: pagedTrial,
		size: func(quick bool) spec {
			if quick {
				return spec{Count: 4096}
			}
			return spec{Count: 12 << 20}
		},
		lines: []line{
			{value: "times", Unit: "x", bar: bar{limit: 50}},
			{value: "memory", What: "peak memory of the program", Unit: "MiB", scale: 1.0 / (1 << 20), bar: within},
			{value: "parent", What: "of the command that runs it, with the hub", Unit: "MiB", scale: 1.0 / (1 << 20), bar: within},
			{value: "fill", What: "new entries", Unit: "1/s"},
			{value: "change", What: "every 64th entry changed", Unit: "1/s"},
			{value: "range", What: "entries of a range", Unit: "1/s", bar: bar{limit: 200e3}},
			{value: "ascending", What: "lookups with ascending keys", Unit: "1/s", bar: bar{limit: 200e3}},
			{value: "random", What: "lookups at random, one goroutine", Unit: "1/s", bar: bar{limit: 30e3}},
			{value: "random-many", What: "the same, 32 goroutines", Unit: "1/s", bar: bar{limit: 30e3}},
			{value: "hit-number", What: "lookup among 25 000 resident entries, by integer", Unit: "ns", scale: 1e9, bar: twiceGo},
			{value: "hit-name", What: "the same by string", Unit: "ns", scale: 1e9, bar: twiceGo},
		},
	}}
}

func pagedTrial(sp spec, o options) (figures map[string]float64, err error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}

	command := []string{tool, "run", "./customers", strconv.Itoa(min(sp.Count, mostCustomersInGo))}
	if sp.Side == "distgear" {
		command = []string{tool, "run", "-n", "1", "-memory", "256MiB", "-paged", "main.customer", "./customers", strconv.Itoa(sp.Count)}
	}
	out, err := execute(command, "", time.Hour)
	if err == nil {
		err = json.Unmarshal(out, &figures)
	}
	return figures, err
}
