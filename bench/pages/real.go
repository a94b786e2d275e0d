package main

import (
	"errors"
	"fmt"
	"slices"
)

const (
	realPrefix = "real-"
	goOnOne    = "go-one" // the side of plain Go on one processor, in the rows about real programs

	parallelSpeedUp = 1.6 // a program counts as parallel if plain Go gains this much from a second processor
)

// realProgram returns the line of a table for a real program.
func (p *page) realProgram(name string) (string, error) {
	row := realPrefix + name
	var errs []error
	figure := func(line, side string) quantity {
		q, err := p.sideFigure(row, line, side)
		errs = append(errs, err)
		return q
	}

	what, one, two, ours := p.results.describe(row), figure("time", goOnOne), figure("time", "go"), figure("time", "distgear")
	ratio, cpu := "–", "–"
	if one.missing == "" && ours.missing == "" {
		var err error
		ratio, err = p.ratio(what, "plain Go on one processor", ours.value/one.value, ours.unit)
		errs = append(errs, err)
		cpu = quantity{value: figure("CPU", "distgear").value / figure("CPU", goOnOne).value, unit: "×"}.String()
	}
	return tableLine(what, one.String(), two.String(), ours.String(), ratio, cpu), errors.Join(errs...)
}

// realSummary returns the sentences that sum up the lines of some real programs.
func (p *page) realSummary(names []string) (string, error) {
	var faster, equal, slower, failed int
	var parallel []float64 // DistGear's speed, as a share of that of plain Go on two processors

	var errs []error
	for _, name := range names {
		seconds := func(side string) float64 { // 0 without a figure
			q, err := p.sideFigure(realPrefix+name, "time", side)
			errs = append(errs, err)
			return q.value
		}
		one, two, ours := seconds(goOnOne), seconds("go"), seconds("distgear")

		// A program that has failed counts with the speed 0. To drop it would improve the median.
		share := 0.0
		if ours > 0 {
			share = two / ours
		}
		if two > 0 && one >= parallelSpeedUp*two {
			parallel = append(parallel, share)
		}

		switch {
		case one == 0 || ours == 0:
			failed++
		case one/ours >= tolerance:
			faster++
		case ours/one >= tolerance:
			slower++
		default:
			equal++
		}
	}

	text := fmt.Sprintf("Against plain Go on one processor, DistGear is faster in %d of these %d programs, equal in %d and slower in %d.",
		faster, len(names), equal, slower)
	if failed > 0 {
		text += fmt.Sprintf(" There is no figure for %d.", failed)
	}
	if n := len(parallel); n > 0 {
		slices.Sort(parallel)
		median := (parallel[(n-1)/2] + parallel[n/2]) / 2
		text += fmt.Sprintf(" Plain Go runs %d of them at least %g times as fast on two processors. The median of DistGear's speeds is %.0f %% of that.",
			n, parallelSpeedUp, 100*median)
	}
	return text, errors.Join(errs...)
}
