package stateview

// This file names the ownership tokens whose moves the hub has counted.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostOwners bounds the search for the fields that point to locks and channels.
const mostOwners = 1024

// Locks returns what has moved most between the copies.
func Locks(in *coordinator.Inspection, limit int) (result *status.MovingLocks, err *status.StateError) {
	err = read(in, func(r *reader) {
		owners := r.findOwners()
		locks, indexes := []status.MovingLock{}, map[status.MovingLock]int{}
		for _, moves := range in.Moves {
			lock := r.nameToken(moves, owners[moves.Object])
			i, known := indexes[lock]
			if !known {
				i, indexes[lock] = len(locks), len(locks)
				locks = append(locks, lock)
			}
			locks[i].Moves += moves.Reads + moves.Writes
			locks[i].ToRead += moves.Reads
		}

		slices.SortFunc(locks, func(a, b status.MovingLock) int {
			return cmp.Or(cmp.Compare(b.Moves, a.Moves), cmp.Compare(a.Name, b.Name))
		})
		result = &status.MovingLocks{Locks: locks[:min(len(locks), limit)], More: len(locks) > limit}
	})
	return result, err
}

// findOwners returns, for the objects nearest to the roots, the name of the root or field that leads to each.
func (r *reader) findOwners() map[uint64]string {
	owners := map[uint64]string{}
	queue := r.roots()
	for _, root := range queue {
		if root.value.exists() {
			owners[root.value.object.ID] = root.name
		}
	}

	for ; len(queue) > 0 && len(owners) < mostOwners && !r.isExhausted(); queue = queue[1:] {
		switch name, v := queue[0].name, queue[0].value; v.kind() {
		case catalogue.Struct:
			for _, f := range v.fields() {
				queue = append(queue, member{nameField(f.value.Node, name), f.value})
			}
		case catalogue.Pointer, catalogue.Interface, catalogue.Chan:
			if p := v.leaf().Pointer; p.To == protocol.ToObject && owners[p.Target] == "" {
				owners[p.Target] = name
				queue = append(queue, member{name, r.follow(p, nil)})
			}
		default:
		}
	}
	return owners
}

// nameField returns the name of a field. outer is that of the value in which it lies.
func nameField(n *catalogue.Node, outer string) string {
	switch t := n.Parent.Type; {
	case isOfPackageSync(t):
		return outer
	case strings.HasPrefix(t.Name, "struct {"):
		return outer + "." + n.Name
	}
	return n.FullName()
}

func isOfPackageSync(t *catalogue.Type) bool {
	path, _, _ := strings.Cut(t.Name, ".")
	return path == "sync" || path == "sync/atomic" || path == "internal/sync" || path == "runtime"
}

// nameToken returns a lock without its counts. owner may be empty.
func (r *reader) nameToken(moves coordinator.Moves, owner string) status.MovingLock {
	s := r.catalogue.ShapeOf(heap.Object{Shape: moves.Shape})
	t := s.Type
	if t != nil && s.Class == storedform.OfChannel {
		return status.MovingLock{Name: cmp.Or(owner, "chan "+t.Name), Type: "chan " + t.Name}
	}

	var n *catalogue.Node
	if t != nil && s.Class == storedform.OfMemory && s.Count > 0 {
		n, _, _ = t.Form().AtAddress(s.Count, moves.Offset)
	}
	if n == nil || n.Type == nil {
		return status.MovingLock{Name: "others"}
	}

	for n.Parent != nil && isOfPackageSync(n.Parent.Type) {
		n = n.Parent
	}
	return status.MovingLock{Name: nameNode(n, cmp.Or(owner, t.Name)), Type: n.Type.Name}
}

func nameNode(n *catalogue.Node, ofObject string) string {
	if n.Parent == nil {
		return ofObject
	}
	return nameField(n, nameNode(n.Parent, ofObject))
}
