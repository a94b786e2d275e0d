package generated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// A model judges a trial whose work has ended. Its rule is that a run does what one of its versions would.
//
// The outcome of a run names the invocation that has ended it. The model executes that invocation's version of the
// program once more, without DistGear, and takes each answer from the invocation. It checks three things:
//
//   - Each answer is true. A step's result is that of an effect with the right action and input, a signal was sent, and
//     a failure has a cause. No effect or signal answers two calls.
//   - Each effect came after all that the program puts before it, including the whole length of sleeps.
//   - The effects that stand are exactly those that this execution leaves standing.
//
// So what another version has done before a deploy is accepted if, and only if, the last version would have done it
// too. There is one exception, which concerns only time: after an edit that reorders calls, a call counts from when the
// other version made it.
//
// The model never reads a journal, and ignores the answers of a node that was cut off, which may see things that are
// never stored. For the answers of other nodes, see order_test.go.
type model struct {
	*trial

	claims  []claim
	claimed map[any]bool // effects and signals
	pending []*job       // runs that RaiseFrom has raised, and that are still to be judged
	passed  map[sleepSite]time.Duration
	wrong   []string
}

// A claim says that an effect stands, unless a rollback takes the claim back.
type claim struct {
	effect *effect

	// Without an effect, effects with this owner and label may stand or not. That is for steps whose outcome the
	// handler has not seen.
	owner, label string

	final bool // no rollback reaches it
}

type sleepSite struct {
	run         distgear.RunID
	round, site int
}

// A thread is the state of one goroutine of a handler.
type thread struct {
	job        *job
	call       *invocation
	firstClaim int // of the round

	sum      int
	earliest time.Duration // the thread cannot have come this far before that time
	last     *effect       // the latest that it has made
	sleeps   []sleepSite   // that it has finished

	interrupted bool // its context may have ended, so any call may fail
	loses       bool // it is in a branch of First that has not won, and so may leave a signal
	catches     bool // the handler goes on after a failure
}

// slack is by how much a node's estimate of the cluster's time may be off.
const slack = 45 * time.Millisecond

// A status says how a statement has ended.
type status int

const (
	succeeded status = iota
	failed
	returned
)

// judge judges the effects and outcomes of a trial. Nothing may change the trial meanwhile.
func judge(t *trial) *model {
	m := &model{trial: t, claimed: map[any]bool{}, passed: map[sleepSite]time.Duration{}, pending: slices.Clone(t.jobs)}
	for len(m.pending) > 0 {
		j := m.pending[0]
		m.pending = m.pending[1:]
		m.judgeRun(j)
	}

	m.judgeTasks()
	m.judgeEffects()
	m.judgeSleeps()
	m.judgeLimits()
	return m
}

// claimsOf returns the claims for a run, its children and the runs that it has raised.
func (m *model) claimsOf(j *job) []claim {
	return slices.DeleteFunc(slices.Clone(m.claims), func(c claim) bool {
		if c.mustStand() {
			c.owner = c.effect.in.Owner
		}
		return rootOf(c.owner) != j.in.Owner
	})
}

// leftBehind returns the claims that allow effects of a run's failed steps, and of the finished rounds of its children. A
// fork repeats these with new keys.
func (m *model) leftBehind(j *job) []claim {
	return slices.DeleteFunc(m.claimsOf(j), func(c claim) bool { return c.mustStand() && c.effect.in.Owner == j.in.Owner })
}

func (m *model) wrongf(format string, args ...any) {
	m.wrong = append(m.wrong, fmt.Sprintf(format, args...))
}

// judgeRun judges a run that has no parent.
func (m *model) judgeRun(j *job) {
	o, known := m.outcomes[j.id]
	if !known {
		m.wrongf("run %s was raised, but does not exist", j.id)
		return
	}
	if (o.state == record.OK) != (o.err == nil) || o.state == record.Cancelled && !j.cancelled {
		m.wrongf("run %s is %s, and its caller gets the error %v", j.id, o.state, o.err)
	}

	first := len(m.claims)
	th := thread{job: j, earliest: j.raisedAt, interrupted: j.cancelled}
	f, c := m.versions[0].flow(j.in.Label), m.lastInvocation(j.id, o)
	if f == nil {
		f = m.versions[1].flow(j.in.Label)
	}

	switch {
	case o.err != nil && j.cancelled && m.edit.mayPark():
		// The handler may not fit the run, and so may not see what was done. Such a run is undone as its journal says.
		m.allowUnseen(j.in.Owner, f.name, o.round)
	case c != nil:
		if st := m.rounds(&th, c, j.in); (st == failed) != (o.err != nil) && !(th.interrupted && o.err != nil) {
			m.wrongf("run %s ends with the error %v, unlike invocation %d", j.id, o.err, c.id)
		}
		if o.err == nil && o.result.Amount != th.sum {
			m.wrongf("run %s returns %v, want the amount %d", j.id, o.result, th.sum)
		}
	case o.err != nil && (j.cancelled || f.timeout != 0):
		m.allowUnseen(j.in.Owner, f.name, o.round)
	default:
		m.wrongf("run %s ends with %v and the error %v, which no handler has returned", j.id, o.result, o.err)
	}

	if o.err != nil && f.rollback {
		m.takeBack(first)
	}
	isOwn := func(c claim) bool { return c.mustStand() && c.effect.in.Owner == j.in.Owner } // rounds of children may be final
	if o.state == record.RolledBack && th.call != nil && slices.ContainsFunc(m.claims[th.firstClaim:], isOwn) {
		m.wrongf("run %s is rolled back, but effects of its last round stand", j.id)
	}
	m.claims = append(m.claims, j.leftBehind...)
	if o.err != nil || m.edit.mayPark() { // the retry may have failed before it came back to these, or has another handler
		m.claims = append(m.claims, j.firstTry...)
	}
	m.seal(first)
}

func (c claim) mustStand() bool { return c.effect != nil }

// rollbackBegun is in the error of a handler that has failed before, and would now get further.
const rollbackBegun = "the rollback of the run had begun"

// lastInvocation returns the invocation that has decided an outcome, or nil.
func (m *model) lastInvocation(id distgear.RunID, o outcome) *invocation {
	if o.err == nil {
		return byID(m.invocations, o.result.Ref)
	}

	// The errors of children follow that of the run.
	text, n := o.err.Error(), 0
	if at := strings.Index(text, "invocation "); at >= 0 {
		_, _ = fmt.Sscanf(text[at:], invocationInError, &n) // no invocation has the ID 0
	}
	named := byID(m.invocations, n)
	if named != nil && named.run != id {
		named = nil
	}

	// If the rollback had begun, an earlier invocation has failed, and that is the one which needs a cause.
	if named != nil && named.wasStopped() || named == nil && strings.Contains(text, rollbackBegun) {
		for _, c := range slices.Backward(m.invocations) {
			lostLease := m.wasCut[c.node] && errors.Is(c.err, context.Canceled) && !slices.ContainsFunc(m.jobs, func(j *job) bool { return j.cancelled })
			if c.run == id && c.err != nil && !errors.Is(c.err, distgear.ErrSuspended) && !c.wasStopped() && !lostLease {
				return c
			}
		}
	}
	return named
}

// wasStopped reports whether a call has failed because the rollback had begun.
func (c *invocation) wasStopped() bool {
	for _, a := range c.answers {
		if a.err != nil && strings.Contains(a.err.Error(), rollbackBegun) {
			return true
		}
	}
	return false
}

// rounds executes the rounds of a run up to that of c. in is the input of the first.
func (m *model) rounds(th *thread, c *invocation, in value) status {
	if previous := byID(m.invocations, c.in.Ref); previous != nil {
		if m.rounds(th, previous, in); !previous.continues {
			m.wrongf("invocation %d follows %d, which has not continued", c.id, previous.id)
		}
		m.seal(th.firstClaim)
		in = value{Owner: in.Owner, Label: in.Label, Amount: th.sum, Ref: previous.id, Note: note}
	}
	if c.in != in {
		m.wrongf("invocation %d has the input %v, want %v", c.id, c.in, in)
	}

	th.call, th.firstClaim, th.sum = c, len(m.claims), in.Amount
	th.interrupted = th.interrupted || c.flow.timeout != 0
	if !th.interrupted && !th.job.redone {
		m.judgeOrder(c)
	}
	return m.list(th, c.flow.rounds[c.round])
}

// seal makes the claims from an index on final.
func (m *model) seal(from int) {
	for i := from; i < len(m.claims); i++ {
		m.claims[i].final = true
	}
}

// takeBack is a rollback of the claims from an index on.
func (m *model) takeBack(from int) {
	m.claims = append(m.claims[:from], slices.DeleteFunc(m.claims[from:], func(c claim) bool { return !c.final })...)
}

// allow lets the effects of ops stand or not. Those of rounds that have continued, and of runs that were raised, are
// final.
func (m *model) allow(owner string, ops []*op, final bool) {
	for _, o := range ops {
		switch {
		case o.kind == opStep:
			m.claims = append(m.claims, claim{owner: owner, label: o.label, final: final})
		case o.flow != nil:
			for i, round := range o.flow.rounds {
				m.allow(owner+"/"+o.label, round, final || o.kind == opRaise || i < len(o.flow.rounds)-1)
			}
		}
		m.allow(owner, slices.Concat(o.body, slices.Concat(o.branches...)), final || o.keeps)
	}
}

// allowUnseen allows the effects of a run that was stopped in a round without a word from its handler.
func (m *model) allowUnseen(owner, name string, round int) {
	for _, p := range m.versions {
		if f := p.flow(name); f != nil {
			for i, ops := range f.rounds[:min(round+1, len(f.rounds))] {
				m.allow(owner, ops, i < round || contains(ops, func(o *op) bool { return o.pivot }))
			}
		}
	}
}

func (m *model) list(th *thread, ops []*op) status {
	for _, o := range ops {
		if st := m.op(th, o); st != succeeded {
			return st
		}
	}
	return succeeded
}

func (m *model) op(th *thread, o *op) status {
	if asked, inherited := m.inherited(th.call, o); inherited && asked < th.earliest {
		now := th.earliest
		th.earliest, th.last = asked, nil
		defer func() { th.earliest, th.last = max(th.earliest, now), nil }()
	}

	switch o.kind {
	case opReturn:
		return returned
	case opPlan:
		return m.plan(th, o)
	case opTry:
		return m.try(th, o)
	case opEach:
		return m.each(th, o)
	case opAll:
		return m.all(th, o)
	case opFirst:
		return m.first(th, o)
	}

	first := len(m.claims)
	amount, st := m.call(th, o, o.input(th.call.in.Owner, th.sum))
	if th.sum = fold(th.sum, amount); st == failed {
		m.takeBack(first)
	}
	return st
}

// inherited returns when another version first made a call of c, if the edit allows the call to count from then.
func (m *model) inherited(c *invocation, o *op) (asked time.Duration, ok bool) {
	for _, other := range m.invocations {
		a, made := other.answers[o.site]
		if m.edit.reorders && made && other.run == c.run && other.round == c.round {
			// An answer of Now stays what it was, or else it must fit its new place.
			kept := o.kind != opNow && o.kind != opUntil || a.value == c.answers[o.site].value
			if other.version != c.version && kept && (!ok || a.asked < asked) {
				asked, ok = a.asked, true
			}
		}
	}
	return asked, ok
}

// join makes th wait for another thread.
func (th *thread) join(other *thread) {
	th.earliest = max(th.earliest, other.earliest)
	th.sleeps = append(slices.Clip(th.sleeps), other.sleeps...)
}

// branch returns a thread that begins where th is.
func (th *thread) branch() *thread {
	b := *th
	b.sleeps = slices.Clip(b.sleeps)
	return &b
}

func (m *model) all(th *thread, o *op) (st status) {
	start := *th
	for _, ops := range o.branches {
		b := start.branch()
		st = max(st, m.list(b, ops))
		th.join(b)
		th.sum = fold(th.sum, b.sum)
	}
	return st
}

// first executes all branches. What the losers have finished stands, but only the winner counts for the sum and the time.
func (m *model) first(th *thread, o *op) status {
	a := th.call.answers[o.site]
	start, won, st := *th, a.value.Amount, failed
	for i, ops := range o.branches {
		b := start.branch()
		b.interrupted, b.loses = b.interrupted || i != won, b.loses || i != won
		if ended := m.list(b, ops); i == won {
			st = ended
			th.join(b)
			th.sum = o.sumAfter(th.sum, fold(fold(th.sum, won), b.sum))
		}
	}

	if (st == failed) != (a.err != nil) || won < 0 && !th.interrupted {
		m.wrongf("invocation %d, site %d: First returns %d and the error %v, unlike that branch", th.call.id, o.site, won, a.err)
	}

	// Only a race of sleeps has a winner that the model knows.
	isSleep := func(ops []*op) bool { return len(ops) == 1 && ops[0].kind == opSleep }
	for _, ops := range o.branches {
		if st == succeeded && m.edit.kind == "" && isSleep(ops) && isSleep(o.branches[won]) && ops[0].d+slack < o.branches[won][0].d {
			m.wrongf("invocation %d, site %d: the longer sleep has won", th.call.id, o.site)
		}
	}
	return st
}

func (m *model) each(th *thread, o *op) (st status) {
	start, total := *th, 0
	var unseen []*op
	for _, each := range o.body {
		if _, asked := th.call.answers[each.site]; !asked {
			unseen = append(unseen, each)
			continue
		}

		b := start.branch()
		st = max(st, m.op(b, each))
		th.join(b)
		total += b.sum
	}

	// An earlier invocation may have had another order.
	m.allow(th.call.in.Owner, unseen, false)
	if st == succeeded {
		th.sum = fold(th.sum, total)
	}
	return st
}

func (m *model) try(th *thread, o *op) status {
	b, body := th.branch(), o.body[0]
	b.catches, b.interrupted = true, b.interrupted || o.d != 0
	st := m.op(b, body)

	if body.kind == opSleep && !th.interrupted && m.edit.kind == "" && (body.d-o.d).Abs() > slack && (st == failed) != (o.d < body.d) {
		m.wrongf("invocation %d, site %d: the longer of a sleep and its context's timeout has ended first", th.call.id, o.site)
	}
	if st == succeeded {
		th.join(b)
		th.sum, th.last = o.sumAfter(th.sum, b.sum), b.last
		return succeeded
	}

	if !th.interrupted && (body.kind == opSleep || body.kind == opSignal) {
		th.earliest += o.d - slack
	}
	th.sum = o.sumAfter(th.sum, fold(th.sum, markFailed))
	return succeeded
}

func (m *model) plan(th *thread, o *op) status {
	a := th.call.answers[o.site]
	start, first, caused, pivoted := *th, len(m.claims), th.interrupted, false
	threads, amounts := make([]*thread, len(o.body)), make([]int, len(o.body))
	for i, s := range o.body {
		b, in := start.branch(), s.input(th.call.in.Owner, start.sum)
		for _, before := range s.after {
			if b.join(threads[before]); s.computed {
				in.Amount += amounts[before]
			}
			b.last = threads[before].last
		}

		// One cause is enough for all steps of a plan.
		b.interrupted = b.interrupted || a.err != nil && th.call.answers[s.site].err != nil
		var st status
		amounts[i], st = m.call(b, s, in)
		caused = caused || st == failed && m.mayFail(th, s)

		// A pivot that succeeds after its plan was cancelled is too late, and is undone with the rest.
		pastPivot := slices.ContainsFunc(o.body[:i], func(s *op) bool { return s.pivot })
		pivoted = pivoted || st == succeeded && (pastPivot || s.pivot && (a.err == nil || !th.interrupted))

		threads[i] = b
		th.join(b)
		th.sum = fold(th.sum, amounts[i])
	}

	switch {
	case pivoted:
		m.seal(th.firstClaim)
	case o.keeps:
		m.seal(first)
	case a.err != nil:
		m.takeBack(first)
	}

	if a.err == nil {
		return succeeded
	}
	if !caused {
		m.wrongf("invocation %d, site %d: the plan fails without a cause: %v", th.call.id, o.site, a.err)
	}
	return failed
}

// mayFail reports whether a step or a child has a cause to fail.
func (m *model) mayFail(th *thread, o *op) bool {
	// A repair repeats the last failure of a thread, in a world that is mended. It may keep those of other threads.
	mended := th.job.repaired && !th.catches && !m.hasGoroutines()

	ops := []*op{o}
	for _, p := range m.versions { // the other version may have made the step, or ended the child
		walk(p.root.ops(), func(other *op) {
			if other.label == o.label {
				ops = append(ops, other)
			}
		})
	}

	return contains(ops, func(o *op) bool {
		return m.scripts[o.label].fails != "" && !mended || o.action == onceAction && m.disturbed || o.flow != nil && o.flow.timeout != 0
	})
}

// hasGoroutines reports whether the calls of the trial's program have no fixed order.
func (t *trial) hasGoroutines() bool {
	return contains(t.versions[0].root.ops(), func(o *op) bool { return o.branches != nil || o.kind == opEach })
}

// call checks the answer to one call, and returns its amount. in is the input, if the call has one.
func (m *model) call(th *thread, o *op, in value) (amount int, st status) {
	a, asked := th.call.answers[o.site]
	wrongf := func(format string, args ...any) {
		m.wrongf("invocation %d, site %d: %s", th.call.id, o.site, fmt.Sprintf(format, args...))
	}

	switch {
	case !asked:
		wrongf("the handler has not made this call")
		return 0, failed
	case a.err != nil:
		if !th.interrupted && !((o.kind == opStep || o.kind == opChild) && m.mayFail(th, o)) {
			wrongf("the call fails without a cause: %v", a.err)
		}
		m.allowFailed(th.call.in.Owner, o)
		return o.seen(a.value.Amount), failed
	}

	var problem string
	switch o.kind {
	case opStep:
		problem = m.step(th, o, in, a.value)
	case opChild:
		problem = m.child(th, in, a.value)
	case opRaise:
		m.pending = append(m.pending, &job{id: a.raised, in: in, raisedAt: th.earliest, redone: th.job.redone})
	case opSleep:
		th.earliest += o.d - slack
		th.sleeps = append(th.sleeps, sleepSite{th.call.run, th.call.round, o.site})
	case opNow, opUntil:
		now := time.Duration(a.value.Amount) * time.Millisecond
		if now > a.returned+slack || now < th.earliest-slack && !th.job.redone {
			problem = fmt.Sprintf("Now returns %v, want %v to %v", now, th.earliest, a.returned)
		}
		th.earliest = max(th.earliest, now+m.shortestFrom(th.call, o)-2*slack)
	case opSignal, opReceive, opWithin:
		problem = m.signal(th, o, a.value)
	}

	if problem != "" {
		wrongf("%s", problem)
	}
	return o.seen(a.value.Amount), succeeded
}

// allowFailed allows what a call that has failed may leave behind, in any version.
func (m *model) allowFailed(owner string, o *op) {
	m.allow(owner, []*op{o}, false)
	for _, p := range m.versions {
		if f := p.flow(o.label); f != nil {
			m.allow(owner, []*op{{kind: o.kind, label: o.label, flow: f}}, false)
		}
	}
}

// shortestFrom returns the least length that any version has asked for with the answer of Now that c got at a site. After a
// swap of two such sleeps, a version finishes each with the length of the other.
func (m *model) shortestFrom(c *invocation, until *op) time.Duration {
	d := until.d
	for _, other := range m.invocations {
		if other.run != c.run || other.round != c.round || other.version == c.version {
			continue
		}
		walk(other.flow.rounds[other.round], func(o *op) {
			if a, made := other.answers[o.site]; made && o.kind == opUntil && a.err == nil && a.value == c.answers[until.site].value {
				d = min(d, o.d)
			}
		})
	}
	return d
}

// step claims the effect of a step that has succeeded, and returns what is wrong with it.
func (m *model) step(th *thread, o *op, in, out value) (problem string) {
	e := byID(m.effects, out.Ref)
	want := value{Owner: in.Owner, Label: in.Label, Amount: resultOf(in.Amount), Ref: out.Ref, Note: note, Padding: padding(m.scripts[o.label].padding)}
	switch {
	case e == nil || !e.succeeded || out != want:
		problem = fmt.Sprintf("the result is %v, want %v of an effect that has succeeded", out, want)
	case e.in != in || e.action != o.action:
		problem = fmt.Sprintf("effect %d is by %s with %v, want %s with %v", e.id, e.action, e.in, o.action, in)
	case m.claimed[e]:
		problem = fmt.Sprintf("effect %d has answered another call too", e.id)
	case th.job.redone: // a retry repeats steps, but not the waits between them
	case e.madeAt < th.earliest:
		problem = fmt.Sprintf("effect %d was made at %v, but what precedes it takes until %v", e.id, e.madeAt, th.earliest)
	case e.undone && th.last != nil && th.last.undone && th.last.undoneAt < e.undoneAt:
		problem = fmt.Sprintf("effect %d was undone after %d, which precedes it", e.id, th.last.id)
	}
	if e == nil {
		return problem
	}

	for _, site := range th.sleeps {
		if _, known := m.passed[site]; !known && !th.job.redone {
			m.passed[site] = e.madeAt
		}
	}
	m.claimed[e], m.claims = true, append(m.claims, claim{effect: e})
	th.earliest, th.last, th.sleeps = max(th.earliest, e.succeededAt), e, nil
	return problem
}

// child executes a child that has succeeded, and returns what is wrong with its result.
func (m *model) child(th *thread, in, out value) (problem string) {
	c := byID(m.invocations, out.Ref)
	if c == nil || m.claimed[c] {
		return fmt.Sprintf("the result %v is of no invocation, or has answered another call too", out)
	}
	m.claimed[c] = true

	b := th.branch()
	if st := m.rounds(b, c, in); st == failed || c.continues || out.Amount != b.sum {
		problem = fmt.Sprintf("the result is %v, want the amount %d of a child that has succeeded", out, b.sum)
	}
	th.join(b)
	th.last = b.last
	return problem
}

// signal claims a signal that the handler has taken, and returns what is wrong with it.
func (m *model) signal(th *thread, o *op, got value) (problem string) {
	if o.kind == opWithin && got == (value{Amount: markNothing}) {
		th.earliest += o.d - slack
		for _, s := range m.signals {
			if s.run == th.call.run && s.value.Label == o.label && s.storedAt != 0 && s.storedAt < th.earliest && !th.job.redone && !th.loses {
				return fmt.Sprintf("no signal has come, but %v was stored at %v", s.value, s.storedAt)
			}
		}
		return ""
	}

	s := byID(m.signals, got.Ref)
	switch {
	case s == nil || s.value != got || got.Owner != th.call.in.Owner || got.Label != o.label:
		return fmt.Sprintf("nobody has sent the signal %v for this call", got)
	case m.claimed[s]:
		return fmt.Sprintf("the signal %v has answered another call too", got)
	case o.kind == opReceive && s.reply != resultOf(got.Amount) && s.storedAt != 0 && !th.job.redone:
		problem = fmt.Sprintf("the sender of %v has got the reply %d", got, s.reply)
	}

	m.claimed[s], th.earliest = true, max(th.earliest, s.sentAt)
	return problem
}

// judgeTasks claims the effects of the tasks, which have one key, and so run in order.
func (m *model) judgeTasks() {
	th := thread{job: &job{}}
	for _, task := range m.tasks {
		switch {
		case task.first.err == nil:
			if problem := m.step(&th, &op{label: task.in.Label, action: taskAction}, task.in, task.first.result); problem != "" {
				m.wrongf("task %s: %s", task.id, problem)
			}
		case m.scripts[task.in.Label].fails == "":
			m.wrongf("task %s fails without a cause: %v", task.id, task.first.err)
		default:
			m.claims = append(m.claims, claim{owner: task.in.Owner, label: task.in.Label})
		}
	}
}

// judgeEffects compares the effects that stand with the claims.
func (m *model) judgeEffects() {
	for _, e := range m.effects {
		must := slices.ContainsFunc(m.claims, func(c claim) bool { return c.effect == e })
		may := slices.ContainsFunc(m.claims, func(c claim) bool { return c.owner == e.in.Owner && c.label == e.in.Label })
		switch {
		case must && !e.stands():
			m.wrongf("effect %d with %v was undone", e.id, e.in)
		case !must && !may && e.stands():
			m.wrongf("effect %d with %v stands, but the run would not leave it", e.id, e.in)
		}
	}
}

// judgeSleeps checks that no handler has gone back to a sleep that a later effect had ended.
func (m *model) judgeSleeps() {
	// A call also blocks while a replay waits for recorded calls that the handler does not make, in this version or order.
	if m.edit.mayPark() || contains(m.versions[0].root.ops(), func(o *op) bool { return o.kind == opEach }) {
		return
	}

	for _, c := range m.invocations {
		for site, a := range c.answers {
			if at, passed := m.passed[sleepSite{c.run, c.round, site}]; passed && a.asked > at && a.returned-a.asked > 900*time.Millisecond && !m.wasCut[c.node] {
				m.wrongf("invocation %d, site %d: the handler sleeps again at %v, after an effect of %v that follows the sleep", c.id, site, a.asked, at)
			}
		}
	}
}

// judgeLimits checks that the runs of the root did not overlap, if its limits forbid that.
func (m *model) judgeLimits() {
	if m.versions[1].renamed == "root" { // limits count for each name
		return
	}

	limits := m.versions[0].root.limits
	for i, a := range m.jobs {
		for _, b := range m.jobs[:i] {
			exclusive := limits.Concurrency == 1 || limits.KeyConcurrency == 1 && a.key != "" && a.key == b.key
			if exclusive && !a.repaired && !b.repaired && m.precedes(a, b) && m.precedes(b, a) {
				m.wrongf("the runs %s and %s overlap, despite the limits of their event", a.id, b.id)
			}
		}
	}
}

// precedes reports whether some step of a's own was made before one of b's.
func (m *model) precedes(a, b *job) bool {
	return slices.ContainsFunc(m.effects, func(x *effect) bool {
		return x.made && x.in.Owner == a.in.Owner && slices.ContainsFunc(m.effects, func(y *effect) bool {
			return y.made && y.in.Owner == b.in.Owner && x.madeAt < y.madeAt
		})
	})
}
