// Package space provides tuple spaces: bags of entries that all nodes of a cluster share, and in which
// entries are found by what they contain. It offers what Linda and JavaSpaces do.
//
//	jobs := space.New[Job](n, "jobs") // does no I/O
//	_, err := jobs.Write(ctx, Job{Kind: "render", Frame: 7})
//
//	job, err := jobs.Take(ctx, space.Eq("Kind", "render")) // waits for a match
//
// A worker that must not lose its entry claims it instead:
//
//	claim, err := jobs.Claim(ctx, time.Minute)
//	work(claim.Value)
//	err = claim.Confirm(ctx) // without this, the entry comes back
//
// A [Pattern] says which entries match. A space of [Tuple] holds loose values instead of structs.
// [Space.In] lets a space take part in the transactions of package shared.
//
// # Entries
//
// An entry is stored as JSON, by the rules of encoding/json, and has at most 512 KiB. That also holds in
// a process that is alone, so each call returns a copy of its own. A space has at most 10 000 000
// entries, all in the memory of the hub.
//
// Programs may use different versions of a type. A field that an entry lacks matches, and is read, as
// its zero value. A field that the reader's type lacks stays in the space through Read and Replace.
// If it is set, Take and Claim fail and leave the entry, unless the type embeds [Unknown] or declares
// the field as dropped.
//
// Spaces have their names in common with the objects of package shared, and return its errors.
//
// # Guarantees
//
// All operations are linearizable. An entry is given to one taker. Callers that wait are served in the
// order in which they came, by the operation that brings their match.
//
// # Failures
//
// The space keeps an entry until its taker's node has received and decoded it, so a take needs two round trips. If
// the node dies before, the entry returns when its session ends, after 9 s by default. An entry that was taken is
// gone if its taker dies later, and may be if the session ends just as the node confirms it: the take then returns
// shared.ErrSessionLost. Claims and transactions lose nothing. When a node leaves, each taker gets its entry, or
// distgear.ErrLeft.
//
// When the context of a method that takes or claims ends, the method asks the hub for the outcome. If
// it had just succeeded, it returns its result. If the hub does not respond in time, the error wraps
// distgear.ErrUnknown, and an entry that arrives later goes back to its place. Other methods that fail
// with shared.ErrSessionLost or the cause of their context may have made their change or not.
//
// An entry that does not fit the reader's type stays in the space, and the reader gets
// shared.ErrInvalid. If it was to be taken, it is away for one round trip.
package space

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/shared"
)

// ErrNoEntry means that the space does not have an entry any more, or has it at another revision.
var ErrNoEntry = errors.New("space: no such entry")

// A Space is a tuple space whose entries are read as values of type T. Create it with New. It is safe for
// concurrent use.
type Space[T any] struct {
	node    *distgear.Node
	impl    *objects.Space
	entries entryCodec[T]
	fields  *fieldTable
	lane    *objects.Lane[T] // may be nil
}

// New returns the space with the given name. It does no I/O. T is usually a struct or Tuple; with
// json.RawMessage it can be any space.
func New[T any](n *distgear.Node, name string) *Space[T] {
	api := nodeapi.Of(n)
	host := objects.Host{Node: api, LostError: func(op, name string) error {
		return &shared.LostError{Op: op, Object: name, Unconfirmed: objects.Unconfirmed(api)}
	}}
	s := &Space[T]{node: n, impl: objects.GetSpace(host, name), entries: newEntryCodec[T](name), fields: &fieldTable{root: reflect.TypeFor[T]()}}
	s.lane = s.newLane()
	return s
}

// Name returns the name of the space.
func (s *Space[T]) Name() string { return s.impl.Name }

// An ID names an entry from its write until it is gone. Later entries of a space have higher IDs.
type ID uint64

// An Entry is a value in a space, with what the space knows about it.
type Entry[T any] struct {
	ID       ID
	Revision shared.Revision // grows when the entry is replaced, claimed or returned
	Value    T
	TTL      time.Duration // that was left when it was read; 0: it never expires
	Attempts int           // how often it was claimed

	unknown string // see entryCodec
}

func (e *Entry[T]) version() tuples.Version {
	return tuples.Version{ID: uint64(e.ID), Revision: uint64(e.Revision)}
}

func (s *Space[T]) entryOf(r tuples.Record) (Entry[T], error) {
	v, err := s.entries.decode(r)
	return Entry[T]{ID(r.ID), shared.Revision(r.Revision), v, durations.FromMillis(r.TTL), int(r.Attempts), s.entries.unknownOf(r.Data)}, err
}

// A WriteOption changes how an entry is written. It is a TTL.
type WriteOption interface{ ttl() time.Duration }

// A TTL is the lease of an entry: the time after which it expires unless it is renewed. It must be
// positive, and is rounded up to a millisecond. The time is the ledger's, as for shared.TTL.
type TTL time.Duration

func (t TTL) ttl() time.Duration { return time.Duration(t) }

// millis returns a lease as the ledger has it.
func (s *Space[T]) millis(d time.Duration, mayBeZero bool) (int64, error) {
	switch {
	case d > 0:
		return int64((d-1)/time.Millisecond) + 1, nil
	case d == 0 && mayBeZero:
		return 0, nil
	}
	return 0, fmt.Errorf("%w: a lease of %v in space %q", shared.ErrInvalid, d, s.Name())
}

func (s *Space[T]) ttlOf(opts []WriteOption) (ms int64, err error) {
	for _, option := range opts {
		if option != nil && err == nil {
			ms, err = s.millis(option.ttl(), false)
		}
	}
	return ms, err
}

// Write adds an entry, and returns its ID. It does not wait for a taker. Equal values are separate
// entries. Without options the entry never expires.
func (s *Space[T]) Write(ctx context.Context, v T, opts ...WriteOption) (ID, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.Write", nodeapi.UseAction); err != nil {
		return 0, err
	}

	ttl, err := s.ttlOf(opts)
	if err != nil {
		return 0, err
	}

	if ttl == 0 && ctx.Err() == nil {
		if id, ok := s.lane.Write(v); ok {
			return ID(id), nil
		}
	}
	id, err := s.impl.Write(ctx, 1, ttl, func(b []byte, _ int) ([]byte, error) { return s.entries.append(b, v, "") })
	return ID(id), err
}

// WriteAll adds entries atomically, and returns their IDs. Together they have at most 690 KiB.
func (s *Space[T]) WriteAll(ctx context.Context, values []T, opts ...WriteOption) ([]ID, error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.WriteAll", nodeapi.UseAction); err != nil {
		return nil, err
	}

	ttl, err := s.ttlOf(opts)
	if err != nil || len(values) == 0 {
		return nil, err
	}

	first, err := s.impl.Write(ctx, len(values), ttl, func(b []byte, i int) ([]byte, error) { return s.entries.append(b, values[i], "") })
	if err != nil {
		return nil, err
	}
	ids := make([]ID, len(values))
	for i := range ids {
		ids[i] = ID(first) + ID(i)
	}
	return ids, nil
}

// Replace gives an entry a new value, and returns the entry as it is then. The entry keeps its ID, its
// place among equals and its lease. Replace returns ErrNoEntry if the entry is gone, is claimed, or has
// changed since e was read. With a Revision of 0, changes do not matter.
func (s *Space[T]) Replace(ctx context.Context, e Entry[T], v T) (Entry[T], error) {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.Replace", nodeapi.UseAction); err != nil {
		return Entry[T]{}, err
	}

	data, err := s.entries.append(nil, v, e.unknown)
	if err != nil {
		return e, err
	}

	revision, err := s.change(ctx, "replace", proto.Op{Verb: proto.VerbSpaceReplace, A: uint64(e.ID), B: uint64(e.Revision), Val: data})
	if err == nil {
		e.Revision, e.Value = shared.Revision(revision), v
	}
	return e, err
}

// Renew has an entry expire after ttl from now, or never if ttl is 0. It returns ErrNoEntry if the entry
// is gone.
func (s *Space[T]) Renew(ctx context.Context, id ID, ttl time.Duration) error {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.Renew", nodeapi.UseAction); err != nil {
		return err
	}

	ms, err := s.millis(ttl, true)
	if err == nil {
		_, err = s.change(ctx, "renew", proto.Op{Verb: proto.VerbSpaceRenew, A: uint64(id), B: uint64(ms)})
	}
	return err
}

// Cancel removes an entry, even one that is claimed. It returns ErrNoEntry if the entry is gone.
func (s *Space[T]) Cancel(ctx context.Context, id ID) error {
	if err := s.impl.Node.RefuseRepeat(ctx, "Space.Cancel", nodeapi.UseAction); err != nil {
		return err
	}

	_, err := s.change(ctx, "cancel", proto.Op{Verb: proto.VerbSpaceCancel, A: uint64(id)})
	return err
}

func (s *Space[T]) change(ctx context.Context, what string, op proto.Op) (uint64, error) {
	num, ok, err := s.impl.Change(ctx, what, op)
	if err == nil && !ok {
		err = fmt.Errorf("%w: %s of entry %d in space %q: it was taken or changed, or has expired", ErrNoEntry, what, op.A, s.Name())
	}
	return num, err
}

// Destroy destroys the space for all nodes. Its entries are deleted, and callers that wait get
// shared.ErrDestroyed, as does the next operation of each other node. The name may be used again.
func (s *Space[T]) Destroy(ctx context.Context) error { return s.impl.Destroy(ctx) }
