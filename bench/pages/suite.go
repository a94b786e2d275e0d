package main

import (
	"cmp"
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

//go:embed templates
var templates embed.FS

// A suite is a set of pages that are measured together, and share their results and machine.
type suite struct {
	dir    string // of its raw outputs, within the directory of all results
	rounds int    // by default
	parts  []part
}

// A part is a generated page, or a generated passage of a page that is otherwise written by hand.
type part struct {
	template string // its name in templates/, without the extension
	page     string // by its path from the root of the repository
	passage  bool   // the text stands between two comments that name the template
}

// figuresSuite returns what "make figures" measures.
func figuresSuite() suite {
	return suite{dir: ".", rounds: 5, parts: []part{
		{template: "performance", page: "docs/reference/performance.md"},
		{template: "speeds", page: "README.md", passage: true},
		{template: "speed-up", page: "README.md", passage: true},
	}}
}

// seriesSuite returns what "make series" measures.
func seriesSuite() suite {
	return suite{dir: "series", rounds: 1, parts: []part{{template: "series", page: "bench/series.md"}}}
}

// needs holds what templates look up: each row of bench with its sides, and each file of text, which
// has no sides.
type needs map[string][]string

func (n needs) add(name string, sides ...string) {
	n[name] = slices.Compact(slices.Sorted(slices.Values(append(n[name], sides...))))
}

// needs returns what the suite's templates look up. It executes them without any results, so a
// function of the templates must look up all its figures even if some are missing.
func (s suite) needs() (needs, error) {
	all := needs{}
	for _, part := range s.parts {
		_, found, err := part.render(&results{})
		if err != nil {
			return nil, err
		}
		for name, sides := range found {
			all.add(name, sides...)
		}
	}
	return all, nil
}

// renderPages returns the new text of each page, by its path from the root of the repository.
func (s suite) renderPages(from, root string) (map[string]string, error) {
	r, err := readResults(os.DirFS(filepath.Join(from, s.dir)))
	if err != nil {
		return nil, err
	}

	pages := map[string]string{}
	for _, part := range s.parts {
		text, _, err := part.render(r)
		if err != nil {
			return nil, err
		}

		if part.passage {
			written, err := os.ReadFile(filepath.Join(root, part.page))
			if err != nil {
				return nil, err
			}
			if text, err = part.insert(cmp.Or(pages[part.page], string(written)), text); err != nil {
				return nil, err
			}
		}
		pages[part.page] = text
	}
	return pages, nil
}

func (p part) render(r *results) (string, needs, error) {
	source, err := templates.ReadFile("templates/" + p.template + ".tmpl")
	if err != nil {
		return "", nil, err
	}

	// Only the whole pages have space for the spread of each median.
	return render(r, p.template, string(source), !p.passage)
}

// insert returns a page in which text replaces the part's passage.
func (p part) insert(page, text string) (string, error) {
	begin, end := "<!-- "+p.template+": written by make figures -->", "<!-- end of "+p.template+" -->"
	before, rest, _ := strings.Cut(page, begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return "", fmt.Errorf("%s lacks the comments %s and %s", p.page, begin, end)
	}
	return before + begin + text + end + after, nil
}
