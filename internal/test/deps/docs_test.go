package deps

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	pageComment = regexp.MustCompile(`(?s)<!--.*?-->`)

	// testName matches a test that a page names: TestX, or TestX/sub.
	testName = regexp.MustCompile(`\b((?:Test|Fuzz|Example)[A-Z_]\w*)(/[\w/-]+)?`)
)

// promisesHeading returns the section of a reference page whose list items and table rows are promises.
func promisesHeading(page string) string {
	if page == "docs/reference/guarantees.md" {
		return "Later releases"
	}
	return "Guarantees"
}

// TestGuarantees: each promise in the reference has a comment that names the tests that hold it, and those tests exist.
func TestGuarantees(t *testing.T) {
	tests := map[string]*file{}
	load(t).each(func(_ string, f *file) {
		if !f.test {
			return
		}
		for _, m := range regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)[A-Za-z0-9_]*)\(`).FindAllSubmatch(f.src, -1) {
			tests[string(m[1])] = f
		}
	})

	found := 0
	for _, path := range pagesBelow(t, "docs/reference") {
		page := readText(t, path)
		for _, n := range testName.FindAllStringSubmatch(strings.Join(pageComment.FindAllString(page, -1), ""), -1) {
			f := tests[n[1]]
			if f == nil {
				t.Errorf("%s: there is no test %s", path, n[1])
				continue
			}
			// The name of a sub-test is a string somewhere in the file of its test, with spaces where `go test` prints _.
			if sub := strings.TrimPrefix(n[2], "/"); sub != "" && !strings.Contains(strings.ReplaceAll(string(f.src), " ", "_"), strings.ReplaceAll(sub, " ", "_")) {
				t.Errorf("%s: %s has no sub-test %q (looked for in %s)", path, n[1], sub, f.path)
			}
		}

		for _, p := range promises(sections(page)[promisesHeading(path)]) {
			found++
			if !slices.ContainsFunc(pageComment.FindAllString(p, -1), testName.MatchString) {
				t.Errorf("%s: no comment names a test in: %s", path, p)
			}
		}
	}
	if found < 200 {
		t.Errorf("only %d promises were found: does the test still fit the pages?", found)
	}
}

// pagesBelow returns the paths of the pages in a directory of the repository, at any depth.
func pagesBelow(t *testing.T, dir string) []string {
	t.Helper()
	return slices.DeleteFunc(textFiles(t), func(path string) bool {
		return !strings.HasPrefix(path, dir+"/") || !strings.HasSuffix(path, ".md")
	})
}

// sections returns the text below each heading of the second level.
func sections(page string) map[string]string {
	all := map[string]string{}
	for _, s := range strings.Split("\n"+page, "\n## ")[1:] {
		heading, text, _ := strings.Cut(s, "\n")
		all[strings.TrimSpace(heading)] = text
	}
	return all
}

// promises are the list items (with the lines that continue them) and the table rows of a text, each on one line. A table's head is no promise.
func promises(text string) []string {
	var ps []string
	lines := strings.Split(text, "\n")
	open := false // the line before belongs to a list item
	for i, l := range lines {
		trimmed := strings.TrimSpace(l)
		rule := func(i int) bool {
			return i < len(lines) && strings.HasPrefix(lines[i], "|") && strings.Trim(lines[i], "|-: ") == ""
		}
		switch {
		case strings.HasPrefix(trimmed, "- "):
			ps, open = append(ps, trimmed), true
		case strings.HasPrefix(l, "|"):
			open = false
			if !rule(i) && !rule(i+1) {
				ps = append(ps, trimmed)
			}
		case open && trimmed != "" && strings.HasPrefix(l, " "):
			ps[len(ps)-1] += " " + trimmed
		default:
			open = false
		}
	}
	return ps
}

func TestPromises(t *testing.T) {
	got := promises("# Head\nWords.\n- one\n  goes on\n- two\n\n  not two\n| a | b |\n|---|:--|\n| three | `TestX` |\nend\n")
	if want := []string{"- one goes on", "- two", "| three | `TestX` |"}; !slices.Equal(got, want) {
		t.Errorf("promises = %q, want %q", got, want)
	}
}

// TestDependencies: each direct dependency is a row of docs/adr/dependencies.md, with its reason, and no row has outlived its dependency.
func TestDependencies(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "mod", "edit", "-json")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var mod struct {
		Require []struct {
			Path     string
			Indirect bool
		}
	}
	if err := json.Unmarshal(out, &mod); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "docs", "adr", "dependencies.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := map[string]string{}
	for _, m := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|(.*)$").FindAllStringSubmatch(string(text), -1) {
		rows[m[1]] = m[2]
	}
	required := map[string]bool{}
	for _, r := range mod.Require {
		required[r.Path] = true
		if !r.Indirect && len(strings.Fields(rows[r.Path])) < 4 {
			t.Errorf("docs/adr/dependencies.md does not say why we need %s", r.Path)
		}
	}
	for path := range rows {
		if !required[path] {
			t.Errorf("docs/adr/dependencies.md names %s, which go.mod does not require", path)
		}
	}
}

// excerpt matches the code of a page that has its place in front: <!-- examples/hello/main.go -->.
var excerpt = regexp.MustCompile("(?s)<!-- ([^ \n]+\\.go) -->\n```go\n(.*?)\n```")

// TestExcerpts: code that a page has from a program is in that program, line for line; … stands for what is left out.
func TestExcerpts(t *testing.T) {
	for _, page := range append(pagesBelow(t, "docs"), "README.md") {
		for _, m := range excerpt.FindAllStringSubmatch(readText(t, page), -1) {
			program, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(m[1])))
			if err != nil {
				t.Errorf("%s: %v", page, err)
				continue
			}
			for part := range strings.SplitSeq(unindented(m[2]), "\n…") {
				if !strings.Contains(unindented(string(program)), strings.TrimSpace(part)) {
					t.Errorf("%s has what %s has not:\n%s", page, m[1], part)
				}
			}
		}
	}
}

// exported matches what a page names of the API: `Plan`, `distgear.Plan`, `Run.Do`, `executor.Every`.
var exported = regexp.MustCompile("`(?:([a-z]+)\\.)?([A-Z][A-Za-z]+)(?:\\.([A-Z][A-Za-z]+))?(?:: true|\\([a-z]*\\))?`")

// TestConcepts: the names in docs/start/choosing.md and docs/reference/glossary.md are those of the API.
func TestConcepts(t *testing.T) {
	pages := readText(t, "docs/start/choosing.md") + readText(t, "docs/reference/glossary.md")
	api := readText(t, "api.txt")

	found := exported.FindAllStringSubmatch(pages, -1)
	if len(found) < 30 {
		t.Fatalf("only %d names were found: does the pattern still fit the page?", len(found))
	}
	for _, m := range found {
		pkg, name, member := m[1], m[2], m[3]
		if pkg == "" {
			pkg = "distgear"
		}
		want := `(?m)^pkg ` + pkg + `, ((func|type|const|var) ` + name + `\b|.* struct, ` + name + ` )`
		if member != "" {
			want = `(?m)^pkg ` + pkg + `, (func \(\w+ \*?` + name + `(\[[^)]*\])?\) ` + member + `\b|type ` + name + `\b.*, ` + member + `\b)`
		}
		if !regexp.MustCompile(want).MatchString(api) {
			t.Errorf("%s is not in the API", m[0])
		}
	}
}

// unindented is a text without the blanks at the beginning of its lines.
func unindented(text string) string {
	return regexp.MustCompile(`(?m)^[ \t]+`).ReplaceAllString(text, "")
}
