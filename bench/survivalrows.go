package main

import "time"

const (
	survivalPrefix = "survival-"
	surviveOff     = "survive-off" // the side of DistGear without checkpoints

	churnTask = 100 * time.Millisecond
)

func isWoven(side string) bool { return side == "distgear" || side == surviveOff }

// survivalRows returns the rows about programs that outlive their members. In the specs of churn/,
// Callers is the number of members, Count that of the tasks for each process, and Window the time
// between two kills.
func survivalRows() []row {
	sized := func(full, small spec) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return small
			}
			return full
		}
	}
	churn := sized(spec{Callers: 8, Count: 200, Window: 2 * time.Second}, spec{Callers: 2, Count: 8, Window: time.Second / 2})

	all := []row{
		{
			Name: survivalPrefix + "churn", What: "tasks of 100 ms, eight members",
			sides: []string{"distgear", dask}, size: churn, trial: churnTrial,
			lines: []line{
				{value: "calm", What: "undisturbed", Unit: "1/s"},
				{value: "rate", What: "one killed and replaced every 2 s", Unit: "1/s", bar: bar{limit: 1, of: dask}},
				{value: "share", What: "share of the undisturbed rate", Unit: "%", scale: 100, bar: bar{limit: 85}},
			},
		},
		{
			Name: survivalPrefix + "recovery", What: "from the kill of a member until its worker runs again",
			sides: []string{"distgear"}, size: churn, trial: resumptionTrial,
			lines: []line{
				{value: "median", What: "median", Unit: "ms"},
				{value: "longest", What: "longest", Unit: "ms", bar: bar{limit: 500, atMost: true}},
			},
		},
	}

	for _, workload := range []string{"tasks-goroutines", "tasks-pool", "tasks-pool-unbuffered"} {
		all = append(all, row{
			Name: survivalPrefix + workload, What: "as program-" + workload,
			sides: []string{"distgear", surviveOff}, size: sized(spec{Count: 4000}, spec{Count: 400}), trial: twoProcessTrial,
			lines: []line{{value: "rate", Unit: "1/s", bar: bar{limit: 0.97, of: surviveOff}}},
		})
	}
	for _, workload := range []string{"matrix-sum", "matrix-in-place", "matrix-by-rows"} {
		all = append(all, row{
			Name: survivalPrefix + workload, What: "as program-" + workload,
			sides: []string{"distgear", surviveOff}, size: sized(spec{Count: 700}, spec{Count: 40}), trial: memberTrial,
			lines: []line{{value: "seconds", Unit: "ms", scale: 1e3, bar: bar{limit: 1.1, atMost: true, of: surviveOff}}},
		})
	}
	return all
}

// survivalRows returns the rows of a real program whose work moves.
func (p *realProgram) survivalRows() []row {
	what, size := p.row().What, func(bool) spec { return spec{Count: 10} }
	return []row{
		{
			Name: survivalPrefix + "cost-" + p.Name, What: what, sides: []string{"distgear", surviveOff}, size: size, trial: p.trial,
			lines: []line{{value: "seconds", What: "time", Unit: "s", bar: bar{limit: 1 / 0.95, atMost: true, of: surviveOff}}},
		},
		{
			Name: survivalPrefix + "strikes-" + p.Name, What: what, sides: []string{"distgear"}, size: size, trial: p.strikeTrial, once: true,
			lines: []line{
				{value: "runs", What: "runs that lost members"},
				{value: "right", What: "right output", Unit: "%", scale: 100, bar: bar{limit: 100}},
				{value: "strikes", What: "losses that they survived"},
			},
		},
	}
}
