package demo

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/record"
)

// A Check is a rule that the demo verifies, with its result.
type Check struct {
	What  string `json:"what"`
	Wrong string `json:"wrong,omitempty"` // the violations; empty if the check passed
}

// evidence is what a phase leaves behind: the record of its run, the workers' journal and their
// files. Checks depend on nothing else.
//
// Each want method verifies one condition. It describes the violations, or returns "" if there
// are none.
type evidence struct {
	release string
	rec     record.Run
	journal []entry
	files   map[string]string // content by node/name
}

// newCheck returns a Check that has passed if all faults are empty.
func newCheck(what string, faults ...string) Check {
	return Check{What: what, Wrong: strings.Join(slices.DeleteFunc(faults, func(f string) bool { return f == "" }), "; ")}
}

// want returns "" if ok is true, and the formatted violation otherwise.
func want(ok bool, format string, args ...any) string {
	if ok {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func (f *evidence) steps() []record.Step {
	var all []record.Step
	for _, p := range f.rec.Plans {
		all = append(all, p.Steps...)
	}
	return all
}

func (f *evidence) step(name string) record.Step {
	for _, s := range f.steps() {
		if s.Name == name {
			return s
		}
	}
	return record.Step{Name: name, State: "missing"}
}

// wantRunState verifies the state of the run.
func (f *evidence) wantRunState(state record.RunState) string {
	return want(f.rec.State == state, "the run is %q, not %q: %s", f.rec.State, state, f.rec.Error)
}

// wantStepStates verifies the state of the named steps, or of all steps if none is named.
func (f *evidence) wantStepStates(state record.StepState, names ...string) string {
	var bad []string
	n := 0
	for _, s := range f.steps() {
		if len(names) > 0 && !slices.Contains(names, s.Name) {
			continue
		}
		n++
		if s.State != state {
			bad = append(bad, fmt.Sprintf("%s is %q, not %q %s", s.Name, s.State, state, s.Error))
		}
	}

	if n < max(1, len(names)) {
		bad = append(bad, fmt.Sprintf("the record has %d steps", n))
	}
	return strings.Join(bad, "; ")
}

// wantConcurrent verifies that the named steps were all running at the same moment.
func (f *evidence) wantConcurrent(names ...string) string {
	var lastStart, firstEnd time.Time
	for _, name := range names {
		s := f.step(name)
		if s.Started.IsZero() || s.Ended.IsZero() {
			return name + " has no times"
		}
		if s.Started.After(lastStart) {
			lastStart = s.Started
		}
		if firstEnd.IsZero() || s.Ended.Before(firstEnd) {
			firstEnd = s.Ended
		}
	}

	return want(lastStart.Before(firstEnd), "%s ran one after another", strings.Join(names, ", "))
}

// wantDependencyOrder verifies that each step began after its dependencies had ended.
func (f *evidence) wantDependencyOrder() string {
	var bad []string
	for _, s := range f.steps() {
		for _, a := range s.After {
			if before := f.step(a); s.Started.IsZero() || s.Started.Before(before.Ended) {
				bad = append(bad, s.Name+" began before "+a+" ended")
			}
		}
	}
	return strings.Join(bad, "; ")
}

// wantReverseUndoInRecord verifies in the run's record that each step was undone before its
// dependencies were.
func (f *evidence) wantReverseUndoInRecord() string {
	var bad []string
	for _, s := range f.steps() {
		for _, a := range s.After {
			if before := f.step(a); s.State == "undone" && before.State == "undone" && !s.Ended.Before(before.Ended) {
				bad = append(bad, "the record says that "+a+" was undone before "+s.Name)
			}
		}
	}
	return strings.Join(bad, "; ")
}

// undoOrder lists the undone steps in the order in which they were undone.
func (f *evidence) undoOrder() string {
	steps := slices.DeleteFunc(f.steps(), func(s record.Step) bool { return s.State != "undone" })
	slices.SortFunc(steps, func(a, b record.Step) int { return a.Ended.Compare(b.Ended) })

	var names []string
	for _, s := range steps {
		names = append(names, s.Name)
	}
	return strings.Join(names, ", ")
}

// wantReverseUndoInJournal verifies in the workers' journal that the undo of each undone step
// ended, and did so before the undos of its dependencies began.
func (f *evidence) wantReverseUndoInJournal() string {
	var bad []string
	for _, s := range f.steps() {
		if s.State != "undone" {
			continue
		}

		over := f.lastEntry(s.Name, "undone")
		if over < 0 {
			bad = append(bad, "no worker has undone "+s.Name)
		}
		for _, a := range s.After {
			if i := f.firstEntry(a, "undo"); i >= 0 && i < over {
				bad = append(bad, "the undo of "+a+" began before that of "+s.Name+" ended")
			}
		}
	}
	return strings.Join(bad, "; ")
}

// firstEntry returns the index of the first matching journal entry, or -1.
func (f *evidence) firstEntry(step, what string) int {
	return slices.IndexFunc(f.journal, func(e entry) bool { return e.Step == f.release+"."+step && e.What == what })
}

// lastEntry returns the index of the last matching journal entry, or -1.
func (f *evidence) lastEntry(step, what string) int {
	for i, e := range slices.Backward(f.journal) {
		if e.Step == f.release+"."+step && e.What == what {
			return i
		}
	}
	return -1
}

// wantNoFiles verifies that no file of the release is on disk.
func (f *evidence) wantNoFiles() string {
	var left []string
	for name := range f.files {
		if strings.Contains(name, "/"+f.release+".") {
			left = append(left, name)
		}
	}

	slices.Sort(left)
	return want(len(left) == 0, "left over: %s", strings.Join(left, ", "))
}

// file returns the content of a step's file on the node where the record says that it ran.
func (f *evidence) file(step string) (text, fault string) {
	at := string(f.step(step).Node) + "/" + f.release + "." + step
	text, ok := f.files[at]
	return text, want(ok, "there is no file %s", at)
}

// wantChecksumChain verifies that each step's file contains the checksums of its dependencies'
// files, and that the run's result is the checksum of the last file.
func (f *evidence) wantChecksumChain(result string) string {
	var bad []string
	last := ""
	for _, s := range f.steps() {
		text, fault := f.file(s.Name)
		bad = append(bad, fault)
		for _, a := range s.After {
			from, _ := f.file(a)
			bad = append(bad, want(strings.Contains(text, checksum([]byte(from))), "%s knows nothing of %s", s.Name, a))
		}
		last = checksum([]byte(text))
	}

	bad = append(bad, want(result == last, "the result is %q, the last file's sum %q", result, last))
	return strings.Join(slices.DeleteFunc(bad, func(s string) bool { return s == "" }), "; ")
}

// checkDeploy checks a deploy that succeeded.
func checkDeploy(f *evidence, result string) []Check {
	on := ""
	for _, w := range workers {
		s := f.step("fetch-" + string(w))
		if s.Node != w {
			on += fmt.Sprintf("%s ran on %q; ", s.Name, s.Node)
		}
	}

	return []Check{
		newCheck("the run and all its steps are ok", f.wantRunState(record.OK), f.wantStepStates("ok")),
		newCheck("one fetch on each of the three nodes, all concurrently", on, f.wantConcurrent(fetchSteps()...)),
		newCheck("join waited for all three, start for join", f.wantDependencyOrder()),
		newCheck("checksums flowed from step to step into the result, and fit the files on disk", f.wantChecksumChain(result)),
	}
}

// checkRollback checks a deploy whose last step failed.
func checkRollback(f *evidence, before map[string]string) []Check {
	s := f.step("start")
	others := ""
	for name, text := range before {
		if f.files[name] != text {
			others = name + " was changed"
		}
	}

	return []Check{
		newCheck("the last step failed, and the run says why", f.wantRunState(record.RolledBack), want(strings.Contains(f.rec.Error, "port 8080 is taken"), "its error is %q", f.rec.Error)),
		newCheck("every step is undone, also the one that failed half-way", f.wantStepStates("undone"), want(s.UndoAttempt > 0, "start was never undone")),
		newCheck("undone in reverse order, by the record and by the workers' journal", f.wantReverseUndoInRecord(), f.wantReverseUndoInJournal()),
		newCheck("none of its files is left, and the first deploy's are untouched", f.wantNoFiles(), others),
	}
}

// checkMoved checks the run whose idempotent step was on the killed node.
func checkMoved(f *evidence, victim cluster.NodeName) []Check {
	s := f.step("index")
	first := f.firstEntry("index", "do")
	return []Check{
		newCheck(fmt.Sprintf("index, which is idempotent and may run on any node, moved off %s: attempt 2 is ok", victim),
			f.wantRunState(record.OK), f.wantStepStates("ok"), want(s.Attempt == 2, "it is attempt %d", s.Attempt),
			want(s.Node != victim && s.Node != "", "it ran on %q", s.Node),
			want(first >= 0 && f.journal[max(first, 0)].Node == victim, "the first attempt was not on %s", victim)),
		newCheck("it has the whole file now", want(f.lastEntry("index", "done") > first, "no worker has finished it"),
			want(strings.Contains(f.files["shared/"+f.release+".index"], "index on "+string(s.Node)), "the file says %q", f.files["shared/"+f.release+".index"])),
	}
}

// checkUnknown checks the run whose non-idempotent step was on the killed node.
func checkUnknown(f *evidence, victim cluster.NodeName, atDeath map[string]string) []Check {
	partialFile := string(victim) + "/" + f.release + ".migrate"
	outcome := ""
	if i := f.firstEntry("migrate", "undo"); i >= 0 {
		outcome = f.journal[i].Outcome
	}

	return []Check{
		newCheck("migrate, which is not, did not run twice: nobody knows how far it came, so the run is rolled back",
			f.wantRunState(record.RolledBack), want(f.firstEntry("migrate", "do") == f.lastEntry("migrate", "do"), "it ran twice"),
			want(f.firstEntry("migrate", "done") < 0, "it finished"), want(f.step("migrate").Attempt == 1, "it is attempt %d", f.step("migrate").Attempt)),
		newCheck(fmt.Sprintf("its undo waited for %s, was told that the outcome is unknown, and came before the undo of reserve", victim),
			f.wantStepStates("undone", "migrate", "reserve"), want(outcome == "unknown", "it was told %q", outcome), f.wantReverseUndoInRecord(), f.wantReverseUndoInJournal()),
		newCheck("the half-written file it left behind is gone", want(atDeath[partialFile] == "partial", "there was none"), f.wantNoFiles()),
	}
}

// checkReturn checks that the killed node was lost and then joined again.
func checkReturn(before, lost, after cluster.Member) []Check {
	return []Check{
		newCheck(fmt.Sprintf("%s was lost, and came back as a new incarnation", after.Name),
			want(lost.State == cluster.Lost && lost.Incarnation == before.Incarnation, "it was %s", lost.State),
			want(after.State == cluster.Alive, "it is %s", after.State),
			want(after.Incarnation > before.Incarnation, "incarnation %d after %d", after.Incarnation, before.Incarnation)),
	}
}
