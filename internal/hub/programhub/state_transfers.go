package programhub

// This file keeps the exports and imports that are under way. They belong to one term of this hub: a hub that takes over
// knows none of them, and so their next step fails.

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/status"
)

const (
	maxTransfers = 4

	// stepTime is how long a step waits or works before it answers. Its sender gives up after some seconds.
	stepTime = time.Second
)

// errTransferEnded is why the context of a transfer ends.
var errTransferEnded = errors.New("the transfer was cancelled")

// A mover is an export or an import. Its methods are called one at a time.
type mover interface {
	// move takes a step with the verb status.MoveData.
	move(ctx context.Context, step status.TransferStep, data []byte) (status.TransferAnswer, []byte, error)

	// close follows the end of the context that the mover was made with.
	close()
}

// A transfer has a goroutine, which closes it when it is called off, has had no step for a while, or the term ends.
type transfer struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	idle   *time.Timer
	closed chan struct{}

	mu    sync.Mutex // held during a step
	mover mover      // nil if it has not begun, or is closed
}

// Transfers are the exports and imports of one term.
type Transfers struct {
	srv *Server
	ctx context.Context
	wg  *sync.WaitGroup

	mu   sync.Mutex
	byID map[string]*transfer
}

// NewTransfers returns the transfers of a term that ends with ctx. They start their goroutines in wg.
func (srv *Server) NewTransfers(ctx context.Context, wg *sync.WaitGroup) *Transfers {
	return &Transfers{srv: srv, ctx: ctx, wg: wg}
}

// AnswerStep answers a ledger.KindTransfer.
func (all *Transfers) AnswerStep(encoded []byte) []byte {
	step, data, err := status.DecodeTransfer[status.TransferStep](encoded)

	var answer status.TransferAnswer
	if err == nil {
		answer, data, err = all.takeTransferStep(step, data)
	}
	if err == nil {
		return status.EncodeTransfer(answer, data)
	}

	if !errors.As(err, &answer.Error) {
		answer.Error = status.StateErrorf(status.Unavailable, "the hub cannot continue: %v", err)
	}
	return status.EncodeTransfer(answer, nil)
}

func (all *Transfers) takeTransferStep(step status.TransferStep, data []byte) (answer status.TransferAnswer, _ []byte, err error) {
	t, err := all.findTransfer(step)
	if err != nil {
		return answer, nil, err
	}
	t.idle.Reset(status.TransferPatience)

	switch step.Verb {
	case status.KeepTransfer:
		return answer, nil, nil
	case status.EndTransfer:
		t.cancel(errTransferEnded)
		<-t.closed // so the name is free when the gateway answers
		return answer, nil, nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.ctx.Err() != nil:
		err = context.Cause(t.ctx)
	case step.Verb == status.MoveData && t.mover != nil:
		return t.mover.move(t.ctx, step, data)
	case t.mover != nil: // the beginning is repeated
	case step.Verb == status.BeginExport:
		t.mover, err = all.srv.beginExport(t.ctx, step.Name)
	case step.Verb == status.BeginImport:
		t.mover, err = all.srv.beginImport(t.ctx, step.Name, step.IsEdited)
	default:
		err = status.StateErrorf(status.BadRequest, "a transfer cannot begin with the step %.50q", step.Verb)
	}
	return answer, nil, err
}

// findTransfer makes the transfer of a step that begins one.
func (all *Transfers) findTransfer(step status.TransferStep) (*transfer, error) {
	all.mu.Lock()
	defer all.mu.Unlock()

	switch t := all.byID[step.ID]; {
	case t != nil:
		return t, nil
	case step.Verb != status.BeginExport && step.Verb != status.BeginImport:
		return nil, status.StateErrorf(status.Gone, "the hub has restarted, or another has taken over")
	case len(all.byID) >= maxTransfers:
		return nil, status.StateErrorf(status.Unavailable, "the hub runs %d exports and imports already", maxTransfers)
	}

	t := &transfer{closed: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancelCause(all.ctx)
	t.idle = time.AfterFunc(status.TransferPatience, func() { t.cancel(errTransferEnded) })
	if all.byID == nil {
		all.byID = map[string]*transfer{}
	}
	all.byID[step.ID] = t

	all.wg.Go(func() {
		<-t.ctx.Done()
		t.close()

		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.byID, step.ID)
		close(t.closed)
	})
	return t, nil
}

func (t *transfer) close() {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.idle.Stop()
	if t.mover != nil {
		t.mover.close()
		t.mover = nil
	}
}
