package main

import (
	"cmp"
	"embed"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"
)

//go:embed templates
var templates embed.FS

// The lines of README.md between which the table of speeds stands.
const (
	speedsBegin = "<!-- speeds: written by make figures -->\n"
	speedsEnd   = "<!-- end of speeds -->"
)

// renderPages returns the new text of each page, by its path from the root of the repository.
func renderPages(from, root string) (map[string]string, error) {
	r, err := readResults(os.DirFS(from))
	if err != nil {
		return nil, err
	}

	texts := map[string]string{}
	for _, name := range []string{"performance", "speeds"} {
		source, err := templates.ReadFile("templates/" + name + ".tmpl")
		if err == nil {
			texts[name], err = render(r, name, string(source))
		}
		if err != nil {
			return nil, err
		}
	}

	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		return nil, err
	}
	before, rest, _ := strings.Cut(string(readme), speedsBegin)
	_, after, found := strings.Cut(rest, speedsEnd)
	if !found {
		return nil, fmt.Errorf("README.md lacks the lines %q and %q", speedsBegin, speedsEnd)
	}

	return map[string]string{
		"docs/reference/performance.md": texts["performance"],
		"README.md":                     before + speedsBegin + texts["speeds"] + speedsEnd + after,
	}, nil
}

// A page is the state of one execution of a template.
type page struct {
	results  *results
	sections []sectionScore // so far; the last is the current one
	used     []string       // the rows and files whose origin the page has yet to state
}

// render executes a template twice, because the summary of where DistGear is slower stands above
// the tables from which it is computed.
func render(r *results, name, source string) (string, error) {
	var text strings.Builder
	var losses string
	for range 2 {
		p := &page{results: r}
		t, err := template.New(name).Funcs(template.FuncMap{
			"section": p.beginSection, "table": tableHead, "row": p.row, "rowByQuotient": p.rowByQuotient,
			"figure": p.figure, "printed": p.printedTable, "text": p.textFigure, "curve": p.curve, "list": list, "number": formatCount,
			"losses": func() string { return losses }, "origins": p.origins, "versions": p.versions,
			"realPrograms": p.realPrograms, "realSummary": p.realSummary, "survivalCost": p.survivalCost,
			"batchOnTwo": p.batchOnTwo, "batchOnMany": p.batchOnMany, "batchMachine": func() string { return r.batchMachine },
		}).Parse(source)
		if err != nil {
			return "", err
		}

		text.Reset()
		if err := t.Execute(&text, r); err != nil {
			return "", err
		}
		losses = summarizeLosses(p.sections)
	}
	return text.String(), nil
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

// figure returns DistGear's figure in a line of a row. See results.rowFigure.
func (p *page) figure(row, line string) (quantity, error) {
	p.noteUse(row)
	return p.results.rowFigure(row, line, "distgear")
}

// textFigure returns a figure of a file of text. See results.textFigure.
func (p *page) textFigure(file, key, name, unit string) (quantity, error) {
	p.noteUse(file)
	return p.results.textFigure(file, key, name, unit)
}

// printedTable returns one of tableFiles.
func (p *page) printedTable(file string) (string, error) {
	table, ok := p.results.tables[file]
	if !ok {
		return "", fmt.Errorf("a measurement has no table %s", file)
	}
	p.noteUse(file)
	return strings.TrimSpace(table), nil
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
		side, name, _ := strings.Cut(rival, "=")
		if rivalNames[side] == "" {
			return "", fmt.Errorf("there is no side %q", side)
		}
		name = cmp.Or(name, rivalNames[side])
		theirs, err := p.results.rowFigure(row, line, side)
		if err != nil {
			return "", err
		}

		ratio := "–"
		if ours.missing == "" && theirs.missing == "" {
			if ratio, err = p.ratio(what, name, ours.value/theirs.value, ours.unit); err != nil {
				return "", err
			}
		}

		// The figure of one hub is in another table of the page, and a figure stands only once.
		if side != oneHub || theirs.missing != "" {
			name += ": " + theirs.String()
		}
		lines = append(lines, tableLine(first, second, name, ratio))
		first, second = "", ""
	}
	return strings.Join(lines, "\n"), nil
}

// rowByQuotient is row for a trial that measures its rival itself, and reports only the quotient.
func (p *page) rowByQuotient(row, line, what, quotientLine, rival string) (string, error) {
	ours, err := p.figure(row, line)
	if err != nil || ours.missing != "" {
		return tableLine(what, ours.String(), rival, "–"), err
	}
	quotient, err := p.figure(row, quotientLine)
	if err != nil {
		return "", err
	}

	ratio, err := p.ratio(what, rival, quotient.value, ours.unit)
	return tableLine(what, ours.String(), rival, ratio), err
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

// versions lists the versions of NATS and of the rivals.
func (p *page) versions() string {
	var all []string
	for _, m := range []struct{ name, module string }{
		{"nats-server", "github.com/nats-io/nats-server/v2"},
		{"nats.go", "github.com/nats-io/nats.go"},
		{"gRPC", "google.golang.org/grpc"},
		{"etcd", "go.etcd.io/etcd/server/v3"},
		{"redsync", "github.com/go-redsync/redsync/v4"},
		{"pond", "github.com/alitto/pond/v2"},
		{"ants", "github.com/panjf2000/ants/v2"},
		{"asynq", "github.com/hibiken/asynq"},
		{"River", "github.com/riverqueue/river"},
		{"DBOS", "github.com/dbos-inc/dbos-transact-golang"},
		{"go-workflows", "github.com/cschleiden/go-workflows"},
		{"Temporal's server", "go.temporal.io/server"},
		{"Redis", "redis-server"},
		{"PostgreSQL", "PostgreSQL"},
	} {
		if version := p.results.Machine.Modules[m.module]; version != "" {
			all = append(all, m.name+" "+strings.TrimPrefix(version, "v"))
		}
	}
	return strings.Join(all, ", ")
}
