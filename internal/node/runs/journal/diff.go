package journal

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// dependencyNames lists the steps that s comes after, sorted by name.
func (p *Plan) dependencyNames(s *Step) string {
	if len(s.After) == 0 {
		return "nothing"
	}

	var names []string
	for _, a := range s.After {
		if int(a) < len(p.Steps) {
			names = append(names, p.Steps[a].Name)
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

// maxShown limits the length of an input in a Diff, in bytes.
const maxShown = 300

// Diff describes how the current plan differs from the recorded one, one line per difference. show
// formats an input.
func (p *PlanHistory) Diff(current *CurrentPlan, show func(input []byte) string) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	recPlan, curPlan := p.Shape, current.Plan
	if recPlan.Rollback != curPlan.Rollback {
		add("rollback: was %s, is %s", onOff(recPlan.Rollback), onOff(curPlan.Rollback))
	}

	// Pair the steps: by Match where possible, otherwise by name.
	match := p.Match(current, true)
	curPlan, curOf := p.withRecordedNames(curPlan, &match), make([]int, len(recPlan.Steps))
	for i := range curOf {
		curOf[i] = slices.Index(match.JournalStep, i)
		if curOf[i] < 0 {
			curOf[i] = slices.IndexFunc(curPlan.Steps, func(s Step) bool { return s.Name == recPlan.Steps[i].Name })
		}
	}

	facts, nodes := p.Facts(), p.currentTargets(current)
	for i := range recPlan.Steps {
		old := &recPlan.Steps[i]
		status := " (" + p.StepStatus(i) + ")"
		if curOf[i] < 0 {
			add("step %s%s: gone; it was %s, after %s", old.Name, status, kindOf(old), recPlan.dependencyNames(old))
			continue
		}

		s := &curPlan.Steps[curOf[i]]
		var changes []string
		change := func(what, from, to string) {
			if from != to {
				changes = append(changes, what+" "+from+", now "+to)
			}
		}
		change("was", kindOf(old), kindOf(s))
		change("came after", recPlan.dependencyNames(old), curPlan.dependencyNames(s))
		change("had", undoOf(old), undoOf(s))
		change("was", pivotOf(old), pivotOf(s))
		change("was to run on", nodeOf(nodes[i], old), nodeOf(s.Node, s))
		if slices.Contains(match.SentChanged, curOf[i]) || match.JournalStep[curOf[i]] < 0 && facts[i].Sent && !s.Computed && !old.Computed {
			in := "computed from other results or values"
			if !s.Computed {
				in = truncate(show(s.Input))
			}
			change("had the input", truncate(show(facts[i].Input)), in)
		}

		if len(changes) > 0 {
			add("step %s%s: %s", old.Name, status, strings.Join(changes, "; "))
		}
	}

	for i := range curPlan.Steps {
		if s := &curPlan.Steps[i]; !slices.Contains(curOf, i) {
			add("step %s: new: %s, after %s", s.Name, kindOf(s), curPlan.dependencyNames(s))
		}
	}
	if len(lines) == 0 {
		add("the steps are the same, and they cannot be distinguished from each other: give them names")
	}
	return lines
}

// withRecordedNames returns a copy of a plan in which matched steps have their recorded names, so
// that steps with default names are not confused. Other default names are renumbered to be unique.
func (p *PlanHistory) withRecordedNames(curPlan *Plan, match *StepMatch) *Plan {
	named := &Plan{Name: curPlan.Name, Rollback: curPlan.Rollback, Steps: slices.Clone(curPlan.Steps)}
	taken := map[string]bool{}
	for i, rec := range match.JournalStep {
		if rec >= 0 {
			named.Steps[i].Name = p.Shape.Steps[rec].Name
			taken[named.Steps[i].Name] = true
		}
	}

	for i, rec := range match.JournalStep {
		s := &named.Steps[i]
		for n := 2; rec < 0 && s.Unnamed && taken[s.Name]; n++ {
			s.Name = s.Kind + "-" + strconv.Itoa(n)
		}
		taken[s.Name] = true
	}
	return named
}

func truncate(s string) string {
	if len(s) > maxShown {
		return strings.ToValidUTF8(s[:maxShown], "") + "…"
	}
	return s
}

func nodeOf(node string, s *Step) string {
	if node != "" || len(s.Labels) == 0 {
		return cmp.Or(node, "any node")
	}
	return "any node with " + strings.Join(s.Labels, ", ")
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func kindOf(s *Step) string {
	if s.Event {
		return "the event " + s.Kind
	}
	return s.Kind
}

func undoOf(s *Step) string {
	if s.Undo {
		return "an undo"
	}
	return "no undo"
}

func pivotOf(s *Step) string {
	if s.Pivot {
		return "the pivot"
	}
	return "not the pivot"
}
