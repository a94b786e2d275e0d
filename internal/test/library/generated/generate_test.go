package generated

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
)

// features are what a program may use besides steps. Each trial has a random half of them, because a program that
// has all features seldom has much of any.
var features = strings.Fields(`plan child raise sleep signal receive within until now rand try each all first
	timeout deadline rounds twins once narrow rated limits keys flaky progress fail pivot keep computed large tasks version cancel retry fork`)

// A generator draws the parts of one trial.
type generator struct {
	*rand.Rand
	on      map[string]bool
	repair  string // see trial.repair
	sites   int
	scripts map[string]script
}

func newGenerator(seed uint64) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1)), on: map[string]bool{}, scripts: map[string]script{}}
	for _, f := range features {
		g.on[f] = g.IntN(2) == 0 && !isOff(f)
	}
	if repair := pick(g.Rand, "retry", "fork"); g.on[repair] {
		g.repair, g.on["fail"] = repair, true
	}
	return g
}

// isOff reports whether the flag -without names a feature, an edit or a fault.
func isOff(name string) bool { return slices.Contains(strings.Split(*without, ","), name) }

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// oneIn reports true once in n calls, if the trial has the feature.
func (g *generator) oneIn(n int, feature string) bool { return g.IntN(n) == 0 && g.on[feature] }

// duration draws a time. A run is suspended after a second of waiting, so many are close to that.
func (g *generator) duration() time.Duration {
	return time.Duration(pick(g.Rand, 120, 120, 300, 300, 990, 1000, 1010, 1500, 2500)) * time.Millisecond
}

// padding draws the size of a value. Values above 64 KiB go to the object store, and those above 1 MB need it to travel.
func (g *generator) padding(most int) int {
	switch n := g.IntN(200); {
	case !g.on["large"] || n >= 40:
		return 0
	case n >= 8:
		return g.IntN(4 << 10)
	case n >= 1:
		return 64<<10 - 300 + g.IntN(600)
	}
	return g.IntN(most)
}

// The largest paddings.
const (
	mostInStep    = 1_300_000
	mostInMessage = 200_000
)

// A position says where in a program an op is generated.
type position struct {
	depth      int  // of flows and branches
	concurrent bool // beside other goroutines, where the order of Now and Rand would vary
	nested     bool // in a child, which its parent may undo
}

func (g *generator) newOp(kind opKind) *op {
	g.sites++
	return &op{kind: kind, site: g.sites, steady: g.repair != ""}
}

func (g *generator) flow(name string, at position) *flow {
	f := &flow{name: name, rollback: g.IntN(4) > 0}
	if g.oneIn(5, "timeout") {
		f.timeout = 2*time.Second + g.duration()
	}
	if g.oneIn(2, "limits") {
		f.limits = pick(g.Rand, distgear.Limits{Concurrency: 1}, distgear.Limits{KeyConcurrency: 1}, distgear.Limits{Rate: 2})
	}

	for more := true; more; more = len(f.rounds) < 3 && g.oneIn(4, "rounds") {
		length := 1 + g.IntN(2)
		if at.depth == 0 && f.rounds == nil {
			length += 1 + g.IntN(2)
		}

		// The last step shows the sum, and so all that the round has seen.
		ops, last := g.list(length, at), g.step()
		last.chained = true
		f.rounds = append(f.rounds, append(ops, last))
	}
	return f
}

func (g *generator) list(length int, at position) (ops []*op) {
	for range length {
		o := g.op(at)
		ops = append(ops, o)

		if g.oneIn(4, "twins") && slices.Contains([]opKind{opStep, opSleep, opSignal, opReceive}, o.kind) {
			o.chained = false
			twin := *o
			twin.site = g.newOp(o.kind).site
			ops = append(ops, &twin)
		}
	}
	return ops
}

func (g *generator) op(at position) *op {
	kinds := []opKind{opStep, opStep}
	allow := func(allowed bool, some ...opKind) {
		for _, kind := range some {
			if allowed && g.on[string(kind)] {
				kinds = append(kinds, kind)
			}
		}
	}
	allow(true, opSleep, opSleep, opSignal, opReceive, opWithin, opTry, opPlan)
	allow(!at.concurrent, opNow, opRand, opUntil)
	allow(at.depth < 2, opChild, opRaise, opEach, opAll, opFirst)

	return g.opOf(pick(g.Rand, kinds...), at)
}

func (g *generator) opOf(kind opKind, at position) *op {
	if kind == opStep {
		return g.step()
	}

	o := g.newOp(kind)
	switch kind {
	case opChild, opRaise:
		o.label, o.amount, o.chained, o.padding = fmt.Sprint("f", o.site), 1+g.IntN(99), g.IntN(2) == 0, g.padding(mostInMessage)
		o.flow = g.flow(o.label, position{depth: at.depth + 1, nested: kind == opChild})
	case opPlan:
		g.fillPlan(o, at)
	case opSleep, opUntil:
		o.d = g.duration()
	case opSignal, opReceive, opWithin:
		o.label = fmt.Sprint("m", o.site)
		g.scripts[o.label] = script{takes: g.duration(), padding: g.padding(mostInMessage)}
		if kind == opWithin {
			o.d = g.duration()
		}
	case opTry:
		o.body = []*op{g.work(at)}
		if g.oneIn(2, "deadline") {
			o.d = g.duration()
			o.body[0] = pick(g.Rand, o.body[0], g.opOf(opSleep, at), g.opOf(opSignal, at))
		}
	case opEach:
		for range 2 + g.IntN(2) {
			o.body = append(o.body, g.work(position{depth: at.depth + 1}))
		}
	case opAll, opFirst:
		for range 2 + g.IntN(4)/3 {
			o.branches = append(o.branches, g.list(1+g.IntN(2), position{depth: at.depth + 1, concurrent: true, nested: at.nested}))
		}
	}
	return o
}

// work draws a step or a child.
func (g *generator) work(at position) *op {
	if at.depth < 2 && g.oneIn(4, "child") {
		return g.opOf(opChild, at)
	}
	return g.step()
}

// reliableStep draws a step that succeeds in the end.
func (g *generator) reliableStep() *op {
	o := g.newOp(opStep)
	o.label, o.action, o.amount, o.chained = fmt.Sprint("s", o.site), plainAction, 1+g.IntN(99), g.IntN(3) == 0
	o.padding = g.padding(mostInStep)

	s := script{takes: pick(g.Rand, time.Millisecond, 5*time.Millisecond, g.duration()), padding: g.padding(mostInStep)}
	if g.oneIn(5, "flaky") {
		s.flaky, s.reports = 1+g.IntN(2), g.on["progress"]
	}
	g.scripts[o.label] = s
	return o
}

func (g *generator) step() *op {
	o := g.reliableStep()
	for _, action := range []string{onceAction, narrowAction, ratedAction} {
		if g.oneIn(4, action) {
			o.action = action
		}
	}

	if s := g.scripts[o.label]; g.oneIn(7, "fail") {
		s.fails = pick(g.Rand, failsClean, failsDirty)
		g.scripts[o.label] = s
	}
	return o
}

func (g *generator) fillPlan(p *op, at position) {
	if g.IntN(3) == 0 {
		p.name = fmt.Sprint("p", p.site)
	}
	length := 2 + g.IntN(3)

	// What a pivot protects is defined only where plans have an order, and no parent undoes them.
	if !at.nested && !at.concurrent && g.oneIn(2, "pivot") {
		pivot := g.IntN(length)
		for i := range length {
			s := g.reliableStep() // after the pivot, a failure would wait for an operator
			if i < pivot {
				s = g.step()
			}
			if s.pivot = i == pivot; i > 0 {
				s.after = []int{i - 1}
			}
			p.body = append(p.body, s)
		}
		return
	}

	p.keeps, p.unordered = !at.nested && g.oneIn(3, "keep"), g.oneIn(3, "each")
	for i := range length {
		s := g.step()
		if !p.keeps {
			s = g.work(position{depth: at.depth + 1})
		}
		for earlier := range i {
			if !p.unordered && g.IntN(2) == 0 {
				s.after = append(s.after, earlier)
			}
		}
		s.computed = s.kind == opStep && s.after != nil && g.on["computed"]
		p.body = append(p.body, s)
	}
}
