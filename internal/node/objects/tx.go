package objects

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// ErrConflict is the error of a transaction whose reads or conditions did not hold.
var ErrConflict = errors.New("shared: conflict")

// MaxTxReads is the most reads of a transaction. It is low because a read at the hub sends the earlier
// ones along.
const MaxTxReads = 1000

// A Conflict says what has overtaken a transaction.
type Conflict struct {
	Object   string
	Key      string // of a map, for display
	Full     bool   // the object had no room
	Attempts int
}

// Error implements error. A function of a transaction sees it if it logs what a read returns.
func (c *Conflict) Error() string {
	return fmt.Sprintf("shared: %q has changed; return this error, and the transaction runs again", c.Object)
}

// errWait ends an attempt that is to be repeated when something that it has read changes.
var errWait = errors.New("shared: the transaction has to wait; return this error, and it runs again")

// Transactions runs the transactions of a node.
type Transactions struct {
	*Base
	last    atomic.Uint64 // see Tx.number
	spare   sync.Pool     // of *Tx
	nesting nesting
}

// GetTransactions returns the Transactions of a node.
func GetTransactions(n *nodeapi.Node, host func() Host) *Transactions {
	if n.Transactions.Load() == nil {
		id := ID{Kind: proto.KindTransactions, Name: proto.TransactionsName}
		t := &Transactions{Base: NewBase(host(), id, nil)}
		t.nesting.init()
		n.Transactions.CompareAndSwap(nil, t)
	}
	return n.Transactions.Load().(*Transactions)
}

// A Tx is one attempt of a transaction (docs/adr/transactions.md). It is used by one goroutine.
//
// It has a part for each object, with what it has read there and what it will change. Nothing is locked,
// and nothing leaves the node, until confirm sends steps.
//
// Invariant: when a read returns, there was a moment at which all reads so far held. A near read, one of
// an entry in the node's memory, is checked there: that memory is a part of one state of the ledger. All
// other reads are far, and are sent as conditions along with each later read. The commit sends all.
//
// Keeping an open transaction at the hub would spare those repetitions, but it would cost every
// transaction a round trip before its first read, and the hub something to clean up.
type Tx struct {
	ctx   context.Context
	owner *Transactions
	parts []txPart

	err       error  // why the attempt cannot commit: a *Conflict, errWait, or an error for the caller
	reads     int    // how many there were
	farReads  bool   // there is a read that the node's memory cannot confirm
	unchecked bool   // there was a near read since the last confirm, so the reads may be outdated
	changes   bool   // there is something to commit
	number    uint64 // of its reservations in tuple spaces; 0: it has made none

	move       txMove
	readsExtra bool // it has read an entry only to keep its unknown fields

	// These are kept when the Tx is reused.
	room  [4]txPart // beyond parts, it has those of the last use
	steps steps
}

// A TxHandle is what users have of a Tx. That is reused, so a handle that is kept too long must not reach it.
type TxHandle struct{ tx *Tx }

// Get returns the attempt. It panics if that is over: a change would be dropped silently.
func (h *TxHandle) Get() *Tx {
	if h.tx == nil {
		panic("shared: a transaction is used after its function has returned")
	}
	return h.tx
}

// A txPart is what a transaction does to one object.
type txPart interface {
	common() *partBase

	// nearReadsHold reports whether the near reads are still in the node's memory. It makes far reads of
	// those that are not.
	nearReadsHold() bool

	addConditions(s *steps, near bool) // with near, also for the near reads
	addChanges(s *steps)

	// hideChanged removes the entries that are about to change from the node's memory, so that no reader
	// sees some of them new and others old. forgetChanged does so when the outcome is unknown.
	hideChanged()
	forgetChanged()

	// awaitRoom adds a read that holds until the changes fit. It returns an error if they never will.
	awaitRoom() error

	// end is called when the attempt is over, and recycle when nothing refers to the part any more.
	end(committed bool)
	recycle()
}

// partBase is embedded by each txPart.
type partBase struct {
	base  *Base
	obj   *ledger.Object // nil until steps are made
	local localPart      // set if the object keeps its state itself, in a process that is alone
}

func (p *partBase) common() *partBase   { return p }
func (p *partBase) nearReadsHold() bool { return true }
func (p *partBase) hideChanged()        {}
func (p *partBase) forgetChanged()      {}
func (p *partBase) recycle()            {}
func (p *partBase) end(bool)            {}

func (p *partBase) awaitRoom() error {
	return fmt.Errorf("%w: %s is full", fault.ErrOverloaded, p.base.Describe())
}

// part returns the part for an object, or nil if there is none yet. ok is false if the attempt has failed.
func (tx *Tx) part(b *Base) (p txPart, ok bool) {
	switch {
	case tx.err != nil:
		return nil, false
	case b.Err != nil:
		tx.err = b.Err
		return nil, false
	case b.Node != tx.owner.Node:
		tx.err = fmt.Errorf("%w: %s belongs to another node than the transaction", ErrInvalid, b.Describe())
		return nil, false
	}

	for _, p := range tx.parts {
		if p.common().base == b {
			return p, true
		}
	}
	return nil, true
}

// Fail ends the attempt with an error, unless it has ended before. It returns why the attempt has ended.
func (tx *Tx) Fail(err error) error {
	if tx.err == nil {
		tx.err = err
	}
	return tx.err
}

// Wait ends the attempt. The next one begins when something that it has read changes.
func (tx *Tx) Wait() error {
	if tx.reads == 0 {
		return tx.Fail(fmt.Errorf("%w: a transaction that has read nothing would wait forever", ErrInvalid))
	}
	return tx.Fail(errWait)
}

// countRead reports whether the transaction may read once more.
func (tx *Tx) countRead() bool {
	if tx.reads++; tx.reads > MaxTxReads {
		_ = tx.Fail(fmt.Errorf("%w: a transaction has at most %d reads; split it", ErrInvalid, MaxTxReads))
	}
	return tx.err == nil
}

func (tx *Tx) nearReadsHold() bool {
	hold := true
	for _, p := range tx.parts {
		hold = p.nearReadsHold() && hold
	}
	tx.farReads = tx.farReads || !hold
	return hold
}

// readFar performs a read, and makes sure that the earlier ones still hold. read either adds a step, or
// reads an object that is local, and locked meanwhile.
func (tx *Tx) readFar(read func(*steps)) error {
	tx.nearReadsHold()
	err := tx.confirm(confirmFar, read)
	if err == nil && !tx.nearReadsHold() { // a near read has changed meanwhile, or was only evicted
		err = tx.confirm(confirmAll, nil)
	}
	if err != nil {
		return tx.Fail(err)
	}

	tx.unchecked = false
	return nil
}

// Run runs f until an attempt is not overtaken, at most so many times in a row. Then it returns a
// *Conflict. Without mayWait, an object that is full counts as a conflict too.
func (t *Transactions) Run(ctx context.Context, attempts int, mayWait bool, f func(*TxHandle) error) error {
	for overtaken := 0; ; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		tx := t.newTx(ctx)
		conflict, wait, err := tx.attempt(f, mayWait)

		switch {
		case wait:
			overtaken = 0
			if err := tx.awaitChange(); err != nil {
				return err
			}
		case conflict == nil:
			if tx.err == nil { // otherwise answers may still arrive for its parts
				t.recycle(tx)
			}
			return err
		default:
			if overtaken++; overtaken >= attempts && (!tx.readsExtra || overtaken >= extraReadAttempts) {
				conflict.Attempts = overtaken
				return conflict
			}
			backOff(ctx, overtaken)
		}
	}
}

func (t *Transactions) newTx(ctx context.Context) *Tx {
	tx, _ := t.spare.Get().(*Tx)
	if tx == nil {
		tx = &Tx{}
	}
	tx.ctx, tx.owner, tx.parts = ctx, t, tx.room[:0]
	return tx
}

func (t *Transactions) recycle(tx *Tx) {
	for _, p := range tx.parts {
		p.recycle()
	}
	tx.steps.reset()
	tx.ctx, tx.parts, tx.reads, tx.number = nil, nil, 0, 0
	tx.farReads, tx.unchecked, tx.changes, tx.readsExtra, tx.move = false, false, false, false, txMove{added: tx.move.added[:0]}
	t.spare.Put(tx)
}

// sparePart returns the recycled part that had the place of the next one, or nil.
func (tx *Tx) sparePart() txPart {
	if len(tx.parts) >= len(tx.room) {
		return nil
	}
	return tx.room[len(tx.parts)]
}

// attempt runs f once, and commits its changes.
func (tx *Tx) attempt(f func(*TxHandle) error, mayWait bool) (conflict *Conflict, wait bool, err error) {
	handle, committed := &TxHandle{tx}, false
	defer func() { // f may panic
		handle.tx = nil
		for _, p := range tx.parts {
			p.end(committed)
		}
	}()

	err = tx.owner.nesting.call(f, handle)
	switch {
	case tx.err != nil:
	case err == nil && tx.changes && tx.owner.nesting.isNested():
		tx.err = errNested
	case err == nil && tx.changes:
		if tx.err = tx.owner.Node.RefuseRepeat(tx.ctx, "a transaction with changes", nodeapi.UseAction); tx.err != nil {
			break
		}
		if tx.err = tx.readmitLocally(); tx.err == nil {
			tx.err = tx.confirm(commit, nil)
		}
		committed = tx.err == nil
	case tx.unchecked: // also an error must not rest on an outdated read
		tx.err = tx.confirm(confirmAll, nil)
	}

	switch reason := tx.err.(type) { //nolint:errorlint // these are the attempt's own, and never wrapped
	case nil:
		return nil, false, err
	case *Conflict:
		return reason, false, nil
	case *noRoom:
		if err := reason.part.awaitRoom(); err != nil {
			return nil, false, err
		}
		return &Conflict{Object: reason.part.common().base.Name, Full: true}, mayWait, nil
	}

	if errors.Is(tx.err, errWait) {
		return nil, true, nil
	}
	if !errors.Is(err, tx.err) {
		err = tx.err
	}
	return nil, false, err
}

// noRoom is the error of a commit whose changes do not fit into an object.
type noRoom struct{ part txPart }

func (*noRoom) Error() string { return "no space" }

// backOff waits for a random time that grows with the number of conflicts in a row, so that rivals spread
// out. It returns early if ctx ends.
func backOff(ctx context.Context, conflicts int) {
	const (
		immediate = 2
		unit      = 100 * time.Microsecond
		longest   = 200 * time.Millisecond
	)
	if conflicts <= immediate {
		runtime.Gosched()
		return
	}

	timer := time.NewTimer(rand.N(min(unit<<min(conflicts-immediate, 20), longest)))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
