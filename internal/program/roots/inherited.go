package roots

// This file finds the functions of the entries in inherit, and has package duties mark their statements.

import (
	"fmt"
	"go/ast"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/program/duties"
)

// A function says where a declaration is, in the terms of package duties.
type function struct {
	path       string
	number     int
	storedName string
	declared   *duties.Package
	syntax     *ast.FuncDecl
}

// inheritedFunctions returns the functions that the entries name. Mark reports the entries that are malformed.
func (n Names) inheritedFunctions() (names []string) {
	for _, text := range n.Inherit {
		if entry, err := duties.Parse(text); err == nil {
			names = append(names, entry.Function)
		}
	}
	return names
}

// markInherited adds the marks of some entries to the files, which have those of the roots already. The stored name of
// a literal may depend on the latter, and must not depend on the former.
func (x *index) markInherited(files map[string][]byte, entries []string) (faults []error) {
	requests, packages := map[string][]duties.Request{}, map[string]*duties.Package{}
	for _, text := range entries {
		entry, err := duties.Parse(text)
		if err != nil {
			faults = append(faults, fmt.Errorf("inherit: %w", err))
			continue
		}
		d, err := find(entry.Function, x.returns)
		if err != nil {
			faults = append(faults, fmt.Errorf("inherit: %s: %w", entry, err))
			continue
		}

		f := x.functions[d]
		requests[f.path] = append(requests[f.path], duties.Request{Entry: entry, Declaration: f.number, StoredName: f.storedName})
		packages[f.path] = f.declared
	}

	for _, path := range slices.Sorted(maps.Keys(requests)) {
		file := duties.File{Path: path, Text: files[path], Package: *packages[path]}
		if file.Text == nil {
			file.Text = x.files[path].text
		}

		var err error
		files[path], err = duties.Mark(file, requests[path])
		if err != nil {
			faults = append(faults, err)
		}
	}
	return faults
}
