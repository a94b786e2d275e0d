package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// Short names for the types of package proc.
type (
	spec  = proc.Spec
	reply = proc.Reply
)

// row is one benchmark. size gives its workload, trial measures that on one side, and lines selects
// the trial's values that the table shows.
type row struct {
	Name  string
	What  string
	sides []string
	once  bool // a trial is a median by itself: one round is enough
	lines []line
	size  func(quick bool) spec
	trial func(sp spec, o options) (map[string]float64, error)
}

// line is one figure of a row, and one line of the table.
type line struct {
	value string  // its key in a trial's values
	What  string  // description, printed after the row's What
	Unit  string  // empty for counts and ratios
	scale float64 // converts the trial's value to Unit; zero means 1
	bar   bar
}

// bar is the target that DistGear's figure must reach. The zero value means no target.
type bar struct {
	limit  float64
	atMost bool   // limit is an upper bound; otherwise a lower one
	of     string // the rival that limit multiplies; empty means limit is in the line's unit
	added  bool   // limit is added to the rival's figure instead
}

func (b bar) String() string {
	if b.limit == 0 {
		return "–"
	}

	sign := "≥"
	if b.atMost {
		sign = "≤"
	}
	if b.added {
		return fmt.Sprintf("%s %s + %g", sign, b.of, b.limit)
	}
	if b.of != "" {
		return fmt.Sprintf("%s %.3g × %s", sign, b.limit, b.of)
	}
	return fmt.Sprintf("%s %s", sign, formatNumber(b.limit))
}

// met reports whether DistGear's median reaches the bar. known is false if there is no target, or
// if a side that the comparison needs has no figure.
func (b bar) met(medians map[string]float64) (ok, known bool) {
	v, have := medians["distgear"]
	limit := b.limit
	if b.of != "" {
		r, haveRival := medians[b.of]
		limit, have = limit*r, have && haveRival
		if b.added {
			limit = r + b.limit
		}
	}
	if b.limit == 0 || !have {
		return false, false
	}

	if b.atMost {
		return v <= limit, true
	}
	return v >= limit, true
}

// rows returns all rows, in the order of the report.
func rows() []row {
	all, two := []string{"distgear", "nats", "grpc"}, []string{"distgear", "nats"}
	timed := func(callers int) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return spec{Callers: callers, Warm: 20 * time.Millisecond, Window: 100 * time.Millisecond}
			}
			return spec{Callers: callers, Warm: 500 * time.Millisecond, Window: 2 * time.Second}
		}
	}
	counted := func(full, small int) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return spec{Count: small, Settle: 20 * time.Millisecond}
			}
			return spec{Count: full, Settle: 2 * time.Second}
		}
	}

	used := []line{
		{value: "cpu", What: "processor time of all processes", Unit: "µs", scale: 1e6},
		{value: "hub-cpu", What: "of the hub or server", Unit: "µs", scale: 1e6},
		{value: "allocs", What: "allocations of all processes"},
	}
	rate := func(b bar) []line { return []line{{value: "rate", Unit: "1/s", bar: b}} }
	rateUsed := func(b bar) []line { return append(rate(b), used...) }
	toGRPC := func(times float64) line {
		return line{value: "rate", What: "the rate, to gRPC", Unit: "1/s", bar: bar{limit: times, of: "grpc"}}
	}
	started := func(limit float64) []line {
		return []line{
			{value: "main", What: "from main", Unit: "ms", scale: 1e-6},
			{value: "exec", What: "from exec", Unit: "ms", scale: 1e-6, bar: bar{limit: limit, atMost: true}},
		}
	}

	return append([]row{
		{
			Name:  "call",
			What:  "sequential Call, 100 B string echo",
			sides: all,
			size:  counted(20000, 200),
			trial: pairTrial,
			lines: append([]line{
				{value: "p50", What: "p50", Unit: "µs", bar: bar{limit: 1.25, atMost: true, of: "nats"}},
				{value: "p50", What: "the same, to gRPC", Unit: "µs", bar: bar{limit: 0.8, atMost: true, of: "grpc"}},
				{value: "p99", What: "p99", Unit: "µs"}}, used...),
		},
		{
			Name:  "commands-string",
			What:  "acknowledged commands, 1024 in flight, 100 B string echo",
			sides: all,
			size:  timed(1024),
			trial: pairTrial,
			lines: append(rateUsed(bar{limit: 5, of: "nats"}), toGRPC(12)),
		},
		{
			Name:  "commands-struct",
			What:  "the same, a struct of four fields, 100 B as JSON (rivals: the same bytes, raw)",
			sides: all,
			size:  timed(1024),
			trial: pairTrial,
			lines: rateUsed(bar{limit: 2, of: "nats"}),
		},
		{
			Name:  "tls",
			What:  "acknowledged commands, 1024 in flight",
			sides: []string{"distgear"},
			size:  timed(1024),
			trial: tlsTrial,
			lines: []line{
				{value: "clear", What: "through the hub in the clear", Unit: "1/s"},
				{value: "tls", What: "with TLS, of that", Unit: "%", scale: 100, bar: bar{limit: 70}},
				{value: "rights", What: "with TLS and confined nodes, of that", Unit: "%", scale: 100, bar: bar{limit: 70}},
				{value: "direct", What: "directly with TLS, of directly without", Unit: "%", scale: 100, bar: bar{limit: 70}},
			},
		},
		{
			Name:  "one-way",
			What:  "one-way commands, one sender, int64, both nodes in one process (NATS: Publish)",
			sides: two,
			size:  counted(3e6, 50e3),
			trial: soloTrial,
			lines: rate(bar{limit: 2e6}),
		},
		{
			Name:  "plan",
			What:  "plan of six steps, 64 at a time (rivals: by hand, no rollback)",
			sides: all,
			size:  timed(64),
			trial: pairTrial,
			lines: append(rateUsed(bar{limit: 60e3}), toGRPC(8)),
		},
		{
			Name:  "plan-latency",
			What:  "the same plan, one after another",
			sides: all,
			size:  counted(3000, 30),
			trial: pairTrial,
			lines: []line{{value: "p50", What: "p50", Unit: "µs"}, {value: "p99", What: "p99", Unit: "µs"}},
		},
		{
			Name:  "memory",
			What:  "memory per event in flight, 100 000 in flight",
			sides: all,
			size:  counted(100e3, 1000),
			trial: memoryTrial,
			lines: []line{
				{value: "rss", Unit: "B", bar: bar{limit: 6 * 1024, atMost: true}},
				{value: "stacks", What: "of it stacks", Unit: "B"},
				{value: "heap", What: "of it heap", Unit: "B"},
			},
		},
		{
			Name:  "same-node",
			What:  "Call on the same node, 100 B string (NATS: in-process connections)",
			sides: two,
			size:  counted(500e3, 2000),
			trial: soloTrial,
			lines: []line{
				{value: "ns", Unit: "ns", bar: bar{limit: 1000, atMost: true}},
				{value: "allocs", What: "allocations", Unit: "", bar: bar{limit: 2, atMost: true}},
				{value: "bytes", What: "allocated", Unit: "B"},
			},
		},
		{
			Name:  "same-node-struct",
			What:  "Call on the same node, a struct of four fields",
			sides: []string{"distgear"},
			size:  counted(500e3, 2000),
			trial: soloTrial,
			lines: []line{
				{value: "ns", Unit: "ns"},
				{value: "allocs", What: "allocations", Unit: ""},
				{value: "bytes", What: "allocated", Unit: "B"},
			},
		},
		{
			Name:  "idle-worker",
			What:  "resident memory, idle worker",
			sides: all,
			size:  counted(0, 0),
			trial: idleTrial,
			lines: []line{
				{value: "rss", Unit: "MiB", scale: 1.0 / (1 << 20), bar: bar{limit: 20, atMost: true}},
			},
		},
		{
			Name:  "idle-hub",
			What:  "resident memory, idle hub (NATS: nats-server embedded)",
			sides: two,
			size:  counted(0, 0),
			trial: idleTrial,
			lines: []line{
				{value: "rss", Unit: "MiB", scale: 1.0 / (1 << 20), bar: bar{limit: 45, atMost: true}},
			},
		},
		{
			Name:  "start-alone",
			What:  "start to first answered event, alone (gRPC: a server calls itself)",
			sides: []string{"distgear", "grpc"},
			size:  counted(10, 1),
			trial: startupTrial,
			lines: started(20),
		},
		{
			Name:  "start-hub",
			What:  "start to first answered event, with embedded hub (NATS: embedded server)",
			sides: two,
			size:  counted(10, 1),
			trial: startupTrial,
			lines: started(150),
		},
	}, slices.Concat(observedRows(timed(1024), counted(0, 0)), sharedRows(), execRows(), durableRows(), threeHubRows(), programRows(), scaleRows(), survivalRows(), startRows(), objectRows(), bufferRows(), heapRows(), pagedRows(), copiesRows())...)
}

// rowResult holds the results of all rounds of a row.
type rowResult struct {
	Name, What string
	Lines      []lineResult
	Errors     []string `json:",omitempty"`
}

type lineResult struct {
	What, Unit string
	Trials     map[string][]float64 // by side, in order of rounds
	Medians    map[string]float64
	Bar        string
	Verdict    string // pass, fail, or – without a target or a figure
}

// measure runs the rounds of the row and summarizes them. A side that fails once has no figures.
func (r row) measure(o options, log io.Writer) rowResult {
	res := rowResult{Name: r.Name, What: r.What}
	trials := map[string][]map[string]float64{}
	broken := map[string]bool{}
	rounds := o.N
	if r.once {
		rounds = 1
	}

	for i := range rounds {
		for _, side := range r.sides {
			if !slices.Contains(o.Sides, side) || broken[side] {
				continue
			}

			sp := r.size(o.Quick)
			sp.Row, sp.Side, sp.Profile = r.Name, side, o.Profile
			v, err := r.trial(sp, o)
			if err != nil {
				broken[side] = true // later rounds would fail the same way
				delete(trials, side)
				res.Errors = append(res.Errors, fmt.Sprintf("%s: round %d: %v", side, i+1, err))
				fmt.Fprintf(log, "%-16s %-9s round %d: %v\n", r.Name, side, i+1, err)
				continue
			}

			trials[side] = append(trials[side], v)
			fmt.Fprintf(log, "%-16s %-9s round %d: %s\n", r.Name, side, i+1, r.summary(v))
		}
	}

	for _, l := range r.lines {
		lr := lineResult{What: l.What, Unit: l.Unit, Bar: l.bar.String(), Verdict: "–", Trials: map[string][]float64{}, Medians: map[string]float64{}}
		for side, vs := range trials {
			for _, v := range vs {
				lr.Trials[side] = append(lr.Trials[side], v[l.value]*l.factor())
			}
			lr.Medians[side] = median(lr.Trials[side])
		}

		if ok, known := l.bar.met(lr.Medians); known {
			lr.Verdict = "fail"
			if ok {
				lr.Verdict = "pass"
			}
		}
		res.Lines = append(res.Lines, lr)
	}
	return res
}

func (l line) factor() float64 {
	if l.scale == 0 {
		return 1
	}
	return l.scale
}

// summary formats the values of one trial for the progress log.
func (r row) summary(v map[string]float64) (s string) {
	for i, l := range r.lines {
		if slices.ContainsFunc(r.lines[:i], func(other line) bool { return other.value == l.value }) {
			continue // the same figure, repeated for another bar
		}

		if i > 0 {
			s += ", "
		}
		s += formatNumber(v[l.value] * l.factor())
		for _, word := range []string{l.Unit, l.What} {
			if word != "" {
				s += " " + word
			}
		}
	}
	return s
}
