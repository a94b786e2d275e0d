package shared

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Latch opens when a given number of different IDs have been counted down, and
// then stays open. Create it with NewLatch. It is safe for concurrent use.
//
//	l := shared.NewLatch(n, "ready", 3)
//	missing, err := l.CountDown(ctx, string(n.Name()))
//	err = l.Wait(ctx) // until three nodes have counted down
//
// A Latch counts IDs, not calls: an ID that is counted again, say after a crash,
// counts once. What a node has counted stays when the node is lost. An open latch is
// remembered until Destroy.
type Latch struct{ base *objects.Base }

// NewLatch returns the latch with the given name, which opens after count
// different IDs. With a count of 0 it is open. It does no I/O. If count is
// negative, all operations return ErrInvalid. While the latch is in use,
// operations with another count return ErrMismatch.
func NewLatch(n *distgear.Node, name string, count int) *Latch {
	var fault error
	if count < 0 {
		fault = fmt.Errorf("%w: latch %q counts %d: at least 0", ErrInvalid, name, count)
	}

	id := objects.ID{Kind: proto.KindLatch, Name: name, Param: uint64(count)}
	return &Latch{objects.Get(host(n), id, fault)}
}

// CountDown counts an ID, which has 1 to 256 bytes, and returns how many IDs are
// still missing. Counting an ID again has no effect. CountDown may therefore be
// called again after any error, and continues automatically after the loss of a
// session.
func (l *Latch) CountDown(ctx context.Context, id string) (missing int, err error) {
	if id == "" || len(id) > objects.MaxName {
		return 0, fmt.Errorf("%w: an id of latch %q has 1 to %d bytes, not %d", ErrInvalid, l.base.Name, objects.MaxName, len(id))
	}

	a, err := l.base.Do(ctx, "count down", proto.Op{Verb: proto.VerbLatchCountDown, Key: []byte(id)}, true)
	return int(a.Num), err
}

// Wait waits until the latch is open. It may be called again after any error.
func (l *Latch) Wait(ctx context.Context) error {
	return l.base.Wait(ctx, "wait", proto.Op{Verb: proto.VerbLatchWait})
}

// Missing returns how many IDs are still missing. It is 0 if the latch is open.
func (l *Latch) Missing(ctx context.Context) (int, error) {
	a, err := l.base.Do(ctx, "load", proto.Op{Verb: proto.VerbLatchLoad}, true)
	return int(a.Num), err
}

// Destroy destroys the latch for all nodes. Callers of Wait get ErrDestroyed. The
// name may be used again, for a latch that has counted nothing.
func (l *Latch) Destroy(ctx context.Context) error { return l.base.Destroy(ctx) }
