package main

import (
	"errors"
	"strings"
)

// goOnOne is the side of plain Go on one processor, in the rows about real programs.
const goOnOne = "go-one"

// realPrograms returns a line of a table for each real program that the run has measured.
func (p *page) realPrograms() (string, error) {
	var lines []string
	var errs []error
	for _, row := range p.results.Rows {
		if !strings.HasPrefix(row.Name, "real-") || row.Name == "real-summary" {
			continue
		}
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
