// Package roots finds in a program's source what its copies are to share, and adds the calls that tell the
// woven runtime. The calls stand on existing lines, so positions do not change.
//
//	files, err := roots.Mark(packages, roots.Names{Roots: []string{"main.main.srv"}})
//
// # Failures
//
// The error lists every name that matches nothing, with the nearest ones that exist.
package roots

import (
	"cmp"
	"errors"
	"fmt"
	"go/token"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/spelling"
)

// A Package is a package of the program, outside the standard library, as `go list` describes it.
type Package struct {
	ImportPath, Name, Dir string
	GoFiles, Imports      []string
}

// Names are the user's. Each begins with the name of a package, or with the end of its import path.
type Names struct {
	Roots    []string
	Fields   []string // those that are listed as own or shared
	Settings []string // fields and variables

	Hidden, Statistics []string // fields, types and roots
	Join               string   // a function, "after" and a function, or a file and a line; empty means none
	Inherit            []string // entries, as package duties reads them
}

// joinsAfter returns the function at whose return the copy joins, or "".
func (n Names) joinsAfter() string {
	if words := strings.Fields(n.Join); len(words) == 2 && words[0] == "after" {
		return words[1]
	}
	return ""
}

// An insertion is text for a position.
type insertion struct {
	at   token.Pos
	text string
}

// Mark returns the files that have to be replaced, by their paths.
func Mark(packages []Package, names Names) (map[string][]byte, error) {
	x, err := readIndex(packages, names)
	if err != nil {
		return nil, err
	}

	var faults []error
	var insertions []insertion
	marked := map[*declaration]bool{}
	mark := func(key, name string, among []*declaration) {
		switch d, err := find(name, among); {
		case err != nil:
			faults = append(faults, fmt.Errorf("%s: %w", key, err))
		case d.mark == nil:
		case marked[d]:
			faults = append(faults, fmt.Errorf("%s: %s is there twice", key, name))
		default:
			marked[d], insertions = true, append(insertions, d.mark(name)...)
		}
	}
	markFields := func(key string, fields []string) {
		for _, name := range fields {
			if !names.isPathFromRoot(name) {
				mark(key, name, x.fields)
			}
		}
	}

	// The join is deferred first, and so follows the deferred call that notes the function's result as a root.
	after := names.joinsAfter()
	if after != "" {
		mark("join", after, x.returns)
		faults = append(faults, x.refuseLateAssignments(after, names.Roots)...)
	}
	for _, name := range names.Roots {
		mark("roots", name, x.roots)
	}
	if names.Join != "" && after == "" {
		mark("join", names.Join, x.moments)
	}
	markFields("own or shared", names.Fields)
	markFields("settings", names.Settings)
	faults = append(faults, x.checkParts("hidden", names.Hidden, names)...)
	faults = append(faults, x.checkParts("statistics", names.Statistics, names)...)

	files := x.insert(append(insertions, x.markOffers(names)...))
	if faults = append(faults, x.markInherited(files, names.Inherit)...); len(faults) > 0 {
		return nil, errors.Join(faults...)
	}
	return files, nil
}

// find returns the first declaration with a name. Later ones in the same package lie in inner scopes.
func find(name string, among []*declaration) (found *declaration, err error) {
	for _, d := range among {
		switch {
		case name != d.short && !strings.HasSuffix("/"+d.long, "/"+name):
		case found == nil:
			found = d
		case found.long != d.long:
			return nil, fmt.Errorf("%s may mean %s or %s; write one of these", name, found.long, d.long)
		}
	}

	if found == nil {
		return nil, fmt.Errorf("%.200q matches nothing in the program%s", name, nearest(name, among))
	}
	return found, nil
}

// nearest returns the end of a message with up to three names.
func nearest(name string, among []*declaration) string {
	distances := map[string]int{}
	var names []string
	for _, d := range among {
		if _, known := distances[d.short]; known {
			continue
		}
		names, distances[d.short] = append(names, d.short), spelling.Distance(name, d.short)

		// A name often lacks its function or its package.
		if strings.HasSuffix(d.short, "."+name[strings.LastIndex(name, ".")+1:]) {
			distances[d.short] = 0
		}
	}
	if len(names) == 0 {
		return ""
	}

	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
	return "; the nearest names are " + strings.Join(names[:min(len(names), 3)], ", ")
}

func (x *index) insert(insertions []insertion) map[string][]byte {
	files := map[string][]byte{}
	for _, in := range insertions {
		if path := x.positions.File(in.at).Name(); files[path] == nil {
			files[path] = slices.Clone(x.files[path].text)
			insertions = append(insertions, insertion{x.files[path].syntax.Name.End(), `; import dgruntime "runtime"`})
		}
	}

	// From the end, so that the offsets before stay right.
	slices.SortStableFunc(insertions, func(a, b insertion) int { return cmp.Compare(a.at, b.at) })
	for _, in := range slices.Backward(insertions) {
		file := x.positions.File(in.at)
		files[file.Name()] = slices.Insert(files[file.Name()], file.Offset(in.at), []byte(in.text)...)
	}
	return files
}
