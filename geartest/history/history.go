// Package history records the operations of clients on an object, with the responses, and checks them
// against a model of the object. The usual check is linearizability: the operations could have
// happened one at a time. A model can require other properties as well.
//
//	h := history.New[history.RegisterIn, history.Value]()
//	err := h.Do(client, history.RegisterIn{Verb: history.Add, A: 1}, func() (history.Value, error) {
//		v, err := counter.Add(ctx, 1)
//		return history.Value{V: v}, err
//	})
//	history.Check(t, history.RegisterModel(), h)
//
// The package has models of locks, semaphores, registers and counters, maps and sets, queues,
// latches, barriers and unique numbers. A custom [Model] needs only one function.
//
// # Guarantees
//
// A history that [Check] rejects is wrong: the model allows no order of its operations, whenever
// and whether the unknown ones took effect. If a history passes, the object may still have a bug
// that this history does not show.
//
// # Failures
//
// A rejected history fails the test, and is saved as an HTML page. The checker is porcupine.
package history

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear"
)

// An Op is one operation of a [History]: its client, input, response and times.
type Op[In, Out any] struct {
	Client  int // a client does one operation at a time; a Model may treat it as a holder
	In      In
	Out     Out  // zero if Unknown
	Unknown bool // it may take effect at any time after Call, even after the call failed, or never

	Call, Return time.Duration // since the history began
}

// A History records the operations on one object as its clients saw them, for [Check]. It is safe
// for concurrent use.
type History[In, Out any] struct {
	began time.Time

	mu  sync.Mutex
	ops []*Op[In, Out]
}

// never is the Return of an operation that certainly did not take effect.
const never = time.Duration(-1)

// New returns an empty history whose clock starts now.
func New[In, Out any]() *History[In, Out] { return &History[In, Out]{began: time.Now()} }

// A Pending is an operation that has begun. It counts as unknown until Done or Never is called.
type Pending[In, Out any] struct {
	h  *History[In, Out]
	op *Op[In, Out]
}

// Begin records that an operation begins now.
func (h *History[In, Out]) Begin(client int, in In) Pending[In, Out] {
	op := &Op[In, Out]{Client: client, In: in, Unknown: true}

	h.mu.Lock()
	defer h.mu.Unlock()
	op.Call = time.Since(h.began)
	h.ops = append(h.ops, op)
	return Pending[In, Out]{h, op}
}

// Done records that the operation has returned out.
func (p Pending[In, Out]) Done(out Out) {
	at := time.Since(p.h.began)
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	p.op.Out, p.op.Unknown, p.op.Return = out, false, at
}

// Unknown records that the operation ended with an unknown outcome.
func (p Pending[In, Out]) Unknown() {}

// Never records that the operation has not taken effect, and never will.
func (p Pending[In, Out]) Never() {
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	p.op.Return = never
}

// Do calls f, records the call as an operation, and returns f's error. A nil error means that the
// operation took effect. [distgear.ErrUnknown] or a context's error means that it may have, or may
// do so later. Any other error means that it did not. Use [History.Begin] for an object with
// different guarantees.
func (h *History[In, Out]) Do(client int, in In, f func() (Out, error)) error {
	p := h.Begin(client, in)
	out, err := f()

	switch {
	case err == nil:
		p.Done(out)
	case errors.Is(err, distgear.ErrUnknown), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		p.Unknown()
	default:
		p.Never()
	}
	return err
}

// Ops returns the operations that took effect or may have, sorted by Call.
func (h *History[In, Out]) Ops() []Op[In, Out] {
	h.mu.Lock()
	defer h.mu.Unlock()

	var ops []Op[In, Out]
	for _, op := range h.ops {
		if op.Return != never {
			ops = append(ops, *op)
		}
	}
	slices.SortStableFunc(ops, func(a, b Op[In, Out]) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// A Model specifies the responses that an object with the state S may give. A history is linearizable
// if the model allows its operations in some sequence, with each one taking effect at an instant
// between its Call and its Return.
type Model[S, In, Out any] struct {
	// Init returns the initial state; nil means the zero S.
	Init func() S

	// Step returns the state after op, and whether op.Out is a valid response in the state s. It must
	// not modify s. If Step is nil, only Audit is checked.
	//
	// For an Unknown op, Step returns the state that op would produce, or s if op could do nothing,
	// and always true. The checker covers the case that op never took effect by ordering it last.
	Step func(s S, op Op[In, Out]) (S, bool)

	// Key partitions a history into independent parts with separate states, which speeds up the
	// check; nil means one part.
	Key func(in In) string

	// Audit, if not nil, checks properties of the whole history other than linearizability.
	Audit func(ops []Op[In, Out]) error

	// Equal compares states. If it is nil, S must be comparable and == is used.
	Equal func(a, b S) bool

	// Hash, if not nil, speeds up the check of a model in which each order of some operations gives
	// another state, as appends to a list do. Equal states must have the same hash.
	Hash func(s S) uint64

	// hints, if not nil, returns a hint for each operation; see checker.findLikelyOrder.
	hints func(ops []Op[In, Out]) []hint
}
