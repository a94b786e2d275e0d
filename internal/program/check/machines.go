package check

// This file applies the settings commands and c-anywhere.

import (
	"fmt"
	"go/types"
	"strings"

	"github.com/distgear/distgear/internal/woven/placement"
)

// applyCAnywhere notes the listed packages, and returns a finding for each entry that lists none with cgo.
func (x *index) applyCAnywhere(entries []string) (unused []Finding) {
	x.callsCAnywhere = map[*types.Package]bool{}
	for _, entry := range entries {
		var others []string
		isUsed := false
		for _, pkg := range x.program.packages {
			if len(pkg.CgoFiles) == 0 {
				continue
			}

			// The running program knows a command only as main.
			path := pkg.ImportPath
			if pkg.types.Name() == "main" {
				path = "main"
			}
			if placement.ListsPackage(entry, path) {
				x.callsCAnywhere[pkg.types], isUsed = true, true
			}
			others = append(others, path)
		}

		if !isUsed {
			finding := Finding{Kind: Unused, Code: "unused-entry", Do: "remove it, unless it is meant for other packages"}
			finding.What = fmt.Sprintf("the setting c-anywhere lists %s, which is none of the checked packages with cgo", entry)
			if len(others) > 0 {
				finding.Do = "name one of these: " + strings.Join(others, ", ")
			}
			unused = append(unused, finding)
		}
	}
	return unused
}

// unusedCommands returns a finding if the program cannot start a command. Only a run shows which ones it starts.
func (p *program) unusedCommands(entries []string) []Finding {
	if len(entries) == 0 || p.byPath["os/exec"] != nil {
		return nil
	}
	return []Finding{{
		Kind: Unused, Code: "unused-entry",
		What: fmt.Sprintf("the setting commands lists %s, and the checked packages do not use os/exec", strings.Join(entries, ", ")),
		Do:   "remove it, unless it is meant for other packages or for os.StartProcess",
	}}
}
