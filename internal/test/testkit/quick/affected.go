package main

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
)

// A pkg is a package of the module. Packages are named by their folders, relative to the module's root.
type pkg struct {
	imports     []string // of the package itself
	testImports []string
	testText    string // the source of its tests
}

// treeTests is the package whose tests read the whole tree.
const treeTests = "internal/test/deps"

// affected returns the packages whose tests the changed files can affect. The direct ones have a
// changed file, or tests that name one. The others import a direct one; the nearest come first.
func affected(packages map[string]pkg, changed []string) (direct, importers []string) {
	// reach is the number of imports between a package's code and a changed file. A package is
	// missing if only its tests are affected, for those affect no importer.
	reach := map[string]int{}
	direct = []string{treeTests}

	for _, file := range changed {
		owner, isCode := ownerOf(packages, file)
		if owner != "" {
			direct = append(direct, owner)
		}
		if isCode {
			reach[owner] = 0
		}
		if !strings.HasSuffix(file, ".go") {
			direct = append(direct, readersOf(packages, file)...)
		}
	}
	slices.Sort(direct)
	direct = slices.Compact(direct)

	distance := map[string]int{} // the same for the package together with its tests
	for step, grown := 1, true; grown; step++ {
		grown = false
		isPrevious := func(name string) bool { d, ok := reach[name]; return ok && d == step-1 }
		for name, p := range packages {
			if _, known := reach[name]; !known && slices.ContainsFunc(p.imports, isPrevious) {
				reach[name], grown = step, true
			}
			if distance[name] == 0 && slices.ContainsFunc(slices.Concat(p.imports, p.testImports), isPrevious) {
				distance[name] = step
			}
		}
	}

	// Any package may use another version of a module now.
	if slices.Contains(changed, "go.mod") {
		for name := range packages {
			distance[name] = cmp.Or(distance[name], len(packages))
		}
	}

	for _, name := range direct {
		delete(distance, name)
	}
	return direct, slices.SortedFunc(maps.Keys(distance), func(a, b string) int {
		return cmp.Or(cmp.Compare(distance[a], distance[b]), cmp.Compare(a, b))
	})
}

// ownerOf returns the nearest package above a file, and reports whether the file may be compiled or
// embedded into that package. The root owns only its own source and test data.
func ownerOf(packages map[string]pkg, file string) (owner string, isCode bool) {
	isTestData := strings.Contains("/"+file, "/testdata/")
	isCode = !isTestData && !strings.HasSuffix(file, "_test.go")

	for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
		if _, ok := packages[dir]; ok {
			return dir, isCode
		}
	}
	if strings.HasPrefix(file, "testdata/") || path.Dir(file) == "." && strings.HasSuffix(file, ".go") {
		return ".", isCode
	}
	return "", false
}

// readersOf returns the packages whose tests have a string that ends with the file's path, as those
// that check a page do.
func readersOf(packages map[string]pkg, file string) (readers []string) {
	for name, p := range packages {
		if strings.Contains(p.testText, file+`"`) {
			readers = append(readers, name)
		}
	}
	return readers
}
