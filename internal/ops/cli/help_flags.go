package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/internal/config/settings"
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

// usageOfSetting returns the help of a setting's flag that does not store into settings.Settings. It marks
// a word of the help as the name of the flag's argument.
func usageOfSetting(name, argument string) string {
	return strings.Replace(settings.Named(name).Usage(), argument, "`"+argument+"`", 1)
}

// A variableGroup is a heading in the help of a command, and the settings whose variables are listed under it.
type variableGroup struct {
	title string
	names string // as for settings.Named, separated by spaces
}

// describeVariables returns a section of help for each group.
func describeVariables(groups []variableGroup) string {
	const indent = 25 // the width of the column of names

	var b strings.Builder
	for _, g := range groups {
		fmt.Fprintf(&b, "\n\n%s:\n", wrapText(g.title))
		for name := range strings.FieldsSeq(g.names) {
			setting := settings.Named(name)
			text := strings.ReplaceAll(wrapTextAt(setting.Summary(), helpWidth-indent), "\n", "\n"+strings.Repeat(" ", indent))
			fmt.Fprintf(&b, "\n%-*s%s", indent, "  "+setting.Variable, text)
		}
	}
	return b.String()
}
