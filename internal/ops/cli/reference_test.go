package cli

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/commands.md anew")

// TestReference: docs/reference/commands.md is what the commands say of themselves.
func TestReference(t *testing.T) {
	root := newRoot(new(app))
	makeHelpStrict(root)
	addHelp(root)
	want := reference(root)

	path := filepath.Join("..", "..", "..", "docs", "reference", "commands.md")
	if *rewrite {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil { //nolint:gosec // a page
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("docs/reference/commands.md is not up to date, %v: run make pages", err)
	}
}

// TestHelpTexts: every command has a text, and every text a command.
func TestHelpTexts(t *testing.T) {
	root := newRoot(new(app))
	makeHelpStrict(root)
	left := map[string]bool{}
	for path := range helpTexts {
		left[path] = true
	}
	eachCommand(root, func(c *cobra.Command) {
		path := helpPath(c)
		if !left[path] && !strings.HasPrefix(path, "completion ") {
			t.Errorf("%q has no help text", path)
		}
		delete(left, path)
	})
	for path := range left {
		t.Errorf("there is no command %q", path)
	}
}

// TestHelpGroups: a command without a group would be missing from docs/reference/commands.md.
func TestHelpGroups(t *testing.T) {
	root := newRoot(new(app))
	makeHelpStrict(root)
	addHelp(root)

	for _, c := range root.Commands() {
		if !c.Hidden && c.GroupID == "" {
			t.Errorf("%q is in none of helpGroups", c.Name())
		}
	}
}

// reference returns the commands as a page.
func reference(root *cobra.Command) string {
	var b strings.Builder
	b.WriteString("# Command line\n\n<!-- Generated from the help of the commands by `make pages`. -->\n\n")
	page := func(heading string, c *cobra.Command) {
		fmt.Fprintf(&b, "%s\n\n%s.\n\n```\n%s\n```\n", heading, c.Short, strings.TrimSuffix(c.UseLine(), " [flags]"))
		if c.Long != "" {
			b.WriteString("\n" + asMarkdown(c.Long) + "\n")
		}
		if c.Example != "" {
			fmt.Fprintf(&b, "\n```sh\n%s\n```\n", strings.ReplaceAll(strings.TrimPrefix(c.Example, "  "), "\n  ", "\n"))
		}
		b.WriteString(flagTables(c) + "\n")
	}

	b.WriteString(asMarkdown(root.Long) + "\n\nThese flags are for all commands:\n" + flagTables(root) + "\n")
	for _, g := range root.Groups() {
		for _, top := range root.Commands() {
			if top.GroupID == g.ID && top.Name() != "help" {
				page("## "+top.Name(), top)
				for _, c := range top.Commands() {
					if top.Name() != "completion" {
						page("### "+top.Name()+" "+c.Name(), c)
					}
				}
			}
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func eachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	if !c.Hidden {
		visit(c)
	}
	for _, sub := range c.Commands() {
		eachCommand(sub, visit)
	}
}

// flagTables returns the flags of a command as one table, or as a table for each of its flag groups.
func flagTables(c *cobra.Command) string {
	groups := helpTexts[helpPath(c)].flagGroups
	if len(groups) == 0 {
		return flagTable(c.LocalFlags())
	}

	var b strings.Builder
	for _, g := range groups {
		fmt.Fprintf(&b, "\n%s:\n%s", g.title, flagTable(g.flagSet(c)))
	}
	return b.String()
}

// flagTable returns the flags as a table, or nothing if there are none.
func flagTable(flags *pflag.FlagSet) string {
	var b strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if f.DefValue != "" && f.DefValue != "false" && f.DefValue != "[]" && f.DefValue != "0" {
			usage += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(&b, "| `%s` | %s |\n", strings.TrimSpace(name+" "+value), usage)
	})
	if b.Len() == 0 {
		return ""
	}
	return "\n| flag | meaning |\n|---|---|\n" + b.String()
}

// asMarkdown joins the lines of each paragraph, and makes indented ones a block.
func asMarkdown(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, p := range paragraphs {
		head, block, indented := strings.Cut(p, "\n  ")
		if strings.HasPrefix(p, "  ") {
			head, block, indented = "", p[2:], true
		}
		head = strings.ReplaceAll(head, "\n", " ")
		if indented {
			head += "\n\n```\n" + strings.ReplaceAll(block, "\n  ", "\n") + "\n```"
		}
		paragraphs[i] = strings.TrimSpace(head)
	}
	return strings.Join(paragraphs, "\n\n")
}
