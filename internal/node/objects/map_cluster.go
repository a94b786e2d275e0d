package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A clusterMap is the store of a map in a cluster. Operations go to the hub. Entries that the node has read
// stay in a near cache, from which Map.LoadNear reads them without a message.
type clusterMap struct {
	m     *MapCore
	near  nearCache
	calls sync.Pool // of *mapCall
}

func newClusterMap(m *MapCore) *clusterMap {
	if m.Err == nil {
		m.form = newKeyForm(m.Host, m.Name, m.keyType)
	}

	c := &clusterMap{m: m}
	c.calls.New = func() any { return &mapCall{m: m, key: m.keys.newPointer()} }
	return c
}

// A mapCall is an operation in progress. Calls are reused, with their buffers.
type mapCall struct {
	m    *MapCore
	key  any // a key pointer
	verb proto.Verb

	sentKey, sentValue []byte // as encoded

	code     machine.Code
	num, aux uint64
	value    []byte     // of the answer; must not be modified
	entry    *nearValue // of a Load, if there is an entry
}

// newCall returns a call with empty buffers.
func (c *clusterMap) newCall(verb proto.Verb) *mapCall {
	call := c.calls.Get().(*mapCall)
	call.verb, call.sentKey, call.sentValue = verb, call.sentKey[:0], call.sentValue[:0]
	return call
}

// Collect implements ledger.Collector. It updates the near cache before the next output of the ledger is handled.
func (c *mapCall) Collect(session machine.Session, o *proto.Output) (done bool) {
	c.code, c.num, c.aux = o.Code, o.Num, o.Aux
	c.value = nil
	if len(o.Val) > 0 {
		c.value = bytes.Clone(o.Val)
	}
	c.m.cluster.near.update(c, session, o.Req)
	return true
}

// perform sends a call that has its key and value, and waits for the answer. The caller must not use the call
// afterwards.
func (c *clusterMap) perform(ctx context.Context, op *MapOp, call *mapCall) (a MapAnswer, value foundValue, err error) {
	m := c.m
	if op.hasKey() {
		if err := m.CheckKey(ctx, call.sentKey); err != nil {
			return a, value, err
		}
	}

	o := proto.Op{Verb: op.Verb, Key: call.sentKey, Val: call.sentValue, A: op.Rev, B: uint64(op.TTL)}
	if op.Keep {
		o.A |= 1 // a Load has no revision
	}
	if err := m.object().DoInto(ctx, o, call, op.reads()); err != nil {
		// The call is not reused, because the answer may still come.
		wasSent := !errors.Is(err, ledger.ErrOverloaded)
		if !op.reads() && wasSent {
			c.near.forgetUnknown(call)
		}
		return a, value, m.userError(op.What, err)
	}

	a, value.encoded = MapAnswer{call.code, call.num, call.aux}, call.value
	if op.Verb == proto.VerbMapLoad {
		value.near = call.entry
	}
	call.value, call.entry = nil, nil
	c.calls.Put(call)

	switch {
	case a.Code != machine.Invalid:
		return a, value, nil
	case a.Aux == machine.Full:
		return a, value, m.fullError()
	case op.TTL < 0 || op.Verb == proto.VerbMapTimeLeft:
		return a, value, fmt.Errorf("%w: %s of %s %q: the hub is of a version that does not keep or report times to live", ErrInvalid, op.What, m.Kind, m.Name)
	}
	return a, value, fmt.Errorf("%w: %s of %s %q", ErrInvalid, op.What, m.Kind, m.Name)
}

// nearAt returns the value of a key pointer in the near cache, or nil.
func (c *clusterMap) nearAt(key any) *nearValue { return useNear(c.m.keys.find(&c.near.byKey, key)) }

// ifValid returns a value of the near cache if it may be used, and otherwise nil.
func (m *MapCore) ifValid(value *nearValue) *nearValue {
	if value != nil && m.Node.Ledger.LeaseValid(value.session) {
		return value
	}
	return nil
}

// Event implements ledger.Sink.
func (c *clusterMap) Event(o *proto.Output) {
	switch {
	case o.Code == machine.Gone:
		c.near.loseSession() // the closed handle is not notified if that happens later
		c.m.form.release()
	case o.Code == machine.Changed && o.Aux == machine.Cleared:
		c.near.clear()
	case o.Code == machine.Changed:
		c.near.remove(o.Key)
	}
}

// Lost implements ledger.Sink.
func (c *clusterMap) Lost() { c.near.loseSession() }

func (c *clusterMap) destroy() { c.m.form.release() }
