package objects

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/net/fault"
)

// A SpaceChange is a change of an entry.
type SpaceChange struct {
	Kind   tuples.Change
	Number uint64
	tuples.Record
}

// A SpaceWatch receives the changes of the entries that match a pattern, and keeps them until they are read.
// The ledger calls it as its receiver.
type SpaceWatch struct {
	s       *Space
	obj     *ledger.Object
	session machine.Session
	request uint64
	ready   chan struct{} // has an element if there is something new

	mu        sync.Mutex
	confirmed bool
	changes   machine.Ring[SpaceChange]
	bytes     int
	listing   *listing // gets the changes instead; may be nil
	err       error    // why the watch has ended; the reader gets it after the changes
}

// Watch returns when the ledger has registered a watch. The caller must close it.
func (s *Space) Watch(ctx context.Context, p tuples.Pattern) (*SpaceWatch, error) {
	return s.watch(ctx, p, nil)
}

func (s *Space) watch(ctx context.Context, p tuples.Pattern, l *listing) (*SpaceWatch, error) {
	if s.Err != nil {
		return nil, s.Err
	}

	w := &SpaceWatch{s: s, obj: s.object(), listing: l, ready: make(chan struct{}, 1)}
	q := tuples.Query{Pattern: p, Max: 1}
	for w.request == 0 {
		var err error
		if w.session, err = w.obj.Open(ctx); err == nil {
			w.request, err = w.obj.Start(w.session, w, proto.Op{Verb: proto.VerbSpaceWatch, Val: q.AppendBinary(nil)})
		}
		if err != nil && !errors.Is(err, ledger.ErrLost) {
			return nil, s.userError("watch", err)
		}
	}

	select {
	case <-w.ready:
	case <-ctx.Done():
		w.Close()
		return nil, context.Cause(ctx)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.confirmed {
		return nil, w.reason()
	}
	return w, nil
}

// Close ends the watch. It may be called more than once.
func (w *SpaceWatch) Close() {
	w.mu.Lock()
	running := w.err == nil
	w.end(ErrClosed)
	w.mu.Unlock()

	if running {
		w.abandon(w.request)
	}
}

func (w *SpaceWatch) abandon(request uint64) {
	_, _ = w.obj.Start(w.session, nil, proto.Op{Verb: proto.VerbAbandon, A: request}) // an error has ended the watch too
}

// end sets why the watch has ended, unless that is known. The caller holds mu.
func (w *SpaceWatch) end(reason error) {
	if w.err == nil {
		w.err = reason
	}
	signal(w.ready)
}

// reason returns why the watch has ended, as users see it. The caller holds mu.
func (w *SpaceWatch) reason() error {
	switch {
	case errors.Is(w.err, ledger.ErrLost) && w.s.Node.HasLeft():
		return fault.ErrLeft
	case errors.Is(w.err, ledger.ErrLost):
		return fmt.Errorf("%w while watching space %q: changes may be missing", ErrSessionLost, w.s.Name)
	}
	return w.err
}

// Next waits for the next change. After the last one it returns why the watch has ended.
func (w *SpaceWatch) Next(ctx context.Context) (SpaceChange, error) {
	for ctx.Err() == nil {
		if c, ok, err := w.pop(); ok || err != nil {
			return c, err
		}

		select {
		case <-w.ready:
		case <-ctx.Done():
		}
	}
	return SpaceChange{}, context.Cause(ctx)
}

func (w *SpaceWatch) pop() (c SpaceChange, ok bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.changes.Len() == 0 {
		return c, false, w.reason()
	}

	c = w.changes.Pop()
	w.bytes -= len(c.Data)
	return c, true, nil
}

// How much a SpaceWatch keeps for its reader. One write may have some 100 000 small entries.
const (
	maxSpaceChanges = 1 << 17
	maxSpaceBytes   = 16 << 20
)

// Output implements ledger.Receiver.
func (w *SpaceWatch) Output(o *proto.Output) (done bool) {
	if o.Code == machine.Changed {
		if !w.push(o) {
			w.abandon(o.Req)
		}
		return false
	}

	reason := errMalformed
	switch o.Code {
	case machine.OK:
		reason = nil
	case machine.Refused:
		reason = w.slowError()
	case machine.Gone:
		w.s.closeObject(w.obj)
		reason = w.s.userError("watch", ledger.ErrGone)
	default:
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.confirmed = w.confirmed || reason == nil
	w.end(reason)
	return reason != nil
}

func (w *SpaceWatch) slowError() error {
	return fmt.Errorf("%w: a watcher of space %q is too far behind; start a new watch, and then list", fault.ErrOverloaded, w.s.Name)
}

// push keeps a change. It returns false if the watch ends because there is no room.
func (w *SpaceWatch) push(o *proto.Output) bool {
	c := SpaceChange{Kind: tuples.Change(o.Aux), Number: o.Num}
	c.Next(bytes.Clone(o.Val))

	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.err != nil:
	case w.listing != nil:
		w.listing.apply(&c)
	case w.changes.Len() >= maxSpaceChanges || w.bytes > maxSpaceBytes:
		w.end(w.slowError())
		return false
	default:
		w.changes.Push(c)
		w.bytes += len(c.Data)
		signal(w.ready)
	}
	return true
}

// Lost implements ledger.Receiver.
func (w *SpaceWatch) Lost() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end(ledger.ErrLost)
}

// A listing is the matches of a pattern that do not fit into one answer. It gets their pages and their
// changes, in the order of the ledger. So it always has the matches up to the end of its last page as they
// are at that moment, and the hub needs no copy of its state.
type listing struct {
	pattern *tuples.Pattern
	limit   int

	mu       sync.Mutex
	records  map[uint64]tuples.Record
	after    tuples.Position
	asked    int // matches in the page that is under way
	complete bool
}

func (l *listing) apply(c *SpaceChange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.complete:
	case c.Kind <= tuples.Replaced && l.hasPassed(&c.Record):
		l.records[c.ID] = c.Record
	default:
		delete(l.records, c.ID)
	}
}

func (l *listing) hasPassed(r *tuples.Record) bool {
	return cmp.Or(cmp.Compare(l.pattern.OrderKey(string(r.Data)), l.after.Key), cmp.Compare(r.ID, l.after.ID)) <= 0
}

// nextQuery returns the query for the next page, or nil if the listing is complete.
func (l *listing) nextQuery() *tuples.Query {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.complete {
		return nil
	}

	l.asked = max(l.limit-len(l.records), 1)
	return &tuples.Query{Pattern: *l.pattern, Max: l.asked, After: l.after}
}

// Collect implements ledger.Collector, for a page.
func (l *listing) Collect(_ machine.Session, o *proto.Output) (done bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	page := parseRecords(bytes.Clone(o.Val))
	for _, r := range page {
		l.records[r.ID] = r
	}
	isLast := len(page) == 0 || len(page) < l.asked && o.Aux != tuples.Truncated
	if l.complete = isLast || len(l.records) >= l.limit; !l.complete {
		last := &page[len(page)-1]
		l.after = tuples.Position{Key: l.pattern.OrderKey(string(last.Data)), ID: last.ID}
	}
	return true
}

// List returns up to limit matches of a pattern as they were at one moment, in their order.
func (s *Space) List(ctx context.Context, p tuples.Pattern, limit int) (records []tuples.Record, err error) {
	found, err := s.Find(ctx, "list", &tuples.Query{Pattern: p, Max: limit}, false, func(r tuples.Record) error {
		r.Data = bytes.Clone(r.Data)
		records = append(records, r)
		return nil
	})
	if err != nil || !found.Truncated {
		return records, err
	}

	l := &listing{pattern: &p, limit: limit, records: map[uint64]tuples.Record{}}
	if err := s.readPages(ctx, l); err != nil {
		return nil, err
	}
	records = records[:0]
	for _, r := range l.records {
		records = append(records, r)
	}
	sortRecords(&p, records)
	return records[:min(limit, len(records))], nil
}

func (s *Space) readPages(ctx context.Context, l *listing) error {
	w, err := s.watch(ctx, *l.pattern, l)
	if err != nil {
		return err
	}
	defer w.Close()

	for q := l.nextQuery(); q != nil; q = l.nextQuery() {
		err := w.obj.DoInSession(ctx, w.session, proto.Op{Verb: proto.VerbSpaceFind, Val: q.AppendBinary(nil), B: 1}, l)
		if err != nil {
			return s.userError("list", err)
		}
	}
	_, _, err = w.pop()
	return err
}

// sortRecords sorts matches into the order of their pattern. Entries without an ID are the last of their key.
func sortRecords(p *tuples.Pattern, records []tuples.Record) {
	type keyed struct {
		key string
		tuples.Record
	}
	all := make([]keyed, len(records))
	for i, r := range records {
		all[i] = keyed{p.OrderKey(string(r.Data)), r}
	}

	order := func(a, b keyed) int { return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.ID-1, b.ID-1)) }
	if slices.ContainsFunc(records, func(r tuples.Record) bool { return r.ID == 0 }) {
		slices.SortStableFunc(all, order)
	} else {
		slices.SortFunc(all, order)
	}
	for i := range all {
		records[i] = all[i].Record
	}
}
