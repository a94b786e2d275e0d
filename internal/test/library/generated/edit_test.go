package generated

import (
	"fmt"
	"slices"
	"time"
)

// An edit is the difference between the two versions of a program.
type edit struct {
	kind string // empty: the versions are equal
	text string

	// allowed says that the manual allows the edit at any time, so it must park nothing.
	allowed bool

	// reorders says that a run may go on although its recorded calls were made earlier than the new order allows.
	reorders bool

	// incompatible says that neither version accepts the values or names of the other. Work that has some of both may
	// stay parked, and work may wait for a worker without being parked.
	incompatible bool
}

// mayPark reports whether the edit may rightly park work.
func (e edit) mayPark() bool { return e.kind != "" && !e.allowed }

// editKinds has the edits of handlers more often, since they have more cases.
var editKinds = []string{
	"insert", "insert", "insert", "insert", "delete", "delete",
	"insert", "delete", "swap", "change", "resleep", "resignal", "return",
	"insert", "delete", "swap", "change", "resleep", "resignal", "return",
	"append", "added", "removed", "renamed", "tagged", "retyped", "action", "formerly",
}

// longerSleep is what an edit adds to a sleep. It is more than all other delays of a run.
const longerSleep = 15 * time.Second

// edit returns the next version of a program. A quarter of the programs stay as they are.
func (g *generator) edit(old *program) (*program, edit) {
	if g.IntN(4) == 0 || isOff("edits") {
		return old, edit{}
	}

	for range 20 { // an edit may find nothing to change
		p, e := &program{root: old.root.clone()}, edit{kind: pick(g.Rand, editKinds...)}
		if !isOff(e.kind) {
			g.apply(p, &e)
		}
		if e.text == "" {
			continue
		}

		if e.mayPark() && !e.incompatible && g.oneIn(3, "version") {
			p.version, e = 1, edit{kind: e.kind, text: e.text + ", for Version 1 only", allowed: true}
		}
		return p, e
	}
	return old, edit{}
}

// apply makes an edit of e.kind in p, and describes it in e. It leaves e.text empty if p has no place for the edit.
func (g *generator) apply(p *program, e *edit) {
	// The root's first round is where most runs are during the deploy.
	list := pick(g.Rand, pick(g.Rand, p.lists()...), &p.root.rounds[0])
	ops := *list
	i := g.IntN(len(ops))
	o := ops[i]

	switch e.kind {
	case "insert":
		added := g.insertedCall(o)
		*list, e.text = slices.Insert(ops, i, added), fmt.Sprintf("insert (%v) before (%v)", added, o)
	case "append":
		last := &p.root.rounds[len(p.root.rounds)-1]
		added := g.reliableStep()
		*last, e.text = append(*last, added), fmt.Sprintf("append (%v)", added)
		e.allowed = true
	case "delete":
		if len(ops) > 1 {
			*list, e.text = slices.Delete(ops, i, i+1), fmt.Sprintf("delete (%v)", o)
		}
	case "swap":
		if e.reorders = true; i > 0 {
			ops[i-1], ops[i], e.text = o, ops[i-1], fmt.Sprintf("swap (%v) and (%v)", ops[i-1], o)
		}
	case "return":
		if slices.Contains(p.root.rounds[0], o) {
			*list, e.text = slices.Insert(ops, i, g.newOp(opReturn)), fmt.Sprintf("return before (%v)", o)
		}
	case "change":
		// A computed input is not computed again in a replay, so a run would rightly keep the old one.
		g.change(p, e, func(o *op) bool { return o.amount != 0 && !o.computed }, func(o *op) {
			if o.action == onceAction || o.action == ratedAction {
				o.action = plainAction
			} else {
				o.amount += 100
			}
		})
	case "resleep":
		g.change(p, e, func(o *op) bool { return o.kind == opSleep }, func(o *op) { o.d = pick(g.Rand, o.d/2, o.d+time.Second, o.d+longerSleep) })
	case "resignal":
		g.change(p, e, (*op).takesSignal, func(o *op) {
			g.scripts[o.label+"x"] = g.scripts[o.label]
			o.label += "x"
		})
	case "action", "formerly":
		p.renamed, p.formerly = o.action, e.kind == "formerly"
		if p.formerly && g.IntN(2) == 0 {
			p.renamed = pick(g.Rand, taskAction, pick(g.Rand, p.flows()...).name, pick(g.Rand, p.flows()...).name)
		}
		if p.renamed != "" {
			e.text = fmt.Sprintf("rename %s, with a former name: %v", p.renamed, p.formerly)
		}
		e.allowed, e.incompatible = p.formerly, !p.formerly
	default:
		p.reshaped, p.shape = pick(g.Rand, g.places(p)...), e.kind
		e.text = fmt.Sprintf("the type of %+v: %s", p.reshaped, p.shape)
		e.allowed, e.incompatible = shapes[p.shape].compatible, !shapes[p.shape].compatible
	}
}

// insertedCall draws a call of any kind to go before next. It often resembles next, whose record it could then get.
func (g *generator) insertedCall(next *op) *op {
	switch kind := next.kind; {
	case g.IntN(2) == 0:
	case kind == opNow, kind == opRand, kind == opUntil, kind == opSleep:
		return g.opOf(kind, position{depth: 2})
	case kind == opStep, next.takesSignal():
		twin := *next
		twin.site = g.newOp(kind).site
		return &twin
	}

	kind := pick(g.Rand, opStep, opPlan, opChild, opRaise, opSleep, opUntil, opSignal, opReceive, opWithin, opNow, opNow, opRand)
	return g.opOf(kind, position{depth: 2, concurrent: true, nested: true})
}

// change alters one of the ops that match, if there is one.
func (g *generator) change(p *program, e *edit, matches func(*op) bool, alter func(*op)) {
	var found []*op
	walk(p.root.ops(), func(o *op) {
		if matches(o) {
			found = append(found, o)
		}
	})
	if found == nil {
		return
	}

	o := pick(g.Rand, found...)
	before := o.String()
	alter(o)
	e.text = fmt.Sprintf("change (%s) to (%v)", before, o)
}

func (o *op) takesSignal() bool {
	return o.kind == opSignal || o.kind == opReceive || o.kind == opWithin
}

// lists returns the sequences of statements in a program.
func (p *program) lists() (all []*[]*op) {
	add := func(lists [][]*op) {
		for i := range lists {
			all = append(all, &lists[i])
		}
	}

	for _, f := range p.flows() {
		add(f.rounds)
	}
	walk(p.root.ops(), func(o *op) { add(o.branches) })
	return all
}

// places returns the places of a program, each as often as it is used. It leaves out the root's result, which the
// test decodes.
func (g *generator) places(p *program) []place {
	all := []place{{of: p.root.name}, {of: taskAction}}
	walk(p.root.ops(), func(o *op) {
		switch {
		case g.scripts[o.label].reports:
			all = append(all, place{of: progress}, place{of: progress})
		case o.kind == opStep:
			all = append(all, place{of: o.action}, place{of: o.action, result: true})
		case o.kind == opChild:
			all = append(all, place{of: o.label}, place{of: o.label, result: true})
		case o.kind == opRaise:
			all = append(all, place{of: o.label})
		case o.takesSignal():
			all = append(all, place{of: signals}, place{of: signals})
		}
	})
	return all
}
