package main

// programRows returns the rows about unchanged programs, each beside plain Go.
func programRows() []row {
	newRow := func(name, what string, trial func(spec, options) (map[string]float64, error), full, small int, lines ...line) row {
		size := func(quick bool) spec {
			if quick {
				return spec{Count: small}
			}
			return spec{Count: full}
		}
		return row{Name: "program-" + name, What: what, sides: []string{"distgear", "go"}, size: size, trial: trial, lines: lines}
	}

	timesGo := func(limit float64) bar { return bar{limit: limit, atMost: true, of: "go"} }
	each := func(b bar) line { return line{value: "each", Unit: "ns", scale: 1e9, bar: b} }
	total := func(b bar) line { return line{value: "seconds", Unit: "ms", scale: 1e3, bar: b} }
	computing := line{value: "computing", What: "of it computing", Unit: "ms", scale: 1e3}
	asFast := total(timesGo(1.05))
	tasks := []line{
		{value: "rate", Unit: "1/s", bar: bar{limit: 0.95, of: "go"}},
		{value: "rate", What: "of the ideal 2 000 a second", Unit: "%", scale: 100.0 / 2000, bar: bar{limit: 95}},
		{value: "elsewhere", What: "run by the second process", Unit: "%", scale: 100},
	}
	build := []line{
		{value: "seconds", Unit: "s", bar: timesGo(2)},
		{value: "seconds", What: "the same, as a difference", Unit: "s", bar: bar{limit: 1, atMost: true, of: "go", added: true}},
	}

	return []row{
		newRow("lock", "Lock and Unlock of a shared mutex that nobody else wants", memberTrial, 20e6, 10e3, each(timesGo(2))),
		newRow("lock-change", "the same with one variable changed under it", memberTrial, 20e6, 10e3, each(bar{limit: 100, atMost: true})),
		newRow("channel-buffered", "a value over a channel of 1024 between two processes (Go: within one)", memberTrial, 2e6, 5000, each(bar{limit: 1000, atMost: true})),
		newRow("channel-unbuffered", "a value over an unbuffered one (Go: a round trip over a Unix socket)", unbufferedTrial, 20e3, 200, each(timesGo(1.5))),

		newRow("matrix-sum", "on a member: matrix product, sum in a local variable", memberTrial, 700, 40, total(timesGo(1.3)), computing),
		newRow("matrix-in-place", "the same, `c[i][j] +=` in the loop over k", memberTrial, 700, 40, total(timesGo(1.3)), computing),
		newRow("matrix-by-rows", "the same, `c[i][j] +=` in the loop over j", memberTrial, 700, 40, total(timesGo(1.3)), computing),
		newRow("locals", "on a member: local variables only", memberTrial, 300e6, 1e6, total(timesGo(1.05)), computing),
		newRow("json", "on a member: JSON encoded and decoded", memberTrial, 2000, 5, total(timesGo(1.3)), computing),

		newRow("tasks-goroutines", "tasks of 1 ms on two processes, a goroutine each (Go: two independent processes)", twoProcessTrial, 4000, 400, tasks...),
		newRow("tasks-pool", "the same, four workers over channels of 64", twoProcessTrial, 4000, 400, tasks...),
		newRow("tasks-pool-unbuffered", "the same over unbuffered channels", twoProcessTrial, 4000, 400, tasks...),

		newRow("build", "build after a file has changed", rebuildTrial, 0, 0, build...),
		newRow("build-run", "run after a file has changed, with no work", rebuildTrial, 0, 0, build...),

		newRow("alone", "a built program without a hub, exec to exit: matrix product", withoutHubTrial("matrix-in-place", 1), 700, 40, asFast),
		newRow("alone-start", "the same with no work", withoutHubTrial("nothing", 21), 1, 1, total(bar{})),
		newRow("no-go-statement", "run of a program without a go statement: matrix product", sequentialTrial, 700, 40, asFast),
		newRow("no-goroutine-matrix", "run of a program that reaches none of its go statements: matrix product", inMainTrial("matrix-in-place"), 700, 40, asFast),
		newRow("no-goroutine-json", "the same: JSON", inMainTrial("json"), 2000, 5, asFast),
	}
}
