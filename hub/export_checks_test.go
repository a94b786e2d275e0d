package hub

import (
	"context"
	"strings"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// PlantPanic makes the ledger panic when it has changed something whose description contains bug. "" removes the bug.
func (h *Hub) PlantPanic(ctx context.Context, bug string) error {
	srv := instanceOf(h).ledgerServer
	return srv.ledger.Work(ctx, func() {
		srv.state.SetTrap(func(description string) {
			if bug != "" && strings.Contains(description, bug) {
				panic("planted")
			}
		})
	})
}

// HasMap reports whether a map has entries in this hub's own state.
func (h *Hub) HasMap(ctx context.Context, name string) (has bool) {
	srv := instanceOf(h).ledgerServer
	_ = srv.ledger.Work(ctx, func() { // after an error, the hub has no state
		page, _ := srv.state.Page(proto.Query{What: proto.QueryValues, ID: name})
		has = len(page.Values) > 0
	})
	return has
}

// PlantDivergence clears a map at this hub alone, and reports whether the hub has that map.
func (h *Hub) PlantDivergence(ctx context.Context, name string) (planted bool) {
	srv := instanceOf(h).ledgerServer
	_ = srv.ledger.Work(ctx, func() { // after an error, nothing is planted
		page, _ := srv.state.Page(proto.Query{What: proto.QueryValues, ID: name})
		if planted = len(page.Values) > 0; !planted {
			return
		}

		ops := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: 99, First: 1})
		ops = proto.AppendOp(ops, &proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindMap), Key: []byte(name)})
		srv.state.Apply(0, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOpen, Session: 99}))
		srv.state.Apply(0, proto.AppendOp(ops, &proto.Op{Verb: proto.VerbMapClear, Handle: 1}))
		srv.state.Apply(0, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: 99}))
	})
	return planted
}

// OwnProblems returns the problems of one kind that this hub has detected in itself.
func (h *Hub) OwnProblems(kind string) (found []ledger.Problem) {
	for _, p := range instanceOf(h).problems.list("") {
		if p.Kind == kind {
			found = append(found, p)
		}
	}
	return found
}
