package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The prefixes of the rows about batch jobs. Each job has the first row, and may have the others.
const (
	batchPrefix = "batch-"
	manyPrefix  = batchPrefix + "many-"
	killsPrefix = batchPrefix + "kills-"
)

// batchTimes returns the time of a batch job as plain Go on one processor, and on two processes.
func (p *page) batchTimes(job string) (plain, ours quantity, err error) {
	plain, plainErr := p.sideFigure(batchPrefix+job, "time", goOnOne)
	ours, err = p.figure(batchPrefix+job, "time")
	return plain, ours, errors.Join(plainErr, err)
}

// batchOnTwo returns the line of a table for a batch job on two processes.
func (p *page) batchOnTwo(job string) (string, error) {
	what := p.results.describe(batchPrefix + job)
	plain, ours, err := p.batchTimes(job)
	if err != nil || plain.missing != "" || ours.missing != "" {
		return tableLine(what, plain.String(), ours.String(), "–", "–"), err
	}

	ratio, ratioErr := p.ratio(what, "plain Go on one processor", ours.value/plain.value, ours.unit)
	away, err := p.figure(batchPrefix+job, "CPU outside")
	return tableLine(what, plain.String(), ours.String(), ratio, away.String()), errors.Join(ratioErr, err)
}

// batchSpeedUp returns the range of the speed-ups of some batch jobs on two processes, such as "1.7 to 1.9".
func (p *page) batchSpeedUp(jobs ...string) (string, error) {
	var factors []float64
	for _, job := range jobs {
		plain, ours, err := p.batchTimes(job)
		if err != nil {
			return "", err
		}
		if plain.missing == "" && ours.missing == "" {
			factors = append(factors, plain.value/ours.value)
		}
	}

	// A range over only the jobs that succeeded would flatter DistGear.
	if len(factors) < len(jobs) {
		return "(" + notMeasured + ")", nil
	}
	ends := []string{fmt.Sprintf("%.1f", slices.Min(factors)), fmt.Sprintf("%.1f", slices.Max(factors))}
	return strings.Join(slices.Compact(ends), " to "), nil
}

// batchOnMany returns the line of a table for a batch job on 16 processes, with the kills that it has survived.
func (p *page) batchOnMany(job string) (string, error) {
	var errs []error
	figure := func(row, line string) string {
		q, err := p.figure(row, line)
		errs = append(errs, err)
		return q.String()
	}

	row := manyPrefix + job
	line := tableLine(p.results.describe(row), figure(row, "CPU outside"), figure(row, "all CPU"), figure(row, "bytes"), figure(killsPrefix+job, "kills"))
	return line, errors.Join(errs...)
}
