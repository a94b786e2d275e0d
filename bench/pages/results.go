package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// results holds the raw outputs of the measurements. Its exported fields are a part of what
// "bench -json" prints. The zero value has no figures.
type results struct {
	Machine machine // of rowsFile
	Options struct{ Quick bool }
	Rows    []benchRow // of all files

	machines map[string]machine     // of batchFile and cloudFile, if they exist
	texts    map[string]textFigures // by file
	tables   map[string]string      // by file: see tableFiles
	commits  map[string]string      // by row or file
}

// A machine describes where the rows of one file were measured.
type machine struct {
	Date, CPU, Kernel, Go string
	Cores                 int
	MemoryGiB             float64
	Modules               map[string]string // path → version
	Fsync                 string
	RoundTrip             string `json:",omitempty"`
}

// String returns the part of the description that decides whether two machines count as the same.
func (m machine) String() string { return fmt.Sprintf("%d cores of %s", m.Cores, m.CPU) }

// mergeVersions returns the versions of both maps. Those of newer take precedence.
func mergeVersions(older, newer map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, older)
	maps.Copy(all, newer)
	return all
}

var errQuick = errors.New("the results are those of -quick, which measures nothing")

type benchRow struct {
	Name, What string
	Lines      []benchLine
	Errors     []string // each begins with the side that failed, and a colon
}

type benchLine struct {
	What, Unit string
	Trials     map[string][]float64 // by side
	Medians    map[string]float64
}

// textFigures holds the figures of a program that prints lines of text: by the key of the line, such
// as "1000 join", and then by name.
type textFigures map[string]map[string]float64

// lineFormats has the forms of the lines in each file of text. Groups with a name are figures. The
// other groups, joined by blanks, are the key of the line.
var lineFormats = map[string][]string{
	growthFile: {
		`^\| (\w+) \| (\d+) \| (?P<rate>\S+) \| (?P<cpu>\S+) \| (?P<wait>\S+) \| (?P<sync>\S+) \| (?P<memory>\S+) \|$`,
		`^\| curve |^\|---`, // the head of the table
	},
	endedFile: {
		`^(\d+) ended +(fill) +(?P<rate>\S+) runs/s; hub: peak (?P<peak>\S+) MiB, settled (?P<settled>\S+) MiB, directory (?P<disk>\S+) MiB$`,
		`^(\d+) ended +(restart) +(?P<seconds>\S+) s; hub: settled (?P<settled>\S+) MiB; charges of the first order: (?P<charges>\d+)$`,
	},
	backlogFile: {
		`^(\d+) orders +(raise) +(?P<seconds>\S+) s; hub: peak (?P<hub>\S+) MiB$`,
		`^(\d+) orders +(work) +(?P<seconds>\S+) s; hub: peak (?P<hub>\S+) MiB; node: peak (?P<node>\S+) MiB; all have ended$`,
	},
	sleepersFile: {
		`^(\d+) sleepers +(\w+) +(?P<seconds>\S+) s; hub: peak (?P<peak>\S+) MiB; settled (?P<settled>\S+) MiB; log: (?P<log>\S+) MiB$`,
		`^(\d+) sleepers +(checkouts) +median (?P<median>\S+) s; 99th percentile (?P<p99>\S+) s; slowest (?P<slowest>\S+) s$`,
	},
	largeMapFile:   {`^([a-z ]+?) +(?P<seconds>\S+) s +(?P<rate>\S+) entries/s +peak MiB of hubs: \[(?P<memory>\d+)[ \]]`},
	fleetFile:      fleetFormats,
	threeFleetFile: fleetFormats,
	owingFile: {
		`^active: (\w+), (\w+) timers, clients: (\d+): ledger rounds (?P<rounds>\S+), without inherit (?P<plainRounds>\S+); ` +
			`CPU (?P<cpu>\S+) µs, without (?P<plainCPU>\S+) µs: (?P<ratio>\S+) times$`,
	},
	heirsFile:     heirsFormats,
	manyHeirsFile: heirsFormats,
}

// tableFiles are the files whose programs print a Markdown table, which the page shows as it is.
var tableFiles = []string{hubMemoryFile, churnFile, stateFilesFile, countingFile, outboxFile, searchFile, tenantFile, costFile, modelFile, backupsFile}

var heirsFormats = []string{
	`^active: (\w+), \d+ timers, (\d+) % due: first answer (?P<first>\S+) s; longest wait (?P<longest>\S+) s; all inherited (?P<all>\S+) s; CPU (?P<cpu>\S+) s$`,
}

var fleetFormats = []string{
	`^(\d+) nodes +(\w+) +(?P<seconds>\S+) s +processor time: hubs (?P<hub>\S+) s, nodes (?P<nodes>\S+) s`,
	`^(\d+) nodes +(idle) +hubs (?P<hub>\S+) % of a core, the largest (?P<memory>\S+) MiB; a node (?P<node>\S+) %, in a process of its own (?P<single>\S+) %`,
}

// readResults reads a directory of results. Only the file of the rows must exist, since it describes
// the machine.
func readResults(dir fs.FS) (*results, error) {
	r := &results{machines: map[string]machine{}, texts: map[string]textFigures{}, tables: map[string]string{}}

	data, err := fs.ReadFile(dir, rowsFile)
	if err == nil {
		err = json.Unmarshal(data, r)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", rowsFile, err)
	}
	if r.Options.Quick {
		return nil, errQuick
	}

	versions, err := readPairs(dir, versionsFile)
	if err != nil {
		return nil, err
	}
	r.Machine.Modules = mergeVersions(r.Machine.Modules, versions)

	r.commits, err = readPairs(dir, commitsFile)
	if err != nil {
		return nil, err
	}

	for _, file := range []string{batchFile, cloudFile} {
		if err := r.addRows(dir, file); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}

	for file, formats := range lineFormats {
		text, err := readOptional(dir, file)
		if err == nil {
			r.texts[file], err = parseText(text, formats)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}

	for _, file := range tableFiles {
		if r.tables[file], err = readOptional(dir, file); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// addRows appends the rows of a further report of bench, if the file exists.
func (r *results) addRows(dir fs.FS, file string) error {
	text, err := readOptional(dir, file)
	if err != nil || text == "" {
		return err
	}
	var report results
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		return err
	}
	if report.Options.Quick {
		return errQuick
	}

	r.Rows, r.machines[file] = append(r.Rows, report.Rows...), report.Machine
	return nil
}

// readOptional returns the text of a file, or "" if the file does not exist.
func readOptional(dir fs.FS, file string) (string, error) {
	data, err := fs.ReadFile(dir, file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(data), err
}

// readPairs reads an optional file whose lines are a name, a blank and a value.
func readPairs(dir fs.FS, file string) (map[string]string, error) {
	text, err := readOptional(dir, file)
	pairs := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		pairs[name] = value
	}
	return pairs, err
}

// parseText extracts the figures of all lines. A line of no known form is an error: otherwise a
// change in a program's output would silently turn its figures into missing ones.
func parseText(text string, formats []string) (textFigures, error) {
	var patterns []*regexp.Regexp
	for _, format := range formats {
		patterns = append(patterns, regexp.MustCompile(format))
	}

	all := textFigures{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		i := slices.IndexFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(line) })
		if i < 0 {
			return nil, fmt.Errorf("the line %q has no known form", line)
		}

		var key []string
		figures := map[string]float64{}
		names := patterns[i].SubexpNames()[1:]
		for group, word := range patterns[i].FindStringSubmatch(line)[1:] {
			if names[group] == "" {
				key = append(key, word)
				continue
			}
			v, err := strconv.ParseFloat(word, 64)
			if err != nil {
				return nil, err
			}
			figures[names[group]] = v
		}
		all[strings.Join(key, " ")] = figures
	}
	return all, nil
}

// describe returns bench's description of a row, or its name if the row is missing.
func (r *results) describe(row string) string {
	if i := slices.IndexFunc(r.Rows, func(b benchRow) bool { return b.Name == row }); i >= 0 {
		return r.Rows[i].What
	}
	return row
}

// rowFigure returns the median of one side, in the first line of a row whose description begins with
// prefix. A row or a side may be missing from a run. A line cannot, so an unknown prefix is an error.
func (r *results) rowFigure(row, prefix, side string) (quantity, error) {
	i := slices.IndexFunc(r.Rows, func(b benchRow) bool { return b.Name == row })
	if i < 0 {
		return quantity{missing: notMeasured}, nil
	}

	lines := r.Rows[i].Lines
	j := slices.IndexFunc(lines, func(l benchLine) bool { return strings.HasPrefix(l.What, prefix) })
	if j < 0 {
		return quantity{}, fmt.Errorf("no line of the row %s begins with %q", row, prefix)
	}

	if v, ok := lines[j].Medians[side]; ok {
		return quantity{value: v, unit: lines[j].Unit, rounds: lines[j].Trials[side]}, nil
	}
	if slices.ContainsFunc(r.Rows[i].Errors, func(e string) bool { return strings.HasPrefix(e, side+":") }) {
		return quantity{missing: trialFailed}, nil
	}
	return quantity{missing: notMeasured}, nil
}

// textFigure returns a figure of a file of text. As in rowFigure, only the line may be missing.
func (r *results) textFigure(file, key, name, unit string) (quantity, error) {
	if lineFormats[file] == nil {
		return quantity{}, fmt.Errorf("a measurement has no file %s", file)
	}
	figures, ok := r.texts[file][key]
	if !ok {
		return quantity{missing: notMeasured}, nil
	}

	v, ok := figures[name]
	if !ok {
		return quantity{}, fmt.Errorf("the line %q of %s has no figure %q", key, file, name)
	}
	return quantity{value: v, unit: unit}, nil
}
