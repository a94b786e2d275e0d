package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"github.com/distgear/distgear/bench/proc"
)

// objectRows returns the rows about the shared objects of unchanged programs: their memory and
// their collection.
func objectRows() []row {
	newRow := func(name, what, args string, count int, sides []string, lines ...line) row {
		return row{
			Name: "objects-" + name, What: what, sides: sides, lines: lines,
			size: func(quick bool) spec {
				if quick {
					return spec{Count: 40e3}
				}
				return spec{Count: count}
			},
			trial: func(sp spec, o options) (map[string]float64, error) { return garbageTrial(sp, o, args) },
		}
	}

	both, woven := []string{"distgear", "go"}, []string{"distgear"}
	beside := bar{limit: 64, atMost: true, of: "go", added: true}
	memory := []line{{value: "heap", What: "heap", Unit: "B", bar: beside}, {value: "rss", What: "resident", Unit: "B", bar: beside}}
	churn := []line{
		{value: "share", What: "processor time for collection", Unit: "%", scale: 100, bar: bar{limit: 5, atMost: true}},
		{value: "each", What: "for each object and process", Unit: "ns", scale: 1e9},
		{value: "early", What: "most resident in the first half", Unit: "MB", scale: 1e-6},
		{value: "late", What: "in the second", Unit: "MB", scale: 1e-6},
	}

	return []row{
		newRow("small", "memory beside a shared object of 32 B", "-size 32 keep", 1e6, both, memory...),
		newRow("large", "the same, of 1 KiB", "-size 1024 keep", 500e3, both, memory...),
		newRow("drop", "collections of the slower process until dropped objects are free in both", "-size 1024 drop", 100e3, woven,
			line{value: "cycles", Unit: "cycles", bar: bar{limit: 2, atMost: true}}),
		newRow("churn-small", "objects of 32 B are shared and dropped, and nothing else", "-size 32 churn", 2e6, woven, churn...),
		newRow("churn-large", "the same, of 1 KiB", "-size 1024 churn", 500e3, woven, churn...),
		newRow("churn-work", "the same, of 32 B, with 5 µs of work for each", "-size 32 -work 5us churn", 1e6, woven, churn...),
	}
}

// collectionTrace matches what GODEBUG=gctrace=1 prints when a process has surveyed or freed shared objects.
var collectionTrace = regexp.MustCompile(`shared objects in (\d+) us`)

// garbageTrial runs garbage/. The share of collection is the processor time of the processes
// during those steps, against that of the whole run.
func garbageTrial(sp spec, o options, args string) (v map[string]float64, err error) {
	tool, err := o.programs.buildTool(sp.Side)
	if err != nil {
		return nil, err
	}
	start := "run ./garbage -alone"
	if sp.Side == "distgear" {
		start = "run -n 2 -spread all ./garbage"
	}
	if _, err := execute(append([]string{tool}, strings.Fields(start+" -count 0 churn")...), "", buildTimeout); err != nil {
		return nil, err
	}
	if o.Quick {
		args = "-rest 10ms " + args
	}

	ctx, cancel := context.WithTimeout(context.Background(), workloadTimeout)
	defer cancel()
	var trace strings.Builder
	cmd := exec.CommandContext(ctx, tool, strings.Fields(fmt.Sprint(start, " -count ", sp.Count, " ", args))...)
	cmd.Env = append(proc.CleanEnv(), "GOMAXPROCS=1", "GODEBUG=gctrace=1", "DISTGEAR_CACHE="+os.Getenv("DISTGEAR_CACHE"))
	cmd.Stderr = &trace
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, &trace)
	}
	if err := json.Unmarshal(out, &v); err != nil {
		return nil, fmt.Errorf("%w in %q", err, out)
	}

	var seconds float64
	for _, match := range collectionTrace.FindAllStringSubmatch(trace.String(), -1) {
		microseconds, _ := strconv.Atoi(match[1])
		seconds += float64(microseconds) / 1e6
	}
	v["each"] = seconds / 2 / float64(sp.Count)
	v["share"] = seconds / (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	return v, nil
}
