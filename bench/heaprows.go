package main

const heapPrefix = "heap-"

// heapRows returns the rows about what each process of an unchanged program gets and holds. In their
// specs, Callers is the number of processes. Count is a number of bytes, or of tasks for each process.
func heapRows() []row {
	sized := func(processes, full, small int) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return spec{Callers: min(processes, 3), Count: small}
			}
			return spec{Callers: processes, Count: full}
		}
	}
	atMost := func(limit float64) bar { return bar{limit: limit, atMost: true} }
	memory := func(value, what string, b bar) line {
		return line{value: value, What: what, Unit: "MiB", scale: 1.0 / (1 << 20), bar: b}
	}
	speed := func(value, what string, b bar) line {
		return line{value: value, What: what, Unit: "MB/s", scale: 1e-6, bar: b}
	}

	home, hub := memory("home", "peak of home", bar{}), memory("launcher", "peak of the hub", bar{})
	seconds := line{value: "seconds", What: "time", Unit: "s"}
	fill := []line{
		{value: "sent", What: "sent by the hub", Unit: "MB", scale: 1e-6, bar: atMost(230)},
		memory("member", "peak of a member", atMost(100)), home, hub, seconds,
	}
	join := []line{
		{value: "join", What: "until its first goroutine", Unit: "s"},
		speed("array", "an array of 1 GiB, with the join", bar{limit: 100}),
		speed("large", "linked objects of 512 B", bar{limit: 100}),
		speed("small", "linked objects of 32 B", bar{}),
		{value: "join-wait", What: "longest wait of another user meanwhile", Unit: "ms", bar: atMost(100)},
		{value: "share-wait", What: "the same while the memory is first shared", Unit: "ms", bar: atMost(100)},
		{value: "share", What: "time of sharing", Unit: "s"},
		memory("late", "peak of the late member", bar{}), home, memory("hub", "resident in the hub at the end", bar{}),
	}

	woven := []string{"distgear"}
	return []row{
		{
			Name: heapPrefix + "fill", What: "nine processes fill one slice of 200 MB",
			sides: woven, size: sized(9, 200e6, 4e6), trial: heapStepTrial, lines: fill,
		},
		{
			Name: heapPrefix + "fill-parts", What: "the same as parts that are sent to main",
			sides: woven, size: sized(9, 200e6, 4e6), trial: heapStepTrial, lines: fill,
		},
		{
			Name: heapPrefix + "task", What: "sent by the hub for a task of a pool on 64 processes",
			sides: woven, size: sized(64, 150, 5), trial: heapTaskTrial,
			lines: []line{
				{value: "unbuffered", What: "unbuffered channels", Unit: "B", bar: atMost(1000)},
				{value: "buffered", What: "channels of 256", Unit: "B", bar: atMost(1000)},
				{value: "atomic", What: "an atomic index", Unit: "B", bar: atMost(1000)},
			},
		},
		{
			Name: heapPrefix + "keep", What: "eight members each build and keep 500 MB of shared objects of 512 B",
			sides: woven, once: true, size: sized(9, 500e6, 1e6), trial: heapStepTrial,
			lines: []line{{value: "times", What: "peak of a member over its part", Unit: "×", bar: atMost(1.5)}, home, hub, seconds},
		},
		{
			Name: heapPrefix + "object", What: "the hub's memory beside a shared object of 32 B",
			sides: woven, size: sized(2, 32e6, 128e3), trial: heapObjectTrial,
			lines: []line{
				{value: "hub-heap", What: "heap", Unit: "B", bar: atMost(100)},
				{value: "hub-resident", What: "resident", Unit: "B", bar: atMost(100)},
			},
		},
		{
			Name: heapPrefix + "join", What: "a member joins a program with 4 GiB of shared memory, at a hub without a directory",
			sides: woven, once: true, size: sized(2, 4<<30, 4<<20), trial: heapJoinTrial(false), lines: join,
		},
		{
			Name: heapPrefix + "join-durable", What: "the same with a durable program run, at a hub with a directory",
			sides: woven, once: true, size: sized(2, 4<<30, 4<<20), trial: heapJoinTrial(true),
			lines: append(join, line{value: "disk-wait", What: "longest sync of the disk without a hub", Unit: "ms"}),
		},
	}
}
