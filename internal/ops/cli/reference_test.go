package cli

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/internal/config/settings"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated pages on commands")

const (
	referenceDir  = "../../../docs/reference"
	generatedNote = "<!-- Generated from the help of the commands by `make pages`. -->"
)

// TestReference: docs/reference/commands.md and the pages in docs/reference/commands match the help.
func TestReference(t *testing.T) {
	root := newRoot(new(app))
	makeHelpStrict(root)
	addHelp(root)

	pages := map[string]string{"commands.md": indexPage(root)}
	for _, g := range helpGroups {
		pages["commands/"+g.page+".md"] = groupPage(root, g)
	}

	for name, want := range pages {
		file := filepath.Join(referenceDir, name)
		if *rewrite {
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil { //nolint:gosec // a page
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("docs/reference/%s is not up to date, %v: run make pages", name, err)
		}
	}

	files, err := os.ReadDir(filepath.Join(referenceDir, "commands"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if pages["commands/"+file.Name()] == "" {
			t.Errorf("docs/reference/commands/%s belongs to no group of commands: delete it", file.Name())
		}
	}
}

// TestSettingFlags: some command takes each flag that the table of settings documents.
func TestSettingFlags(t *testing.T) {
	root := newRoot(new(app))
	for _, setting := range settings.All() {
		found := setting.Flag == ""
		eachCommand(root, func(c *cobra.Command) { found = found || c.Flag(setting.Flag) != nil })
		if !found {
			t.Errorf("no command has the flag --%s of the setting %s", setting.Flag, setting.Name())
		}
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

// TestHelpGroups: a command without a group would be missing from the reference.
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

func eachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	if !c.Hidden {
		visit(c)
	}
	for _, sub := range c.Commands() {
		eachCommand(sub, visit)
	}
}

// indexPage returns the root's help, the global flags, and links to the commands.
func indexPage(root *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Commands\n\n%s\n\n| Group | Commands |\n|---|---|\n", generatedNote)
	for _, g := range helpGroups {
		var links []string
		for name := range strings.FieldsSeq(g.commands) {
			links = append(links, fmt.Sprintf("[`%s`](commands/%s.md#%s)", name, g.page, name))
		}
		fmt.Fprintf(&b, "| [%s](commands/%s.md) | %s |\n", pageTitle(g), g.page, strings.Join(links, ", "))
	}

	fmt.Fprintf(&b, "\n%s\n\n## Global flags\n\nAll commands take these flags:\n\n", asMarkdown(helpTexts[""].long))
	for _, f := range visibleFlags(root.LocalFlags()) {
		b.WriteString(flagItem(f))
	}
	return b.String()
}

func pageTitle(g helpGroup) string {
	title, _, _ := strings.Cut(g.title, " (")
	return title
}

// groupPage returns the help of the commands of a group. It describes a flag that several of them share only once.
func groupPage(root *cobra.Command, g helpGroup) string {
	var commands []*cobra.Command
	for name := range strings.FieldsSeq(g.commands) {
		top, _, _ := root.Find([]string{name})
		if commands = append(commands, top); name != "completion" { // its subcommands are cobra's
			commands = append(commands, top.Commands()...)
		}
	}
	shared := sharedFlags(commands)

	var b strings.Builder
	fmt.Fprintf(&b, "# Commands: %s\n\n%s\n\nSee also the [exit codes and global flags](../commands.md).\n", strings.ToLower(pageTitle(g)), generatedNote)
	for _, c := range commands {
		writeCommand(&b, c, shared)
	}
	if len(shared) > 0 {
		b.WriteString("\n## Shared flags\n\n" + strings.Join(shared, ""))
	}
	return b.String()
}

// sharedFlags returns the items of the flags that several of the commands define alike, except flags of settings.
// Of two such flags with one name, it returns only the first, so that a reference to the name is unambiguous.
func sharedFlags(commands []*cobra.Command) (items []string) {
	count, byName := map[string]int{}, map[string]string{}
	for _, c := range commands {
		for _, f := range visibleFlags(c.LocalFlags()) {
			item := flagItem(f)
			if count[item]++; count[item] == 2 && !isSettingFlag(f) && byName[f.Name] == "" {
				byName[f.Name] = item
			}
		}
	}
	return slices.Sorted(maps.Values(byName))
}

// isSettingFlag reports whether docs/reference/configuration.md says all that the flag's help does.
func isSettingFlag(f *pflag.Flag) bool {
	return slices.ContainsFunc(settings.All(), func(s *settings.Setting) bool { return s.Flag == f.Name && s.Usage() == f.Usage })
}

func writeCommand(b *strings.Builder, c *cobra.Command, shared []string) {
	path, text := helpPath(c), helpTexts[helpPath(c)]
	level := strings.Repeat("#", 2+strings.Count(path, " "))
	fmt.Fprintf(b, "\n%s %s\n\n`%s`\n\n%s\n", level, path, strings.TrimSuffix(c.UseLine(), " [flags]"), asMarkdown(cmp.Or(text.long, text.short+".")))

	if len(text.variables) > 0 {
		b.WriteString("\nAt startup, the executable reads the variables for [programs](../configuration.md#programs) or [copies](../configuration.md#copies-of-a-server).\n")
	}
	if c.Example != "" {
		fmt.Fprintf(b, "\n```sh\n%s\n```\n", strings.ReplaceAll(strings.TrimPrefix(c.Example, "  "), "\n  ", "\n"))
	}

	if len(text.flagGroups) == 0 {
		writeFlags(b, visibleFlags(c.LocalFlags()), shared)
	}
	for _, g := range text.flagGroups {
		fmt.Fprintf(b, "\n%s:\n", g.title)
		writeFlags(b, visibleFlags(g.flagSet(c)), shared)
	}
}

// writeFlags writes a list of flags. It only names those that are described elsewhere.
func writeFlags(b *strings.Builder, flags []*pflag.Flag, shared []string) {
	if len(flags) == 0 {
		return
	}

	b.WriteString("\n")
	var sharedNames, settingNames []string
	for _, f := range flags {
		switch item := flagItem(f); {
		case isSettingFlag(f):
			settingNames = append(settingNames, "`--"+f.Name+"`")
		case slices.Contains(shared, item):
			sharedNames = append(sharedNames, "`--"+f.Name+"`")
		default:
			b.WriteString(item)
		}
	}

	if len(sharedNames) > 0 {
		fmt.Fprintf(b, "- [Shared flags](#shared-flags): %s\n", strings.Join(sharedNames, ", "))
	}
	if len(settingNames) > 0 {
		fmt.Fprintf(b, "- [Settings](../configuration.md): %s\n", strings.Join(settingNames, ", "))
	}
}

func visibleFlags(set *pflag.FlagSet) (flags []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			flags = append(flags, f)
		}
	})
	return flags
}

// flagItem returns a flag as an item of a list.
func flagItem(f *pflag.Flag) string {
	value, usage := pflag.UnquoteUsage(f)
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if !slices.Contains([]string{"", "false", "[]", "0"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	return fmt.Sprintf("- `%s`: %s\n", strings.TrimSpace(name+" "+value), usage)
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
