package shared

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// In a process that is alone, locks, maps and queues keep their state themselves, and its
// ledger knows only their names. So lists ask the objects.

// aloneLocks yields the locks of a process that is alone which are held or waited for.
func aloneLocks(n *distgear.Node, prefix string) iter.Seq2[LockInfo, error] {
	return func(yield func(LockInfo, error) bool) {
		if nodeapi.Of(n).HasLeft() {
			yield(LockInfo{}, distgear.ErrLeft)
			return
		}

		var all []LockInfo
		for _, v := range nodeapi.Of(n).Values() {
			l, ok := v.(*objects.Lock)
			if !ok {
				continue
			}
			if info, inUse := aloneLockInfo(l, n.Name()); inUse && strings.HasPrefix(info.Name, prefix) {
				all = append(all, info)
			}
		}

		slices.SortFunc(all, func(a, b LockInfo) int {
			return cmp.Or(compareBool(a.Kind != kindOnce, b.Kind != kindOnce), cmp.Compare(a.Name, b.Name))
		})

		for _, l := range all {
			if !yield(l, nil) {
				return
			}
		}
	}
}

// compareBool orders false before true.
func compareBool(a, b bool) int { return cmp.Compare(flag(a), flag(b)) }

func aloneLockInfo(l *objects.Lock, node cluster.NodeName) (info LockInfo, inUse bool) {
	state := l.Info(64)
	party := func(grant uint64, m machine.Mode) LockParty {
		return LockParty{Node: node, Session: sessionID(1), Grant: grant, Mode: m.String()}
	}

	info = LockInfo{Queued: state.Queued, Waiting: state.Parked}
	info.Name, info.Kind = lockNameAndKind(l.Name, l.Param)
	if state.Writer != 0 {
		info.Holders = []LockParty{party(state.Writer.Grant(), machine.Write)}
	}
	for _, t := range state.Readers {
		info.Holders = append(info.Holders, party(t.Grant(), machine.Read))
	}
	for _, m := range state.Queue {
		info.Queue = append(info.Queue, party(0, m))
	}

	inUse = len(info.Holders)+state.Queued+state.Parked > 0
	return info, inUse
}

// A sizeKey identifies an object by its kind and its name in the ledger.
type sizeKey struct{ kind, name string }

// aloneSizes returns the sizes of the objects of a process that is alone, and nil in a cluster.
func aloneSizes(n *distgear.Node) map[sizeKey]QueueInfo {
	r := nodeapi.Of(n)
	if !r.Ledger.Alone() {
		return nil
	}

	sizes := map[sizeKey]QueueInfo{}
	for _, v := range r.Values() {
		switch x := v.(type) {
		case interface{ Size() objects.Size }:
			s := x.Size()
			sizes[sizeKey{s.Kind.String(), s.Name}] = QueueInfo{Length: s.Length, Claimed: s.Claimed, Takers: s.Takers, Putters: s.Putters}
		case *objects.Lock:
			holding, queued, parked := x.Counts()
			sizes[sizeKey{proto.KindLock.String(), x.Name}] = QueueInfo{Length: holding, Takers: queued + parked}
		}
	}
	return sizes
}
