package objects

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// A spacePart is what a transaction does to a tuple space. A query is checked by asking it again.
type spacePart struct {
	partBase
	tx *Tx

	conditions []proto.Op
	removed    []tuples.Version // or replaced
	hidden     []uint64         // their IDs, sorted: queries at the ledger leave them out
	pending    []tuples.Record  // what is written; with a Version, it replaces that entry
	confirmed  []tuples.Version // claims
	reserved   bool
}

func (s *Space) txPart(tx *Tx) *spacePart {
	existing, ok := tx.part(s.Base)
	if !ok {
		return nil
	}
	if existing != nil {
		return existing.(*spacePart)
	}

	p := &spacePart{partBase: partBase{base: s.Base}, tx: tx}
	tx.parts = append(tx.parts, p)
	return p
}

// WriteIn adds an entry in a transaction, which keeps data.
func (s *Space) WriteIn(tx *Tx, data []byte, ttl int64) {
	if err := s.CheckEntry(data); err != nil {
		_ = tx.Fail(err)
	}
	if p := s.txPart(tx); p != nil {
		p.pending, tx.changes = append(p.pending, tuples.Record{TTL: ttl, Data: data}), true
	}
}

// ReplaceIn replaces an entry in a transaction, or removes it if data is nil. The transaction is overtaken
// unless the space has that version.
func (s *Space) ReplaceIn(tx *Tx, v tuples.Version, data []byte) {
	if err := s.CheckEntry(data); err != nil {
		_ = tx.Fail(err)
	}
	if v.ID == 0 {
		_ = tx.Fail(fmt.Errorf("%w: an entry of space %q has no ID until its transaction has committed; take it by a pattern", ErrInvalid, s.Name))
	}
	p := s.txPart(tx)
	if p == nil {
		return
	}

	if !p.remove(v) {
		i := slices.IndexFunc(p.pending, func(r tuples.Record) bool { return r.ID == v.ID })
		if i < 0 {
			_ = tx.Fail(fmt.Errorf("%w: entry %d of space %q was removed earlier in this transaction", ErrInvalid, v.ID, s.Name))
			return
		}
		v = p.pending[i].Version
		p.pending = slices.Delete(p.pending, i, i+1)
	}
	if data != nil {
		p.pending = append(p.pending, tuples.Record{Version: v, Data: data})
	}
}

// remove notes that an entry of the ledger goes, and reports whether that is new.
func (p *spacePart) remove(v tuples.Version) bool {
	i, before := slices.BinarySearch(p.hidden, v.ID)
	if !before {
		p.hidden, p.removed, p.tx.changes = slices.Insert(p.hidden, i, v.ID), append(p.removed, v), true
	}
	return !before
}

// ConfirmIn confirms a claim in a transaction.
func (s *Space) ConfirmIn(tx *Tx, claim tuples.Version) {
	if p := s.txPart(tx); p != nil {
		p.confirmed, tx.changes = append(p.confirmed, claim), true
	}
}

// ask sends a query. The caller adds a condition for its answer.
func (p *spacePart) ask(q *tuples.Query) (a stepAnswer, err error) {
	if !p.tx.countRead() {
		return a, p.tx.err
	}

	q.Except = p.hidden
	op := proto.Op{Verb: proto.VerbSpaceFind, Val: q.AppendBinary(nil), B: 1}
	if q.Mode == tuples.Reserve {
		op.A = 1
	}
	into := &stepAnswer{} // it may be filled after an error
	if err := p.tx.readFar(func(s *steps) { s.add(p, op, into) }); err != nil {
		return a, err
	}

	p.tx.farReads = true
	if into.code == machine.OK && into.aux == tuples.Truncated {
		return a, p.tx.Fail(fmt.Errorf("%w: a transaction reads at most %d KiB of space %q at a time; narrow the pattern", ErrInvalid, tuples.MaxAnswer>>10, p.base.Name))
	}
	return *into, nil
}

// require adds the condition that a query has n matches, which are the given ones unless it counts.
func (p *spacePart) require(q *tuples.Query, n uint64, matches []tuples.Record) {
	var versions []byte
	for i := range matches {
		versions = tuples.AppendVersion(versions, matches[i].Version)
	}
	p.conditions = append(p.conditions, proto.Op{Verb: proto.IfSpaceAnswers, Val: q.AppendBinary(nil), A: n, Key: versions})
}

// pendingMatches returns the entries that the transaction has written and that match.
func (p *spacePart) pendingMatches(pattern *tuples.Pattern) (matches []tuples.Record) {
	for _, r := range p.pending {
		listed := len(pattern.Only) == 0 || slices.ContainsFunc(pattern.Only, func(v tuples.Version) bool { return v.ID == r.ID })
		if listed && pattern.Matches(string(r.Data)) {
			matches = append(matches, r)
		}
	}
	return matches
}

// ListIn returns the first matches of a pattern in a transaction, at most limit.
func (s *Space) ListIn(tx *Tx, pattern tuples.Pattern, limit int) ([]tuples.Record, error) {
	p := s.txPart(tx)
	if p == nil {
		return nil, tx.err
	}

	q := tuples.Query{Pattern: pattern, Max: limit}
	a, err := p.ask(&q)
	if err != nil {
		return nil, err
	}
	matches := parseRecords(a.val)
	p.require(&q, a.num, matches)

	if own := p.pendingMatches(&pattern); len(own) > 0 {
		matches = append(matches, own...)
		sortRecords(&pattern, matches)
	}
	return matches[:min(limit, len(matches))], nil
}

// CountIn returns the number of matches of a pattern in a transaction.
func (s *Space) CountIn(tx *Tx, pattern tuples.Pattern) (int, error) {
	p := s.txPart(tx)
	if p == nil {
		return 0, tx.err
	}

	q := tuples.Query{Pattern: pattern, Mode: tuples.Count, Max: 1}
	a, err := p.ask(&q)
	if err != nil {
		return 0, err
	}
	p.require(&q, a.num, nil)
	return int(a.num) + len(p.pendingMatches(&pattern)), nil
}

// TakeIn takes a match of a pattern in a transaction, and reports whether there is one. It prefers one that no
// other transaction has reserved. With mayWait, the caller waits if there is none; then a reserved one does
// not count, unless the transaction has reservations itself, for which the other one might wait.
func (s *Space) TakeIn(tx *Tx, pattern tuples.Pattern, mayWait bool) (r tuples.Record, ok bool, err error) {
	p := s.txPart(tx)
	if p == nil {
		return r, false, tx.err
	}
	if own := p.pendingMatches(&pattern); len(own) > 0 {
		matches, err := s.ListIn(tx, pattern, 1)
		if err != nil {
			return r, false, err
		}
		s.TakeListedIn(tx, matches[0])
		return matches[0], true, nil
	}

	q := tuples.Query{Pattern: pattern, Mode: tuples.Reserve, Max: 1, Steal: !mayWait || tx.number != 0}
	if tx.number == 0 {
		tx.number = tx.owner.last.Add(1)
	}
	q.Tx, p.reserved = tx.number, true
	a, err := p.ask(&q)
	if err != nil {
		return r, false, err
	}

	if _, ok = r.Next(a.val); !ok {
		p.require(&q, 0, nil)
		return r, false, nil
	}
	p.require(&tuples.Query{Pattern: tuples.Pattern{Only: []tuples.Version{r.Version}}, Mode: tuples.Count, Max: 1}, 1, nil)
	p.remove(r.Version)
	return r, true, nil
}

// TakeListedIn takes an entry that ListIn has returned.
func (s *Space) TakeListedIn(tx *Tx, r tuples.Record) {
	if r.ID != 0 {
		s.ReplaceIn(tx, r.Version, nil)
	} else if p := s.txPart(tx); p != nil {
		i := slices.IndexFunc(p.pending, func(own tuples.Record) bool { return &own.Data[0] == &r.Data[0] })
		p.pending = slices.Delete(p.pending, i, i+1)
	}
}

func (p *spacePart) recycle() { *p = spacePart{} }

func (p *spacePart) addConditions(s *steps, _ bool) {
	for _, op := range p.conditions {
		s.add(p, op, nil)
	}
}

func (p *spacePart) addChanges(s *steps) {
	var written []byte
	replaced := map[uint64]bool{}
	for i := range p.pending {
		r := &p.pending[i]
		if r.ID == 0 {
			written = tuples.AppendRecord(written, r)
			continue
		}
		replaced[r.ID] = true
		s.add(p, proto.Op{Verb: proto.VerbSpaceReplace, A: r.ID, B: r.Revision, Val: r.Data}, nil)
	}

	for _, v := range p.removed {
		if !replaced[v.ID] {
			s.add(p, proto.Op{Verb: proto.VerbSpaceRemove, A: v.ID, B: v.Revision}, nil)
		}
	}
	for _, v := range p.confirmed {
		s.add(p, proto.Op{Verb: proto.VerbSpaceConfirm, A: v.ID, B: v.Revision}, nil)
	}
	if len(written) > 0 {
		s.add(p, proto.Op{Verb: proto.VerbSpaceWrite, Val: written}, nil)
	}
}

// end ends the reservations. A commit has removed their entries, and with them the reservations.
func (p *spacePart) end(committed bool) {
	if !p.reserved || committed || p.obj == nil {
		return
	}
	if session, ok := p.base.Node.Ledger.Session(); ok {
		_, _ = p.obj.Start(session, nil, proto.Op{Verb: proto.VerbSpaceUnreserve, A: p.tx.number}) // an error has ended them too
	}
}
