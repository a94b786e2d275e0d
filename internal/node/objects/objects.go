// Package objects is a node's part of shared objects. Package shared adds the types and
// methods that users see.
//
// An object is identified by its kind and name (ID). Its state is in the ledger of the hub,
// and each operation is sent there. Some of it is at the node as well: the locks that the
// node keeps between uses, the entries of maps that it has read, and what was granted to its
// goroutines. A process that is alone has no hub. Its locks, maps and queues keep their whole
// state themselves.
//
//	h := objects.Host{Node: nodeapi.Of(n), LostError: lostError}
//	b := objects.Get(h, objects.ID{Kind: proto.KindCounter, Name: "hits"}, nil)
//	a, err := b.Do(ctx, "add", proto.Op{Verb: proto.VerbCounterAdd, A: 1}, false)
//
// The types build on each other:
//
//   - Base has what all kinds have in common: one operation and its answer. It is enough for
//     counters, latches and wait groups.
//   - Request is an operation with several answers. Barriers use it.
//   - Granter is an object that grants something until it is released: a semaphore or an
//     election.
//   - Lock, Space, Subscription and Observer have a file each.
//   - Map and Queue are generic. What needs no types is in MapCore and QueueCore, so that it is compiled once.
//   - Tx is an attempt of a transaction. The files tx_*.go have what it does to each kind of object.
//
// # Failures
//
// All errors are those that users see. Package shared has the sentinels below under the same
// names.
package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// The errors of shared objects; package shared documents them. Other nodes recognize them by
// their texts, so the texts must not change.
var (
	ErrDestroyed   = errors.New("shared: the object was destroyed")
	ErrMismatch    = errors.New("shared: the name belongs to another kind of object")
	ErrSessionLost = errors.New("shared: the session with the hub was lost")
	ErrNotHeld     = errors.New("shared: not held")
	ErrHeld        = errors.New("shared: held by who asks; it would wait for itself")
	ErrUpgrade     = errors.New("shared: a reader cannot become a writer; release first")
	ErrSlow        = errors.New("shared: too slow: messages are missing from here on")
	ErrClosed      = errors.New("shared: closed")
	ErrInvalid     = fault.ErrInvalid
)

// MaxName is the maximum length of a name in bytes.
const MaxName = 256

// Host is what objects need of their node.
type Host struct {
	Node *nodeapi.Node

	// LostError returns the error of an operation, on the object with the given name, that was
	// in progress when the session was lost. It wraps ErrSessionLost.
	LostError func(op, name string) error
}

// Unconfirmed describes the operations whose outcome became unknown when the node last lost its session.
func Unconfirmed(n *nodeapi.Node) []string {
	loss := n.Ledger.Loss()
	ops := slices.Clone(loss.Unconfirmed)
	if loss.More > 0 {
		ops = append(ops, fmt.Sprintf("and %d more", loss.More))
	}
	return ops
}

// ID identifies an object at a node. Param is what the ledger knows besides the name, such as the
// size of a semaphore. The ledger refuses operations with another Param, unless proto.Kind.Resizes.
type ID struct {
	Kind  proto.Kind
	Name  string
	Param uint64
}

// Describe returns the kind and the name of the object as users know them, such as `mutex "a"`.
func (id *ID) Describe() string {
	name, once := proto.DisplayName(id.Kind, id.Name)
	if once || id.Kind == proto.KindCounter && id.Param != 0 {
		return fmt.Sprintf("Once %q", name)
	}
	return fmt.Sprintf("%s %q", id.Kind, name)
}

// Base is what all kinds of objects have in common at a node.
//
// The parameter op of its methods names the operation in errors, such as "add".
type Base struct {
	Host
	ID

	// Err is the reason why the object cannot be used, such as an invalid name, or nil. All
	// operations return it. It is set before the object is used.
	Err error

	sink   ledger.Sink // the object that embeds the Base; may be nil
	pinned atomic.Bool // see pin

	mu     sync.Mutex
	obj    *ledger.Object // nil before the first use, after it was closed, and after ErrDestroyed was returned
	idleAt time.Time      // of a lock whose obj was destroyed: when it counts as idle, and owes no ErrDestroyed any more
}

// NewBase returns the base of an object. The caller creates the object within Share, so that the node
// has it once. sink is the object that embeds the base, or nil if none does. The ledger reports to it what concerns
// the object as a whole, and keeps it alive while it is open (lifetime.go).
func NewBase(h Host, id ID, sink ledger.Sink) *Base {
	b := &Base{Host: h, ID: id, sink: sink}
	if id.Name == "" || len(id.Name) > MaxName {
		b.Err = fmt.Errorf("%w: the name of a shared object has 1 to %d bytes, not %d", ErrInvalid, MaxName, len(id.Name))
	}
	return b
}

// Get returns the node's object with the given ID, and creates it on first use. invalid is the reason
// why the object cannot be used, or nil.
func Get(h Host, id ID, invalid error) *Base {
	return Share(h, id, func() *Base {
		b := NewBase(h, id, nil)
		if b.Err == nil {
			b.Err = invalid
		}
		return b
	}).(*Base)
}

// object returns the ledger's handle of the object. After the object was destroyed or closed there is a
// new one, because the name may be used again.
func (b *Base) object() *ledger.Object {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.needsHandle() {
		b.obj, b.idleAt = b.Node.Ledger.Object(b.Kind, b.Name, b.Param, (*baseSink)(b)), time.Time{}
	}
	return b.obj
}

// replaced reports whether obj is no longer the handle of the object.
func (b *Base) replaced(obj *ledger.Object) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.obj != obj
}

// closeObject closes a handle, so that the next operation opens a new one. It holds mu meanwhile: if both
// were open at once, the ledger would report on the object under the old one.
func (b *Base) closeObject(obj *ledger.Object) {
	b.mu.Lock()
	defer b.mu.Unlock()

	obj.Close()
	if b.obj == obj {
		b.obj = nil
	}
}

// claimName makes sure, in a process that is alone, that the ledger knows that the name belongs to this
// object. It returns false if the object was destroyed at the same time.
func (b *Base) claimName(ctx context.Context, op string) (bool, error) {
	obj := b.object()
	if _, err := obj.Open(ctx); err != nil {
		return false, b.userError(op, err)
	}
	return !obj.Gone(), nil
}

// Do sends an operation and waits for its answer. With retry, it sends the operation again if the session
// is lost in the meantime: this is for operations that may be applied twice.
func (b *Base) Do(ctx context.Context, op string, o proto.Op, retry bool) (ledger.Answer, error) {
	if b.Err != nil {
		return ledger.Answer{}, b.Err
	}

	a, err := b.object().Do(ctx, o, retry)
	if err != nil {
		return a, b.userError(op, err)
	}
	if a.Code == machine.Invalid {
		return a, b.invalidError(op)
	}
	return a, nil
}

// Wait sends an operation that changes nothing and that may be answered much later, and waits for the
// answer. If ctx ends first, the wait is cancelled. If it was answered all the same, Wait returns nil.
func (b *Base) Wait(ctx context.Context, op string, o proto.Op) error {
	if b.Err != nil {
		return b.Err
	}

	a, err := b.object().Wait(ctx, o)
	switch {
	case errors.Is(err, ledger.ErrNoAnswer):
		return context.Cause(ctx) // the operation changes nothing, so nothing is unknown
	case err != nil:
		return withCause(ctx, b.userError(op, err))
	case a.Code == machine.Invalid:
		return b.invalidError(op)
	}
	return nil
}

// Destroy destroys the object for all nodes.
func (b *Base) Destroy(ctx context.Context) error {
	if err := b.Node.RefuseRepeat(ctx, "Destroy", nodeapi.UseAction); err != nil {
		return err
	}

	if b.Err != nil {
		return b.Err
	}

	obj := b.object()
	_, err := obj.Do(ctx, proto.Op{Verb: proto.VerbDestroy}, false)
	if err == nil || errors.Is(err, ledger.ErrGone) { // another caller may have destroyed it
		b.closeObject(obj)
		b.unpinInCluster()
		return nil
	}
	return b.userError("destroy", err)
}

// userError converts an error of package ledger into the one that users see. Shared objects have
// sentinels of their own for most of them.
func (b *Base) userError(op string, err error) error {
	if err == nil {
		return nil
	}

	subject := op + " of " + b.Describe()
	return ledger.UserError(err, ledger.Wording{
		Subject:  subject,
		Mismatch: mismatchError,
		Gone: func() error {
			b.closeDestroyed()
			return fmt.Errorf("%w: %s", ErrDestroyed, subject)
		},
		Lost: func() error {
			name, _ := proto.DisplayName(b.Kind, b.Name)
			return b.LostError(op, name)
		},
		TooLarge: func() error {
			return fmt.Errorf("%w: %s of %q: a value, with its key if it has one, has at most %d bytes, encoded", ErrInvalid, op, b.Name, ledger.MaxOpSize)
		},
	})
}

// mismatchError returns the error for a name that belongs to another kind or size of object.
func mismatchError(kind *ledger.KindError) error {
	var advice string
	switch resizes := kind.Have.Resizes(kind.HaveParam, kind.WantParam); {
	case !kind.OnlySizeDiffers():
		advice = "use another name, all kinds share them"
	case resizes && kind.SameNode:
		advice = "this node uses it with both; say the same"
	case kind.Have == proto.KindQueue:
		advice = "a queue cannot gain or lose its bound; say the same, or use another name"
	default:
		advice = "say the same, or use another name"
	}
	return fmt.Errorf("%w: %w: %s", ErrMismatch, kind, advice)
}

// closeDestroyed closes the handle if its object was destroyed.
func (b *Base) closeDestroyed() {
	b.mu.Lock()
	obj := b.obj
	b.mu.Unlock()

	if obj != nil && obj.Gone() {
		b.closeObject(obj)
		b.unpinInCluster()
	}
}

// invalidError returns the error of an operation that the ledger considers invalid.
func (b *Base) invalidError(op string) error {
	return fmt.Errorf("%w: %s of %s", ErrInvalid, op, b.Describe())
}

// withCause adds the cause of a context that has ended to the loss of the session.
func withCause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, ErrSessionLost) {
		return errors.Join(cause, err)
	}
	return err
}
