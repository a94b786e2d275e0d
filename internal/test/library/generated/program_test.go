package generated

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
)

// A program is one version of the handlers of a trial. It is not changed once a node runs it.
type program struct {
	root *flow

	// What an edit has done to the declarations. The zero values mean nothing.
	version  int    // Event.Version; with it, the handlers keep their earlier statements for runs that have begun
	reshaped place  // the values that have another type
	shape    string // that type: a key of shapes
	renamed  string // the action or flow that has another name
	formerly bool   // it declares its former name
}

// A place is where values of one type occur.
type place struct {
	of     string // an action, a flow, signals or progress
	result bool   // false: the input
}

// The places of the values of all signals, and of all reports of progress.
const (
	signals  = "signals"
	progress = "progress"
)

// The actions of each program.
const (
	plainAction  = "plain"
	onceAction   = "once"   // is not idempotent
	narrowAction = "narrow" // has a Concurrency of narrowLimit
	ratedAction  = "rated"  // has a Rate
	taskAction   = "task"   // is submitted to a durable executor
)

var actionNames = []string{plainAction, onceAction, narrowAction, ratedAction, taskAction}

const narrowLimit = 1

// A flow is the handler of a durable event.
type flow struct {
	name     string
	rollback bool
	timeout  time.Duration
	limits   distgear.Limits
	rounds   [][]*op // each but the last ends with Run.Continue
}

type opKind string

const (
	opStep    opKind = "step"    // Action.Run, or a step of a plan
	opChild   opKind = "child"   // Event.Run, or a step of a plan
	opPlan    opKind = "plan"    // Run.Do with the steps in body
	opRaise   opKind = "raise"   // Event.RaiseFrom
	opSleep   opKind = "sleep"   // Run.Sleep for d
	opUntil   opKind = "until"   // Run.SleepUntil, d after Run.Now
	opSignal  opKind = "signal"  // Run.Signal
	opReceive opKind = "receive" // Run.Receive, and a reply
	opWithin  opKind = "within"  // Run.ReceiveWithin d
	opNow     opKind = "now"     // Run.Now
	opRand    opKind = "rand"    // Run.Rand
	opTry     opKind = "try"     // goes on if the one op of body fails; with d, under a context with that timeout
	opEach    opKind = "each"    // the ops of body one by one, in the order of a Go map
	opAll     opKind = "all"     // a goroutine for each of branches
	opFirst   opKind = "first"   // Run.First with branches
	opReturn  opKind = "return"  // ends the run with success
)

// An op is a statement of a handler.
//
// A handler keeps a sum of all that its calls have returned. The sum goes into the inputs of chained ops and into the
// result. So a call that returns something else in a replay changes an effect.
type op struct {
	kind opKind
	site int // is unique in a trial, and stays through an edit

	// label names an effect or a signal. Two ops with one label are twins: nothing that DistGear sees tells them apart.
	label   string
	action  string
	flow    *flow
	amount  int
	chained bool
	padding int // bytes that are added to the value
	d       time.Duration

	// steady keeps the outcome of a child, a try or a first out of the sum. A retry repeats such work, perhaps with
	// another outcome, and the run would then rightly be parked at a later plan that the retry keeps.
	steady bool

	body     []*op
	branches [][]*op

	// Of a plan.
	name      string
	keeps     bool // it has no Rollback
	unordered bool // its steps are added in the order of a Go map

	// Of a step in a plan.
	after    []int // indexes in the plan
	computed bool  // StepFunc adds the results of after to the input
	pivot    bool
}

// A script says what the world does for a label. It is the same for all versions.
type script struct {
	takes   time.Duration // for the action to work, or until the signal is sent
	flaky   int           // clean failures before the first success
	reports bool          // its attempts report progress, and read that of earlier ones
	fails   failure       // until the trial is mended
	padding int           // of the result or signal
}

type failure string

const (
	failsClean failure = "clean"
	failsDirty failure = "dirty"
)

// fold adds what a call has returned to a handler's sum. The sum is never zero, which a lost field would be.
func fold(sum, x int) int { return (sum*31+x%1_000_003)%1_000_003 + 1 }

// What is folded for a call that has no value.
const (
	markFailed  = 7
	markNothing = 11
)

// seen returns what a handler takes from the amount that o has returned.
func (o *op) seen(amount int) int {
	if o.steady && o.kind == opChild {
		return markNothing
	}
	return amount
}

// sumAfter returns the sum after a try or a first, whose outcome has led from before to after.
func (o *op) sumAfter(before, after int) int {
	if o.steady {
		return before
	}
	return after
}

// input returns the value that o passes to its action or event, in a handler of owner that has the given sum.
func (o *op) input(owner string, sum int) value {
	v := value{Owner: owner, Label: o.label, Amount: o.amount, Note: note, Padding: padding(o.padding)}
	if o.chained {
		v.Amount += sum
	}
	if o.flow != nil {
		v.Owner += "/" + o.flow.name
	}
	return v
}

// resultOf returns the amount that an action returns for that of its input.
func resultOf(amount int) int { return 3*amount + 1 }

// walk calls visit for each op and all that it contains, also in the flows that it starts.
func walk(ops []*op, visit func(*op)) {
	for _, o := range ops {
		visit(o)
		walk(o.body, visit)
		walk(slices.Concat(o.branches...), visit)
		if o.flow != nil {
			walk(o.flow.ops(), visit)
		}
	}
}

// ops returns the statements of all rounds.
func (f *flow) ops() []*op { return slices.Concat(f.rounds...) }

// contains reports whether one of ops, or something in it, matches.
func contains(ops []*op, matches func(*op) bool) (found bool) {
	walk(ops, func(o *op) { found = found || matches(o) })
	return found
}

// flows returns all flows of the program, the root first.
func (p *program) flows() []*flow {
	all := []*flow{p.root}
	walk(p.root.ops(), func(o *op) {
		if o.flow != nil {
			all = append(all, o.flow)
		}
	})
	return all
}

// flow returns the flow with a name, or nil.
func (p *program) flow(name string) *flow {
	for _, f := range p.flows() {
		if f.name == name {
			return f
		}
	}
	return nil
}

func (f *flow) clone() *flow {
	c := *f
	c.rounds = cloneLists(f.rounds)
	return &c
}

func cloneLists(lists [][]*op) (clones [][]*op) {
	for _, ops := range lists {
		clones = append(clones, cloneOps(ops))
	}
	return clones
}

func cloneOps(ops []*op) (clones []*op) {
	for _, o := range ops {
		c := *o
		c.body, c.branches = cloneOps(o.body), cloneLists(o.branches)
		if o.flow != nil {
			c.flow = o.flow.clone()
		}
		clones = append(clones, &c)
	}
	return clones
}

// String returns the op without what it contains.
func (o *op) String() string {
	s := fmt.Sprintf("%d: %s", o.site, o.kind)
	add := func(present bool, words ...any) {
		if present {
			s += " " + strings.TrimSpace(fmt.Sprintln(words...))
		}
	}

	add(o.label != "", o.label, o.action)
	add(o.name != "", "named", o.name)
	add(o.amount != 0, "amount", o.amount)
	add(o.chained, "+ sum")
	add(o.computed, "+ results")
	add(o.d != 0, o.d)
	add(o.padding != 0, "padding", o.padding)
	add(o.after != nil, "after", o.after)
	add(o.pivot, "pivot")
	add(o.keeps, "without Rollback")
	add(o.unordered, "in map order")
	return s
}

// print writes the flow as an outline.
func (f *flow) print(b *strings.Builder, indent string, scripts map[string]script) {
	fmt.Fprintf(b, "%sevent %s, Rollback %v, Timeout %v, Limits %v\n", indent, f.name, f.rollback, f.timeout, f.limits)
	printLists(b, indent+"  ", "continue", f.rounds, scripts)
}

func printLists(b *strings.Builder, indent, between string, lists [][]*op, scripts map[string]script) {
	for i, ops := range lists {
		if i > 0 {
			fmt.Fprintf(b, "%s-- %s\n", indent, between)
		}
		for _, o := range ops {
			fmt.Fprint(b, indent, o)
			if s, ok := scripts[o.label]; ok {
				fmt.Fprintf(b, "   // takes %v, flaky %d, reports %v, fails %q, padding %d", s.takes, s.flaky, s.reports, s.fails, s.padding)
			}
			b.WriteByte('\n')

			printLists(b, indent+"  ", "", [][]*op{o.body}, scripts)
			printLists(b, indent+"  ", "beside", o.branches, scripts)
			if o.flow != nil {
				o.flow.print(b, indent+"  ", scripts)
			}
		}
	}
}
