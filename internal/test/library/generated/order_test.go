package generated

import (
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear"
)

// judgeOrder checks that the invocation which has ended a round has repeated the calls that the first version had
// stored before the deploy, also those that were still open. Without goroutines the calls must keep their order, and
// Now and Rand their answers.
func (m *model) judgeOrder(last *invocation) {
	// The calls of a loop over a map have no order, and a replay may stop at one that is not recorded.
	hasLoop := contains(last.flow.ops(), func(o *op) bool { return o.kind == opEach })
	before := m.lastBeforeDeploy(last)
	if before == nil || hasLoop || m.edit.reorders || contains(before.flow.ops(), func(o *op) bool { return o.kind == opEach }) {
		return
	}

	stored, made := before.storedCalls(), slices.DeleteFunc(slices.Clone(last.calls), (*op).isCompound)
	hasGoroutines := contains(before.flow.ops(), func(o *op) bool { return o.branches != nil })
	for _, o := range stored {
		at := slices.IndexFunc(made, func(other *op) bool { return other.request() == o.request() })
		if at < 0 || at > 0 && !hasGoroutines {
			m.wrongf("invocation %d has ended the run, but does not repeat the call (%v) of invocation %d at its place", last.id, o, before.id)
			return
		}
		made = slices.Delete(made, at, at+1)

		was, is := before.answers[o.site], last.answers[o.site]
		if (o.kind == opNow || o.kind == opRand) && is.returned != 0 && was.value != is.value {
			m.wrongf("invocation %d, site %d: the answer is %d, and was %d in invocation %d", last.id, o.site, is.value.Amount, was.value.Amount, before.id)
		}
	}
}

// lastBeforeDeploy returns the last invocation of a round before the second version got it, if its node has given the
// run back in good order. Otherwise it returns nil.
func (m *model) lastBeforeDeploy(of *invocation) (last *invocation) {
	for _, c := range m.invocations {
		if c.run != of.run || c.round != of.round || c.in != of.in {
			continue
		}
		if c.version == 0 {
			last = c
			continue
		}

		if last == nil || m.wasCut[last.node] || !errors.Is(last.err, distgear.ErrSuspended) {
			return nil
		}
		return last
	}
	return nil
}

// storedCalls returns the calls that the journal has when a suspended invocation has returned.
func (c *invocation) storedCalls() []*op {
	stored := slices.DeleteFunc(slices.Clone(c.calls), func(o *op) bool {
		a := c.answers[o.site]
		wasRefused := errors.Is(a.err, distgear.ErrSuspended) && a.returned == a.asked
		return o.isCompound() || wasRefused
	})

	// A run that has done nothing but wait for signals has no journal, and begins again.
	if !slices.ContainsFunc(stored, func(o *op) bool { return !o.takesSignal() || c.answers[o.site].err == nil }) {
		return nil
	}
	return stored
}

// isCompound reports whether the answer of an op only sums up those of its parts.
func (o *op) isCompound() bool { return o.kind == opPlan || o.kind == opFirst }

// request returns what a call asks for. Twins ask for the same.
func (o *op) request() string {
	switch {
	case o.takesSignal():
		return "signal " + o.label
	case o.label != "":
		return o.label
	}
	return fmt.Sprint(o.kind, " ", o.d)
}
