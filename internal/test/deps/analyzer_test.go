package deps

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

const analysisTools = "golang.org/x/tools"

// TestAnalyzerStaysOutOfTheLibrary: a program links the analyzer and its framework only by importing package analyzer,
// and a test by importing geartest.
func TestAnalyzerStaysOutOfTheLibrary(t *testing.T) {
	tr := load(t)

	var importers []string
	tr.each(func(pkg string, f *file) {
		if !f.test && slices.ContainsFunc(f.imports(), packageSet(analysisTools+"/...").contains) && !slices.Contains(importers, pkg) {
			importers = append(importers, pkg)
		}
	})
	if !slices.Contains(importers, "internal/program/determinism") {
		t.Fatalf("the analyzer does not import %s: does the test still fit the tree?", analysisTools)
	}

	// Only tests import geartest, so no chain of a program leads through it.
	tr = &tree{packages: maps.Clone(tr.packages)}
	maps.DeleteFunc(tr.packages, func(pkg string, _ []*file) bool { return packageSet("geartest/...").contains(pkg) })

	for pkg := range tr.packages {
		if !public(pkg) || pkg == "analyzer" {
			continue
		}
		for _, importer := range importers {
			if chain := tr.importChain(pkg, importer); chain != nil {
				t.Errorf("%s reaches %s: %s", pkg, analysisTools, strings.Join(chain, " → "))
			}
		}
	}
}
