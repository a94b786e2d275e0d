//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"time"
)

const (
	// linkRate is what TCP carries over Ethernet of 1 Gbit/s, in bytes a second: 1448 of each 1538 bytes.
	linkRate = 1e9 / 8 * 1448 / 1538

	linkDelay = 500 * time.Microsecond // each way
)

// A shape is what a real program does for one task. ../README.md says where each figure is from.
type shape struct {
	name    string
	length  time.Duration
	in, out int // bytes for each task
	common  int // bytes that each machine needs once
}

var shapes = []shape{
	{"randomForest", 55 * time.Millisecond, 0, 45_000, 800_000},
	{"oneweekend", 140 * time.Millisecond, 0, 4_000, 3_300_000},
	{"imgconv", 690 * time.Millisecond, 640_000, 200_000, 0},
}

// leastSeconds returns the time below which no system could run so many tasks on these machines, and what sets it. It
// leaves out the delay of the link and all CPU time but that of the tasks.
func (s shape) leastSeconds(tasks, machines, cores int) (seconds float64, limit string) {
	n := float64(tasks)
	ofCores := n * s.length.Seconds() / float64(machines*cores)
	ofLink := max(n*float64(s.in)+float64(machines*s.common), n*float64(s.out)) / linkRate
	if ofLink > ofCores {
		return ofLink, "home's link"
	}
	return ofCores, "cores"
}

// A replay that loads the real machine by more than mostLoad measures that machine. It is repeated with its sleeps and its link
// slowed down alike, up to mostStretch times.
const (
	mostLoad    = 0.7
	mostStretch = 4
)

func measureModel(o options) error {
	o.members, o.cores, o.length = cmp.Or(o.members, 64), cmp.Or(o.cores, 1), cmp.Or(o.length, 30*time.Second)

	fmt.Println("| program | a task; its bytes in; out; common bytes | machines × cores | tasks | bound | set by | stretch | took | share of the bound | " +
		"home's link: in; out | cores that coordinator; home need | load of the real machine |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|---|---|---|")

	var errs []error
	for _, s := range shapes {
		for stretch, busy := max(o.stretch, 1), 1.0; o.only.MatchString(s.name) && busy > mostLoad && stretch <= max(mostStretch, o.stretch); stretch *= 2 {
			var err error
			if busy, err = s.replay(o, stretch); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
			}
		}
	}
	return errors.Join(errs...)
}

// replay prints a line, in which times are divided by the stretch. It returns the load of the real machine.
func (s shape) replay(o options, stretch int) (busy float64, err error) {
	site, err := startSite(o, layout{
		members: o.members, cores: o.cores, common: s.common, isDirect: true,
		rate: linkRate / float64(stretch), delay: linkDelay * time.Duration(stretch),
	})
	defer func() { err = errors.Join(err, site.close()) }()
	if err != nil {
		return 0, err
	}

	// All workers can get the same number of tasks.
	workers := o.members * o.cores
	tasks := workers
	for least := 0.0; least < o.length.Seconds(); least, _ = s.leastSeconds(tasks, o.members, o.cores) {
		tasks += workers
	}

	got, err := site.run(load{tasks: tasks, length: s.length * time.Duration(stretch), in: s.in, out: s.out})
	if err != nil {
		return 0, err
	}

	least, limit := s.leastSeconds(tasks, o.members, o.cores)
	took := got.seconds / float64(stretch)
	busy = (got.coordinator + got.home + got.members + got.link).Seconds() / got.seconds / float64(runtime.NumCPU())
	fmt.Printf("| %s | %d ms; %d kB; %d kB; %d kB | %d × %d | %d | %.1f s | %s | %d × | %.1f s | **%.0f %%** | %d MB; %d MB | %.2f; %.2f | %.0f %% |\n",
		s.name, s.length.Milliseconds(), s.in/1e3, s.out/1e3, s.common/1e3, o.members, o.cores, tasks, least, limit, stretch, took, 100*least/took,
		got.toHome/1e6, got.fromHome/1e6, got.coordinator.Seconds()/least, got.home.Seconds()/least, 100*busy)
	return busy, nil
}
