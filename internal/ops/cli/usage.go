package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// durationFlag is a flag that accepts a duration in the syntax of distgear.yaml: 5s, or 5.
type durationFlag time.Duration

// Set implements pflag.Value.
func (d *durationFlag) Set(text string) error {
	v, err := durations.Parse(text)
	*d = durationFlag(v)
	return err
}

// String implements pflag.Value. Zero is the default, which the help of each flag explains.
func (d *durationFlag) String() string {
	if *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

// Type implements pflag.Value.
func (d *durationFlag) Type() string { return "duration" }

// suggestSubcommands suggests the subcommands whose names resemble the first argument of c.
func suggestSubcommands(c *cobra.Command) string {
	if !c.HasParent() || c.Flags().NArg() == 0 { // cobra makes the suggestions for the root
		return ""
	}

	c.SuggestionsMinimumDistance = 2
	names := c.SuggestionsFor(c.Flags().Arg(0))
	if len(names) == 0 {
		return ""
	}
	return "\n\nDid you mean this?\n\t" + strings.Join(names, "\n\t") + "\n"
}

// usageLines returns the usage line of a command, followed by the names of its subcommands.
func usageLines(c *cobra.Command) string {
	var names []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}

	if len(names) == 0 {
		return c.UseLine()
	}
	return fmt.Sprintf("%s\n       %s %s …", c.UseLine(), c.CommandPath(), strings.Join(names, "|"))
}

// makeHelpStrict makes "help" fail for an unknown command, and "completion" for an unknown shell.
// By default cobra shows the parent's help and exits with 0. The output of root must already be
// set, because the completion command captures it.
func makeHelpStrict(root *cobra.Command) {
	root.InitDefaultCompletionCmd()
	root.InitDefaultHelpCmd()

	for _, c := range root.Commands() {
		switch c.Name() {
		case "completion":
			c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
		case "help":
			show := c.Run
			c.Run = nil
			c.RunE = func(c *cobra.Command, args []string) error {
				about, rest, err := root.Find(args)
				if err == nil && about.HasSubCommands() && len(rest) > 0 {
					err = about.ValidateArgs(rest)
				}
				if err != nil {
					return command.Errorf(command.Usage, "%w\n`%s --help` lists the commands", err, about.CommandPath())
				}
				show(c, args)
				return nil
			}
		}
	}
}
