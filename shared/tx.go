package shared

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Tx is a transaction, for as long as the function that got it runs. Pass it to the method In of
// maps, counters, queues and tuple spaces. It is not safe for concurrent use, and panics if it is
// used later.
//
// Reads return an error, which the function must return. Changes are only noted, and later reads
// of the transaction see them. If a change is invalid, Atomically returns that error.
type Tx objects.TxHandle

func (tx *Tx) impl() *objects.Tx { return (*objects.TxHandle)(tx).Get() }

// MaxTxReads is the most reads in a transaction. To read a key or a counter again does not count.
const MaxTxReads = 1000

// A TxOption changes how a transaction is run. It is an Attempts.
type TxOption interface{ attempts() int }

// Attempts is how often in a row a transaction may be overtaken before it fails with ErrConflict.
// The default is 100, which takes about ten seconds. The count is reset after each wait.
type Attempts int

func (a Attempts) attempts() int { return int(a) }

// Atomically runs f as a transaction: all its changes count, at one moment, or none does.
//
//	err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
//		balance, _, err := accounts.In(tx).Load("ann")
//		if err != nil {
//			return err
//		}
//		if balance < price {
//			return tx.Wait() // until the balance changes
//		}
//		accounts.In(tx).Store("ann", balance-price)
//		orders.In(tx).Put(order)
//		return nil
//	})
//
// Nothing is locked while f runs. All that it reads belongs to one state of the objects. If any of
// that changes before the commit, f runs again, so it must have no other effects. If f returns an
// error or panics, or its process dies, nothing is changed. Transactions and the other operations of
// the objects are linearizable together. Values that f reads or stores are copies, also in a process
// that is alone, so f may modify them.
//
// Transactions do not nest. One that f begins on the same goroutine and node fails with ErrInvalid if it
// would change anything, and so does Commit. On another node of the process it fails only while that node
// runs the function of a transaction too. Pass tx to the code that f calls.
//
// The commit takes one round trip to the hub, and so does each read, except that of a map's entry
// which the node has in memory. A transaction has at most MaxTxReads reads, and 700 KiB of keys and
// values; a process that is alone does not measure their size.
//
// An error that wraps distgear.ErrUnknown means that the changes were all made, or none, and that
// the node does not know which: ctx ended or the session was lost during the commit. After any other
// error none was made.
func Atomically(ctx context.Context, n *distgear.Node, f func(tx *Tx) error, opts ...TxOption) error {
	attempts := 100
	for _, option := range opts {
		if option != nil {
			attempts = option.attempts()
		}
	}
	if attempts <= 0 {
		return fmt.Errorf("%w: a transaction of %d attempts", ErrInvalid, attempts)
	}

	return publicConflict(transactions(n).Run(ctx, attempts, true, func(tx *objects.TxHandle) error { return f((*Tx)(tx)) }))
}

func transactions(n *distgear.Node) *objects.Transactions {
	return objects.GetTransactions(nodeapi.Of(n), func() objects.Host { return host(n) })
}

// Wait returns an error for the function to return. The transaction then changes nothing, waits
// until something that it has read changes, and runs again. It does not poll. If it has read nothing,
// it fails with ErrInvalid.
func (tx *Tx) Wait() error { return tx.impl().Wait() }

// A Step is a condition or a change for Commit. The methods of objects whose names begin with If and
// Then return steps.
type Step func(tx *Tx)

// Commit makes all changes among the steps if all conditions hold, in one round trip. Otherwise, or if
// a queue is full, it changes nothing and returns a *ConflictError. Conditions are about the state
// before the changes, wherever they stand. Other errors are those of Atomically.
//
//	err := shared.Commit(ctx, n,
//		accounts.IfRevision("ann", rev),
//		accounts.ThenStore("ann", balance-price),
//		orders.ThenPut(order))
func Commit(ctx context.Context, n *distgear.Node, steps ...Step) error {
	return publicConflict(transactions(n).Run(ctx, 1, false, func(tx *objects.TxHandle) error {
		for i, step := range steps {
			if step == nil {
				return fmt.Errorf("%w: step %d of a transaction is nil", ErrInvalid, i+1)
			}
			step((*Tx)(tx))
		}
		return nil
	}))
}

// A ConflictError says why a transaction did not get through. It has changed nothing.
type ConflictError struct {
	Object   string // the name of the object that was not as expected, in the last attempt
	Key      string // as JSON, if the object is a map
	Full     bool   // the object is a full queue
	Attempts int
}

// Error implements error.
func (e *ConflictError) Error() string {
	what := fmt.Sprintf("%q", e.Object)
	if e.Key != "" {
		what = "key " + e.Key + " of " + what
	}

	switch {
	case e.Full:
		return fmt.Sprintf("%v: %s is full; nothing was changed", ErrConflict, what)
	case e.Attempts == 1:
		return fmt.Sprintf("%v: %s is not as the transaction expected; nothing was changed", ErrConflict, what)
	}
	return fmt.Sprintf("%v: the transaction was overtaken %d times in a row, last at %s; nothing was changed: make it shorter, or let a Mutex order its rivals",
		ErrConflict, e.Attempts, what)
}

// Is reports whether target is ErrConflict.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

func publicConflict(err error) error {
	if c, ok := err.(*objects.Conflict); ok { //nolint:errorlint // Run returns its own conflict as it is
		return (*ConflictError)(c)
	}
	return err
}
