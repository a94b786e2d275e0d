//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// costLength is how long a task of the cost's measurement sleeps. It is short enough to keep this machine busy.
const costLength = 10 * time.Millisecond

// A costLoad is a line of the table. One with bytes has its figure for a byte, which includes what the task itself costs.
type costLoad struct {
	name    string
	cores   int // workers in each member
	in, out int
}

var costLoads = []costLoad{
	{"a task without data", 16, 0, 0},
	{"a byte to a member, in tasks of 256 KiB", 2, 256 << 10, 0},
	{"a byte to a member, in tasks of 4 MiB", 2, 4 << 20, 0},
	{"a byte to home, in results of 256 KiB", 2, 0, 256 << 10},
}

func measureCost(o options) error {
	o.members, o.length = cmp.Or(o.members, 16), cmp.Or(o.length, 5*time.Second)

	fmt.Println("| way | CPU for | coordinator | home | a member with its launcher | tasks | writes of the coordinator for a task |")
	fmt.Println("|---|---|---|---|---|---|---|")

	var errs []error
	for _, way := range []string{"direct", "through the hub"} {
		for _, c := range costLoads {
			if o.only.MatchString(way + " " + c.name) {
				errs = append(errs, c.measure(o, way))
			}
		}
	}
	return errors.Join(errs...)
}

func (c costLoad) measure(o options, way string) (err error) {
	// Workers go to all processes in turn, and those at home take no task.
	workers := cmp.Or(o.cores, c.cores)
	s, err := startSite(o, layout{members: o.members, isDirect: way == "direct", arguments: []string{strconv.Itoa((o.members + 1) * workers)}})
	defer func() { err = errors.Join(err, s.close()) }()
	if err != nil {
		return err
	}

	// The first load starts the workers. Further ones of growing size let the heaps reach their steady state, and the last counts.
	l := load{tasks: 2 * o.members * workers, length: costLength, in: c.in, out: c.out}
	_, err = s.run(l)
	var got outcome
	for err == nil && got.seconds < o.length.Seconds()/2 {
		l.tasks *= 2
		got, err = s.run(l)
	}
	if err != nil {
		return err
	}

	each := func(cpu time.Duration) string {
		if size := c.in + c.out; size > 0 {
			return fmt.Sprintf("%.1f ns", float64(cpu)/float64(l.tasks)/float64(size))
		}
		return fmt.Sprintf("%.0f µs", float64(cpu.Microseconds())/float64(l.tasks))
	}
	fmt.Printf("| %s | %s | %s | %s | %s | %.0f/s | %.1f |\n", way, c.name, each(got.coordinator), each(got.home), each(got.members),
		float64(l.tasks)/got.seconds, float64(got.writes)/float64(l.tasks))
	return nil
}
