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

This page lists the packages by [layer](architecture.md#layers), lowest first, each with the first sentence of its comment. A *pure* package uses no clock, goroutines or I/O.
`

func packagesPage(tr *tree) string {
	var page strings.Builder
	page.WriteString(packagesIntroduction)

	packages := slices.Sorted(maps.Keys(tr.packages))
	for _, l := range layers {
		fmt.Fprintf(&page, "\n## %s\n\n| package | summary |\n|---|---|\n", l.name)
		for _, pkg := range packages {
			if l.packages.contains(pkg) {
				fmt.Fprintf(&page, "| %s | %s |\n", packageLabel(pkg), synopsis(tr.packages[pkg]))
			}
		}
	}
	return page.String()
}

// packageLabel returns a link to a package's directory, with a mark if the package is pure.
func packageLabel(pkg string) string {
	name := pkg
	if pkg == "." {
		name = path.Base(module)
	}

	label := fmt.Sprintf("[%s](%s)", name, path.Join("../..", pkg))
	if isPure(pkg) {
		label += " (*pure*)"
	}
	return label
}

// synopsis returns the first sentence of a package's comment, escaped for a table cell.
func synopsis(files []*file) string {
	for _, f := range files {
		if !f.test && f.ast.Doc != nil {
			return strings.ReplaceAll(new(doc.Package).Synopsis(f.ast.Doc.Text()), "|", `\|`)
		}
	}

	// TestPackageComments requires a comment of every package that has other files.
	return "Contains only tests."
}
