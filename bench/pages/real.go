package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	goOnOne        = "go-one"       // the side of plain Go on one processor, in the rows about real programs
	realSummaryRow = "real-summary" // bench's own summary, which covers only one of its runs

	parallelSpeedUp = 1.6 // a program counts as parallel if plain Go gains this much from a second processor
)

// realRows returns the rows of the real programs.
func (r *results) realRows() []benchRow {
	return slices.DeleteFunc(slices.Clone(r.Rows), func(row benchRow) bool {
		return !strings.HasPrefix(row.Name, "real-") || row.Name == realSummaryRow
	})
}

// realPrograms returns a line of a table for each real program.
func (p *page) realPrograms() (string, error) {
	var lines []string
	var errs []error
	for _, row := range p.results.realRows() {
		p.noteUse(row.Name)
		figure := func(line, side string) quantity {
			q, err := p.results.rowFigure(row.Name, line, side)
			errs = append(errs, err)
			return q
		}

		one, two, ours := figure("time", goOnOne), figure("time", "go"), figure("time", "distgear")
		ratio, cpu := "–", "–"
		if one.missing == "" && ours.missing == "" {
			var err error
			ratio, err = p.ratio(row.What, "plain Go on one processor", ours.value/one.value, ours.unit)
			errs = append(errs, err)
			cpu = formatNumber(figure("CPU", "distgear").value/figure("CPU", goOnOne).value) + " ×"
		}
		lines = append(lines, tableLine(row.What, one.String(), two.String(), ours.String(), ratio, cpu))
	}

	if len(lines) == 0 {
		return tableLine(notMeasured, "–", "–", "–", "–", "–"), nil
	}
	return strings.Join(lines, "\n"), errors.Join(errs...)
}

// realSummary returns the sentences that sum up the table of real programs.
func (p *page) realSummary() string {
	var faster, equal, slower, failed int
	var parallel []float64 // DistGear's speed, as a share of that of plain Go on two processors

	rows := p.results.realRows()
	for _, row := range rows {
		seconds := row.Lines[0].Medians
		one, two, ours := seconds[goOnOne], seconds["go"], seconds["distgear"]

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
		faster, len(rows), equal, slower)
	if failed > 0 {
		text += fmt.Sprintf(" There is no figure for %d.", failed)
	}
	if n := len(parallel); n > 0 {
		slices.Sort(parallel)
		median := (parallel[(n-1)/2] + parallel[n/2]) / 2
		text += fmt.Sprintf(" Plain Go runs %d of them at least %g times as fast on two processors. DistGear reaches %.0f %% of that speed, in the median.",
			n, parallelSpeedUp, 100*median)
	}
	return text
}
