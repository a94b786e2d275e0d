package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

// A page is the state of one execution of a template.
type page struct {
	results  *results
	spread   bool           // each median is shown with its lowest and highest round
	needs    needs          // so far
	sections []sectionScore // so far; the last is the current one
	used     []string       // the rows and files whose origin the page has yet to state
}

// render executes a template, and returns its text and what it has looked up. It executes the template
// twice, because the summary of losses and the versions stand above the tables on which they depend.
func render(r *results, name, source string, spread bool) (string, needs, error) {
	var text strings.Builder
	previous := &page{results: r}
	for range 2 {
		p := &page{results: r, spread: spread, needs: needs{}}
		t, err := template.New(name).Funcs(template.FuncMap{
			"section": p.beginSection, "table": tableHead, "row": p.row, "rival": p.rival,
			"figure": p.figure, "printed": p.printedTable, "text": p.textFigure, "curve": p.curve,
			"list": list, "words": strings.Fields, "number": formatCount, "origins": p.origins,
			"losses": func() string { return summarizeLosses(previous.sections) }, "versions": previous.versions,
			"machineOf": func(file string) machine { return r.machines[file] }, "otherMachine": p.otherMachine,
			"realProgram": p.realProgram, "realSummary": p.realSummary, "survivalCost": p.survivalCost,
			"batchOnTwo": p.batchOnTwo, "batchOnMany": p.batchOnMany, "batchSpeedUp": p.batchSpeedUp,
		}).Parse(source)
		if err != nil {
			return "", nil, err
		}

		text.Reset()
		if err := t.Execute(&text, r); err != nil {
			return "", nil, err
		}
		previous = p
	}
	return text.String(), previous.needs, nil
}

func list(numbers ...int) []int { return numbers }

func formatCount(n int) string { return formatNumber(float64(n)) }

func tableHead() string { return "| what | DistGear | rival | ratio |\n|---|---|---|---|" }

func tableLine(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

func (p *page) beginSection(title string) (string, error) {
	if len(p.used) > 0 {
		return "", fmt.Errorf("the figures of %s need {{origins}} before the section %q", p.used[0], title)
	}
	p.sections = append(p.sections, sectionScore{title: title})
	return "## " + title, nil
}

// otherMachine describes the machine of a file's rows, if that is not the machine of the page.
func (p *page) otherMachine(file string) string {
	m, measured := p.results.machines[file]
	if !measured || m.String() == p.results.Machine.String() {
		return ""
	}
	return m.String()
}

// figure returns DistGear's figure in a line of a row.
func (p *page) figure(row, line string) (quantity, error) { return p.sideFigure(row, line, "distgear") }

// sideFigure returns a side's figure in a line of a row. See results.rowFigure.
func (p *page) sideFigure(row, line, side string) (quantity, error) {
	p.noteUse(row, side)
	q, err := p.results.rowFigure(row, line, side)
	if !p.spread {
		q.rounds = nil
	}
	return q, err
}

// textFigure returns a figure of a file of text. See results.textFigure.
func (p *page) textFigure(file, key, name, unit string) (quantity, error) {
	p.noteUse(file)
	return p.results.textFigure(file, key, name, unit)
}

// printedTable returns one of tableFiles.
func (p *page) printedTable(file string) (string, error) {
	if !slices.Contains(tableFiles, file) {
		return "", fmt.Errorf("a measurement has no table %s", file)
	}
	p.noteUse(file)
	return strings.TrimSpace(p.results.tables[file]), nil
}

// oneHub is the side of DistGear with a single hub, in the rows about three.
const oneHub = "one-hub"

// rivalNames has what the pages call each side, unless a row gives it another name.
var rivalNames = map[string]string{
	"nats": "NATS", "grpc": "gRPC", "etcd": "etcd", "redsync": "redsync", "go": "plain Go", "jetstream": "JetStream", oneHub: "one hub",
	"pond": "pond", "ants": "ants", "asynq": "asynq", "asynq-memory": "asynq without a disk", "river": "River",
	"dbos": "DBOS", "goworkflows": "go-workflows", "temporal": "Temporal", "dask": "Dask", "redis": "Redis",
}

// row returns the lines of a table for one workload, a line for each rival. A rival is a side of
// bench, or SIDE=NAME.
func (p *page) row(row, line, what string, rivals ...string) (string, error) {
	ours, err := p.figure(row, line)
	if err != nil {
		return "", err
	}
	if len(rivals) == 0 {
		return tableLine(what, ours.String(), "–", "–"), nil
	}

	var lines []string
	first, second := what, ours.String()
	for _, rival := range rivals {
		theirs, ratio, err := p.compareWith(rival, row, line, what, ours)
		if err != nil {
			return "", err
		}
		lines = append(lines, tableLine(first, second, theirs, ratio))
		first, second = "", ""
	}
	return strings.Join(lines, "\n"), nil
}

// rival is row with one rival and without DistGear's figure, for a workload whose figure stands on another page.
func (p *page) rival(row, line, what, rival string) (string, error) {
	ours, err := p.figure(row, line)
	if err != nil {
		return "", err
	}
	theirs, ratio, err := p.compareWith(rival, row, line, what, ours)
	return tableLine(what, theirs, ratio), err
}

// compareWith returns the cells of a table with a rival's figure, and with the ratio of ours to it.
func (p *page) compareWith(rival, row, line, what string, ours quantity) (cell, ratio string, err error) {
	side, name, _ := strings.Cut(rival, "=")
	if rivalNames[side] == "" {
		return "", "", fmt.Errorf("there is no side %q", side)
	}
	name = cmp.Or(name, rivalNames[side])
	theirs, err := p.sideFigure(row, line, side)
	if err != nil {
		return "", "", err
	}

	// The figure of one hub is in another table, and a figure stands only once.
	cell = name
	if side != oneHub || theirs.missing != "" {
		cell += ": " + theirs.String()
	}

	if ours.missing != "" || theirs.missing != "" {
		return cell, "–", nil
	}
	ratio, err = p.ratio(what, name, ours.value/theirs.value, ours.unit)
	return cell, ratio, err
}

// curve returns the lines of a table for one curve of the command growth, at the sizes from 10^first
// to 10^last.
func (p *page) curve(name string, first, last int, what string) (string, error) {
	var lines []string
	for power := first; power <= last; power++ {
		size := int(math.Pow10(power))
		cells := []string{what, formatCount(size)}
		for _, column := range [][2]string{{"rate", "1/s"}, {"cpu", "µs"}, {"wait", "ms"}, {"sync", "ms"}, {"memory", "MiB"}} {
			q, err := p.textFigure(growthFile, name+" "+strconv.Itoa(size), column[0], column[1])
			if err != nil {
				return "", err
			}
			cells = append(cells, q.String())
		}
		lines, what = append(lines, tableLine(cells...)), ""
	}
	return strings.Join(lines, "\n"), nil
}

// versions lists the versions of NATS and of the rivals that the page shows.
func (p *page) versions() string {
	shown := map[string]bool{}
	for _, sides := range p.needs {
		for _, side := range sides {
			shown[side] = true
		}
	}

	var all []string
	for _, m := range []struct {
		name, module string
		shown        bool
	}{
		{"nats-server", "github.com/nats-io/nats-server/v2", true},
		{"nats.go", "github.com/nats-io/nats.go", true},
		{"gRPC", "google.golang.org/grpc", shown["grpc"]},
		{"etcd", "go.etcd.io/etcd/server/v3", shown["etcd"]},
		{"redsync", "github.com/go-redsync/redsync/v4", shown["redsync"]},
		{"pond", "github.com/alitto/pond/v2", shown["pond"]},
		{"ants", "github.com/panjf2000/ants/v2", shown["ants"]},
		{"asynq", "github.com/hibiken/asynq", shown["asynq"] || shown["asynq-memory"]},
		{"River", "github.com/riverqueue/river", shown["river"]},
		{"DBOS", "github.com/dbos-inc/dbos-transact-golang", shown["dbos"]},
		{"go-workflows", "github.com/cschleiden/go-workflows", shown["goworkflows"]},
		{"Temporal's server", "go.temporal.io/server", shown["temporal"]},
		{"Redis", "redis-server", true},
		{"PostgreSQL", "PostgreSQL", true},
	} {
		if version := p.results.Machine.Modules[m.module]; m.shown && version != "" {
			all = append(all, m.name+" "+strings.TrimPrefix(version, "v"))
		}
	}
	return strings.Join(all, ", ")
}
