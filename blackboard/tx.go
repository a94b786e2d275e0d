package blackboard

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A Tx is one consistent state of a board, and the changes that are to be made to it.
// The methods of [Level] read and change it; reads see the earlier changes. A Tx is
// valid until the function that got it returns, and is not safe for concurrent use.
//
// Changes return no errors. The first error of a read or a change fails the whole
// transaction, whatever the function returns. A transaction has up to 1,000 reads, and
// 1,000 changes of hypotheses that have 200 KiB together. Changes read too: each hypothesis
// that is changed, retracted or named as new support is a read unless the transaction has
// found it before, and so is each one that loses support or is retracted with some.
type Tx struct {
	board  *Board
	step   uint64 // 0 while the board must not be changed
	source string

	slots   map[ID]*slot
	changes []change
	size    int // bytes of the changes
	posts   int
	queries []query // all that was read
	err     error   // the first failure

	// A function that has exceeded its time still has the Tx. mu keeps it from the
	// shared transaction, which has ended.
	mu     sync.Mutex
	stx    *shared.Tx    // nil after close
	waited time.Duration // for the hub
}

// A slot is what a transaction knows about one ID.
type slot struct {
	entry *space.Entry[storedHypothesis] // as it was read; nil if there was none
	now   *rawHypothesis                 // nil if there is none; replaced, never modified
	dirty bool
}

// A change is one event of a step.
type change struct {
	Kind       Kind
	Hypothesis *rawHypothesis // after the change; for Retracted, before it
	Before     *rawHypothesis `json:",omitempty"` // of Changed and Undermined, without the value
}

func (b *Board) begin(stx *shared.Tx, step uint64, source string) *Tx {
	return &Tx{board: b, stx: stx, step: step, source: source, slots: map[ID]*slot{}}
}

// Retract removes a hypothesis from the board, if it is there. Before the next offer
// starts, each hypothesis that rested on it gets the event Undermined.
func (tx *Tx) Retract(id ID) {
	if h, err := tx.load(id); err == nil && h != nil {
		tx.put(Retracted, h)
	}
}

// fail records err if it is the first failure, and returns the first failure.
func (tx *Tx) fail(err error) error {
	if tx.err == nil {
		tx.err = err
	}
	return tx.err
}

// call calls f on this goroutine. A failure of tx comes before the error of f, which it
// has probably caused.
func (tx *Tx) call(f func(*Tx) error) error { return tx.fail(f(tx)) }

var errTxClosed = errors.New("blackboard: the transaction has ended")

// read calls f with the shared transaction, unless tx has failed or ended.
func (tx *Tx) read(f func(stx *shared.Tx) error) error {
	if tx.err != nil {
		return tx.err
	}

	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.stx == nil {
		return tx.fail(errTxClosed)
	}

	began := time.Now()
	err := f(tx.stx)
	tx.waited += time.Since(began)
	return tx.fail(err)
}

// close makes all later reads fail. It waits for a read in progress.
func (tx *Tx) close() {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.stx = nil
}

// timeWaited returns how long reads have waited for the hub. It waits for a read in progress.
func (tx *Tx) timeWaited() time.Duration {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	return tx.waited
}

// load returns the hypothesis with an ID, or nil.
func (tx *Tx) load(id ID) (*rawHypothesis, error) {
	if tx.err != nil || id == 0 {
		return nil, tx.err
	}

	if tx.slots[id] == nil {
		if err := tx.fetch(0, space.Eq("ID", uint64(id))); err != nil {
			return nil, err
		}
		if tx.slots[id] == nil {
			tx.slots[id] = &slot{}
		}
		tx.queries = append(tx.queries, query{id: id})
	}
	return tx.slots[id].now, nil
}

// fetch makes slots for the stored hypotheses that match: the first limit, or all if that is 0.
func (tx *Tx) fetch(limit int, patterns ...space.Pattern) error {
	return tx.read(func(stx *shared.Tx) (err error) {
		var entries []space.Entry[storedHypothesis]
		if limit > 0 {
			entries, err = tx.board.hypotheses.In(stx).First(limit, patterns...)
		} else {
			entries, err = tx.board.hypotheses.In(stx).List(patterns...)
		}

		for i := range entries {
			if h := &entries[i].Value.Hypothesis; tx.slots[h.ID] == nil {
				tx.slots[h.ID] = &slot{entry: &entries[i], now: h}
			}
		}
		return err
	})
}

// search returns the matches of q, best first. With onlyBest it returns at most one.
func (tx *Tx) search(q query, onlyBest bool) ([]*rawHypothesis, error) {
	tx.queries = append(tx.queries, q)

	var err error
	switch {
	case q.hasSupport:
		err = tx.fetchSupported(q.support)
	case len(q.region) > 0:
		err = tx.fetchRegion(&q)
	case onlyBest: // each change of this transaction may have displaced one
		err = tx.fetch(1+len(tx.changes), q.patterns(byRank())...)
	default:
		err = tx.fetch(0, q.patterns()...)
	}
	if err != nil {
		return nil, err
	}

	var found []*rawHypothesis
	for _, s := range tx.slots {
		if q.matches(s.now) {
			found = append(found, s.now)
		}
	}
	slices.SortFunc(found, compareHypotheses)
	if onlyBest {
		found = found[:min(1, len(found))]
	}
	return found, nil
}

func (tx *Tx) fetchSupported(lower ID) error {
	var links []space.Entry[link]
	err := tx.read(func(stx *shared.Tx) (err error) {
		links, err = tx.board.links.In(stx).List(space.Eq("Lower", uint64(lower)))
		return err
	})

	for i := 0; i < len(links) && err == nil; i++ {
		_, err = tx.load(ID(links[i].Value.Upper))
	}
	return err
}

func (tx *Tx) fetchRegion(q *query) error {
	var classes uint64
	err := tx.read(func(stx *shared.Tx) (err error) {
		classes, _, err = tx.board.widths.In(stx).Load(q.level)
		return err
	})

	for class := 1; class < 64 && err == nil; class++ {
		if classes&(1<<class) != 0 {
			err = tx.fetch(0, q.regionPatterns(class)...)
		}
	}
	return err
}

// put checks a change of a hypothesis that has a slot, and makes it.
func (tx *Tx) put(kind Kind, h *rawHypothesis) {
	tx.size += encodedSize(h)
	switch {
	case tx.step == 0:
		tx.err = invalidf("only an action or an update may change the board")
	case len(tx.changes) == maxStepChanges:
		tx.err = invalidf("a step has more than %d changes", maxStepChanges)
	case tx.size > maxStepBytes:
		tx.err = invalidf("a step changes more than %d KiB of hypotheses", maxStepBytes>>10)
	}

	before := tx.slots[h.ID].now
	for _, id := range h.Support {
		if before != nil && slices.Contains(before.Support, id) {
			continue // if it was retracted, the controller is about to remove it
		}
		if lower, err := tx.load(id); err == nil && lower == nil {
			tx.err = invalidf("a hypothesis at level %q rests on %v, which is not on the board", h.Level, id)
		}
	}

	if tx.err == nil {
		tx.apply(kind, h)
	}
}

// apply makes a change of a hypothesis that has a slot.
func (tx *Tx) apply(kind Kind, h *rawHypothesis) {
	s, c := tx.slots[h.ID], change{Kind: kind, Hypothesis: h}
	if s.now != nil && kind != Retracted {
		before := *s.now
		before.Value, c.Before = nil, &before
	}
	tx.changes = append(tx.changes, c)

	s.now, s.dirty = h, true
	if kind == Retracted {
		s.now = nil
	}
}

// publish adds the changes to the shared transaction, with the message to the controller.
func (tx *Tx) publish(head Record) error {
	if err := tx.store(); err != nil {
		return err
	}

	head.Time, head.Changes = time.Now().UTC(), len(tx.changes)
	tx.board.inbox.In(tx.stx).Write(message{Work: true, Head: head, Changes: tx.changes})
	return nil
}

// store adds the changes to the shared transaction.
func (tx *Tx) store() error {
	hypotheses := tx.board.hypotheses.In(tx.stx)
	for _, id := range slices.Sorted(maps.Keys(tx.slots)) {
		s := tx.slots[id]
		if !s.dirty {
			continue
		}

		if err := tx.storeLinks(id, s); err != nil {
			return err
		}
		if err := tx.storeWidth(s.now); err != nil {
			return err
		}

		switch {
		case s.entry != nil && s.now != nil:
			hypotheses.Replace(*s.entry, storedOf(s.now))
		case s.entry != nil:
			hypotheses.Remove(*s.entry)
		case s.now != nil:
			hypotheses.Write(storedOf(s.now))
		}
	}
	return nil
}

// storeLinks makes the links from a hypothesis agree with its support.
func (tx *Tx) storeLinks(id ID, s *slot) error {
	var before, after []ID
	if s.entry != nil {
		before = s.entry.Value.Hypothesis.Support
	}
	if s.now != nil {
		after = s.now.Support
	}

	links := tx.board.links.In(tx.stx)
	if slices.ContainsFunc(before, func(lower ID) bool { return !slices.Contains(after, lower) }) {
		entries, err := links.List(space.Eq("Upper", uint64(id)))
		if err != nil {
			return err
		}
		for _, e := range entries {
			if !slices.Contains(after, ID(e.Value.Lower)) {
				links.Remove(e)
			}
		}
	}

	for _, lower := range after {
		if !slices.Contains(before, lower) {
			links.Write(link{uint64(lower), uint64(id)})
		}
	}
	return nil
}

// storeWidth notes the width class of h, which may be nil, for searches of its level.
func (tx *Tx) storeWidth(h *rawHypothesis) error {
	if h == nil || len(h.Place) == 0 {
		return nil
	}

	widths := tx.board.widths.In(tx.stx)
	classes, _, err := widths.Load(h.Level)
	if bit := uint64(1) << widthClass(h.Place[0]); err == nil && classes&bit == 0 {
		widths.Store(h.Level, classes|bit)
	}
	return err
}
