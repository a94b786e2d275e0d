// Package txwork is a raise or a task that is noted in a transaction, and reaches the ledger when
// that commits. The root and package executor make a Work; transactions of shared objects and outboxes
// are the Sinks that take it.
//
//	w, err := txwork.New(executor, op) // the operation with its whole input
//	err = sink.Add(ctx, w)
//	…
//	op, err := w.Prepare(ctx, node, age)   // the operation as the ledger gets it
//
// A Work keeps the ledger's own operation, so it has every option that the operation has.
//
// # Files
//
//	txwork.go   Work and Sink
//	node.go     what a node keeps for them: its Host, and the executors of a process that is alone
//	trouble.go  what an outbox tells doctor
package txwork

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

const (
	// maxInline is the size in bytes of the largest input that the ledger keeps itself, as for any run or task.
	maxInline = 64 << 10

	// maxOptionBytes limits an operation without its input, so that it fits into one entry with a batch of others.
	// It leaves room for the largest signal.
	maxOptionBytes = 288 << 10
)

// ErrFull is executor.ErrFull. It is here because transactions return it too.
var ErrFull = errors.New("executor: full: wait, submit less at a time, or raise Capacity")

var errMalformed = fmt.Errorf("%w: the submission is malformed", fault.ErrInvalid)

// A Sink is a transaction that takes work.
type Sink interface {
	Node() *nodeapi.Node
	Add(ctx context.Context, w *Work) error
}

// Work is one run or task. It does not change after New.
type Work struct {
	Executor string // proto.RunsExecutor for a run
	Op       proto.Op
	Spec     taskqueue.Spec // parsed from Op
	Input    []byte         // points into Op

	HasSignal bool // the work is a raise that signals its run if that exists

	head []byte // what precedes the spec in Op.Val
}

// New returns the work of an operation that submits one run or task, with its input as it is. It returns
// fault.ErrInvalid if no ledger would take the operation.
func New(executor string, op proto.Op) (*Work, error) {
	w := &Work{Executor: executor, Op: op}
	specs := op.Val
	if op.A&proto.SubmitRaising != 0 {
		raising, rest, ok := runlog.CutRaising(op.Val)
		if !ok {
			return nil, errMalformed
		}
		specs, w.head, w.HasSignal = rest, op.Val[:len(op.Val)-len(rest)], raising.Signal != ""
	}

	count := 0
	err := taskqueue.ParseSpecs(specs, func(s *taskqueue.Spec, input []byte) { w.Spec, w.Input, count = *s, input, count+1 })
	if err != nil || count != 1 || op.Verb != proto.VerbTaskSubmit {
		return nil, errMalformed
	}
	if !w.IsRun() {
		w.Spec.Sums, _ = taskqueue.CutSums(op.Key)
	}
	if err := w.Spec.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", fault.ErrInvalid, w, err)
	}
	if size := len(op.Key) + len(op.Val) - len(w.Input); size > maxOptionBytes {
		return nil, fmt.Errorf("%w: the options of %s have %d bytes encoded, and %d are allowed in a transaction", fault.ErrInvalid, w, size, maxOptionBytes)
	}
	return w, nil
}

// Parse returns the work whose Encode has returned b. The work points into b.
func Parse(executor string, b []byte) (*Work, error) {
	var op proto.Op
	if e := proto.EntryWithOps(b); !e.Next(&op) || !e.Empty() {
		return nil, errMalformed
	}
	return New(executor, op)
}

// Encode returns the operation as the ledger's log has it, which every later release reads.
func (w *Work) Encode() []byte {
	return proto.AppendOp(make([]byte, 0, proto.OpSizeBound(&w.Op)), &w.Op)
}

// IsRun reports whether the work is the run of a durable event.
func (w *Work) IsRun() bool { return w.Executor == proto.RunsExecutor }

// String names the work in messages.
func (w *Work) String() string {
	if w.IsRun() {
		return fmt.Sprintf("run %s of %.200s", w.Spec.ID, w.Spec.Kind)
	}
	return fmt.Sprintf("task %s of %.200s", w.Spec.ID, w.Spec.Kind)
}

// ConflictError returns the error for work whose ID belongs to other work.
func (w *Work) ConflictError() error {
	if w.IsRun() {
		return fault.Conflict(w.Spec.ID)
	}
	return fault.TaskConflict(w.Spec.ID)
}

// SpecAfter returns the spec of work that was noted age ago. Its delay and its deadline count from then.
func (w *Work) SpecAfter(age time.Duration) taskqueue.Spec {
	s, passed := w.Spec, max(age.Milliseconds(), 0)
	s.NotBefore = max(s.NotBefore-passed, 0)

	switch {
	case s.Deadline > passed:
		s.Deadline -= passed
	case s.Deadline > 0:
		// A spec cannot name a time in the past. A task that is not ready before its deadline never runs either.
		s.Deadline, s.NotBefore = 1, time.Minute.Milliseconds()
	}
	return s
}

// Prepare returns the operation to send for work that was noted age ago. It stores a large input at the hub.
func (w *Work) Prepare(ctx context.Context, node *nodeapi.Node, age time.Duration) (proto.Op, error) {
	op, spec, input := w.Op, w.SpecAfter(age), w.Input

	if store := node.Ledger.ValueStore(); store != nil && len(input) > maxInline {
		if err := node.Ledger.CheckUpload(ctx, w.Executor, spec.ID, len(input)); err != nil {
			return op, fmt.Errorf("%s: %w", w, err)
		}

		// A plain raise gives the same input the same name, so that the ledger recognizes a repeated one.
		sum := sha256.Sum256(input)
		ref := wire.Ref{Name: wire.TaskObject(w.Executor, spec.ID, hex.EncodeToString(sum[:16])), Size: uint64(len(input))}
		if err := store.Put(ctx, ref.Name, input); err != nil {
			return op, fmt.Errorf("%w: storing %d bytes of %s: %w", fault.ErrNoNode, len(input), w, err)
		}
		input = wire.AppendRef(nil, ref)
	} else if spec == w.Spec {
		return op, nil
	}

	op.Val = taskqueue.AppendSpec(slices.Clone(w.head), &spec, nil, input)
	return op, nil
}

// AppendSteps appends the two steps of a ledger's transaction that apply op to an executor. Only the second is
// answered. They name the executor, because a session that opened it would be asked to keep its schedules.
func AppendSteps(steps []byte, executor string, op proto.Op) []byte {
	op.Handle, op.Req = 0, 1
	steps = proto.AppendOp(steps, &proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindExecutor), Key: []byte(executor)})
	return proto.AppendOp(steps, &op)
}
