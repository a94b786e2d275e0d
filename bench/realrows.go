package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	realFolder  = "real" // has the list of the real programs that are Go modules
	realPrefix  = "real-"
	realSummary = realPrefix + "summary"

	goOnOne = "go-one" // the side of plain Go on one processor; in these rows "go" has two
)

// The bars of the real programs.
const (
	parallelSpeedUp = 1.6  // a program counts as parallel if plain Go gains this much from a second processor
	leastMedian     = 0.85 // the speed of parallel programs, against plain Go on two processors
	mostSlowDown    = 1.15 // the time of any program, against plain Go on one
)

// A realProgram is an entry of the file programs.json. methods/real-programs.md describes the exported fields.
type realProgram struct {
	Name, What   string
	Dir, Package string
	Args         []string
	ShortArgs    []string
	Stdin        string
	MaxCPU       float64
	MaxBytes     float64
	Moves, Batch bool

	folder   string  // of its list
	digest   []byte  // of the first output of the plain program; nil before that
	plainCPU float64 // of a batch job: the seconds of that run
}

// readRealPrograms reads the lists in some folders.
func readRealPrograms(folders ...string) ([]*realProgram, error) {
	var all []*realProgram
	for _, folder := range folders {
		path := filepath.Join(folder, "programs.json")
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("the list of real programs (run this in bench/): %w", err)
		}

		var listed []*realProgram
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&listed); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}

		for _, p := range listed {
			taken := realPrefix+p.Name == realSummary || slices.ContainsFunc(all, func(other *realProgram) bool { return other.Name == p.Name })
			if p.Name == "" || p.Package == "" || taken {
				return nil, fmt.Errorf("%s: the program %q needs a name of its own and a package", path, p.Name)
			}
			p.folder = folder
			all = append(all, p)
		}
	}
	return all, nil
}

// realRows returns the rows of the real programs: with -batch those of the batch jobs, and otherwise
// the others. The programs have no small size, so -quick has no rows.
func realRows(o options) ([]row, error) {
	if o.Quick {
		return nil, nil
	}
	listed, err := readRealPrograms(append([]string{realFolder}, o.Real...)...)
	listed = slices.DeleteFunc(listed, func(p *realProgram) bool { return p.Batch != o.Batch })

	var all []row
	for _, p := range listed {
		if p.Batch {
			all = append(all, p.batchRows()...)
		} else {
			all = append(all, p.row())
		}
	}
	for _, p := range listed {
		if p.Moves && !p.Batch {
			all = append(all, p.survivalRows()...)
		}
	}
	return all, err
}

func (p *realProgram) row() row {
	what := p.What
	if p.folder != realFolder {
		what += " †"
	}

	return row{
		Name: realPrefix + p.Name, What: what, sides: []string{goOnOne, "go", "distgear"},
		size: func(bool) spec { return spec{} }, trial: p.trial,
		lines: []line{
			{value: "seconds", What: "time", Unit: "s", bar: bar{limit: mostSlowDown, atMost: true, of: goOnOne}},
			{value: "cpu", What: "CPU of all processes", Unit: "s", bar: bar{limit: p.MaxCPU, atMost: true, of: goOnOne}},
		},
	}
}

// withRealSummary appends the row that sums up the real programs, if some ran on all three sides.
func withRealSummary(results []rowResult) []rowResult {
	summary := rowResult{Name: realSummary, What: "all real programs"}
	var parallel, gains []float64 // DistGear's speed against plain Go on two processors, and on one

	for _, r := range results {
		if !strings.HasPrefix(r.Name, realPrefix) {
			continue
		}
		seconds := r.Lines[0].Medians
		if len(seconds) < 3 && len(r.Errors) == 0 {
			return results // -sides has left out a side
		}

		// A program without a figure counts with the speed 0. To drop it would improve the medians.
		speed := 0.0
		if len(r.Errors) == 0 {
			speed = 1 / seconds["distgear"]
		} else {
			summary.Errors = append(summary.Errors, "distgear: "+r.Name+" has failed")
		}
		gains = append(gains, speed*seconds[goOnOne])
		if seconds[goOnOne] >= parallelSpeedUp*seconds["go"] {
			parallel = append(parallel, speed*seconds["go"])
		}
	}
	if len(gains) == 0 {
		return results
	}

	var ofParallel, worst []float64 // empty if there is no such figure
	if len(parallel) > 0 {
		ofParallel = append(ofParallel, median(parallel))
	}
	if len(summary.Errors) == 0 {
		worst = append(worst, 1/slices.Min(gains))
	}

	summary.Lines = []lineResult{
		summaryLine("programs", bar{}, float64(len(gains))),
		summaryLine(fmt.Sprintf("parallel programs, which plain Go speeds up by %g × or more", parallelSpeedUp), bar{}, float64(len(parallel))),
		summaryLine("their speed against plain Go on two processors, median", bar{limit: leastMedian}, ofParallel...),
		summaryLine("speed of all against plain Go on one processor, median", bar{}, median(gains)),
		summaryLine("time against plain Go on one processor, worst", bar{limit: mostSlowDown, atMost: true}, worst...),
	}
	return append(results, summary)
}

// summaryLine returns a line with DistGear's figure, or without one.
func summaryLine(what string, b bar, figure ...float64) lineResult {
	l := lineResult{What: what, Bar: b.String(), Verdict: "–", Trials: map[string][]float64{}, Medians: map[string]float64{}}
	if len(figure) > 0 {
		l.Trials["distgear"], l.Medians["distgear"] = figure, figure[0]
	}

	if ok, known := b.met(l.Medians); ok {
		l.Verdict = "pass"
	} else if known {
		l.Verdict = "fail"
	}
	return l
}
