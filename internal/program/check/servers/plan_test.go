package servers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// TestChoose plans each server of an archive, and checks it with other settings. The archive's comment has the format.
// All servers are loaded at once, since most of the time goes to the standard library.
func TestChoose(t *testing.T) { comparePlans(t, "plans.txtar") }

func TestChoose_InheritedWork(t *testing.T) { comparePlans(t, "debts.txtar") }

func TestCheck_Statistics(t *testing.T) { comparePlans(t, "statistics.txtar") }

func TestChoose_Frameworks(t *testing.T) { comparePlans(t, "frameworks.txtar") }

func TestPlan_Observations(t *testing.T) { comparePlans(t, "observed.txtar") }

func comparePlans(t *testing.T, file string) {
	archive, err := txtar.ParseFile(filepath.Join("testdata", file))
	if err != nil {
		t.Fatal(err)
	}
	loaded := loadArchive(t, archive)

	for _, command := range loaded.Commands() {
		name := path.Base(command.ImportPath)
		t.Run(name, func(t *testing.T) {
			origin := archive.Files[slices.IndexFunc(archive.Files, func(f txtar.File) bool { return f.Name == name+"/main.go" })]
			s, plans := surveyCommand(loaded, command), 0
			for line := range strings.Lines(string(origin.Data)) {
				line = strings.TrimSpace(line)
				if want, ok := strings.CutPrefix(line, "// init "); ok {
					plans++
					plan := s.plan(command)
					if err := s.checkNames(plan.Copies()); err != nil {
						t.Errorf("the build would refuse the plan: %v", err)
					}
					if got := describePlan(plan); got != want {
						t.Errorf("\n got %s\nwant %s", got, want)
					}
				} else if rest, ok := strings.CutPrefix(line, "// seen "); ok {
					compareObserved(t, &Server{s, command}, rest)
				} else if want, ok := strings.CutPrefix(line, "// hidden: "); ok {
					var names []string
					for _, choice := range s.plan(command).Hidden {
						names = append(names, choice.Name)
					}
					if got := strings.Join(slices.Sorted(slices.Values(names)), " "); got != want {
						t.Errorf("hidden:\n got %s\nwant %s", got, want)
					}
				} else if rest, ok := strings.CutPrefix(line, "// with "); ok {
					keys, want, _ := strings.Cut(rest, " => ")
					settings := parseCopies(keys)
					if got := describeRemarks(newCopyChecker(s, s.findRoots(settings.Roots), settings).check()); got != want {
						t.Errorf("with %s:\n got %s\nwant %s", keys, got, want)
					}
				}
			}
			if plans != 1 {
				t.Errorf("the server has %d plans to compare with", plans)
			}
		})
	}
}

// parseCopies reads "roots: a b; active: one".
func parseCopies(text string) Copies {
	lists := map[string][]string{}
	for line := range strings.SplitSeq(text, "; ") {
		key, entries, _ := strings.Cut(line, ": ")
		lists[key] = strings.Fields(entries)
	}
	return Copies{
		Roots: lists["roots"], Own: lists["own"], Shared: lists["shared"], Settings: lists["settings"], Join: strings.Join(lists["join"], " "),
		Inherit:    slices.DeleteFunc(strings.Split(strings.Join(lists["inherit"], " "), ", "), func(entry string) bool { return entry == "" }),
		Statistics: lists["statistics"], Accept: lists["accept"], OneActive: lists["active"] != nil, OwnShutdown: lists["shutdown"] != nil,
	}
}

func describePlan(p *Plan) string {
	c, keys := p.Copies(), []string{"active: all"}
	if c.OneActive {
		keys[0] = "active: one"
	}
	for i, entries := range [][]string{c.Roots, c.Shared, c.Own, c.Settings, strings.Fields(c.Join), strings.Fields(strings.Join(c.Inherit, ", "))} {
		if len(entries) > 0 {
			keys = append(keys, []string{"roots", "shared", "own", "settings", "join", "inherit"}[i]+": "+strings.Join(entries, " "))
		}
	}
	return strings.Join(keys, "; ") + " => " + describeRemarks(p.Findings)
}

func describeRemarks(findings []finding.Finding) string {
	var remarks []string
	for _, f := range findings {
		if remark := fmt.Sprintf("%s %s:%s", f.Kind, f.Code, f.Name); !f.IsVerdict() && f.Kind != finding.Root && !slices.Contains(remarks, remark) {
			remarks = append(remarks, remark)
		}
	}
	if len(remarks) == 0 {
		return "nothing"
	}
	return strings.Join(remarks, ", ")
}

func TestAccept(t *testing.T) {
	findings := []finding.Finding{
		{Kind: finding.Shared, Code: "field", Name: "main.a"},
		{Kind: finding.Lost, Code: "lost-timer", Name: "main.a"},
		{Kind: finding.Lost, Code: "lost-timer", Name: "example/store.b"},
		{Kind: finding.Wrong, Code: "ticker", Name: "main.a"},
	}
	for entries, want := range map[string]string{
		"lost-timer":               "shared accepted accepted wrong",
		"lost-timer:main.a ticker": "shared accepted lost accepted",
		"lost-timer:store.b":       "shared lost accepted wrong",
		"lost-timer:a ticker:":     "shared lost lost wrong unused unused",
		"late-start repeated-root:main.a unreached-root stored-closure": "shared lost lost wrong",
		"field lost unused-entry x":                                     "shared lost lost wrong unused unused unused unused",
	} {
		var kinds []string
		for _, f := range accept(slices.Clone(findings), strings.Fields(entries)) {
			kinds = append(kinds, string(f.Kind))
		}
		if got := strings.Join(kinds, " "); got != want {
			t.Errorf("%s: got %s; want %s", entries, got, want)
		}
	}
}

// loadArchive reads all packages of an archive, which has a go.mod.
func loadArchive(t *testing.T, archive *txtar.Archive) *source.Program {
	t.Helper()
	q := source.Query{Dir: t.TempDir(), Packages: []string{"./..."}, Go: func(ctx context.Context, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, "go", args...)
		cmd.Env = append(os.Environ(), "GOOS=linux", "CGO_ENABLED=1", "GOPROXY=off", "GOFLAGS=", "GOWORK=off")
		return cmd
	}}
	if err := txtar.Write(archive, q.Dir); err != nil {
		t.Fatal(err)
	}

	listed, err := source.List(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := source.Load(t.Context(), q, listed)
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}
