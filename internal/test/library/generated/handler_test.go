package generated

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A build is one version of a trial's program, as one node has it.
type build struct {
	*trial
	program *program
	version int
	node    *node // nil for the build that raises and submits
	actions map[string]action
	events  map[string]event
}

func (t *trial) build(version int, n *node) *build {
	p := t.versions[version]
	b := &build{trial: t, program: p, version: version, node: n, actions: map[string]action{}, events: map[string]event{}}

	for _, name := range actionNames {
		a := &distgear.Action[value, value]{
			Idempotent: name != onceAction, Retries: 10,
			Do:   func(ctx context.Context, in value) (value, error) { return b.do(ctx, name, in) },
			Undo: func(ctx context.Context, d distgear.Did[value, value]) error { return b.undo(ctx, name, d) },
		}
		switch name {
		case narrowAction:
			a.Limits.Concurrency = narrowLimit
		case ratedAction:
			a.Limits.Rate = 3
		}
		a.Name, a.Formerly = b.names(name)

		s, result := p.shapeFor(name)
		b.actions[name] = s.action(a, result)
	}

	// An edit may remove the only call of an event. Its handler stays, as the manual demands.
	for _, f := range slices.Concat(t.versions[0].flows(), p.flows()) {
		e := &distgear.Event[value, value]{
			Version: p.version, Rollback: f.rollback, Timeout: f.timeout, Limits: f.limits,
			On: func(ctx context.Context, r *distgear.Run, in value) (value, error) { return b.handle(ctx, r, f, in) },
		}
		e.Name, e.Formerly = b.names(f.name)

		s, result := p.shapeFor(f.name)
		b.events[f.name] = s.event(e, result)
	}
	return b
}

// names returns the name and the former names that an action or a flow has in this version.
func (b *build) names(of string) (name string, formerly []string) {
	switch name = b.kind(of); {
	case of != b.program.renamed:
		return name, nil
	case b.program.formerly:
		return name + "-new", []string{name}
	}
	return name + "-new", nil
}

// handlers returns the events, and the actions that the steps of any version use.
func (b *build) handlers() (all []distgear.Handler) {
	for _, e := range b.events {
		all = append(all, e.handler)
	}
	for name, a := range b.actions {
		if contains(slices.Concat(b.versions[0].root.ops(), b.versions[1].root.ops()), func(o *op) bool { return o.action == name }) {
			all = append(all, a.handler)
		}
	}
	return all
}

// An interpreter executes one invocation of a handler. It follows the manual's rules for durable handlers, except
// that it tells the trial what it sees.
type interpreter struct {
	*build
	run  *distgear.Run
	call *invocation
}

// errReturn carries an opReturn up to the handler.
var errReturn = errors.New("return")

func (b *build) handle(ctx context.Context, r *distgear.Run, f *flow, in value) (value, error) {
	if old := b.versions[0].flow(f.name); old != nil && r.Version() < b.program.version {
		f = old
	}

	var spins bool
	if b.locked(func() { spins = b.spins() }); spins { // a loop without latency would stop the bubble's clock
		testkit.Elapse(time.Second)
	}

	x := &interpreter{build: b, run: r, call: b.begin(r.ID(), f, in)}
	sum, err := x.list(ctx, f.rounds[x.call.round], in.Amount)
	continues := err == nil && x.call.round+1 < len(f.rounds)
	if errors.Is(err, errReturn) {
		err = nil
	}
	b.end(x.call, err, continues)

	// The ID leads the model from the run's outcome to this invocation.
	out := value{Owner: in.Owner, Label: f.name, Amount: sum, Ref: x.call.id, Note: note}
	switch {
	case err != nil:
		return value{}, fmt.Errorf(invocationInError+": %w", x.call.id, err)
	case continues:
		return value{}, r.Continue(b.program.shapeAt(place{of: f.name}).encode(out))
	}
	return out, nil
}

const invocationInError = "invocation %d"

func (x *interpreter) list(ctx context.Context, ops []*op, sum int) (_ int, err error) {
	for _, o := range ops {
		if sum, err = x.op(ctx, o, sum); err != nil {
			break
		}
	}
	return sum, err
}

// op executes a statement, and returns the new sum.
func (x *interpreter) op(ctx context.Context, o *op, sum int) (int, error) {
	switch o.kind {
	case opReturn:
		return sum, errReturn
	case opPlan:
		return x.plan(ctx, o, sum)
	case opTry:
		return x.try(ctx, o, sum)
	case opEach:
		total := 0
		for _, each := range inMapOrder(o.body) {
			part, err := x.op(ctx, each, sum)
			if err != nil {
				return sum, err
			}
			total += part
		}
		return fold(sum, total), nil
	case opAll:
		sums, errs := make([]int, len(o.branches)), make([]error, len(o.branches))
		var wg sync.WaitGroup
		for i, ops := range o.branches {
			wg.Go(func() { sums[i], errs[i] = x.list(ctx, ops, sum) })
		}
		wg.Wait()
		for _, part := range sums {
			sum = fold(sum, part)
		}
		return sum, errors.Join(errs...)
	case opFirst:
		return x.first(ctx, o, sum)
	}

	a := answer{asked: x.now()}
	a.value, a.err = x.ask(ctx, o, sum, &a)
	x.note(x.call, o, a)
	return fold(sum, o.seen(a.value.Amount)), a.err
}

// inMapOrder returns a map, so that ranging over it has another order each time.
func inMapOrder(ops []*op) map[int]*op {
	m := map[int]*op{}
	for i, o := range ops {
		m[i] = o
	}
	return m
}

// ask makes one call of the run.
func (x *interpreter) ask(ctx context.Context, o *op, sum int, a *answer) (v value, err error) {
	r, signal := x.run, x.program.shapeAt(place{of: signals})
	if o.takesSignal() {
		x.expect(x.call, o)
	}

	switch o.kind {
	case opStep, opChild:
		return x.callee(o).run(ctx, r, o.input(x.call.in.Owner, sum))
	case opRaise:
		a.raised, err = x.events[o.label].raiseFrom(ctx, r, o.input(x.call.in.Owner, sum))
	case opSleep:
		err = r.Sleep(ctx, o.d)
	case opUntil:
		now := r.Now()
		v.Amount, err = int(now.Sub(x.began).Milliseconds()), r.SleepUntil(ctx, now.Add(o.d))
	case opNow:
		v.Amount = int(r.Now().Sub(x.began).Milliseconds())
	case opRand:
		v.Amount = r.Rand().IntN(1_000_000)
	case opSignal:
		return signal.decode(func(into any) error { return testkit.ReceiveSignal(ctx, r, o.label, into) })
	case opReceive:
		m, err := r.Receive(ctx, o.label)
		if err != nil {
			return v, err
		}
		if v, err = signal.decode(m.Decode); err != nil {
			return v, err
		}
		return v, m.Reply(resultOf(v.Amount))
	case opWithin:
		m, ok, err := r.ReceiveWithin(ctx, o.d, o.label)
		if !ok {
			return value{Amount: markNothing}, err
		}
		return signal.decode(m.Decode)
	}
	return v, err
}

func (x *interpreter) callee(o *op) callee {
	if o.kind == opChild {
		return x.events[o.label].callee
	}
	return x.actions[o.action].callee
}

func (x *interpreter) try(ctx context.Context, o *op, sum int) (int, error) {
	if o.d != 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, o.d)
		defer cancel()
	}

	next, err := x.op(ctx, o.body[0], sum)
	if err == nil || errors.Is(err, distgear.ErrSuspended) {
		return o.sumAfter(sum, next), err
	}
	return o.sumAfter(sum, fold(sum, markFailed)), nil
}

func (x *interpreter) first(ctx context.Context, o *op, sum int) (int, error) {
	sums := make([]int, len(o.branches))
	var branches []func(context.Context) error
	for i, ops := range o.branches {
		branches = append(branches, func(ctx context.Context) (err error) {
			sums[i], err = x.list(ctx, ops, sum)
			return err
		})
	}

	asked := x.now()
	won, err := x.run.First(ctx, branches...)
	x.note(x.call, o, answer{asked: asked, value: value{Amount: won}, err: err})
	if err != nil {
		return sum, err
	}
	return o.sumAfter(sum, fold(fold(sum, won), sums[won])), nil
}

func (x *interpreter) plan(ctx context.Context, o *op, sum int) (int, error) {
	p := distgear.Plan{Name: o.name, Rollback: !o.keeps}
	steps := make([]step, len(o.body))
	if o.unordered {
		for i, s := range inMapOrder(o.body) {
			steps[i] = x.addStep(&p, s, o.body, steps, sum)
		}
	} else {
		for i, s := range o.body {
			steps[i] = x.addStep(&p, s, o.body, steps, sum)
		}
	}

	asked := x.now()
	err := x.run.Do(ctx, &p)
	for i, s := range steps {
		if errors.Is(err, distgear.ErrSuspended) {
			break
		}

		v, failed := s.result()
		x.note(x.call, o.body[i], answer{asked: asked, value: v, err: failed})
		if sum = fold(sum, o.body[i].seen(v.Amount)); err == nil || errors.Is(failed, distgear.ErrSuspended) {
			err = failed
		}
	}
	x.note(x.call, o, answer{asked: asked, err: err})
	return sum, err
}

func (x *interpreter) addStep(p *distgear.Plan, o *op, ops []*op, steps []step, sum int) step {
	var after []distgear.Dep
	for _, i := range o.after {
		after = append(after, steps[i].dep)
	}

	var s step
	if in := o.input(x.call.in.Owner, sum); o.computed {
		s = x.actions[o.action].stepFunc(p, func() (value, error) {
			computed := in
			for _, i := range o.after {
				v, err := steps[i].result()
				if err != nil {
					return v, err
				}
				computed.Amount += ops[i].seen(v.Amount)
			}
			return computed, nil
		}, after)
	} else {
		s = x.callee(o).step(p, in, after)
	}

	if o.pivot {
		s.pivot()
	}
	return s
}

// now returns the time since the batch began.
func (b *build) now() time.Duration { return time.Since(b.began) }
