package shared

import (
	"cmp"
	"context"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A LockInfo describes a lock as the hub knows it: a Mutex, an RWMutex, the mutex of a key of
// a map, whose name is map[key], or the lock of a Once, which has the name of the Once. If a
// key or the name of a Once is very long, a hash stands for it.
//
// The lists have at most 64 elements. Queued and Waiting count all.
type LockInfo struct {
	Name        string       `json:"name"`
	Kind        string       `json:"kind"`              // "mutex", "rwmutex" or "once"
	Holders     []LockParty  `json:"holders,omitempty"` // nodes that have the lock; one may keep it while it is not in use
	Queue       []LockParty  `json:"queue,omitempty"`   // nodes that wait for the lock, the next one first
	Waiters     []LockWaiter `json:"waiters,omitempty"` // goroutines that wait for a Cond
	Queued      int          `json:"queued"`            // number of nodes that wait for the lock
	Waiting     int          `json:"waiting"`           // number of goroutines that wait for a Cond
	Contentions uint32       `json:"contentions"`       // how often a node had to wait, since the lock was created
}

// A LockParty is a node that has a lock or waits for it. In a process that is alone it is a
// goroutine.
type LockParty struct {
	Node     cluster.NodeName `json:"node"`
	Session  string           `json:"session"`            // of the node with the ledger
	Grant    uint64           `json:"grant,omitempty"`    // of a holder: the Token of each of its leases is Grant<<20 plus a counter
	Mode     string           `json:"mode"`               // "read" or "write"
	Since    time.Time        `json:"since,omitzero"`     // by the clock of the hub; zero if it is not known
	Recalled bool             `json:"recalled,omitempty"` // of a holder: the hub has asked it to return the lock
}

// A LockWaiter is a goroutine that waits for a Cond of a lock.
type LockWaiter struct {
	Node     cluster.NodeName `json:"node"`
	Session  string           `json:"session"`
	Since    time.Time        `json:"since,omitzero"`
	Notified bool             `json:"notified,omitempty"` // it was signalled, and waits for the lock now
}

// An ObjectInfo describes a shared object of any kind as the hub knows it.
type ObjectInfo struct {
	Name    string             `json:"name"`
	Kind    string             `json:"kind"`
	Size    uint64             `json:"size,omitempty"`  // as passed when it was created: capacity, permits, parties or count
	Open    int                `json:"open"`            // number of nodes that use it
	Nodes   []cluster.NodeName `json:"nodes,omitempty"` // the first 16 of them
	Entries int                `json:"entries"`         // number of entries, items, subscribers, holders or permits in use
	Waiting int                `json:"waiting"`         // number of callers that wait
	Value   int64              `json:"value,omitempty"` // of a counter, latch or wait group; 1 for a Once that is done

	// Where the responding hub keeps the keys and values of a map, or of a program's store.
	InMemory  int64  `json:"in_memory,omitempty"`  // bytes
	OnDisk    int64  `json:"on_disk,omitempty"`    // bytes
	DiskReads uint64 `json:"disk_reads,omitempty"` // entries read from disk since that hub loaded the ledger

	DiskReadsPerSecond float64 `json:"disk_reads_per_second,omitempty"` // of a map, over the last five seconds

	Program *ProgramInfo `json:"program,omitempty"` // nil unless the object is a running program
}

// A ProgramInfo says how much of the memory of a program from `distgear run` or `distgear build` is
// where. The figures may be a few seconds old.
type ProgramInfo struct {
	Objects         uint64        `json:"objects"`           // shared objects in the hub's heap
	Bytes           uint64        `json:"bytes"`             // size of the shared objects
	PagedMaps       uint64        `json:"paged_maps"`        // maps that are paged
	Resident        uint64        `json:"resident"`          // entries of paged maps in home's memory
	Evicted         uint64        `json:"evicted"`           // entries of paged maps that are only in the store
	Faults          uint64        `json:"faults"`            // entries and objects that have come from the store so far
	FaultsPerSecond float64       `json:"faults_per_second"` // over the last five seconds
	Collections     uint64        `json:"collections"`       // collections of shared objects so far
	LastCollection  time.Duration `json:"last_collection"`   // nanoseconds that the last collection took
	LastFreed       uint64        `json:"last_freed"`        // objects that the last collection freed
}

// A QueueInfo describes a Queue as the hub knows it.
type QueueInfo struct {
	Name     string `json:"name"`
	Length   int    `json:"length"`
	Capacity int    `json:"capacity,omitempty"` // 0 if the queue is unbounded
	Takers   int    `json:"takers"`             // number of callers that wait for an item
	Putters  int    `json:"putters"`            // number of callers that wait for free capacity
	Claimed  int    `json:"claimed,omitempty"`  // number of items that are claimed or on their way to a taker; not part of Length
	Rejected int    `json:"rejected,omitempty"` // number of items in Length that a running node has failed to decode
}

// A SessionInfo describes a node's session with the ledger as the hub knows it.
type SessionInfo struct {
	Node    cluster.NodeName `json:"node"`
	Session string           `json:"session"`
	TTL     time.Duration    `json:"ttl"`     // in nanoseconds
	Open    int              `json:"open"`    // number of objects that the node uses
	Unacked int              `json:"unacked"` // bytes that were sent to the node and that it has not confirmed
}

// kindOnce is the kind of a Once in lists of locks and objects. In the ledger, a Once is a
// counter and a lock.
const kindOnce = "once"

// Locks returns an iterator over the locks whose names begin with prefix, sorted by name. The
// locks of Onces come first.
//
// It asks the hub for one page after the other. Each page is consistent in itself, but the lock
// may change between pages. The iterator ends after it has yielded an error.
func Locks(ctx context.Context, n *distgear.Node, prefix string) iter.Seq2[LockInfo, error] {
	if nodeapi.Of(n).Ledger.Alone() {
		return aloneLocks(n, prefix)
	}

	return byName(ctx, n, proto.QueryLocks, prefix, func(in *ledger.Inspection) (all []LockInfo) {
		for i := range in.Page.Locks {
			if l := lockInfoOf(in, &in.Page.Locks[i]); strings.HasPrefix(l.Name, prefix) {
				all = append(all, l)
			}
		}
		return all
	})
}

func lockInfoOf(in *ledger.Inspection, l *proto.LockState) LockInfo {
	party := func(p *proto.LockParty) LockParty {
		return LockParty{cluster.NodeName(p.Node), sessionID(p.Session), p.Token, p.Mode, hubTime(in, p.Since), p.Recalled}
	}
	waiter := func(w *proto.LockWaiter) LockWaiter {
		return LockWaiter{cluster.NodeName(w.Node), sessionID(w.Session), hubTime(in, w.Since), w.Notified}
	}

	info := LockInfo{
		Holders: convert(l.Holders, party), Queue: convert(l.Queue, party), Waiters: convert(l.Waiters, waiter),
		Queued: l.Queued, Waiting: l.Waiting, Contentions: l.Contentions,
	}
	info.Name, info.Kind = lockNameAndKind(l.Name, l.Param)
	return info
}

// lockNameAndKind returns the name and the kind by which users know a lock of the ledger.
func lockNameAndKind(inLedger string, param uint64) (name, kind string) {
	name, once := proto.DisplayName(proto.KindLock, inLedger)
	switch {
	case once:
		return name, kindOnce
	case param == objects.ReadWrite:
		return name, "rwmutex"
	}
	return name, "mutex"
}

// Objects returns an iterator over the shared objects whose names begin with prefix, sorted by
// name. It reads them in pages, as Locks does.
func Objects(ctx context.Context, n *distgear.Node, prefix string) iter.Seq2[ObjectInfo, error] {
	return func(yield func(ObjectInfo, error) bool) {
		sizes := aloneSizes(n)

		// A Once is shown once, with the number of callers that wait for its lock. The locks
		// of Onces come before all other objects, and are collected here by their names in the
		// ledger.
		waitForOnce := map[string]int{}

		read := func(in *ledger.Inspection) (all []ObjectInfo) {
			for _, o := range in.Page.Objects {
				if s, ok := sizes[sizeKey{o.Kind, o.Name}]; ok {
					o.Entries, o.Waiting = s.Length, s.Takers+s.Putters
				}

				name := o.Name
				switch o.Kind {
				case proto.KindLock.String():
					var once bool
					if name, once = proto.DisplayName(proto.KindLock, o.Name); once {
						waitForOnce[o.Name] = o.Waiting
						continue
					}
				case proto.KindWaitGroup.String():
					if objects.IsKeyClaim(o.Name) {
						continue
					}
				case proto.KindCounter.String():
					if o.Param == proto.OnceCounter {
						o.Kind, o.Param, o.Waiting = kindOnce, 0, waitForOnce[lockOfOnce(o.Name)]
					}
				}

				if strings.HasPrefix(name, prefix) {
					all = append(all, ObjectInfo{name, o.Kind, o.Param, o.Open, nodeNames(n, o.Nodes), o.Entries, o.Waiting, o.Value, o.InMemory, o.OnDisk, o.DiskReads, o.DiskReadsPerSecond, (*ProgramInfo)(o.Program)})
				}
			}
			return all
		}

		byName(ctx, n, proto.QueryObjects, prefix, read)(yield)
	}
}

// byName yields what read returns for the pages of all objects whose names may begin with
// prefix, in the words of users. In the ledger, the locks of Onces and of keys have other names.
// So the locks of Onces are asked for by a query of their own, and read leaves out what does not
// have the prefix after all.
func byName[T any](ctx context.Context, n *distgear.Node, what, prefix string, read func(*ledger.Inspection) []T) iter.Seq2[T, error] {
	mapName, _, _ := strings.Cut(prefix, "[") // the lock of a key is map[key] for users
	all := pages(ctx, n, proto.Query{What: what, Prefix: mapName}, read)
	if mapName == "" {
		return all // the locks of Onces are among them, and come first
	}

	return func(yield func(T, error) bool) {
		more := true
		pages(ctx, n, proto.Query{What: what, Prefix: proto.OncePrefix + prefix}, read)(func(v T, err error) bool {
			more = yield(v, err) && err == nil
			return more
		})
		if more {
			all(yield)
		}
	}
}

// Queues returns an iterator over the queues whose names begin with prefix, sorted by name. It
// reads them in pages, as Locks does.
func Queues(ctx context.Context, n *distgear.Node, prefix string) iter.Seq2[QueueInfo, error] {
	sizes := aloneSizes(n)

	return pages(ctx, n, proto.Query{What: proto.QueryQueues, Prefix: prefix}, func(in *ledger.Inspection) []QueueInfo {
		return convert(in.Page.Queues, func(q *proto.QueueState) QueueInfo {
			if s, ok := sizes[sizeKey{proto.KindQueue.String(), q.Name}]; ok {
				s.Name, s.Capacity = q.Name, q.Capacity
				return s
			}
			return QueueInfo(*q)
		})
	})
}

// Sessions returns an iterator over the sessions of all nodes with the ledger, sorted by the
// names of the nodes. It reads them in pages, as Locks does.
func Sessions(ctx context.Context, n *distgear.Node) iter.Seq2[SessionInfo, error] {
	return pages(ctx, n, proto.Query{What: proto.QuerySessions}, func(in *ledger.Inspection) []SessionInfo {
		return convert(in.Page.Sessions, func(s *proto.SessionState) SessionInfo {
			ttl := time.Duration(s.TTL) * time.Millisecond
			return SessionInfo{nodeName(n, s.Node), sessionID(s.ID), ttl, s.Open, s.Unacked}
		})
	})
}

// pages asks for one page after the other, and yields what read returns for each.
func pages[T any](ctx context.Context, n *distgear.Node, q proto.Query, read func(*ledger.Inspection) []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for q := q; ; {
			in, err := inspect(ctx, n, q)
			if err != nil {
				var zero T
				yield(zero, err)
				return
			}

			for _, v := range read(&in) {
				if !yield(v, nil) {
					return
				}
			}

			if q.After = in.Page.Next; q.After == "" {
				return
			}
		}
	}
}

// inspect asks the hub, or the ledger of this process if it is alone.
func inspect(ctx context.Context, n *distgear.Node, q proto.Query) (in ledger.Inspection, err error) {
	if err := context.Cause(ctx); err != nil {
		return in, err
	}
	return nodeapi.Of(n).Inspect(ctx, q)
}

func convert[A, B any](as []A, f func(*A) B) []B {
	bs := make([]B, len(as))
	for i := range as {
		bs[i] = f(&as[i])
	}
	return bs
}

// hubTime returns a time of the ledger by the clock of the hub.
func hubTime(in *ledger.Inspection, at int64) time.Time { return time.UnixMilli(in.Zero + at).UTC() }

func sessionID(s machine.Session) string { return strconv.FormatUint(uint64(s), 16) }

// nodeName returns the name of the node of a session. In a process that is alone, the session
// does not have it.
func nodeName(n *distgear.Node, ofSession string) cluster.NodeName {
	return cmp.Or(cluster.NodeName(ofSession), n.Name())
}

func nodeNames(n *distgear.Node, ofSessions []string) []cluster.NodeName {
	return convert(ofSessions, func(s *string) cluster.NodeName { return nodeName(n, *s) })
}
