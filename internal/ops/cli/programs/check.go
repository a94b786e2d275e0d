package programs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/toolchain"
)

func (a *app) checkCmd() *cobra.Command {
	var s settings.Settings
	var asCopies bool
	c := &cobra.Command{
		Use: "check [flags] [PACKAGES|FILES]", DisableFlagParsing: true, DisableFlagsInUseLine: true,
		RunE: func(c *cobra.Command, args []string) error {
			parsed, err := parseSourceArgs(c, args)
			if err != nil {
				return err
			}
			if c.Flags().Changed("help") {
				return c.Help()
			}
			if err := a.fillSettings(&s, parsed.dir); err != nil {
				return err
			}
			a.warnOfSettings(c.Context(), parsed, parsed.rest)
			for _, warning := range unusableDirectories(s.Machines, parsed.dir) {
				a.warnf("%s", warning)
			}

			compares, err := wantsComparison(c, &s)
			if err != nil {
				return err
			}

			tools, err := a.findToolsToRead(c.Context(), parsed)
			if err != nil {
				return programError(c.Context(), err)
			}
			options := check.Options{
				Go: tools.Plain, Dir: parsed.dir, BuildFlags: parsed.flags, Packages: parsed.rest, Home: s.Home, Spread: s.Spread,
				Repeat: s.Repeat, SurvivalOff: whySurvivalIsOff(s.Survive, tools), SurviveAlways: s.Survive == settings.SurviveAlways,
				Commands: s.Machines.Commands, CAnywhere: s.Machines.CAnywhere,
			}
			if asCopies || s.Copies.AreMeant() {
				options.Copies, options.Cache = copiesToCheck(s.Copies), cacheOfFindings(tools)
			}

			report, err := check.RunAll(c.Context(), options)
			if err != nil {
				return programError(c.Context(), err)
			}
			faults := a.printFindings(report, options.Copies)
			if compares {
				return cmp.Or(programError(c.Context(), a.compareWithState(c.Context(), parsed, &s)), faults)
			}
			return faults
		},
	}

	f := c.Flags()
	command.AddSettingFlags(f, &s, "home", "spread", "survive", "repeat", "c_anywhere", "common", "commands", "cluster")
	f.BoolVar(&asCopies, "as-copies", false, "check a server that has no roots yet, and suggest some")
	f.StringVar(&s.Hub, "hub", "", "`URLs` of a hub; also report whether this build can join the state of copies there")
	f.StringVar(&s.State, "name", "", settings.Named("state").UsageWith("with -hub: `name` of the state", "the program's name"))
	return c
}

// parseSourceArgs is parseGoArgs for the commands that only read packages.
func parseSourceArgs(c *cobra.Command, args []string) (goArgs, error) {
	parsed, err := parseGoArgs(c, args)
	if i := slices.IndexFunc(parsed.rest, func(word string) bool { return strings.HasPrefix(word, "-") }); err == nil && i >= 0 && !c.Flags().Changed("help") {
		return parsed, usageErrorf(c, "give the flag %s before the packages", parsed.rest[i])
	}
	return parsed, err
}

func copiesToCheck(c settings.Copies) *check.Copies {
	return &check.Copies{
		Roots: c.Roots, Own: c.Own, Shared: c.Shared, Settings: c.Settings, Inherit: c.Inherit, Accept: c.Accept, Join: c.Join,
		Hidden: c.HiddenInSource(), Statistics: c.Statistics,
		Unlocked: c.Unlocked != "", OneActive: c.Active == "one", OwnShutdown: c.Shutdown == "own",
	}
}

// printFindings prints the findings and their numbers. It returns an error if one is a fault.
func (a *app) printFindings(report check.Report, copies *check.Copies) error {
	findings, counts := report.Findings, map[check.Kind]int{}
	for _, f := range findings {
		counts[f.Kind]++

		text := describeFinding(f)
		if a.JSON {
			encoded, _ := json.Marshal(f) // strings and numbers cannot fail
			text = string(encoded)
		}
		if err := a.PrintResult(text); err != nil {
			return err
		}
	}

	if copies != nil {
		return a.summarizeCopies(findings, counts, len(copies.Roots) > 0 || copies.OneActive)
	}
	if !a.JSON && report.HasUnchanged {
		a.PrintNote("go statements that may migrate: %d; that stay at home: %d", counts[check.Travels], counts[check.Home])
		if counts[check.Travels] > 0 {
			a.PrintNote("whether goroutines migrate is decided at run time: see `distgear run -explain`")
		}
	}

	var faults []string
	if counts[check.Refused]+counts[check.Luck] > 0 {
		faults = append(faults, fmt.Sprintf("refused: %d; correct only by luck: %d", counts[check.Refused], counts[check.Luck]))
	}
	if counts[check.Wrong] > 0 {
		faults = append(faults, fmt.Sprintf("wrong in durable handlers: %d", counts[check.Wrong]))
	}

	switch {
	case a.JSON || !report.HasLibrary:
	case counts[check.Wrong] > 0:
		a.PrintNote("to accept a finding in a handler, write above its line: //distgear:accept CODE REASON")
	default:
		a.PrintNote("found nothing wrong in durable handlers")
	}
	if len(faults) > 0 {
		return a.faultsFound("%s", strings.Join(faults, "; "))
	}
	return nil
}

// faultsFound returns the error with which check ends after faults, and says where they are explained.
func (a *app) faultsFound(format string, counts ...any) error {
	if !a.JSON {
		a.PrintNote("each kind of finding is explained at https://github.com/distgear/distgear/blob/main/docs/reference/findings.md")
	}
	return command.Errorf(command.Failed, format, counts...)
}

// summarizeCopies ends the findings about copies. It returns an error if one is a fault.
func (a *app) summarizeCopies(findings []check.Finding, counts map[check.Kind]int, hasSettings bool) error {
	var suggested []string
	for _, f := range findings {
		if f.Kind == check.Root {
			suggested = append(suggested, f.Name)
		}
	}

	switch {
	case a.JSON:
	case hasSettings:
		a.PrintNote("roots and fields that copies share: %d; fields that each has for itself: %d", counts[check.Shared], counts[check.Own])
	case len(suggested) > 0:
		a.PrintNote("`distgear init` writes these roots into distgear.yaml, with the other settings that they need:")
		a.PrintNote("roots: [%s]", strings.Join(suggested, ", "))
	default:
		a.PrintNote("no root to suggest: found no state that outlasts a connection; `distgear init` writes settings for one active copy")
	}

	first := slices.IndexFunc(findings, check.Finding.IsFault)
	if first < 0 {
		return nil
	}
	if !a.JSON {
		a.PrintNote("%s", howToAccept(findings[first]))
	}
	return a.faultsFound("refused: %d; wrong as copies: %d; lost with a copy: %d; correct only by luck: %d",
		counts[check.Refused], counts[check.Wrong], counts[check.Lost], counts[check.Luck])
}

// describeFinding formats a finding as compilers do, so that editors can go to its place.
func describeFinding(f check.Finding) string {
	if dir, err := filepath.Abs("."); err == nil {
		f.File = strings.TrimPrefix(f.File, strings.TrimSuffix(dir, string(filepath.Separator))+string(filepath.Separator))
	}

	place := ""
	if f.File != "" {
		place = fmt.Sprintf("%s:%d:%d: ", f.File, f.Line, f.Column)
	}
	kind := string(f.Kind)
	if f.Kind == check.Travels {
		kind = "may migrate" // JSON keeps the name by which scripts filter
	}
	text := show.OneLine(fmt.Sprintf("%s%s: %s", place, kind, f.What))
	for _, line := range describeSurvival(f.Survival) {
		text += "\n\t" + show.OneLine(line)
	}
	if f.Do != "" {
		text += "\n\tdo: " + f.Do
	}
	return text
}

func describeSurvival(s *check.Survival) (lines []string) {
	switch {
	case s == nil:
	case s.Verdict == check.Unknown:
		lines = []string{"its function is not known, so only a run with -explain can tell whether it survives"}
	case len(s.Reasons) == 0:
		lines = []string{"would survive the loss of its process"}
	default:
		for _, reason := range s.Reasons {
			lines = append(lines, reason.What)
		}
	}
	return lines
}

// whySurvivalIsOff returns "" if the members of a build with these tools would take checkpoints.
func whySurvivalIsOff(setting settings.Survive, tools *toolchain.Toolchain) string {
	if setting == settings.SurviveOff {
		return "the setting survive says so"
	}
	return launch.WhyNoSurvival(tools.Version, tools.Arch, nil)
}
