package generated

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A history is all that has happened outside DistGear in one trial. Times count from the beginning of the batch. An ID
// is an index in its slice plus one.
type history struct {
	effects     []*effect
	signals     []*signal
	invocations []*invocation
}

// An effect is what the attempts with one idempotency key have done.
type effect struct {
	id     int
	key    string
	action string
	in     value

	made, undone bool // an undo may come although nothing was made
	succeeded    bool
	failed       bool // the latest attempt has failed dirty, so a retry of the run may make another

	madeAt, succeededAt, undoneAt time.Duration // of the first attempt that did so
}

func (e *effect) stands() bool { return e.made && !e.undone }

// A signal is one that the test has sent.
type signal struct {
	run      distgear.RunID
	value    value
	sentAt   time.Duration
	storedAt time.Duration // zero: the hub has not confirmed it
	reply    int           // zero: there was none
}

// An invocation is one call of a handler.
type invocation struct {
	id      int
	run     distgear.RunID
	node    *node
	version int
	flow    *flow
	in      value
	round   int

	answers map[int]answer // by site
	calls   []*op          // those with an answer, in the order of their answers

	continues bool
	err       error
}

// An answer is what a call has returned to the handler.
type answer struct {
	value  value
	raised distgear.RunID
	err    error

	asked, returned time.Duration
}

// byID returns the element with an ID, or nil.
func byID[T any](all []*T, id int) *T {
	if id < 1 || id > len(all) {
		return nil
	}
	return all[id-1]
}

// begin records an invocation.
func (b *build) begin(run distgear.RunID, f *flow, in value) *invocation {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := &invocation{
		id: len(b.invocations) + 1, run: run, node: b.node, version: b.version, flow: f, in: in, answers: map[int]answer{},
	}
	if previous := byID(b.invocations, in.Ref); previous != nil {
		c.round = previous.round + 1
	}

	b.invocations = append(b.invocations, c)
	b.logf("%s: invocation %d of %s, version %d, round %d", b.node.name, c.id, run, b.version, c.round)
	return c
}

// note records what a call has returned.
func (b *build) note(c *invocation, o *op, a answer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	a.returned = b.now()
	c.answers[o.site], c.calls = a, append(c.calls, o)

	if a.err != nil {
		b.logf("    invocation %d, %d: %s: %.150v", c.id, o.site, o.kind, a.err)
	} else {
		b.logf("    invocation %d, %d: %s: amount %d ref %d %s", c.id, o.site, o.kind, a.value.Amount, a.value.Ref, a.raised)
	}
	if o.flow != nil {
		b.noteWriter(c.in.Owner, place{of: o.label})
	}
}

// end records that a handler returns.
func (b *build) end(c *invocation, err error, continues bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c.err, c.continues = err, continues
	b.logf("    invocation %d returns %.40v, continues: %v", c.id, err, continues)
	if err == nil {
		b.noteWriter(c.in.Owner, place{of: c.flow.name, result: !continues})
	}
}

// noteWriter records that this version has written a value. It is called with mu held.
func (b *build) noteWriter(owner string, at place) {
	if b.version == 1 && (at == b.program.reshaped || at.of == b.program.renamed) {
		b.hasNewValues[rootOf(owner)] = true
	}
}

func rootOf(owner string) string {
	root, _, _ := strings.Cut(owner, "/")
	return root
}

var errDead = errors.New("the node is dead")

// do is the Do of all actions.
func (b *build) do(ctx context.Context, action string, in value) (value, error) {
	if b.node.dead.Load() {
		return value{}, errDead
	}
	defer b.occupy(ctx, action)()

	s := b.scripts[in.Label]
	if s.reports {
		if err := b.exchangeProgress(ctx, in); err != nil {
			return value{}, distgear.Clean(err)
		}
	}

	e, err := b.attempt(ctx, action, in)
	if err != nil {
		return value{}, err
	}

	work := time.NewTimer(s.takes)
	defer work.Stop()
	select {
	case <-work.C:
	case <-ctx.Done():
		b.locked(func() { e.failed = true })
		return value{}, ctx.Err()
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if !e.succeeded {
		e.succeeded, e.succeededAt = true, b.now()
	}
	b.noteWriter(in.Owner, place{of: action, result: true})
	return value{Owner: in.Owner, Label: in.Label, Amount: resultOf(in.Amount), Ref: e.id, Note: note, Padding: padding(s.padding)}, nil
}

// exchangeProgress checks the progress of earlier attempts, and reports the same again.
func (b *build) exchangeProgress(ctx context.Context, in value) error {
	s, want := b.program.shapeAt(place{of: progress}), value{Owner: in.Owner, Label: in.Label, Amount: 1, Note: note}
	last, found, err := s.lastProgress(ctx)
	if err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if found && last != want {
		b.reportf(wrongEffect, "an attempt gets the progress %v, want %v", last, want)
	}
	b.noteWriter(in.Owner, place{of: progress})
	return s.progress(ctx, want)
}

// attempt makes the effect of an attempt, or fails as the script says.
func (b *build) attempt(ctx context.Context, action string, in value) (e *effect, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, s := b.effectOf(ctx, action, in), b.scripts[in.Label]
	defer func() { b.logf("%s: do %v, effect %d, key %s: %v", b.node.name, in, e.id, e.key, err) }()
	b.noteWriter(in.Owner, place{of: action})

	switch {
	case e.undone:
		b.reportf(wrongEffect, "effect %d is attempted after its undo", e.id)
	case e.made && action == onceAction && !(e.failed && b.mended):
		b.reportf(wrongEffect, "effect %d is attempted again, although its action is not idempotent", e.id)
	case e.made && e.in != in:
		b.reportf(wrongEffect, "effect %d was made with %v, and is attempted with %v", e.id, e.in, in)
	}

	b.attempts[in.Owner+" "+in.Label]++
	switch {
	case e.made:
	case b.attempts[in.Owner+" "+in.Label] <= s.flaky:
		return e, distgear.RetryAfter(errors.New("busy"), 600*time.Millisecond*time.Duration(s.flaky))
	case s.fails == failsClean && !b.mended:
		return e, distgear.Permanent(distgear.Clean(errors.New("refused")))
	default:
		e.made, e.madeAt, e.action, e.in = true, b.now(), action, in
	}

	if e.failed = s.fails == failsDirty && !b.mended; e.failed {
		return e, distgear.Permanent(errors.New("broken"))
	}
	return e, nil
}

// undo is the Undo of all actions.
func (b *build) undo(ctx context.Context, action string, d distgear.Did[value, value]) error {
	if b.node.dead.Load() {
		return errDead
	}
	defer b.occupy(ctx, action)()

	b.mu.Lock()
	e := b.effectOf(ctx, action, d.In)
	b.logf("%s: undo %v, effect %d, after the outcome %v", b.node.name, d.In, e.id, d.Outcome)
	if e.made && (e.in != d.In || e.action != action) {
		b.reportf(wrongEffect, "effect %d was made by %s with %v, and is undone by %s with %v", e.id, e.action, e.in, action, d.In)
	}
	if d.Outcome == distgear.OK && (d.Out.Ref != e.id || d.Out.Amount != resultOf(e.in.Amount)) {
		b.reportf(wrongEffect, "the undo of effect %d gets the result %v", e.id, d.Out)
	}
	if !e.undone {
		e.undone, e.undoneAt = true, b.now()
	}
	b.mu.Unlock()

	testkit.Elapse(min(b.scripts[d.In.Label].takes, 300*time.Millisecond))
	return nil
}

// effectOf returns the effect that has the key of ctx, and adds it if it is new. It is called with mu held.
func (b *build) effectOf(ctx context.Context, action string, in value) *effect {
	key := distgear.StepIdempotencyKey(ctx)
	for _, e := range b.effects {
		if e.key == key {
			return e
		}
	}

	e := &effect{id: len(b.effects) + 1, key: key, action: action, in: in}
	b.effects = append(b.effects, e)
	return e
}

// An occupant is an attempt that counts for a limit.
type occupant struct {
	node *node
	done <-chan struct{}
}

// occupy checks the limit of an action, and counts an attempt until release is called. The tasks of a trial have
// one key, and so run one at a time too.
func (b *build) occupy(ctx context.Context, action string) (release func()) {
	if action != narrowAction && action != taskAction || action == b.versions[1].renamed {
		return func() {}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for other, of := range b.occupants {
		select {
		case <-other.done: // a node that is cut off only cancels its attempts
		default:
			// The hub gives a task to another worker without waiting for that.
			if of == action && !other.node.dead.Load() && (action == narrowAction || !b.disturbed) {
				b.reportf(wrongEffect, "%s runs on %s and %s at once", action, other.node.name, b.node.name)
			}
		}
	}

	self := &occupant{b.node, ctx.Done()}
	b.occupants[self] = action
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.occupants, self)
	}
}

// expect has the test send the signal for which a handler is about to wait, once for each run, site and name.
func (b *build) expect(c *invocation, o *op) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id := fmt.Sprint(c.run, " ", o.site, " ", o.label)
	if b.expected[id] {
		return
	}
	b.expected[id] = true

	b.background.Go(func() {
		testkit.Elapse(b.scripts[o.label].takes)
		if b.send(c, o) != nil { // the run has ended, but a retry may wait for the signal
			b.mu.Lock()
			defer b.mu.Unlock()
			delete(b.expected, id)
		}
	})
}

// send sends a signal with the type of the version that is deployed, and then waits for the reply.
func (t *trial) send(c *invocation, o *op) error {
	sender := t.caller()
	t.mu.Lock()
	ref := len(t.signals) + 1
	s := &signal{run: c.run, sentAt: sender.now(), value: value{
		Owner: c.in.Owner, Label: o.label, Amount: 1000 + ref, Ref: ref, Note: note, Padding: padding(t.scripts[o.label].padding),
	}}
	t.signals = append(t.signals, s)
	sender.noteWriter(c.in.Owner, place{of: signals})
	t.mu.Unlock()

	message := distgear.Signal{Name: o.label, ID: fmt.Sprint(ref), Value: sender.program.shapeAt(place{of: signals}).encode(s.value)}
	err := t.repeat(func() error { return t.front.TellRun(t.ctx, c.run, message) })
	t.mu.Lock()
	if t.logf("signal %v to %s: %v", s.value, c.run, err); err == nil {
		s.storedAt = sender.now()
	}
	t.mu.Unlock()

	var reply int
	if err == nil && o.kind == opReceive && t.repeat(func() error { return t.front.AskRun(t.ctx, c.run, message, &reply) }) == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.reply = reply
	}
	return err
}
