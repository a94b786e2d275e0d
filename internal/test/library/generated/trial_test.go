package generated

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// A trial is a program with its edit, its runs and its tasks.
type trial struct {
	*batch
	seed     uint64
	versions [2]*program // before and after the deploy
	edit     edit
	scripts  map[string]script
	repair   string // what an operator does with a run that has failed: retry, fork or nothing
	givesUp  bool   // an operator cancels runs that are parked
	callers  [2]*build
	jobs     []*job
	tasks    []*job

	mu sync.Mutex // also guards the fields of jobs and tasks
	history
	mended       bool // the scripts' failures have stopped
	attempts     map[string]int
	expected     map[string]bool
	occupants    map[*occupant]string // their actions
	hasNewValues map[string]bool      // by root: the second version has written a value or a name that the edit has changed
	outcomes     map[distgear.RunID]outcome
	wasParked    bool
	isLeftOpen   bool // the deploy was taken back, and work has stayed open
	findings     []finding
	log          []string
	lastLogged   time.Duration
}

// A job is a run without a parent, or a task.
type job struct {
	id       distgear.RunID
	in       value
	key      string
	raisedAt time.Duration
	cancelIn time.Duration // after the raise; zero means never

	first *outcome // what the future of the raise has returned; nil until then

	cancelled  bool
	repaired   bool
	redone     bool    // it was repaired, or a run that was repaired has raised it
	leftBehind []claim // by the run that was forked
	firstTry   []claim // what the run had left standing before it was retried
}

type outcome struct {
	state  record.RunState
	round  int
	result value
	err    error
}

// A finding is something that a trial has found wrong.
type finding struct {
	kind verdict
	text string
}

type verdict string

const (
	wrongEffect       verdict = "wrong effects or outcomes"
	hang              verdict = "work that hangs"
	parkedWithoutEdit verdict = "work parked without an edit"
	parkedDespiteRule verdict = "work parked by an edit that is allowed"
	staysParked       verdict = "work that stays parked after the deploy is taken back"
)

func newTrial(b *batch, seed uint64) *trial {
	g := newGenerator(seed)
	t := &trial{
		batch: b, seed: seed, scripts: g.scripts, repair: g.repair, attempts: map[string]int{}, expected: map[string]bool{},
		occupants: map[*occupant]string{}, hasNewValues: map[string]bool{}, outcomes: map[distgear.RunID]outcome{},
	}
	t.versions[0] = &program{root: g.flow("root", position{})}

	// The runs begin at different times, so the deploy and the faults find them at different points.
	newJob := func(name, label string) *job {
		in := value{Owner: name, Label: label, Amount: 1 + g.IntN(99), Note: note, Padding: padding(g.padding(mostInMessage))}
		return &job{id: distgear.RunID(t.kind(name)), in: in, raisedAt: time.Duration(g.IntN(int(raisingTime/time.Millisecond))) * time.Millisecond}
	}
	for i := range 2 {
		j := newJob(fmt.Sprint("r", i), "root")
		if g.on["keys"] {
			j.key = pick(g.Rand, "a", "a", "b")
		}
		if g.oneIn(3, "cancel") {
			j.cancelIn = time.Duration(1+g.IntN(4000)) * time.Millisecond
		}
		t.jobs = append(t.jobs, j)
	}
	for i := 0; i < 3 && g.oneIn(1+i%2, "tasks"); i++ {
		t.tasks = append(t.tasks, newJob(fmt.Sprint("task", i), g.step().label))
	}

	t.givesUp = g.oneIn(2, "cancel")
	t.versions[1], t.edit = g.edit(t.versions[0])
	t.callers = [2]*build{t.build(0, nil), t.build(1, nil)}
	return t
}

// kind returns the name that an action, an event or a run of the trial has in the cluster.
func (t *trial) kind(name string) string { return fmt.Sprintf("t%d-%s", t.seed, name) }

// caller returns the build that raises and signals now.
func (t *trial) caller() *build { return t.callers[t.deployed.Load()] }

// logf adds a line to the trial's log. It is called with mu held.
func (t *trial) logf(format string, args ...any) {
	t.lastLogged = time.Since(t.began)
	t.log = append(t.log, fmt.Sprintf("%7.3f ", t.lastLogged.Seconds())+fmt.Sprintf(format, args...))
}

// reportf adds a finding. It is called with mu held.
func (t *trial) reportf(kind verdict, format string, args ...any) {
	t.findings = append(t.findings, finding{kind, fmt.Sprintf(format, args...)})
}

func (t *trial) locked(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

// start raises the runs and submits the tasks, each at its time.
func (t *trial) start(started *sync.WaitGroup) {
	for _, j := range t.jobs {
		started.Go(func() {
			testkit.Elapse(j.raisedAt)
			t.raise(j)
		})
	}

	started.Go(func() {
		for i, j := range t.tasks {
			if i == 0 {
				testkit.Elapse(j.raisedAt)
			}
			t.submit(j, place{of: taskAction}, func(b *build) (future, error) {
				return b.actions[taskAction].submit(t.ctx, t.executor(t.front), j.in, executor.ID(j.id), executor.Key(t.kind("key")))
			})
		}
	})
}

func (t *trial) raise(j *job) {
	opts := []distgear.RaiseOption{distgear.ID(string(j.id))}
	if j.key != "" {
		opts = append(opts, distgear.Key(j.key))
	}
	t.submit(j, place{of: "root"}, func(b *build) (future, error) { return b.events["root"].raise(t.ctx, t.front, j.in, opts...) })

	if j.cancelIn != 0 {
		testkit.Elapse(j.cancelIn)
		t.cancel(j)
	}
}

func (t *trial) cancel(j *job) {
	t.locked(func() { j.cancelled = true })
	err := t.repeat(func() error { return t.front.CancelRun(t.ctx, j.id) })
	t.locked(func() { t.logf("cancel %s: %v", j.id, err) })
}

// cancelParked cancels the runs that are parked, if the trial's operator does so, and reports whether there were any.
func (t *trial) cancelParked() (found bool) {
	for _, j := range t.jobs {
		if !t.givesUp {
			break
		}
		if r, err := t.front.FindRun(t.ctx, j.id); err == nil && r.State == record.Parked {
			t.cancel(j)
			found = true
		}
	}
	return found
}

// submit hands a job to the hub, and waits for its future in the background.
func (t *trial) submit(j *job, input place, send func(*build) (future, error)) {
	b := t.caller()
	var wait future
	err := t.repeat(func() (err error) {
		wait, err = send(b)
		return err
	})

	t.mu.Lock()
	defer t.mu.Unlock()
	t.logf("submit %s with %v, by version %d: %v", j.id, j.in, b.version, err)
	b.noteWriter(j.in.Owner, input)
	if err != nil {
		t.reportf(wrongEffect, "%s is refused: %v", j.id, err)
		return
	}

	t.background.Go(func() {
		result, err := wait(t.ctx)
		t.locked(func() { j.first = &outcome{result: result, err: err} })
	})
}

// An openWork is a run or a task that has not ended.
type openWork struct {
	id, state string
	parked    bool
}

// isSettled reports whether the trial will do nothing more by itself.
func (t *trial) isSettled(open []openWork) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	quiet := time.Since(t.began) - max(t.lastLogged, t.phaseBegan)
	return open == nil || t.spins() || quiet > hangsAfter || quiet > restsAfter && t.mayBeHeld(open)
}

// The times without any sign of life after which open work is taken to be held up by a deploy, or else to hang. The
// first covers the end of a dead node's session.
const (
	restsAfter = 12 * time.Second
	hangsAfter = longerSleep + 30*time.Second
)

// spins reports whether handlers are called without end. A resume within a loop over a map may take hundreds of calls.
func (t *trial) spins() bool { return len(t.invocations) > 5000 || t.lastLogged > 7*time.Minute }

func (t *trial) mayBeHeld(open []openWork) bool {
	return t.edit.incompatible || slices.ContainsFunc(open, func(w openWork) bool { return w.parked })
}

// judgeOpen judges the work that has settled without ending.
func (t *trial) judgeOpen(open []openWork, takenBack bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logf("open work: %v", open)

	// Other work may wait for such work, or for its place. The ID of a run that RaiseFrom has raised names no root.
	mixed := t.edit.incompatible && slices.ContainsFunc(open, func(w openWork) bool {
		name, named := strings.CutPrefix(w.id, t.kind(""))
		return t.hasNewValues[strings.TrimSuffix(rootOf(name), forkSuffix)] || !named && len(t.hasNewValues) > 0
	})

	// A retry comes after the deploy, so the second version has made calls that the first may not make.
	mixed = mixed || slices.ContainsFunc(t.jobs, func(j *job) bool { return j.repaired })

	// The hub knows a program by its executable and the types of its inputs, and one executable has both versions here.
	mixed = mixed || t.versions[1].reshaped.of == progress && slices.ContainsFunc(open, func(w openWork) bool { return w.state == "parked" })

	// The undo of a parked child fails until its parent is stuck, and that waits for an operator.
	mixed = mixed || t.edit.incompatible && slices.ContainsFunc(open, func(w openWork) bool { return strings.HasPrefix(w.state, "stuck") })

	switch {
	case t.spins() || !t.mayBeHeld(open):
		t.reportf(hang, "%v", open)
	case t.edit.kind == "":
		t.reportf(parkedWithoutEdit, "%v", open)
	case t.edit.allowed:
		t.reportf(parkedDespiteRule, "%v", open)
	case takenBack && !mixed:
		t.reportf(staysParked, "%v", open)
	}
	t.wasParked, t.isLeftOpen = true, takenBack
}

// judgeEnded asks for the outcomes of the runs, which have all ended, and has the model judge the trial.
func (t *trial) judgeEnded(runs []record.Run) *model {
	outcomes := map[distgear.RunID]outcome{}
	for _, r := range runs {
		if !strings.Contains(string(r.ID), "/") {
			outcomes[r.ID] = t.outcomeOf(r)
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.outcomes = outcomes
	for _, j := range slices.Concat(t.jobs, t.tasks) {
		o, isRun := outcomes[j.id]
		switch {
		case j.first == nil:
			t.reportf(hang, "%s has ended, but its future has not", j.id)
			return nil
		case isRun && !j.repaired && (j.first.result != o.result || (j.first.err == nil) != (o.err == nil)):
			t.reportf(wrongEffect, "the future of %s has %v and the error %v, but Find has %v and %v", j.id, j.first.result, j.first.err, o.result, o.err)
		}
	}

	m := judge(t)
	for _, text := range m.wrong {
		t.reportf(wrongEffect, "%s", text)
	}
	return m
}

func (t *trial) outcomeOf(r record.Run) outcome {
	o := outcome{state: r.State}
	f, err := (&distgear.Event[value, value]{Name: r.Event, Durable: true}).Find(t.ctx, t.front, r.ID)
	if o.err = err; err == nil {
		o.result, o.err = f.Wait(t.ctx)
	}
	if o.err != nil {
		r, _ = t.front.FindRun(t.ctx, r.ID) // without the round, the model is stricter
		o.round = r.Round
	}
	return o
}

// repairRuns mends the world, and retries or forks the runs that have failed. It reports whether the hub has accepted
// any of that.
func (t *trial) repairRuns(m *model) (accepted bool) {
	for _, j := range t.jobs {
		if t.repair == "" || t.outcomes[j.id].err == nil {
			continue
		}
		t.locked(func() { t.mended = true })

		id, err := j.id, error(nil)
		if t.repair == "retry" {
			err = t.front.RetryRun(t.ctx, id)
		} else {
			id, err = t.fork(j)
		}

		t.locked(func() {
			t.logf("%s of %s: %v", t.repair, j.id, err)
			if err != nil && (!errors.Is(err, distgear.ErrInvalid) || t.repair == "retry" && t.mustAcceptRetry(j)) {
				t.reportf(wrongEffect, "the %s of %s fails: %v", t.repair, j.id, err)
			} else if err == nil {
				if id != j.id {
					j.leftBehind = m.leftBehind(j)
				} else {
					j.firstTry = m.claimsOf(j)
				}
				j.id, j.repaired, j.redone, accepted = id, true, true, true
			}
		})
	}
	return accepted
}

// mustAcceptRetry reports whether a run gives none of the reasons for which a retry needs Force.
func (t *trial) mustAcceptRetry(j *job) bool {
	root := t.versions[0].root
	return !j.cancelled && t.edit.kind == "" && root.timeout == 0 && !contains(root.ops(), func(o *op) bool {
		return o.action == onceAction || o.flow != nil || o.branches != nil || o.kind == opTry
	})
}

const forkSuffix = "-fork"

// fork forks a run from the step at which it has failed.
func (t *trial) fork(j *job) (distgear.RunID, error) {
	r, err := t.front.FindRun(t.ctx, j.id)
	if err != nil {
		return "", err
	}

	// A fork rightly repeats all that began after its step, so nothing may have. And it adopts a handler that differs,
	// at the operator's risk.
	if len(r.Plans) > 0 && !t.edit.mayPark() && !t.hasGoroutines() && !j.cancelled && t.versions[0].root.timeout == 0 {
		last := r.Plans[len(r.Plans)-1]
		for _, s := range last.Steps {
			if s.Error != "" && s.Attempt > 0 {
				return t.front.ForkRun(t.ctx, j.id, last.Name+"/"+s.Name, nil, distgear.ID(string(j.id)+forkSuffix))
			}
		}
	}
	return "", fmt.Errorf("%w: the test knows no step to fork from", distgear.ErrInvalid)
}

// longestLog is how many lines of a log a description has at most.
const longestLog = 2000

// describe returns all that is needed to understand the findings.
func (t *trial) describe(runs []record.Run) string {
	var journals strings.Builder
	for _, listed := range runs {
		r, err := t.front.FindRun(t.ctx, listed.ID)
		fmt.Fprintf(&journals, "\njournal of %s, which is %s in round %d: %s %v\n", listed.ID, r.State, r.Round, r.Error, errors.Unwrap(err))
		for _, e := range r.Journal {
			words := fmt.Sprintln(e.What, e.Plan, e.Step, map[bool]string{true: "undo"}[e.Undo], e.Node, e.Outcome, e.Name, e.Text)
			fmt.Fprintf(&journals, "%7.3f %.300s\n", e.At.Sub(t.began).Seconds(), strings.Join(strings.Fields(words), " "))
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	var b strings.Builder
	for _, f := range t.findings {
		fmt.Fprintf(&b, "trial %d, edit %q: %s: %s\n", t.seed, t.edit.kind, f.kind, f.text)
	}
	fmt.Fprintf(&b, "\nto repeat it: go test ./internal/test/library/generated -run Trials -from %d -trials 1 -without=%s -count 20\n\n", t.seed, *without)

	t.versions[0].root.print(&b, "", t.scripts)
	for _, name := range slices.Sorted(maps.Keys(t.scripts)) {
		if slices.ContainsFunc(t.tasks, func(j *job) bool { return j.in.Label == name }) {
			fmt.Fprintf(&b, "task %s: %+v\n", name, t.scripts[name])
		}
	}

	log := slices.Concat(t.faults, t.log)
	if omitted := len(log) - longestLog; omitted > 0 {
		log = slices.Concat(t.faults, t.log[:len(t.log)-omitted])
	}
	slices.SortStableFunc(log, func(a, b string) int { return strings.Compare(a[:7], b[:7]) })
	fmt.Fprintf(&b, "\nedit: %s\n\n%s\n%s", t.edit.text, strings.Join(log, "\n"), &journals)
	return b.String()
}
