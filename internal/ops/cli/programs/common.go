package programs

// This file has the flags and warnings of the settings common, commands and c-anywhere.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/settings"
)

// machinesFlag is the flag of one of those settings. Given empty, it still overrides distgear.yaml.
type machinesFlag struct {
	*settings.Machines
	key string
}

// Set implements pflag.Value.
func (f machinesFlag) Set(text string) error { return f.Add(f.key, text) }

// String implements pflag.Value.
func (f machinesFlag) String() string { return strings.Join(*f.List(f.key), ",") }

// Type implements pflag.Value.
func (f machinesFlag) Type() string { return "list" }

// addCommonFlags is for the commands whose programs may run on several machines.
func addCommonFlags(c *cobra.Command, s *settings.Settings) {
	f := c.Flags()
	f.Var(machinesFlag{&s.Machines, "common"}, "common", "directories that all machines mount, and that members read directly (default $DISTGEAR_COMMON, or common in distgear.yaml)")
	f.Var(machinesFlag{&s.Machines, "commands"}, "commands", "programs that may run on any machine if their files are in common directories (default $DISTGEAR_COMMANDS, or commands in distgear.yaml)")
}

func addCAnywhereFlag(c *cobra.Command, s *settings.Settings) {
	c.Flags().Var(machinesFlag{&s.Machines, "c-anywhere"}, "c-anywhere", "packages whose C code is stateless and may run in any process (default $DISTGEAR_C_ANYWHERE, or c-anywhere in distgear.yaml)")
}

// unusableFolders is for `distgear check`. A run prints the same when it starts, on the machine that counts.
func unusableFolders(m settings.Machines, dir string) (warnings []string) {
	if len(m.Commands) > 0 && len(m.Common) == 0 {
		warnings = append(warnings, "commands has no effect without common: list the commands' working directory there, which all machines must mount")
	}

	for _, folder := range m.Common {
		path := folder
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			warnings = append(warnings, fmt.Sprintf("common lists %s, which is no folder on this machine", folder))
		}
	}
	return warnings
}
