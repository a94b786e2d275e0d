//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"
)

const (
	// linkRate is what TCP carries over Ethernet of 1 Gbit/s, in bytes a second: 1448 of each 1538 bytes.
	linkRate = 1e9 / 8 * 1448 / 1538

	linkDelay  = 2500 * time.Microsecond // each way
	taskLength = 250 * time.Millisecond
)

// eachWay calls measure for the ways of loops/ that the options select.
func eachWay(o options, measure func(way string) error) error {
	if err := refuseThreadClocks(); err != nil {
		return fmt.Errorf("cannot let a sleep count as work: %w", err)
	}
	listed, err := exec.Command(o.program).Output()
	if err != nil {
		return err
	}

	var errs []error
	for way := range strings.FieldsSeq(string(listed)) {
		if !o.only.MatchString(way) {
			continue
		}
		if err := measure(way); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", way, err))
		}
	}
	return errors.Join(errs...)
}

func measureModel(o options) error {
	o.members, o.cores, o.length = cmp.Or(o.members, 9), cmp.Or(o.cores, 16), cmp.Or(o.length, 20*time.Second)

	fmt.Println("| loop | share of the ideal rate | bytes on home's link for a task | load of the real machine |")
	fmt.Println("|---|---|---|---|")
	return eachWay(o, func(way string) error {
		got, err := runLoop(o, way, func(*site, <-chan struct{}) error { return nil })
		if err != nil {
			return err
		}

		load := (got.coordinator + got.home + got.members + got.link).Seconds() / got.seconds / float64(runtime.NumCPU())
		fmt.Printf("| %s | **%.0f %%** | %d | %.0f %% |\n", way, 100*o.length.Seconds()/got.seconds, (got.toHome+got.fromHome)/int64(o.tasks()), 100*load)
		return nil
	})
}

// tasks returns the number of tasks that all processors together could do in the time of a line.
func (o options) tasks() int { return (o.members + 1) * o.cores * int(o.length/taskLength) }

// runLoop runs one way, and checks its log. The function meanwhile runs beside the loop, until its channel is closed.
func runLoop(o options, way string, meanwhile func(*site, <-chan struct{}) error) (got outcome, err error) {
	logFile, err := os.CreateTemp(o.dir, "log")
	if err != nil {
		return got, err
	}
	defer logFile.Close()

	s, err := startSite(o, layout{
		members: o.members, processors: o.cores, isDirect: true, rate: linkRate, delay: linkDelay,
		arguments: []string{way, strconv.Itoa(o.tasks()), taskLength.String()}, log: logFile,
	})
	if err != nil {
		return got, errors.Join(err, s.close())
	}

	before := s.count()
	ended, failed := make(chan struct{}), make(chan error)
	go func() { failed <- meanwhile(s, ended) }()

	seconds, _, err := s.awaitResult()
	close(ended)
	err = errors.Join(err, <-failed)
	got = s.count().since(before, seconds)
	return got, errors.Join(err, s.close(), checkLog(logFile.Name(), o.tasks()))
}

// checkLog fails unless each task has its two lines, whole, once and in their order. DistGear's own lines do not count.
func checkLog(path string, tasks int) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	var others []string
	lines, wanted := make([]int, tasks), []string{"INFO begin", "end", "nothing"}
	for line := range strings.Lines(string(text)) {
		const timestamp = len("2006/01/02 15:04:05 ")
		words, number, isOfTask := strings.Cut(strings.TrimSpace(line[min(timestamp, len(line)):]), " task=")
		n, err := strconv.Atoi(number)
		switch {
		case !isOfTask:
			others = append(others, line)
		case err != nil || n < 0 || n >= tasks || words != wanted[lines[n]]:
			return fmt.Errorf("the log has the line %q out of place", line)
		default:
			lines[n]++
		}
	}

	for n, count := range lines {
		if count != 2 {
			return fmt.Errorf("the log has %d lines of task %d; its last other lines are:\n%s", count, n, strings.Join(others[max(len(others)-10, 0):], ""))
		}
	}
	return nil
}
