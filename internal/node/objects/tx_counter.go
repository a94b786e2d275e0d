package objects

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A counterPart is what a transaction does to a counter. It is checked by its value.
type counterPart struct {
	partBase
	read, stored bool
	seen         int64 // if it was read
	change       int64 // the new value if it is stored, and otherwise what is added
}

func (tx *Tx) counter(b *Base) *counterPart {
	existing, ok := tx.part(b)
	if !ok {
		return nil
	}
	if existing != nil {
		return existing.(*counterPart)
	}

	p := &counterPart{partBase: partBase{base: b}}
	tx.parts = append(tx.parts, p)
	return p
}

// LoadCounter returns the value of a counter.
func (tx *Tx) LoadCounter(b *Base) (int64, error) {
	p := tx.counter(b)
	switch {
	case p == nil:
		return 0, tx.err
	case p.stored:
		return p.change, nil
	case p.read:
		return p.seen + p.change, nil
	case !tx.countRead():
		return 0, tx.err
	}

	var a stepAnswer
	if err := tx.readFar(func(s *steps) { s.add(p, proto.Op{Verb: proto.VerbCounterLoad}, &a) }); err != nil {
		return 0, err
	}
	p.read, p.seen, tx.farReads = true, int64(a.num), true
	return p.seen + p.change, nil
}

// RequireCounter makes the value of a counter a condition, without reading it.
func (tx *Tx) RequireCounter(b *Base, v int64) {
	switch p := tx.counter(b); {
	case p == nil || !tx.countRead():
	case p.read && p.seen != v:
		_ = tx.Fail(&Conflict{Object: b.Name})
	default:
		p.read, p.seen, tx.farReads, tx.unchecked = true, v, true, true
	}
}

// AddToCounter adds to a counter.
func (tx *Tx) AddToCounter(b *Base, delta int64) {
	if p := tx.counter(b); p != nil {
		p.change, tx.changes = p.change+delta, true
	}
}

// StoreCounter sets a counter.
func (tx *Tx) StoreCounter(b *Base, v int64) {
	if p := tx.counter(b); p != nil {
		p.stored, p.change, tx.changes = true, v, true
	}
}

func (p *counterPart) addConditions(s *steps, _ bool) {
	if p.read {
		s.add(p, proto.Op{Verb: proto.IfCounterIs, A: uint64(p.seen)}, nil)
	}
}

func (p *counterPart) addChanges(s *steps) {
	switch {
	case p.stored:
		s.add(p, proto.Op{Verb: proto.VerbCounterStore, A: uint64(p.change)}, nil)
	case p.change != 0:
		s.add(p, proto.Op{Verb: proto.VerbCounterAdd, A: uint64(p.change)}, nil)
	}
}

// A stepAnswer collects the only answer to an operation.
type stepAnswer struct {
	code     machine.Code
	num, aux uint64
	val      []byte
}

// Collect implements ledger.Collector.
func (a *stepAnswer) Collect(_ machine.Session, o *proto.Output) (done bool) {
	a.code, a.num, a.aux, a.val = o.Code, o.Num, o.Aux, append(a.val[:0], o.Val...)
	return true
}
