package programs

// This file applies the settings commands and c_anywhere.

import (
	"fmt"
	"go/types"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/woven/placement"
)

// applyCAnywhere notes the listed packages, and returns a finding for each entry that lists none with cgo.
func (c *checker) applyCAnywhere(entries []string) (unused []finding.Finding) {
	c.CallsCAnywhere = map[*types.Package]bool{}
	for _, entry := range entries {
		var others []string
		isUsed := false
		for _, pkg := range c.Program.Packages {
			if len(pkg.CgoFiles) == 0 {
				continue
			}

			// The running program knows a command only as main.
			path := pkg.ImportPath
			if pkg.Types.Name() == "main" {
				path = "main"
			}
			if placement.ListsPackage(entry, path) {
				c.CallsCAnywhere[pkg.Types], isUsed = true, true
			}
			others = append(others, path)
		}

		if !isUsed {
			f := finding.Finding{Kind: finding.Unused, Code: "unused-entry", Do: "remove it, unless it is meant for other packages"}
			f.What = fmt.Sprintf("the setting c_anywhere lists %s, which is none of the checked packages with cgo", entry)
			if len(others) > 0 {
				f.Do = "name one of these: " + strings.Join(others, ", ")
			}
			unused = append(unused, f)
		}
	}
	return unused
}

// unusedCommands returns a finding if the program cannot start a command. Only a run shows which ones it starts.
func (c *checker) unusedCommands(entries []string) []finding.Finding {
	if len(entries) == 0 || c.ByPath["os/exec"] != nil {
		return nil
	}
	return []finding.Finding{{
		Kind: finding.Unused, Code: "unused-entry",
		What: fmt.Sprintf("the setting commands lists %s, and the checked packages do not use os/exec", strings.Join(entries, ", ")),
		Do:   "remove it, unless it is meant for other packages or for os.StartProcess",
	}}
}
