package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A flagGroup is a heading in the help of a command, and the flags that are listed under it. If a
// command has groups, each of its flags must be in exactly one; TestFlagGroups checks that.
type flagGroup struct {
	title string
	names string // separated by spaces, in the order in which the help lists them
}

// flagSet returns the flags of c that belong to the group, in the group's order.
func (g flagGroup) flagSet(c *cobra.Command) *pflag.FlagSet {
	flags := pflag.NewFlagSet(g.title, pflag.ContinueOnError)
	flags.SortFlags = false
	for name := range strings.FieldsSeq(g.names) {
		if f := c.Flags().Lookup(name); f != nil {
			flags.AddFlag(f)
		}
	}
	return flags
}

// writeGroupedUsage writes the usage of a command without subcommands in cobra's layout, but with
// a section for each group of flags.
func writeGroupedUsage(c *cobra.Command, groups []flagGroup) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage:\n  %s\n", c.UseLine())
	if c.HasExample() {
		fmt.Fprintf(&b, "\nExamples:\n%s\n", c.Example)
	}
	for _, g := range groups {
		fmt.Fprintf(&b, "\n%s:\n%s", g.title, g.flagSet(c).FlagUsagesWrapped(helpWidth))
	}

	// Cobra adds --help to every command as a local flag, but to a user it is global.
	global := flagGroup{names: "help"}.flagSet(c)
	global.AddFlagSet(c.InheritedFlags())
	fmt.Fprintf(&b, "\nGlobal Flags:\n%s", global.FlagUsagesWrapped(helpWidth))

	_, err := io.WriteString(c.OutOrStderr(), b.String())
	return err
}
