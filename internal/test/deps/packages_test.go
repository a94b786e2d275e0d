package deps

import (
	"fmt"
	"go/doc"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestArchitectureLayers checks that the architecture page lists the layers in the order of the policy.
func TestArchitectureLayers(t *testing.T) {
	const page = "docs/internals/architecture.md"
	layerRow := regexp.MustCompile(`(?m)^\| \[(\w+)\]`)

	var got, want []string
	for _, row := range layerRow.FindAllStringSubmatch(sections(readText(t, page))["Layers"], -1) {
		got = append(got, row[1])
	}
	for _, l := range layers {
		want = append(want, l.name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s lists the layers %v, but the policy has %v", page, got, want)
	}
}

// TestPackagesPage compares the list of packages with their comments. With -rewrite, it writes the list.
func TestPackagesPage(t *testing.T) {
	const page = "docs/internals/packages.md"

	want := packagesPage(load(t))
	if *rewrite {
		if err := os.WriteFile(filepath.Join(root, page), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readText(t, page) != want {
		t.Errorf("%s is not up to date: run make pages", page)
	}
}

const packagesIntroduction = `# Packages

<!-- Generated from the package comments by "make pages". Do not edit. -->

This page lists the packages by [layer](architecture.md#layers), lowest first, with the first sentence of each comment. A *pure* package uses no clock, goroutines or I/O. Test suites, test helpers and examples are listed by name only.
`

func packagesPage(tr *tree) string {
	var page strings.Builder
	page.WriteString(packagesIntroduction)

	packages := slices.Sorted(maps.Keys(tr.packages))
	for _, l := range layers {
		fmt.Fprintf(&page, "\n## %s\n", l.name)

		var described, named []string
		for _, pkg := range packages {
			switch {
			case !l.packages.contains(pkg):
			case listedByName(pkg):
				named = append(named, packageLink(pkg))
			default:
				described = append(described, packageItem(pkg, tr.packages[pkg]))
			}
		}

		if len(described) > 0 {
			fmt.Fprintf(&page, "\n%s\n", strings.Join(described, "\n"))
		}
		if len(named) > 0 {
			fmt.Fprintf(&page, "\n%s\n", strings.Join(named, ",\n"))
		}
	}
	return page.String()
}

// listedByName reports whether the page gives a package no summary.
func listedByName(pkg string) bool {
	return strings.HasPrefix(pkg, "internal/test/") || strings.HasPrefix(pkg, "examples/")
}

// packageLink returns a link to a package's directory.
func packageLink(pkg string) string {
	name := pkg
	if pkg == "." {
		name = path.Base(module)
	}
	return fmt.Sprintf("[%s](%s)", name, path.Join("../..", pkg))
}

// synopsisSubject matches the words with which a package comment names its package.
var synopsisSubject = regexp.MustCompile(`^(?:(?:Package|Command) )?\w+ `)

// packageItem returns a list item with the first sentence of a package's comment, whose subject is a link.
func packageItem(pkg string, files []*file) string {
	item := "- " + packageLink(pkg)
	if isPure(pkg) {
		item += " (*pure*)"
	}

	for _, f := range files {
		if !f.test && f.ast.Doc != nil {
			synopsis := new(doc.Package).Synopsis(f.ast.Doc.Text())
			return item + " " + synopsisSubject.ReplaceAllString(synopsis, "")
		}
	}

	// TestPackageComments requires a comment of every package that has other files.
	return item + " contains only tests."
}
