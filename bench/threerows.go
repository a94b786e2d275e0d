package main

import (
	"slices"
	"time"
)

// oneHub is the side that runs DistGear with a single hub in the rows about three.
const oneHub = "one-hub"

// threeHubRows returns the rows about three hubs. Each repeats a row of durable work with three
// servers on every side but oneHub.
func threeHubRows() []row {
	singles := slices.Concat(sharedRows(), execRows(), durableRows())
	repeat := func(name, single, what string, rivals []string, lines ...line) row {
		r := singles[slices.IndexFunc(singles, func(r row) bool { return r.Name == single })]
		return row{
			Name:  name,
			What:  what,
			sides: append([]string{"distgear", oneHub}, rivals...),
			lines: lines,
			size: func(quick bool) spec {
				sp := r.size(quick)
				sp.Warm, sp.Window = min(sp.Warm, time.Second), min(sp.Window, 3*time.Second)
				return sp
			},
			trial: func(sp spec, o options) (map[string]float64, error) {
				sp.Row, sp.Three = single, sp.Side != oneHub
				if sp.Side == oneHub {
					sp.Side = "distgear"
				}
				return r.trial(sp, o)
			},
		}
	}
	rate := func(b bar) line { return line{value: "rate", Unit: "1/s", bar: b} }
	stores := []string{"etcd", "jetstream"}

	return []row{
		repeat("three-map", "shared-map", "three servers: durable stores of 100 B, 256 in flight", stores,
			rate(bar{limit: 100e3}),
			line{value: "rate", What: "the same, to etcd", Unit: "1/s", bar: bar{limit: 10, of: "etcd"}}),
		repeat("three-map-latency", "shared-map-latency", "one store after another", stores, microsecondLines()...),
		repeat("three-queue", "shared-queue", "put and take through two processes, 256 in flight each", stores[1:], rate(bar{})),
		repeat("three-handoff", "shared-handoff-fsync", "one lock, 16 callers in each of two processes", stores[:1],
			line{value: "handoffs", What: "hand-offs between processes", Unit: "1/s"},
			line{value: "grants", What: "grants", Unit: "1/s"}),
		repeat("three-tasks", "exec-durable", "100 000 durable tasks, first submit to last result", nil, rate(bar{})),
		repeat("three-events", "durable-events", "durable events of one step, 256 in flight", nil, rate(bar{limit: 0.6, of: oneHub})),
		repeat("three-steps", "durable-steps", "ten durable steps, one after another", nil,
			latencyLines(bar{limit: 2, atMost: true, of: oneHub}, bar{})...),
	}
}
