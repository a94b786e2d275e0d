package objects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
)

// A purpose says which steps confirm sends.
type purpose uint8

const (
	confirmFar purpose = iota // conditions for the far reads
	confirmAll                // conditions for all reads
	commit                    // those, and the changes
)

// steps is a transaction as the ledger gets it. It collects the answers.
type steps struct {
	encoded []byte
	list    []stepInfo

	next    int  // index in list of the first step that may still be answered
	hidden  bool // hideChanged was called
	commits []txPart
	code    machine.Code // of the last answer
	verdict proto.Verdict
	failed  uint64
}

type stepInfo struct {
	part txPart
	key  []byte           // of a map
	into ledger.Collector // gets the step's only answer; nil: none is wanted
}

// reset empties s, and keeps its buffers unless they are large.
func (s *steps) reset() {
	switch {
	case cap(s.encoded) > 64<<10:
		*s = steps{}
	case len(s.list) > 0 || s.commits != nil:
		clear(s.list)
		*s = steps{encoded: s.encoded[:0], list: s.list[:0]}
	}
}

// add adds a step for the object of a part.
func (s *steps) add(p txPart, op proto.Op, into ledger.Collector) {
	c := p.common()
	if c.obj == nil {
		c.obj = c.base.object()
	}
	if op.Handle = c.obj.Handle(); into != nil {
		op.Req = 1
	}

	info := stepInfo{part: p, into: into}
	if op.Verb == proto.IfMapRevision {
		info.key = op.Key
	}
	s.encoded, s.list = proto.AppendOp(s.encoded, &op), append(s.list, info)
}

// Collect implements ledger.Collector.
func (s *steps) Collect(session machine.Session, o *proto.Output) (done bool) {
	for s.next < len(s.list) && s.list[s.next].into == nil {
		s.next++
	}
	if s.code = o.Code; o.Code == machine.Done || o.Code == machine.Invalid || o.Code == machine.Gone || s.next == len(s.list) {
		s.verdict, s.failed = proto.Verdict(o.Aux), o.Num
		return true
	}

	if !s.hidden {
		s.hidden = true
		for _, p := range s.commits {
			p.hideChanged()
		}
	}
	s.list[s.next].into.Collect(session, o)
	s.next++
	return false
}

// A localPart is the part of a map or queue that keeps its state itself, in a process that is alone. Only
// lock, subscribe and the function that subscribe returns are called without the object's lock.
type localPart interface {
	rank() uint64 // objects are locked in this order
	lock(ctx context.Context) error
	unlock()

	conflict() *Conflict // nil if the reads hold
	fits() bool
	apply()
	unhide() // undoes hideChanged

	// subscribe has changes of what was read signalled on a channel, until stop is called.
	subscribe(ctx context.Context, changed chan struct{}) (stop func(), err error)
}

// confirm checks reads, and performs another read or the changes in the same moment.
func (tx *Tx) confirm(why purpose, read func(*steps)) error {
	if tx.ctx.Err() != nil {
		return context.Cause(tx.ctx)
	}
	if tx.owner.Node.Ledger.Alone() {
		return tx.confirmAlone(why, read)
	}

	s := tx.ledgerSteps(why, read)
	if len(s.list) == 0 {
		return nil
	}
	if why == commit {
		s.commits = tx.parts
	}

	op := proto.Op{Verb: proto.VerbTransact, Val: s.encoded, Local: tx}
	for {
		obj, session, err := tx.open(op)
		if err != nil {
			return err
		}

		err = obj.DoInSession(tx.ctx, session, op, s)
		switch {
		case err == nil:
			return tx.verdictError(s)
		case errors.Is(err, ledger.ErrGone): // it was not sent; open reports the object
			continue
		case ledger.NotSent(err), why != commit && errors.Is(err, ledger.ErrLost):
			s.next = 0
			continue
		case why == commit && (errors.Is(err, ledger.ErrLost) || tx.ctx.Err() != nil):
			for _, p := range tx.parts {
				p.forgetChanged()
			}
			if !errors.Is(err, ledger.ErrLost) {
				err = fmt.Errorf("%w: the transaction was sent, but no response arrived: %w", fault.ErrUnknown, err)
			}
		}
		return tx.userError(err)
	}
}

// ledgerSteps returns the steps of the parts that are not local.
func (tx *Tx) ledgerSteps(why purpose, read func(*steps)) *steps {
	s := &tx.steps
	s.reset()
	for _, p := range tx.parts {
		if p.common().local == nil {
			p.addConditions(s, why != confirmFar)
		}
	}

	// Maps change first. So a node that is handed an item or an entry has dropped its outdated copies.
	for _, maps := range [...]bool{true, false} {
		for _, p := range tx.parts {
			if c := p.common(); c.local == nil && why == commit && (c.base.Kind == proto.KindMap) == maps {
				p.addChanges(s)
			}
		}
	}

	if read != nil {
		read(s)
	}
	return s
}

// open opens the objects that have steps, and that of all transactions, in one session.
func (tx *Tx) open(op proto.Op) (obj *ledger.Object, session machine.Session, err error) {
	obj = tx.owner.object()
	for same := false; !same; {
		if session, err = obj.OpenFor(tx.ctx, op); err != nil {
			return nil, 0, tx.userError(err)
		}

		same = true
		for _, p := range tx.parts {
			if c := p.common(); c.obj != nil {
				in, err := c.obj.Open(tx.ctx)
				if err != nil {
					return nil, 0, c.base.userError("transaction", err)
				}
				same = same && in == session
			}
		}
	}
	return obj, session, nil
}

func (tx *Tx) userError(err error) error {
	return ledger.UserError(err, ledger.Wording{
		Subject: "transaction",
		Lost:    func() error { return tx.owner.LostError("transaction", tx.parts[0].common().base.Name) },
		TooLarge: func() error {
			return fmt.Errorf("%w: a transaction has at most %d bytes, encoded; split it", ErrInvalid, ledger.MaxOpSize)
		},
	})
}

var errMalformed = fmt.Errorf("%w: the hub has refused the operation as malformed", ErrInvalid)

// verdictError returns the error for the ledger's answer, or nil if it has applied the steps.
func (tx *Tx) verdictError(s *steps) error {
	switch {
	case s.code != machine.Done || s.verdict != proto.Applied && s.failed >= uint64(len(s.list)):
		return errMalformed
	case s.verdict == proto.Applied:
		return nil
	}

	step := &s.list[s.failed]
	c := step.part.common()
	switch s.verdict {
	case proto.Overtaken:
		return &Conflict{Object: c.base.Name, Key: showKey(step.key)}
	case proto.NoRoom:
		return &noRoom{step.part}
	case proto.Conflicting:
		return step.part.(*submitPart).work.ConflictError()
	case proto.NotHeld:
		return claimLostError(c.base)
	case proto.Destroyed:
		c.base.closeObject(c.obj)
		return c.base.userError("transaction", ledger.ErrGone)
	default:
		return c.base.invalidError("transaction")
	}
}

func showKey(encoded []byte) string {
	const longest = 200
	if len(encoded) == 0 {
		return ""
	}
	return string(codec.Show(encoded, longest))
}

// confirmAlone is confirm in a process that is alone. The local objects stay locked while the ledger, which
// has the counters and tuple spaces, decides on its steps.
func (tx *Tx) confirmAlone(why purpose, read func(*steps)) error {
	var room [4]localPart
	locals := room[:0]
	for _, p := range tx.parts {
		if local := p.common().local; local != nil {
			locals = append(locals, local)
		}
	}
	if len(locals) > 1 {
		slices.SortFunc(locals, func(a, b localPart) int { return cmp.Compare(a.rank(), b.rank()) })
	}

	locked := 0
	defer func() {
		for _, local := range locals[:locked] {
			local.unlock()
		}
	}()
	for ; locked < len(locals); locked++ {
		if err := locals[locked].lock(tx.ctx); err != nil {
			return err
		}
	}

	var full txPart
	for _, p := range tx.parts {
		if local := p.common().local; local != nil {
			if conflict := local.conflict(); conflict != nil {
				return conflict
			}
			if why == commit && !local.fits() {
				full, why = p, confirmAll
			}
		}
	}

	if why == commit {
		for _, p := range tx.parts {
			p.hideChanged()
		}
	}

	var err error
	if read != nil || len(locals) < len(tx.parts) {
		err = tx.transactAlone(tx.ledgerSteps(why, read))
	}
	for _, local := range locals {
		if why == commit && err == nil {
			local.apply()
		} else if why == commit {
			local.unhide()
		}
	}

	if err == nil && full != nil {
		return &noRoom{full}
	}
	return err
}

func (tx *Tx) transactAlone(s *steps) error {
	if len(s.list) == 0 {
		return nil
	}

	op := proto.Op{Verb: proto.VerbTransact, Val: s.encoded}
	obj, _, err := tx.open(op)
	if err != nil {
		return err
	}
	if err := obj.DoAlone(tx.ctx, &op, s); err != nil {
		return tx.userError(err)
	}
	return tx.verdictError(s)
}
