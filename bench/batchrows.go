package main

const (
	batchPrefix = "batch-"
	manyPrefix  = batchPrefix + "many-"
	killsPrefix = batchPrefix + "kills-"
)

// The bars of the batch jobs.
const (
	mostBatchSlowDown = 1.2  // the time of any job on two processes, against plain Go on one processor
	leastBatchSpeed   = 0.85 // the speed of a job that moves, against plain Go on two processors
	leastShareOfOne   = 40   // percent of the CPU time of home and one member that the member uses
	leastShareOfMany  = 85   // the same for 15 members
	mostCPUOfMany     = 1.4  // the CPU time of 16 processes and their hub, against plain Go
)

// batchRows returns the rows of a batch job. In their specs, Callers is the number of members.
func (p *realProgram) batchRows() []row {
	what := p.row().What
	sized := func(sp spec) func(bool) spec { return func(bool) spec { return sp } }

	pair := row{
		Name: batchPrefix + p.Name, What: what, sides: []string{goOnOne, "go", "distgear"},
		size: sized(spec{Callers: 1}), trial: p.batchTrial,
		lines: []line{
			{value: "seconds", What: "time", Unit: "s", bar: bar{limit: mostBatchSlowDown, atMost: true, of: goOnOne}},
			{value: "away", What: "CPU outside home", Unit: "%", scale: 100},
		},
	}
	if !p.Moves {
		return []row{pair}
	}
	pair.lines[1].bar = bar{limit: leastShareOfOne}
	pair.lines = append(pair.lines, line{value: "seconds", What: "time", Unit: "s", bar: bar{limit: 1 / leastBatchSpeed, atMost: true, of: "go"}})

	many := row{
		Name: manyPrefix + p.Name, What: what, sides: []string{"distgear"},
		size: sized(spec{Callers: 15}), trial: p.batchTrial,
		lines: []line{
			{value: "away", What: "CPU outside home", Unit: "%", scale: 100, bar: bar{limit: leastShareOfMany}},
			{value: "cpu-ratio", What: "all CPU against plain Go", Unit: "×", bar: bar{limit: mostCPUOfMany, atMost: true}},
			{value: "bytes", What: "bytes into and out of the hub", Unit: "MiB", scale: 1.0 / (1 << 20)},
		},
	}
	if p.MaxBytes > 0 {
		many.lines = append(many.lines, line{value: "bytes-ratio", What: "those against input and output", Unit: "×", bar: bar{limit: p.MaxBytes, atMost: true}})
	}

	kills := row{
		Name: killsPrefix + p.Name, What: what, sides: []string{"distgear"},
		size: sized(spec{Callers: 3}), trial: p.killsTrial, once: true,
		lines: []line{{value: "kills", What: "kills survived"}, {value: "runs", What: "runs"}},
	}
	return []row{pair, many, kills}
}
