package durable

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

const (
	// maxInline is the size in bytes of the largest input, result or journal entry that the ledger
	// keeps itself. Larger values go to the broker's object store, and the ledger keeps a
	// reference; the hub deletes values that no run refers to. A process that is alone has no
	// object store and needs none.
	maxInline = 64 << 10
	// maxInlineInReserve replaces maxInline for units in a journal's reserve, so that the reserve lasts.
	maxInlineInReserve = 512
	// storeTimeout limits the time to store or fetch a large value.
	storeTimeout = 2 * time.Minute
	// maxCachedBytes limits the size of the valueCache.
	maxCachedBytes = 16 << 20
)

// Context returns a context that ends when the node has left.
func (c *Client) Context() context.Context { return c.exec.Context() }

// journalReserve returns by how many bytes a journal may exceed runlog.MaxJournal. A run that is being undone
// gets more than one that goes forward. In a process that is alone no lease has to fit into a message, and there
// is no object store to fold a journal into.
func (c *Client) journalReserve(undoes bool) uint64 {
	switch alone := c.node.Ledger.Alone(); {
	case alone && undoes:
		return runlog.MaxReserve
	case alone:
		return runlog.MaxReserve / 2
	case undoes:
		return runlog.Reserve
	}
	return 0
}

// storeIfLarge stores a large value of a run and returns a reference, which is the same for equal
// values. It returns a small value as it is.
func (c *Client) storeIfLarge(ctx context.Context, id string, val []byte) ([]byte, error) {
	return c.storeIfAbove(ctx, id, val, maxInline)
}

// storeIfAbove is storeIfLarge for values of more than limit bytes.
func (c *Client) storeIfAbove(ctx context.Context, id string, val []byte, limit int) ([]byte, error) {
	s := c.node.Ledger.ValueStore()
	if len(val) <= limit || s == nil {
		return val, nil
	}
	if sealed.PlainSize(val) > broker.MaxObject {
		return c.storeInParts(ctx, id, val)
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ref := refTo(id, val)
	if err := s.Put(ctx, ref.Name, val); err != nil {
		return nil, fmt.Errorf("storing %d bytes of run %s: %w", len(val), id, err)
	}
	return wire.AppendRef(nil, ref), nil
}

// refTo returns the reference to a large value of a run.
func refTo(id string, val []byte) wire.Ref {
	sum := sha256.Sum256(val)
	return wire.Ref{Name: wire.TaskObject(ExecutorName, id, hex.EncodeToString(sum[:16])), Size: uint64(len(val))}
}

// tagParts begins a list of references to the parts of a value. A unit of a journal may hold several values that are
// each as large as an object. Older nodes take the tag for the version of a unit, and leave the run alone.
const tagParts = 'M'

// storeInParts stores a value that is larger than an object, and returns the list of its parts.
func (c *Client) storeInParts(ctx context.Context, id string, val []byte) ([]byte, error) {
	list := []byte{tagParts}
	for part := range slices.Chunk(val, broker.MaxObject) {
		ref, err := c.storeIfAbove(ctx, id, part, 0)
		if err != nil {
			return nil, err
		}
		list = binenc.AppendBytes(list, ref)
	}
	return list, nil
}

// fetchParts is the inverse of storeInParts.
func (c *Client) fetchParts(ctx context.Context, list []byte) (val []byte, err error) {
	for r := binenc.NewReader(list[1:]); len(r.Rest()) > 0; {
		ref := r.Bytes()
		if !wire.IsRef(ref) {
			return nil, fmt.Errorf("%w: the list of the parts of a run's value is malformed", fault.ErrInvalid)
		}

		part, err := c.fetchValue(ctx, ref)
		if err != nil {
			return nil, err
		}
		val = append(val, part...)
	}
	return val, nil
}

// valueCache holds recently fetched values by name. It is emptied when it is full.
type valueCache struct {
	mu   sync.Mutex
	vals map[string][]byte
	size int
}

// fetchValue returns the value that val refers to, or val itself if it is no reference.
func (c *Client) fetchValue(ctx context.Context, val []byte) ([]byte, error) {
	s := c.node.Ledger.ValueStore()
	if s == nil {
		return val, nil
	}
	if len(val) > 0 && val[0] == tagParts {
		return c.fetchParts(ctx, val)
	}
	if !wire.IsRef(val) { // not by its size: a reference has the run's ID, and may exceed maxInline
		return val, nil
	}
	ref, ok := wire.ParseRef(string(val))
	if !ok {
		return val, nil
	}

	f := &c.cache
	f.mu.Lock()
	b := f.vals[ref.Name]
	f.mu.Unlock()
	if b != nil {
		return b, nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	b, err := s.Get(ctx, ref.Name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("fetching %d bytes of a run: %w", ref.Size, err)
	case uint64(len(b)) != ref.Size:
		return nil, fmt.Errorf("%w: %d bytes of a run were stored, %d are there", fault.ErrInvalid, ref.Size, len(b))
	}

	if len(b) > maxCachedBytes {
		return b, nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.size += len(b); f.size > maxCachedBytes || f.vals == nil {
		f.vals, f.size = map[string][]byte{}, len(b)
	}
	f.vals[ref.Name] = b
	return b, nil
}

// fetchUnits replaces references among the units of a run's journal by their values, opens them, and replaces
// bundles by their units.
func (c *Client) fetchUnits(ctx context.Context, id string, units [][]byte) (_ [][]byte, err error) {
	for i, u := range units {
		if ref := journal.ReferredTo(u); ref != nil {
			if u, err = c.fetchValue(ctx, ref); err != nil {
				return nil, err
			}
		}
		if units[i], err = c.node.Keys.Open(u, seal.Journal(id)); err != nil {
			return nil, asInvalid(err)
		}
	}

	units, err = journal.Unbundle(units)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}
	return units, nil
}

// fetchView replaces the input, the summary and the journal of a view by their plain values.
func (c *Client) fetchView(ctx context.Context, id string, v *runlog.View) (err error) {
	if v.Input, v.SealedBy, err = c.open(ctx, v.Input, seal.Input(v.Kind)); err != nil {
		return err
	}
	if v.Summary, _, err = c.open(ctx, v.Summary, seal.Summary(id)); err != nil {
		return err
	}

	units, bad := runlog.Units(v.Journal)
	if bad != nil {
		return nil //nolint:nilerr // the reader of the journal reports it
	}
	if units, err = c.fetchUnits(ctx, id, units); err != nil {
		return err
	}

	v.Journal = nil
	for _, u := range units {
		v.Journal = binenc.AppendBytes(v.Journal, u)
	}
	return nil
}

// fetchResultTask fetches the large result of a run and passes the outcome to its receiver.
type fetchResultTask struct {
	client   *Client
	id       string
	receiver OutcomeReceiver
	node     string
	rep      wire.Report
}

// Run implements runner.Task.
func (t *fetchResultTask) Run() {
	b, err := t.client.fetchValue(t.client.exec.Context(), t.rep.Payload)
	if t.rep.Payload = b; err != nil {
		t.rep = unreadResult(t.id, err)
	}
	t.receiver.RunEnded(t.node, t.client.openResult(t.id, t.rep))
}

// pendingEntry is a journal entry that has not been sent yet.
type pendingEntry struct {
	journal.Entry
	then    func(error)
	summary []byte

	plainUnit []byte // Unit before it was sealed

	undoes      bool // the run is being undone or released, for which the journal has a reserve
	mayOverflow bool // the journal may exceed runlog.MaxJournal with this entry; set when its turn has come
}

// onlyParks reports whether the entry parks the run and records nothing.
func (e *pendingEntry) onlyParks() bool {
	return e.Release != nil && e.Release.Reason == journal.Parked && len(e.Unit) == 0 && len(e.TakenSignals) == 0
}

// unitLimit returns the size in bytes above which the entry's unit goes to the object store.
func (e *pendingEntry) unitLimit() int {
	if e.undoes && e.mayOverflow {
		return maxInlineInReserve
	}
	return maxInline
}

func (e *pendingEntry) isLarge() bool {
	g := e.Release
	return len(e.Unit) > e.unitLimit() || g != nil && (len(g.Report.Payload) > maxInline || len(e.summary) > maxInline || g.Next != nil && len(g.Next.Input) > maxInline)
}

// storeLargeValues stores the large values of the entry and replaces them by references.
func (e *pendingEntry) storeLargeValues(c *Client, id string) error {
	if len(e.Unit) > e.unitLimit() {
		ref, err := c.storeIfAbove(c.exec.Context(), id, e.Unit, e.unitLimit())
		if err != nil {
			return err
		}
		e.Unit = journal.ReferTo(e.plainUnit, ref)
	}
	if e.Release == nil {
		return nil
	}

	g := *e.Release
	e.Release = &g
	var err error
	if g.Report.Payload, err = c.storeIfLarge(c.exec.Context(), id, g.Report.Payload); err != nil {
		return err
	}
	if g.Next != nil {
		next := *g.Next
		g.Next = &next
		if next.Input, err = c.storeIfLarge(c.exec.Context(), id, next.Input); err != nil {
			return err
		}
	}
	e.summary, err = c.storeIfLarge(c.exec.Context(), id, e.summary)
	return err
}

// storeEntriesTask stores and sends the entries of ownedRun.unsent, in order.
type storeEntriesTask ownedRun

// Run implements runner.Task.
func (s *storeEntriesTask) Run() {
	r := (*ownedRun)(s)
	for {
		r.mu.Lock()
		if len(r.unsent) == 0 {
			r.storing = false
			r.mu.Unlock()
			return
		}
		e := r.unsent[0]
		r.unsent = r.unsent[1:]
		stopped := r.superseded || r.refusal != nil
		foldDue := r.isFoldDue(e)
		r.mu.Unlock()

		if foldDue && !stopped {
			r.fold()
		}
		r.mu.Lock()
		e.mayOverflow = r.mayOverflow(e)
		r.mu.Unlock()

		if e.isLarge() && !stopped && r.client.node.Ledger.ValueStore() != nil {
			if err := e.storeLargeValues(r.client, string(r.id)); err != nil {
				s.fail(e, err)
				continue
			}
		}

		if e.mayOverflow {
			r.sendAndWait(e)
		} else {
			r.send(e)
		}
	}
}

// sendAndWait sends an entry and waits until its result is handled or the node has left.
func (r *ownedRun) sendAndWait(e *pendingEntry) {
	then, handled := e.then, make(chan struct{})
	e.then = func(err error) {
		defer close(handled)
		then(err)
	}
	r.send(e)

	select {
	case <-handled:
	case <-r.client.exec.Context().Done():
		r.refuse(fault.ErrLeft)
	}
}

// fail fails an entry and all that wait behind it, and parks the run.
func (s *storeEntriesTask) fail(e *pendingEntry, err error) {
	r := (*ownedRun)(s)
	r.refuse(err)
	r.mu.Lock()
	all := append([]*pendingEntry{e}, r.unsent...)
	r.unsent = nil
	r.mu.Unlock()

	r.client.node.Logger.Error("a durable run is parked", "run", r.id, "why", err)
	for _, e := range all {
		r.client.callbacks.push(func() { e.then(err) })
	}
	r.client.callbacks.push(func() { r.park(err.Error() + ": adopt the run when the store can be reached") })
}
