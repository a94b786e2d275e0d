package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// The prefixes of the rows about batch jobs. Each job has the first row, and may have the others.
const (
	batchPrefix = "batch-"
	manyPrefix  = batchPrefix + "many-"
	killsPrefix = batchPrefix + "kills-"
)

// addBatchRows appends the rows of batchFile, if that was measured.
func (r *results) addBatchRows(folder fs.FS) error {
	text, err := readOptional(folder, batchFile)
	if err != nil || text == "" {
		return err
	}
	var batch results
	if err := json.Unmarshal([]byte(text), &batch); err != nil {
		return err
	}

	r.Rows = append(r.Rows, batch.Rows...)
	r.batchMachine = fmt.Sprintf("%d cores of %s", batch.Machine.Cores, batch.Machine.CPU)
	for _, row := range batch.Rows {
		r.commits[row.Name] = r.commits[batchFile]
	}
	return nil
}

// batchOnTwo returns a line of a table for each batch job on two processes.
func (p *page) batchOnTwo() (string, error) {
	var lines []string
	var errs []error
	for _, row := range p.results.Rows {
		if !strings.HasPrefix(row.Name, batchPrefix) || strings.HasPrefix(row.Name, manyPrefix) || strings.HasPrefix(row.Name, killsPrefix) {
			continue
		}
		p.noteUse(row.Name)
		figure := func(line, side string) quantity {
			q, err := p.results.rowFigure(row.Name, line, side)
			errs = append(errs, err)
			return q
		}

		one, two, ours := figure("time", goOnOne), figure("time", "go"), figure("time", "distgear")
		ratio, speed, away := "–", "–", "–"
		if one.missing == "" && two.missing == "" && ours.missing == "" {
			var err error
			ratio, err = p.ratio(row.What, "plain Go on one processor", ours.value/one.value, ours.unit)
			errs = append(errs, err)
			speed, away = fmt.Sprintf("%.0f %%", 100*two.value/ours.value), figure("CPU outside", "distgear").String()
		}
		lines = append(lines, tableLine(row.What, one.String(), two.String(), ours.String(), ratio, speed, away))
	}

	if len(lines) == 0 {
		return tableLine(notMeasured, "–", "–", "–", "–", "–", "–"), nil
	}
	return strings.Join(lines, "\n"), errors.Join(errs...)
}

// batchOnMany returns a line of a table for each batch job on 16 processes, with the kills that it has survived.
func (p *page) batchOnMany() (string, error) {
	var lines []string
	var errs []error
	figure := func(row, line string) quantity {
		q, err := p.figure(row, line)
		errs = append(errs, err)
		return q
	}

	for _, row := range p.results.Rows {
		job, ok := strings.CutPrefix(row.Name, manyPrefix)
		if !ok {
			continue
		}

		// Only a job with sizeable files has the line that compares with them.
		moved := figure(row.Name, "bytes")
		bytes := moved.String()
		if moved.missing == "" && slices.ContainsFunc(row.Lines, func(l benchLine) bool { return strings.HasPrefix(l.What, "those") }) {
			bytes += ", " + figure(row.Name, "those").String() + " its input and output"
		}
		lines = append(lines, tableLine(row.What, figure(row.Name, "CPU outside").String(), figure(row.Name, "all CPU").String(),
			bytes, figure(killsPrefix+job, "kills").String()))
	}

	if len(lines) == 0 {
		return tableLine(notMeasured, "–", "–", "–", "–"), nil
	}
	return strings.Join(lines, "\n"), errors.Join(errs...)
}
