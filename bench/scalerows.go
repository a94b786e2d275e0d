package main

import (
	"cmp"
	"time"
)

const (
	scalePrefix = "scale-"
	dask        = "dask"

	scaleTask  = 10 * time.Millisecond // that each task sleeps
	scaleDelay = 5 * time.Millisecond  // each way, of the slow link
)

// scaleRows returns the rows about pools of workers on many processes. In their specs, Callers is the
// number of processes, and Count the number of tasks for each.
func scaleRows() []row {
	sized := func(processes, tasks int) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return spec{Callers: min(processes, 4), Count: 5}
			}
			return spec{Callers: processes, Count: tasks}
		}
	}
	microseconds := func(value, what string) line { return line{value: value, What: what, Unit: "µs", scale: 1e6} }
	cpu := []line{
		microseconds("cpu", "CPU of all processes for a task"),
		microseconds("hub-cpu", "of it in the hub"),
		microseconds("home-cpu", "of it in home"),
		microseconds("member-cpu", "of it in the members"),
		{value: "ceiling", What: "ceiling that the hub's and home's CPU give", Unit: "1/s"},
	}

	all := []row{
		{
			Name: scalePrefix + "hub", What: "tasks that sleep for 10 ms, 32 processes at a hub, unbuffered channels",
			sides: []string{"distgear", dask}, size: sized(32, 150), trial: rivalPoolTrial,
			lines: []line{{value: "rate", Unit: "1/s", bar: bar{limit: 3, of: dask}}},
		},
		{
			Name: scalePrefix + "hub-cpu", What: "the same",
			sides: []string{"distgear"}, size: sized(32, 150), trial: rivalPoolTrial,
			lines: append(cpu[:len(cpu):len(cpu)], microseconds("relay-cpu", "CPU of the relays for a task")),
		},
	}

	for _, kind := range []struct{ name, suffix, what string }{
		{"unbuffered", "", "unbuffered channels"}, {"buffered", "-buffered", "channels of 256"}, {"atomic", "-atomic", "an atomic index"},
	} {
		all = append(all, row{
			Name: scalePrefix + "cpu" + kind.suffix, What: "64 processes without a hub of their own, " + kind.what,
			sides: []string{"distgear"}, size: sized(64, 150), trial: poolCPUTrial(kind.name),
			lines: append([]line{
				{value: "growth", What: "growth of a task's CPU from 4 processes", bar: bar{limit: 1.5, atMost: true}},
				microseconds("few-cpu", "with 4 processes, CPU for a task"),
			}, cpu...),
		}, row{
			Name: scalePrefix + "delay" + kind.suffix, What: "5 ms of delay each way, " + kind.what,
			sides: []string{"distgear"}, size: sized(32, 40), trial: poolDelayTrial(kind.name),
			lines: []line{
				{value: "half-rate", What: "16 processes", Unit: "1/s", bar: bar{limit: 250}},
				{value: "rate", What: "32 processes", Unit: "1/s"},
				{value: "growth", What: "growth of the rate", bar: bar{limit: 1.6}},
			},
		})
	}
	return all
}

// python returns the interpreter that runs Dask.
func (p *programs) python() string { return cmp.Or(p.paths[dask], "python3") }
