package objects

import (
	"bytes"
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

func (c *clusterMap) page(ctx context.Context, cursor uint64) (items []MapItem, next uint64, err error) {
	return c.m.askPage(ctx, cursor, maxPage)
}

// askPage asks the hub for up to limit entries at a cursor.
func (m *MapCore) askPage(ctx context.Context, cursor, limit uint64) (items []MapItem, next uint64, err error) {
	t := &pageTaker{}
	if err := m.object().DoInto(ctx, proto.Op{Verb: proto.VerbMapRange, A: cursor, B: limit}, t, true); err != nil {
		return nil, 0, m.userError("range", err)
	}
	if t.code != machine.OK {
		return nil, 0, fmt.Errorf("%w: range of map %q", ErrInvalid, m.Name)
	}
	return t.items, t.next, nil
}

// A pageTaker collects the entries of a page.
type pageTaker struct {
	session machine.Session
	items   []MapItem
	next    uint64
	code    machine.Code
}

// Collect implements ledger.Collector.
func (t *pageTaker) Collect(session machine.Session, o *proto.Output) (done bool) {
	if session != t.session { // the operation was sent again, and its answer begins again
		t.session, t.items = session, nil
	}

	t.code = o.Code
	isEntry := o.Code == machine.OK && o.Aux != 0
	if !isEntry {
		t.next = o.Num
		return true
	}
	t.items = append(t.items, MapItem{Revision: o.Num, key: string(o.Key), encoded: bytes.Clone(o.Val)})
	return false
}
