package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A value is sealed first, and goes to the object store afterwards if it is large. So references stay readable for
// the hub's sweep. The input and the journal of a run have one key, which only a resealing changes.

// Seal seals the input and the signal of a run with the node's key. Its error means that the node must not raise
// the run without one.
func (c *Client) Seal(r *RunSpec) error {
	if r.isFinal { // a child is raised again while the hub is busy, and its input may be a reference by now
		return nil
	}
	r.isFinal = true
	c.hideSignalSums(r)
	r.ValueSums = c.node.HideSums(r.ID, r.ValueSums)

	if r.sealedBy = sealed.KeyOf(r.Input); r.sealedBy != "" { // the input of a schedule or a fork is sealed already
		return nil
	}

	k := c.node.SealingKey()
	switch {
	case k != nil:
		c.sealWith(k, r, nil)
	case !isNested(r.ID) && (len(r.Input) > 0 || r.Signal != ""): // a step must not fail for its child's handlers
		return c.node.CheckPlain(r.Kind)
	}
	return nil
}

// sealWith seals a run with a key. forked is the plain journal of a fork.
func (c *Client) sealWith(k *seal.Key, r *RunSpec, forked []byte) {
	// The run may exist under any key of a rotation, and a transaction cannot ask the ledger first.
	r.plainSum = c.plainSum(r.ID, r.Input, forked)
	r.AddSum(k.HideSum(r.plainSum, r.ID))
	for _, other := range c.node.Keys.Keys() {
		if other.ID() != k.ID() && !r.Generated {
			r.AddSum(other.HideSum(r.plainSum, r.ID))
		}
	}

	r.sealedBy, r.Input = k.ID(), k.Seal(r.Input, seal.Input(r.Kind))
	if m, ok := runlog.ParseMessage([]byte(r.Signal)); ok {
		m.Value = k.Seal(m.Value, seal.Signal(r.ID))
		r.Signal = string(runlog.AppendMessage(nil, &m))
	}
}

// hideSignalSums replaces the plain checksums of a raise's signal, as sendMessage does.
func (c *Client) hideSignalSums(r *RunSpec) {
	if r.SignalSums == "" {
		return
	}
	m, _ := runlog.ParseMessage([]byte(r.Signal)) // the caller has encoded it
	r.SignalSums = c.hideSums(r.ID, &m, r.SignalSums)
}

// hideSums returns the checksums of a signal to a run as the ledger gets them.
func (c *Client) hideSums(run string, m *runlog.Message, plain taskqueue.Sums) taskqueue.Sums {
	if len(m.Value) == 0 { // nothing is encrypted, so a node without a key may send the signal too
		return plain
	}
	return c.node.HideSums(run+" "+m.ID, plain)
}

// plainSum returns the checksum that the ledger would compute for a raise without keys.
func (c *Client) plainSum(id string, input, forked []byte) uint64 {
	if len(input) > maxInline && c.node.Ledger.ValueStore() != nil {
		input = wire.AppendRef(nil, refTo(id, input))
	}
	return runlog.InputSum(string(input), forked)
}

// prepare makes the input of a run what the ledger gets. An error means that the run was not raised.
func (c *Client) prepare(ctx context.Context, r *RunSpec) error {
	if err := c.Seal(r); err != nil {
		return err
	}

	r.byWork = ledger.IsWork(ctx)
	if len(r.Input) > maxInline && !isNested(r.ID) {
		if err := c.node.Ledger.CheckUpload(ctx, ExecutorName, r.ID, len(r.Input)); err != nil {
			return noRoomError(r.ID, []byte(proto.NoMemoryReason))
		}
	}

	input, err := c.storeIfLarge(ctx, r.ID, r.Input)
	if err != nil {
		return fmt.Errorf("%w: run %s was not raised: %w", fault.ErrNoNode, r.ID, err)
	}
	r.Input = input
	return nil
}

// startRaise is startWatch for a watch that raises a run. The ledger reports a conflict also if the run has the same
// input under a key that the raise has not named, or under none. The watch then goes to that run.
func (c *Client) startRaise(ctx context.Context, w *runWatch) (*runWatch, error) {
	r := w.spec
	conflict := c.startWatch(ctx, w)
	if r == nil || r.Signal != "" || !errors.Is(conflict, fault.ErrConflict) {
		return w, conflict
	}

	v, err := c.Inspect(ctx, r.ID)
	switch {
	case errors.Is(err, fault.ErrNoRun), errors.Is(err, fault.ErrInvalid), errors.Is(err, broker.ErrNoObject):
		return w, conflict
	case err != nil:
		return w, fmt.Errorf("%w: run %s exists, and its input cannot be compared: %w", fault.ErrNoNode, r.ID, err)
	case v.Kind != r.Kind, v.Key != r.Key && !isNested(r.ID):
		return w, conflict
	case v.MissingKey != "":
		return w, fmt.Errorf("%w: run %s exists, and its input cannot be compared: %w", fault.ErrInvalid, r.ID, &seal.MissingKeyError{ID: v.MissingKey})
	}

	sum := r.plainSum
	if r.sealedBy == "" {
		sum = runlog.InputSum(string(r.Input), nil)
	}
	if v.Sum != sum && c.node.Keys.Find(v.SealedBy).RevealSum(v.Sum, r.ID) != sum { // a sealed raise may have joined a plain one
		return w, conflict
	}

	w = &runWatch{client: c, id: r.ID, receiver: w.receiver, answered: make(chan struct{})}
	return w, c.startWatch(ctx, w)
}

// yieldAncestors gives the runs that wait for a child to other nodes, if err says that this node lacks the
// child's key. It then returns once the parent has stopped watching. Otherwise it returns err.
func (c *Client) yieldAncestors(p Parent, child string, err error) error {
	id := seal.MissingKey(err)
	if id == "" {
		return err
	}

	c.mu.Lock()
	ancestors := slices.DeleteFunc(c.ownedRuns(), func(r *ownedRun) bool { return !strings.HasPrefix(child, r.granted.ID+"/") })
	c.mu.Unlock()
	if len(ancestors) == 0 || p.Attached.Done() == nil { // the parent is not durable
		return err
	}

	c.needKey(child, id)
	for _, r := range ancestors {
		c.node.Pool.Go((*handOverTask)(r))
	}
	<-p.Attached.Done()
	return context.Cause(p.Attached)
}

// needKey makes the ledger lease a run and its ancestors only to nodes that have a key which this one lacks.
func (c *Client) needKey(run string, id sealed.KeyID) {
	c.node.Logger.Warn("a durable run waits for a node that has its key", "run", run, "key", string(id))
	_, _ = c.request(c.exec.Context(), proto.Op{A: proto.RunsNeedKey, Key: []byte(run), Val: []byte(id)}) // after an error, the next owner sends it
}

// CheckPlainSignal returns an error if this node has no key, and the run or the handlers of its event have one. The
// ledger refuses a plain value for a sealed run too, but only once that is in its log.
func (c *Client) CheckPlainSignal(ctx context.Context, id string) error {
	if c.node.Keys.Any() != nil {
		return nil
	}

	v, err := c.readView(ctx, id, "")
	switch {
	case err != nil:
		return err
	case len(v.Keys) > 0 && !slices.Contains(v.Keys, sealed.None):
		return c.sealedRunError(id)
	}
	return c.node.CheckPlain(v.Kind)
}

func (c *Client) sealedRunError(id string) error {
	return c.node.PlainError("run " + id + " is encrypted")
}

// sendSignalValue calls send with the value of a signal as the ledger gets it.
func (c *Client) sendSignalValue(ctx context.Context, id, name string, value []byte, send func(value []byte) error) error {
	if len(value) == 0 || !runlog.IsUserSignal(name) {
		return send(value)
	}

	// A node whose keys begin with "none" cannot know whether the run is sealed.
	var err error
	k := c.node.SealingKey()
	if k == nil && c.node.Keys.Any() != nil {
		if k, err = c.keyOfRun(ctx, id); err != nil {
			return err
		}
	}

	if k == nil && c.node.OthersSeal() {
		err = c.CheckPlainSignal(ctx, id)
	}

	for err == nil {
		if err = send(k.Seal(value, seal.Signal(id))); !c.mayHaveKeyOfRun(err) {
			break
		}
		k, err = c.keyOfRun(ctx, id)
	}
	return err
}

// mayHaveKeyOfRun reports whether the ledger has refused a signal for its key, and this node may have a better one.
func (c *Client) mayHaveKeyOfRun(err error) bool {
	return errors.Is(err, fault.ErrSealed) && c.node.Keys.Any() != nil
}

// keyOfRun returns the key for a signal to a run: one that the run needs already, or the node's for a plain run.
func (c *Client) keyOfRun(ctx context.Context, id string) (*seal.Key, error) {
	v, err := c.readView(ctx, id, "")
	if err != nil || len(v.Keys) == 0 {
		return c.node.SealingKey(), err
	}

	for _, k := range c.node.Keys.Keys() {
		if slices.Contains(v.Keys, k.ID()) {
			return k, nil
		}
	}
	return nil, fmt.Errorf("%w: the signal was not stored: run %s: %w", fault.ErrInvalid, id, &seal.MissingKeyError{ID: v.Keys[0]})
}

// open returns the plain form of a value that may be large, sealed or both, and the ID of its key.
func (c *Client) open(ctx context.Context, value []byte, at seal.Place) ([]byte, sealed.KeyID, error) {
	value, err := c.fetchValue(ctx, value)
	if err != nil {
		return nil, "", err
	}

	plain, err := c.node.Keys.Open(value, at)
	return plain, sealed.KeyOf(value), asInvalid(err)
}

// asInvalid wraps the error of a damaged value in fault.ErrInvalid, because every other node would get it too.
func asInvalid(err error) error {
	if errors.Is(err, seal.ErrDamaged) {
		return fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}
	return err
}

// openView replaces the values of a view by their plain forms. A key that this node lacks is no error.
func (c *Client) openView(ctx context.Context, id string, v *runlog.View) error {
	keys := c.node.Keys
	v.Reason, v.Status = keys.OpenText(v.Reason), keys.Peek(v.Status, seal.Status(id))
	for i := range v.Owners {
		v.Owners[i].Text = keys.OpenText(v.Owners[i].Text)
	}
	for i := range v.Untaken {
		v.Untaken[i].Value = keys.Peek(v.Untaken[i].Value, seal.Signal(id))
	}

	err := c.fetchView(ctx, id, v)
	if v.MissingKey = seal.MissingKey(err); v.MissingKey != "" {
		return nil
	}
	return err
}

// RequireOpen returns an error if this node lacks the key of a run's journal.
func RequireOpen(id string, v *runlog.View) error {
	if v.MissingKey == "" {
		return nil
	}
	return fmt.Errorf("%w: run %s: %w", fault.ErrInvalid, id, &seal.MissingKeyError{ID: v.MissingKey})
}

// LackedKeys returns the keys of a run that has no owner, unless a live node handles its event and has them all.
func (c *Client) LackedKeys(v *runlog.View) []sealed.KeyID {
	if len(v.Keys) == 0 || v.State == taskqueue.Leased || v.State == taskqueue.Ended || c.node.HandlesWithKeys(KindPrefix+v.Kind, v.Keys) {
		return nil
	}
	return v.Keys
}

// openResult returns the report of an ended run in its plain form. A large result must have been fetched.
func (c *Client) openResult(id string, rep wire.Report) wire.Report {
	rep, err := c.node.Keys.OpenReport(rep, seal.Result(runlog.OriginalID(id)))
	if err != nil {
		return unreadResult(id, err)
	}
	return rep
}

func unreadResult(id string, err error) wire.Report {
	return fault.Report(fmt.Errorf("run %s is ok, but its result cannot be retrieved: %w", id, err))
}

// seal seals the values of an entry, without changing what the handler has passed.
func (e *pendingEntry) seal(k *seal.Key, run *Lease) {
	if e.plainUnit = e.Unit; k == nil {
		return
	}

	if len(e.Unit) > 0 {
		e.Unit = k.Seal(e.Unit, seal.Journal(run.ID))
	}
	if e.Release == nil {
		return
	}

	release := *e.Release
	e.Release = &release
	release.Text, release.Report = k.SealText(release.Text), k.SealReport(release.Report, seal.Result(run.ID))
	if release.Next != nil {
		next := *release.Next
		release.Next, next.Input = &next, k.Seal(next.Input, seal.Input(run.Kind))
	}
}

// openUnits returns the plain forms of units that the ledger has of this run. References stay as they are.
func (r *ownedRun) openUnits(units [][]byte) (plain [][]byte, err error) {
	if r.key == nil {
		return units, nil
	}

	plain = make([][]byte, len(units))
	for i, u := range units {
		if plain[i], err = r.client.node.Keys.Open(u, seal.Journal(r.granted.ID)); err != nil {
			return nil, err
		}
	}
	return plain, nil
}

// sealUnits is the inverse of openUnits, for the units that replace the journal old. plain is the result of openUnits
// for old. The units at the front that have not changed keep their bytes, so that they are not sent again.
func (r *ownedRun) sealUnits(units [][]byte, old *ledgerJournal, plain [][]byte) (j ledgerJournal) {
	unchanged := true
	for i, u := range units {
		switch unchanged = unchanged && i < len(plain) && slices.Equal(u, plain[i]); {
		case unchanged:
			j.add(old.units[i])
		case journal.ReferredTo(u) != nil:
			j.add(u)
		default:
			j.add(r.key.Seal(u, seal.Journal(r.granted.ID)))
		}
	}
	return j
}

// storeUnit returns a unit as the ledger gets it: sealed, and replaced by a reference if it is large.
func (c *Client) storeUnit(ctx context.Context, k *seal.Key, id string, unit []byte) ([]byte, error) {
	whole := k.Seal(unit, seal.Journal(id))
	stored, err := c.storeIfLarge(ctx, id, whole)
	if err == nil && len(stored) < len(whole) {
		stored = journal.ReferTo(unit, stored)
	}
	return stored, err
}
