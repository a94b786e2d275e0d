package main

import (
	"cmp"
	"embed"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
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
	for _, name := range []string{"performance", "growth", "speeds"} {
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
		"docs/reference/growth.md":      texts["growth"],
		"README.md":           before + speedsBegin + texts["speeds"] + speedsEnd + after,
	}, nil
}

// A page is the state of one execution of a template.
type page struct {
	results *results
	section string   // the title of the current section
	slower  []string // the lines of the table of where DistGear is slower
}

// render executes a template twice, because the list of where DistGear is slower stands above the
// tables from which it is computed.
func render(r *results, name, source string) (string, error) {
	var text strings.Builder
	var slower []string
	for range 2 {
		p := &page{results: r}
		t, err := template.New(name).Funcs(template.FuncMap{
			"section": p.beginSection, "table": tableHead, "row": p.row, "rowByQuotient": p.rowByQuotient,
			"figure": p.figure, "text": r.textFigure, "curve": p.curve, "list": list, "number": formatCount,
			"slower": func() string { return strings.Join(slower, "\n") },
			"rounds": p.rounds, "versions": p.versions, "realPrograms": p.realPrograms, "survivalCost": p.survivalCost,
		}).Parse(source)
		if err != nil {
			return "", err
		}

		text.Reset()
		if err := t.Execute(&text, r); err != nil {
			return "", err
		}
		slower = p.slower
	}
	return text.String(), nil
}

func list(numbers ...int) []int { return numbers }

func formatCount(n int) string { return formatNumber(float64(n)) }

func tableHead() string { return "| what | DistGear | rival | ratio |\n|---|---|---|---|" }

func tableLine(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

func (p *page) beginSection(title string) string {
	p.section = title
	return "## " + title
}

// figure returns DistGear's figure in a line of a row. See results.rowFigure.
func (p *page) figure(row, line string) (quantity, error) {
	return p.results.rowFigure(row, line, "distgear")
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

// ratio returns the last cell of a line, and notes the line if DistGear's figure is the worse one.
func (p *page) ratio(what, rival string, quotient float64, unit string) (string, error) {
	c, err := compare(quotient, unit)
	if c.worse {
		anchor := strings.NewReplacer(" ", "-", ",", "").Replace(strings.ToLower(p.section))
		p.slower = append(p.slower, tableLine("["+p.section+"](#"+anchor+")", what, rival, c.text))
	}
	return c.text, err
}

// curve returns the lines of a table for one curve of the command growth, at the sizes from 10^first
// to 10^last.
func (p *page) curve(name string, first, last int, what string) (string, error) {
	var lines []string
	for power := first; power <= last; power++ {
		size := int(math.Pow10(power))
		cells := []string{what, formatCount(size)}
		for _, column := range [][2]string{{"rate", "1/s"}, {"cpu", "µs"}, {"wait", "ms"}, {"sync", "ms"}, {"memory", "MiB"}} {
			q, err := p.results.textFigure(growthFile, name+" "+strconv.Itoa(size), column[0], column[1])
			if err != nil {
				return "", err
			}
			cells = append(cells, q.String())
		}
		lines, what = append(lines, tableLine(cells...)), ""
	}
	return strings.Join(lines, "\n"), nil
}

// rounds says how often each figure was measured. bench runs some long rows only once.
func (p *page) rounds() string {
	n := p.results.Options.N
	if n == 1 {
		return "Each workload ran once on each side, so a figure can be off by a third or more, and a ratio near 1 decides nothing." + p.furtherRounds()
	}

	var once []string
	for _, row := range p.results.Rows {
		if len(row.Lines[0].Trials["distgear"]) == 1 {
			once = append(once, "`"+row.Name+"`")
		}
	}
	text := fmt.Sprintf("Each figure is the median of %d rounds, in which the sides take turns.", n)
	if len(once) > 0 {
		text += " These rows of `bench` ran once: " + strings.Join(once, ", ") + "."
	}
	return text
}

// furtherRounds names the groups of rows that were measured again, with more rounds than the others.
func (p *page) furtherRounds() string {
	var groups []string
	rounds := 1
	for _, row := range p.results.Rows {
		group, _, _ := strings.Cut(row.Name, "-")
		if group == "survival" {
			continue // its section states its rounds
		}
		if n := len(row.Lines[0].Trials["distgear"]); n > 1 && !slices.Contains(groups, group) {
			groups, rounds = append(groups, group), n
		}
	}
	if len(groups) == 0 {
		return ""
	}

	text := fmt.Sprintf(" The exceptions are medians of %d rounds, from `bench -run '^(%s)-' -n %[1]d`.", rounds, strings.Join(groups, "|"))
	for _, row := range p.results.Rows {
		group, rest, _ := strings.Cut(row.Name, "-")
		if slices.Contains(groups, group) && rest != "summary" && len(row.Lines[0].Trials["distgear"]) == 1 {
			text += " The row `" + row.Name + "` ran once."
		}
	}
	return text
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
