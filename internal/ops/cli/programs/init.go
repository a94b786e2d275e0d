package programs

// This file is `distgear init`. Package check chooses the settings, init_proof.go tries them, and this file words them.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/trial"
)

// lineWidth is the number of columns after which the file's comments and lists go on in the next line.
const lineWidth = 120

// initFlags are those of `distgear init`.
type initFlags struct {
	force, onlyPrint, run bool
	test, timeout         string

	limit time.Duration // timeout, parsed
}

func (a *app) initCmd() *cobra.Command {
	var flags initFlags
	c := &cobra.Command{
		Use: "init [flags] [PACKAGE|FILES] [ARGUMENTS]", DisableFlagParsing: true, DisableFlagsInUseLine: true,
		PersistentPreRun: func(*cobra.Command, []string) {}, // a server's arguments may be empty
		RunE: func(c *cobra.Command, args []string) error {
			parsed, err := parseGoArgs(c, args)
			if err != nil {
				return err
			} else if c.Flags().Changed("help") {
				return c.Help()
			}
			if err := flags.check(c, &parsed); err != nil {
				return err
			}
			return programError(c.Context(), a.initSettings(c.Context(), parsed, flags))
		},
	}

	f := c.Flags()
	f.StringVar(&flags.test, "test", "", "a shell `command` that uses the server at the address in $"+trial.EnvFront+"; init runs it against two copies, and observes them")
	f.BoolVar(&flags.run, "run", false, "run two copies without a test command, to see them join and fail over")
	f.StringVar(&flags.timeout, "timeout", "", "with -test: `time` limit for each run of the command, or 0 for none (default 10m)")
	f.BoolVar(&flags.force, "force", false, "replace the keys that init chooses in an existing distgear.yaml, and keep the others")
	f.BoolVar(&flags.onlyPrint, "print", false, "print the settings, and write no file")
	return c
}

// check refuses what does not fit together, and completes the flags and the package.
func (f *initFlags) check(c *cobra.Command, parsed *goArgs) (err error) {
	given := c.Flags().Changed
	switch {
	case f.force && f.onlyPrint:
		return usageErrorf(c, "give either -force or -print")
	case given("test") && strings.TrimSpace(f.test) == "":
		return usageErrorf(c, "-test is empty: want a command, such as 'go test ./e2e'")
	case given("timeout") && !given("test"):
		return usageErrorf(c, "-timeout needs -test")
	}

	f.run, f.limit = f.run || given("test"), defaultTestTimeout
	if given("timeout") {
		if f.limit, err = parseTestTimeout(c, f.timeout); err != nil {
			return err
		}
	}

	if len(parsed.rest) == 0 {
		parsed.rest = []string{"."}
	}
	if i := slices.IndexFunc(parsed.rest, isNoPackage); i >= 0 && !f.run {
		return usageErrorf(c, "%.100q is not a package: give flags before the package, and the server's arguments only with -test or -run", parsed.rest[i])
	}
	return nil
}

func isNoPackage(word string) bool {
	return word == "" || strings.HasPrefix(word, "-") || strings.ContainsAny(word, ":=") && !filepath.IsAbs(word)
}

func (a *app) initSettings(ctx context.Context, parsed goArgs, flags initFlags) error {
	file := filepath.Join(parsed.dir, distgear.ConfigFile)
	earlier, err := os.ReadFile(file)
	if err == nil && !flags.force && !flags.onlyPrint {
		return errFileExists(file)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if flags.force && !hasKeysAtMargin(string(earlier)) {
		return command.Errorf(command.Usage, "init cannot keep the other keys of %s, since they do not begin their lines: use -print, and merge by hand", file)
	}

	source := parsed
	if flags.run {
		source.rest, _ = splitProgram(parsed.rest)
	}
	tools, err := a.findToolsToRead(ctx, source)
	if err != nil {
		return err
	}
	server, err := check.LoadServer(ctx, check.Options{Go: tools.Plain, Dir: source.dir, BuildFlags: source.flags, Packages: source.rest})
	if err != nil {
		return err
	}

	var plan *check.Plan
	var result proof
	if !flags.run {
		plan = server.Plan(nil)
	} else if plan, result, err = a.prove(ctx, server, parsed, flags, earlier); err != nil {
		return err
	}

	// A build would accept the file without a word about the failure.
	if result.failure != "" && !flags.onlyPrint {
		a.warnf("these settings have failed, so they are printed, and not written to %s", file)
		flags.onlyPrint = true
	}

	text := formatPlan(plan, result, parsed.dir, earlier)
	if flags.onlyPrint {
		_, err = fmt.Fprint(a.Out, text)
	} else {
		a.warnOfDroppedEntries(string(earlier), text)
		err = writeSettings(file, text, flags.force)
	}
	if err != nil {
		return err
	}
	return a.summarizePlan(plan, result, file, flags.onlyPrint)
}

// warnOfDroppedEntries names what -force removes from a file, since the user may have added it by hand.
func (a *app) warnOfDroppedEntries(earlier, text string) {
	before, err := settingsOfText(earlier)
	if err != nil {
		return // replacing a broken file is what -force is for
	}
	after, _ := settingsOfText(text) // the user's other keys may be broken too, and the next build says so

	listsOf := func(s settings.Copies) [][]string { return [][]string{s.Roots, s.Own, s.Shared, s.Settings, s.Inherit} }
	for i, key := range []string{"roots", "own", "shared", "settings", "inherit"} {
		isKept := func(entry string) bool { return slices.Contains(listsOf(after.Copies)[i], entry) }
		if dropped := slices.DeleteFunc(listsOf(before.Copies)[i], isKept); len(dropped) > 0 {
			a.warnf("%s no longer lists %s", key, strings.Join(dropped, ", "))
		}
	}
}

func errFileExists(file string) error {
	return command.Errorf(command.Usage, "%s exists: see what init would write with -print, or replace it with -force", file)
}

// writeSettings refuses a file that has appeared during the analysis, unless force is set.
func writeSettings(file, text string, force bool) error {
	mode := os.O_EXCL
	if force {
		mode = os.O_TRUNC
	}

	out, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|mode, 0o666) //nolint:gosec // a source file, which the umask restricts
	if errors.Is(err, fs.ErrExist) {
		return errFileExists(file)
	} else if err != nil {
		return err
	}
	_, err = out.WriteString(text)
	return errors.Join(err, out.Close())
}

// remainders returns the findings that the user has to know of.
func remainders(plan *check.Plan) []check.Finding {
	return slices.DeleteFunc(slices.Clone(plan.Findings), func(f check.Finding) bool {
		return !f.IsFault() && f.Code != "last-flush" && f.Code != "private-queue"
	})
}

// summarizePlan says what the settings leave. It returns an error if that is more than what the end of a copy loses.
func (a *app) summarizePlan(plan *check.Plan, result proof, file string, onlyPrint bool) error {
	a.printTrial(result)

	left, graver := remainders(plan), 0
	for _, f := range left {
		_, _ = fmt.Fprintln(a.Errs, describeFinding(f))
		if f.IsFault() && f.Kind != check.Lost {
			graver++
		}
	}

	mode := "all copies serve"
	if len(plan.WhyOneActive) > 0 {
		mode = "one copy serves, and the others stand by"
	}
	if !plan.Accepts {
		a.warnf("found no place at which %s accepts clients: make sure that it is the server, and name the moment at which it begins to serve with join", plan.Package)
	}
	if !onlyPrint {
		a.PrintNote("wrote %s: %s", file, mode)
	}
	if result.failure != "" {
		return command.Errorf(command.Failed, "%s", result)
	}
	a.warnf("%s", result)

	if slices.ContainsFunc(left, check.Finding.RefusesBuild) {
		return a.faultsFound("`distgear build` refuses these settings until you change the source, or take out the entries that are not safe")
	}
	if slices.ContainsFunc(left, check.Finding.IsFault) {
		a.PrintNote("no setting fixes the findings above: `distgear check` fails and `distgear build` warns until you change the source, or accept them")
	}

	if graver > 0 {
		return a.faultsFound("problems that occur even without a failover: %d", graver)
	}
	return nil
}

// printTrial prints what the user has to see of the last trial.
func (a *app) printTrial(result proof) {
	if result.log == nil {
		return
	}
	lines := result.log.warnings
	if result.failure != "" {
		lines = slices.Concat(lines, result.log.ending())
	}
	for _, line := range lines {
		_, _ = fmt.Fprintln(a.Errs, line)
	}

	if len(result.caches) > 0 {
		names := strings.ReplaceAll(strings.Join(result.caches, ", "), observedState+":", "")
		a.warnf("each copy keeps its own of %s, which changed as clocks and caches do; if one is state, let the tests change it in each of their runs", names)
	}
}

// hasKeysAtMargin reports whether otherKeys can read a file: it has no keys, or the first begins its line.
func hasKeysAtMargin(file string) bool {
	for line := range strings.Lines(strings.TrimPrefix(file, "\uFEFF")) {
		if text := strings.TrimSpace(line); text != "" && !hasAnyPrefix(text, "#", "---") {
			return text == "{}" || !hasAnyPrefix(line, " ", "\t", "{")
		}
	}
	return true
}

// chosenKey matches a line that begins one of the keys that init chooses.
var chosenKey = regexp.MustCompile(`^["']?(roots|own|shared|settings|inherit|join|active|shutdown|unlocked)["']?\s*:`)

// These match the keys that init proposes only if the file lacks them.
var (
	keyOfHiding = regexp.MustCompile(`(?m)^["']?(hidden|shown)["']?\s*:`)
	keyOfAccept = regexp.MustCompile(`(?m)^["']?accept["']?\s*:`)
)

// formatPlan returns the file for a plan. earlier is the file that it replaces, or nil.
func formatPlan(plan *check.Plan, result proof, dir string, earlier []byte) string {
	var text strings.Builder
	writeComment(&text, "", "The settings for copies of "+plan.Package+", as `distgear init` chose them. Keep this file with the source: a hub stores the state under the names of its roots.")
	writeComment(&text, "", result.String())

	// A state that has been deployed under the default name must keep it.
	if name := stateName(plan); name != "" && earlier == nil {
		fmt.Fprintf(&text, "\nstate: %s  # other programs at the same hub may be called %s too\n", name, path.Base(plan.Package))
	}

	text.WriteString("\n")
	if len(plan.WhyOneActive) == 0 {
		text.WriteString("active: all  # nothing was found that needs a single process\n")
	} else {
		text.WriteString("# One copy serves, and the others stand by, because:\n")
		for _, why := range plan.WhyOneActive {
			writeComment(&text, "- ", why)
		}
		text.WriteString("active: one\n")
	}
	text.WriteString("shutdown: own  # a copy finishes its requests before it ends, and its shutdown code leaves the state alone\n")
	if plan.Join.Name != "" {
		fmt.Fprintf(&text, "join: %s  # %s\n", plan.Join.Name, plan.Join.Why)
	}

	writeList(&text, "roots", "What the copies share, with all that it leads to.", plan.Roots)
	writeList(&text, "shared", "Fields that each copy would otherwise have for itself.", plan.Shared)
	writeList(&text, "own", "What each copy has for itself. It is reinitialized in a successor.", plan.Own)
	writeList(&text, "settings", "Fields that follow the deployment, and are not stored.", plan.Settings)
	writeInherited(&text, plan.Inherit)

	// The user's own choice of what to hide stays.
	kept := otherKeys(string(earlier))
	if !keyOfHiding.MatchString(kept) {
		writeList(&text, "hidden", "What `distgear state show` and the console show to nobody. The copies share it all the same.", plan.Hidden)
	}
	if len(plan.Roots) > 0 {
		text.WriteString("\n")
		writeComment(&text, "", "Anyone with the `look` right can see the keys of every map that is not hidden, including a library's map of sessions. "+
			"init cannot tell whether keys are secrets: look through `distgear state show` once, and list each map of session IDs or tokens in hidden.")
	}
	writeCaches(&text, result.caches, keyOfAccept.MatchString(kept))
	if kept != "" {
		text.WriteString("\n" + kept)
	}
	writeRemainders(&text, remainders(plan), dir)
	return text.String()
}

// stateName returns a name for the state if that of the program is one that many have, and otherwise "".
func stateName(plan *check.Plan) string {
	program := path.Base(plan.Package)
	if !slices.Contains([]string{"api", "app", "backend", "cmd", "daemon", "http", "main", "server", "service", "src", "web"}, program) {
		return ""
	}

	project := path.Base(regexp.MustCompile(`/v\d+$`).ReplaceAllString(plan.Module, ""))
	if project == program || project == "." {
		return ""
	}
	return regexp.MustCompile(`[^A-Za-z0-9_-]+`).ReplaceAllString(project, "-") + "-" + program
}

// otherKeys returns the lines of a file whose keys init does not choose, without the comments between the keys.
func otherKeys(file string) string {
	var kept strings.Builder
	isKept := false
	for line := range strings.Lines(file) {
		if strings.TrimSpace(line) == "" || hasAnyPrefix(line, "#", "---") {
			continue
		}
		if !hasAnyPrefix(line, " ", "\t", "-", "]", "}") {
			isKept = !chosenKey.MatchString(line) && !strings.HasPrefix(line, "{")
		}
		if isKept {
			kept.WriteString(strings.TrimSuffix(line, "\n") + "\n")
		}
	}
	return kept.String()
}

func hasAnyPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// writeList writes a key with its entries. Neighbours with the same reason share lines.
func writeList(text *strings.Builder, key, meaning string, choices []check.Choice) {
	if len(choices) == 0 {
		return
	}
	fmt.Fprintf(text, "\n# %s\n%s:\n", meaning, key)

	line := ""
	for i, choice := range choices {
		line = strings.TrimPrefix(line+", "+choice.Name, ", ")
		if next := i + 1; next == len(choices) || choices[next].Why != choice.Why || len(line+choices[next].Name+choice.Why) > lineWidth-10 {
			fmt.Fprintf(text, "  - %s  # %s\n", line, show.OneLine(choice.Why))
			line = ""
		}
	}
}

// writeInherited gives each entry a line, since an entry has several words.
func writeInherited(text *strings.Builder, choices []check.Choice) {
	if len(choices) > 0 {
		text.WriteString("\n# What another copy does for one that ends first.\ninherit:\n")
	}
	for _, choice := range choices {
		fmt.Fprintf(text, "  - %s  # %s\n", choice.Name, show.OneLine(choice.Why))
	}
}

// writeCaches accepts the changes that init has taken for no state, so that later trials do not report them.
func writeCaches(text *strings.Builder, entries []string, hasKey bool) {
	if len(entries) == 0 {
		return
	}
	text.WriteString("\n")
	writeComment(text, "", "Parts of libraries that changed without requests, or only in the first run of the tests, as clocks and caches do. Each copy has its own.")
	if hasKey {
		writeComment(text, "", "Add them to accept: "+strings.Join(entries, ", "))
	} else {
		text.WriteString("accept:\n  - " + strings.Join(entries, "\n  - ") + "\n")
	}
}

func writeRemainders(text *strings.Builder, findings []check.Finding, dir string) {
	if len(findings) == 0 {
		return
	}

	text.WriteString("\n# What no setting fixes:\n")
	var entries []string
	for _, f := range findings {
		writeComment(text, "- ", fmt.Sprintf("%s:%d: %s. To fix it, %s.", shortPath(f.File, dir), f.Line, f.What, f.Do))
		if entry := entryFor(f); f.IsFault() && !slices.Contains(entries, entry) {
			entries = append(entries, entry)
		}
	}
	if len(entries) > 0 {
		text.WriteString("# If you can live with that, accept it:\n# accept: " + strings.Join(entries, ", ") + "\n")
	}
}

// entryFor returns the entry of the setting accept that names a finding.
func entryFor(f check.Finding) string { return strings.TrimSuffix(f.Code+":"+f.Name, ":") }

// shortPath returns a file's path from dir. Of a file elsewhere, it leaves out the part that differs among machines.
func shortPath(file, dir string) string {
	if dir, err := filepath.Abs(dir); err == nil {
		if relative, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(relative) {
			return filepath.ToSlash(relative)
		}
	}
	return filepath.Base(filepath.Dir(file)) + "/" + filepath.Base(file)
}

// writeComment writes a sentence as a comment, in as many lines as it needs.
func writeComment(text *strings.Builder, bullet, sentence string) {
	line, isEmpty := "# "+bullet, true
	for word := range strings.FieldsSeq(show.OneLine(sentence)) {
		if !isEmpty && len(line+word) > lineWidth {
			text.WriteString(strings.TrimSuffix(line, " ") + "\n")
			line = "# " + strings.Repeat(" ", len(bullet))
		}
		line, isEmpty = line+word+" ", false
	}
	text.WriteString(strings.TrimSuffix(line, " ") + "\n")
}
