package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// TestFlagGroups: if a command has flag groups, each of its flags is in exactly one. A flag without
// a group would be missing from the help and from the reference.
func TestFlagGroups(t *testing.T) {
	eachCommand(newRoot(new(app)), func(c *cobra.Command) {
		groups := helpTexts[helpPath(c)].flagGroups
		if len(groups) == 0 {
			return
		}

		listed := map[string]int{}
		for _, g := range groups {
			for name := range strings.FieldsSeq(g.names) {
				listed[name]++
			}
		}

		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && listed[f.Name] != 1 {
				t.Errorf("%s: --%s is in %d flag groups, want 1", c.CommandPath(), f.Name, listed[f.Name])
			}
			delete(listed, f.Name)
		})
		for name := range listed {
			t.Errorf("%s: a flag group lists --%s, which does not exist", c.CommandPath(), name)
		}
	})
}

// TestFlagGroups_RunHelp: each way to ask for the help of run prints every flag under its heading.
func TestFlagGroups_RunHelp(t *testing.T) {
	var want []string
	for _, g := range helpTexts["run"].flagGroups {
		want = append(want, g.title)
		want = append(want, strings.Fields(g.names)...)
	}
	want = append(want, "Global Flags", "help", "gateway", "json", "tls", "token")

	headingOrFlag := regexp.MustCompile(`(?m)^(.*Flags.*):$|^  (?:-\w,|   ) --([\w-]+)`)
	for _, args := range []string{"run --help", "run -h", "help run"} {
		var out, errs strings.Builder
		exit := Run(t.Context(), strings.Fields(args), nil, &out, &errs)
		if exit != command.OK || errs.Len() > 0 {
			t.Fatalf("distgear %s: exit code %d, standard error %q", args, exit, errs.String())
		}

		var got []string
		for _, m := range headingOrFlag.FindAllStringSubmatch(out.String(), -1) {
			got = append(got, m[1]+m[2])
		}
		if !slices.Equal(got, want) {
			t.Errorf("distgear %s lists\n%q, want\n%q", args, got, want)
		}
	}
}
