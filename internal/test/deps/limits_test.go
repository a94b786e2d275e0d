package deps

import (
	"bytes"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// tableOfConstants matches a table whose last column is headed "Constant".
var tableOfConstants = regexp.MustCompile(`(?m)^\|.*\| Constant \|\n(?:\|.*\n)+`)

// TestLimits: in docs/reference/limits.md, each row of a table with the column "Constant" names the constant that has its value.
// A name stands for all constants of that name, which then agree, or for those of one package: `runs.maxKept`.
func TestLimits(t *testing.T) {
	constants := constantsOf(t, load(t))
	var rows []string
	for _, table := range tableOfConstants.FindAllString(readText(t, "docs/reference/limits.md"), -1) {
		rows = append(rows, promises(table)...)
	}
	if len(rows) < 100 {
		t.Errorf("only %d limits were found: does the test still fit the page?", len(rows))
	}
	for _, row := range rows {
		cells := strings.Split(strings.Trim(row, "|"), "|")
		if len(cells) != 3 && len(cells) != 4 {
			t.Errorf("a limit has a subject, a value, an optional consequence and a constant: %s", row)
			continue
		}
		want, ok := amount(strings.TrimSpace(cells[1]))
		if !ok {
			t.Errorf("the value of this limit cannot be read: %s", row)
			continue
		}
		name := strings.Trim(cells[len(cells)-1], " `")
		if len(constants[name]) == 0 {
			t.Errorf("there is no constant %q, or its value is no simple expression: %s", name, row)
		}
		for _, c := range constants[name] {
			if !want.is(c.value) {
				t.Errorf("%s is %d in %s: %s", name, c.value, c.path, row)
			}
		}
	}
}

// A limit is a number as the page has it. A constant has a time in ns, or in ms.
type limit struct {
	number float64
	isTime bool
}

func (l limit) is(value int64) bool {
	v := float64(value)
	return v == l.number || l.isTime && v*float64(time.Millisecond) == l.number
}

var (
	written = regexp.MustCompile(`^(\d+(?: \d{3})*(?:\.\d+)?)(?: ([a-zA-Z]+))?$`)
	units   = map[string]float64{"": 1, "bytes": 1, "MB": 1e6, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
	times   = map[string]time.Duration{"ms": time.Millisecond, "s": time.Second, "min": time.Minute, "h": time.Hour, "day": 24 * time.Hour, "days": 24 * time.Hour}
)

// amount reads a number with its unit, such as "10 000" or "1.5 s".
func amount(text string) (limit, bool) {
	m := written.FindStringSubmatch(text)
	if m == nil {
		return limit{}, false
	}
	n, err := strconv.ParseFloat(strings.ReplaceAll(m[1], " ", ""), 64)
	if err != nil {
		return limit{}, false
	}
	if d, ok := times[m[2]]; ok {
		return limit{n * float64(d), true}, true
	}
	unit, ok := units[m[2]]
	return limit{n * unit, false}, ok
}

type namedConstant struct {
	path  string // of its file
	value int64
}

// durations replaces what constants use of package time.
var durations = strings.NewReplacer("time.Millisecond", "1_000_000", "time.Second", "1_000_000_000", "time.Minute", "60_000_000_000", "time.Hour", "3_600_000_000_000")

// constantsOf returns the integer constants of the tree by name, and by package and name. Those that refer to other constants are left out.
func constantsOf(t *testing.T, tr *tree) map[string][]namedConstant {
	t.Helper()
	all := map[string][]namedConstant{}
	tr.each(func(pkg string, f *file) {
		if f.test || own(pkg) || !bytes.Contains(f.src, []byte("const")) {
			return
		}
		for _, d := range f.ast.Decls {
			group, ok := d.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST {
				continue
			}
			for _, spec := range group.Specs {
				c, ok := spec.(*ast.ValueSpec)
				if !ok || len(c.Names) != 1 || len(c.Values) != 1 {
					continue
				}
				text := f.src[tr.fset.Position(c.Values[0].Pos()).Offset:tr.fset.Position(c.Values[0].End()).Offset]
				result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, durations.Replace(string(text)))
				if err != nil || result.Value == nil {
					continue
				}
				if v, exact := constant.Int64Val(constant.ToInt(result.Value)); exact {
					n := namedConstant{f.path, v}
					name := c.Names[0].Name
					all[name] = append(all[name], n)
					all[f.ast.Name.Name+"."+name] = append(all[f.ast.Name.Name+"."+name], n)
				}
			}
		}
	})
	return all
}
