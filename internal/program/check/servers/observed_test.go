package servers

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/witness"
)

// compareObserved tests one comment "seen" of an archive. testdata/observed.txtar has the format.
func compareObserved(t *testing.T, s *Server, comment string) {
	t.Helper()
	paths, want, _ := strings.Cut(comment, " => ")
	paths, keys, hasSettings := strings.Cut(paths, " with ")
	changes := parseChanges(paths)

	var got string
	if hasSettings {
		observations, err := s.Explain(parseCopies(keys), changes)
		if err != nil {
			t.Fatal(err)
		}
		got = describeObservations(observations)
	} else {
		plan := s.Plan(changes)
		if err := s.survey.checkNames(plan.Copies()); err != nil {
			t.Errorf("the build would refuse the plan: %v", err)
		}
		got = describePlan(plan) + " => " + describeObservations(plan.Observed)

		// A later check has no observations, and must not ask for other settings.
		settings := plan.Copies()
		for _, f := range newCopyChecker(s.survey, s.survey.findRoots(settings.Roots), settings).check() {
			if f.IsFault() && !strings.Contains(got, f.Name) || f.Code == "stored-setting" {
				t.Errorf("seen %s: a check of the plan reports %s", paths, f.What)
			}
		}
	}
	if got != want {
		t.Errorf("seen %s %s:\n got %s\nwant %s", paths, keys, got, want)
	}
}

// parseChanges reads "var:main.srv field:main.server.hits, local:main.run.n".
func parseChanges(text string) (changes []witness.Change) {
	kinds := map[string]witness.Kind{"var": witness.Variable, "field": witness.Field, "captured": witness.Captured, "local": witness.Local}
	for path := range strings.SplitSeq(text, ", ") {
		var change witness.Change
		for word := range strings.FieldsSeq(path) {
			kind, name, _ := strings.Cut(word, ":")
			parts := strings.Split(name, ".")
			change.Path = append(change.Path, witness.Step{
				Kind: kinds[kind], Package: parts[0], Owner: strings.Join(parts[1:len(parts)-1], "."), Name: parts[len(parts)-1],
			})
		}
		changes = append(changes, change)
	}
	return changes
}

func describeObservations(observations []Observation) string {
	var described []string
	for _, o := range observations {
		described = append(described, strings.TrimSuffix(fmt.Sprintf("%s %s (%s)", o.Outcome, o.Name, strings.Join(o.Lines, "; ")), " ()"))
	}
	return strings.Join(described, ", ")
}
