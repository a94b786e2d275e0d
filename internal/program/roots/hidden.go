package roots

// This file checks the names in the keys hidden and statistics. They need no code, but one that matches nothing would
// have no effect.

import (
	"fmt"
	"slices"
	"strings"
)

func (x *index) checkParts(key string, entries []string, names Names) (faults []error) {
	// A copy knows its program's package only as main, so an entry with that package's path would have no effect.
	var among []*declaration
	for _, d := range x.typesAndFields {
		if strings.HasPrefix(d.short, "main.") {
			d = &declaration{short: d.short, long: d.short}
		}
		among = append(among, d)
	}

	// A variable can be named only as a root.
	for _, root := range names.Roots {
		among = append(among, &declaration{short: root, long: root})
	}

	for _, name := range entries {
		if names.isPathFromRoot(name) {
			continue
		}
		if _, err := find(name, among); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", key, err))
		}
	}
	return faults
}

// isPathFromRoot reports whether a name is a root, or begins with one. Such a path depends on what the root's
// interfaces hold, so the copy checks it when it joins.
func (n Names) isPathFromRoot(name string) bool {
	return slices.ContainsFunc(n.Roots, func(root string) bool { return strings.HasPrefix(name+".", root+".") })
}
