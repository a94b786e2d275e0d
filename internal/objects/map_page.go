package objects

import (
	"bytes"
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// maxPage is the maximum number of entries in a Page.
const maxPage = 1024

// A Page is a part of the entries of a map.
type Page[K comparable, V any] struct {
	Len   int
	Next  uint64 // cursor of the next page, or 0 if this is the last one
	m     *Map[K, V]
	items []item[V]
}

// Entry decodes the entry with index i.
func (p *Page[K, V]) Entry(i int) (k K, v V, rev uint64, err error) {
	e := &p.items[i]
	k, v, err = p.m.decodeItem(e)
	return k, v, e.rev, err
}

// Page reads the entries at a cursor. The first page has cursor 0.
func (m *Map[K, V]) Page(ctx context.Context, cursor uint64) (p Page[K, V], err error) {
	switch {
	case m.Err != nil:
		return p, m.Err
	case m.alone != nil:
		p.items, p.Next, err = m.alone.page(ctx, cursor)
	default:
		p.items, p.Next, err = m.askPage(ctx, cursor, maxPage)
	}
	p.m, p.Len = m, len(p.items)
	return p, err
}

func (m *Map[K, V]) askPage(ctx context.Context, cursor, limit uint64) (items []item[V], next uint64, err error) {
	t := &pageTaker[V]{}
	if err := m.object().DoInto(ctx, proto.Op{Verb: proto.VerbMapRange, A: cursor, B: limit}, t, true); err != nil {
		return nil, 0, m.userError("range", err)
	}
	if t.code != machine.OK {
		return nil, 0, fmt.Errorf("%w: range of map %q", ErrInvalid, m.Name)
	}
	return t.items, t.next, nil
}

// A pageTaker collects the entries of a page.
type pageTaker[V any] struct {
	session machine.Session
	items   []item[V]
	next    uint64
	code    machine.Code
}

// Collect implements ledger.Collector.
func (t *pageTaker[V]) Collect(session machine.Session, o *proto.Output) (done bool) {
	if session != t.session { // the operation was sent again, and its answer begins again
		t.session, t.items = session, nil
	}

	t.code = o.Code
	isEntry := o.Code == machine.OK && o.Aux != 0
	if !isEntry {
		t.next = o.Num
		return true
	}
	t.items = append(t.items, item[V]{key: string(o.Key), encoded: bytes.Clone(o.Val), rev: o.Num})
	return false
}

// An item is an entry of a page, or a change, whose key and value are decoded when they are needed.
type item[V any] struct {
	kind    uint64 // of a change: machine.Stored and so on; 0 for an entry
	key     string
	encoded []byte
	value   V // instead of encoded, in a process that is alone
	rev     uint64
}

func (e *item[V]) size() int { return len(e.key) + len(e.encoded) + 64 }

func (m *Map[K, V]) decodeItem(e *item[V]) (k K, v V, err error) {
	if k, err = m.keys.codec.New([]byte(e.key)); err != nil {
		return k, v, fmt.Errorf("%w: a key in map %q: %w", ErrInvalid, m.Name, err)
	}

	hasValue := e.kind <= machine.Stored
	switch {
	case !hasValue:
		return k, e.value, nil
	case m.alone != nil:
		v, err = AsSent(m.Base, m.values, e.value, 0)
	default:
		v, err = m.decode(e.encoded)
	}
	return k, v, err
}
