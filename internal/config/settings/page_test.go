package settings

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the tables of docs/reference/configuration.md")

const (
	repository = "../../.."
	pageFile   = repository + "/docs/reference/configuration.md"
)

func readPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(pageFile)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// TestReference: the page has the table of each group between its marks.
func TestReference(t *testing.T) {
	page := readPage(t)
	want := page
	for _, g := range Groups {
		begin, end := "<!-- settings: "+g.Name+" -->\n", "<!-- end of settings -->"
		before, rest, hasBegin := strings.Cut(want, begin)
		_, after, hasEnd := strings.Cut(rest, end)
		if !hasBegin || !hasEnd {
			t.Fatalf("the page needs %q and %q", begin, end)
		}
		want = before + begin + markdownTable(g) + "\n" + end + after
	}

	if *rewrite {
		if err := os.WriteFile(pageFile, []byte(want), 0o644); err != nil { //nolint:gosec // a page
			t.Fatal(err)
		}
	} else if page != want {
		t.Error("docs/reference/configuration.md is not up to date: run make pages")
	}
}

// markdownTable returns the table of a group, with links that are relative to the page.
func markdownTable(g Group) string {
	var b strings.Builder
	b.WriteString("| Setting | Meaning |\n|---|---|\n")
	for _, s := range g.Settings {
		var names []string
		for _, n := range []struct{ prefix, name string }{{"", s.Key}, {"", s.Variable}, {"--", s.Flag}, {"Config.", s.Field}} {
			if n.name != "" {
				names = append(names, "`"+n.prefix+n.name+"`")
			}
		}
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names, "<br>"), describe(s))
	}
	return strings.NewReplacer("](docs/reference/", "](", "](docs/", "](../").Replace(b.String())
}

// describe returns all that the table says about a setting, as sentences.
func describe(s *Setting) string {
	first := len(s.Help) - len(strings.TrimPrefix(s.Help, "[")) // the help may begin with a link
	sentences := []string{s.Help[:first] + strings.ToUpper(s.Help[first:first+1]) + s.Help[first+1:] + "."}
	if s.Notes != "" {
		sentences = append(sentences, s.Notes)
	}
	if s.Default != "" {
		sentences = append(sentences, "Default: "+s.Default+".")
	}
	return strings.Join(sentences, " ")
}

// TestReference_Examples: each distgear.yaml in the page is valid.
func TestReference_Examples(t *testing.T) {
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(readPage(t), -1)
	if len(examples) == 0 {
		t.Fatal("the page has no examples")
	}
	for _, example := range examples {
		var s Settings
		if err := s.Fill(write(t, example[1])); err != nil || len(s.Warnings) > 0 {
			t.Errorf("%q: %v, %q", example[1], err, s.Warnings)
		}
	}
}

// internalVariable matches the variables that users neither set nor read. DistGear's processes pass them to each other,
// or they belong to its own tests.
var internalVariable = regexp.MustCompile(`^DISTGEAR_(WOVEN_.*|DEMO_.*|TRIAL|TIMED)$`)

// TestReference_HasEveryVariable: the page names each variable that the product's code mentions outside comments.
func TestReference_HasEveryVariable(t *testing.T) {
	variable, comment := regexp.MustCompile(`\bDISTGEAR_[A-Z_]+`), regexp.MustCompile(`(?m)(^|\s)//.*$`)
	documented := variable.FindAllString(readPage(t), -1)
	notProduct := []string{"bench", "examples", "internal/test", "internal/ops/release"}

	found := 0
	tree := os.DirFS(repository)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if base := entry.Name(); entry.IsDir() && name != "." && (base[0] == '.' || base == "testdata" || base == "node_modules" || slices.Contains(notProduct, name)) {
			return fs.SkipDir
		}
		if entry.IsDir() || path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return nil
		}

		source, err := fs.ReadFile(tree, name)
		if err != nil || !strings.Contains(string(source), envPrefix) {
			return err
		}
		for _, v := range variable.FindAllString(comment.ReplaceAllString(string(source), ""), -1) {
			if found++; !internalVariable.MatchString(v) && !slices.Contains(documented, v) {
				t.Errorf("%s uses %s, which docs/reference/configuration.md lacks: add it to Groups", name, v)
			}
		}
		return nil
	})
	if err != nil || found < 100 {
		t.Errorf("found only %d uses of variables, %v", found, err)
	}
}
