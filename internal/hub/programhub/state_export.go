package programhub

// This file exports a state. The export is a coroutine, which runs in short slices where the state may be read. It writes only
// as much as the gateway asks for, so a slow reader costs the hub nothing but what the frozen heap keeps.

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/hub/statedump"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
)

const (
	// exportSlice is how long the state's other users wait for an export at a time.
	exportSlice = 2 * time.Millisecond

	// An export keeps the former content of what changes meanwhile. That may take this part of Config.ProgramMemory, and
	// in any case so many bytes.
	frozenShare = 4
	leastFrozen = 64 << 20

	// lateAdditions is the second within which a copy commits its additions to statistics, and the time for that commit.
	lateAdditions = 1250 * time.Millisecond
)

type stateExport struct {
	srv      *Server
	name     string
	durable  bool
	snapshot *coordinator.Snapshot
	room     int64

	resume    func() (struct{}, bool)
	stop      func()
	sliceEnds time.Time

	offset  int64  // of pending in the file
	pending []byte // what the gateway is not known to have
	isWhole bool   // the coroutine has ended well
	err     error
}

func (srv *Server) beginExport(ctx context.Context, name string) (mover, error) {
	state, err := srv.findState(ctx, name)
	if err != nil {
		return nil, err
	}

	x := &stateExport{srv: srv, name: name, durable: state.Durable, room: max(srv.cfg.ProgramMemory/frozenShare, leastFrozen)}
	if err := x.awaitAdditions(ctx); err != nil {
		return nil, err
	}
	if err := x.freeze(ctx); err != nil {
		return nil, err
	}

	origin := statedump.Origin{Name: name, At: time.Now()}
	x.resume, x.stop = iter.Pull(func(yield func(struct{}) bool) {
		x.err = statedump.Export(x.snapshot, origin, x, func() error {
			if (len(x.pending) >= status.TransferChunk || time.Now().After(x.sliceEnds)) && !yield(struct{}{}) {
				return errTransferEnded
			}
			return nil
		})
		x.isWhole = x.err == nil
	})
	return x, nil
}

// awaitAdditions lets the copies commit what they have counted so far. A pause of the copies would be exact, but a stuck lock
// or an older copy prevents one, and an operator needs an export most of all then.
func (x *stateExport) awaitAdditions(ctx context.Context) error {
	mayLack := false
	err := x.srv.visitLedger(ctx, x.durable, func(s *fsm.State) {
		m, _, _ := s.StateOfCopies(x.name)
		mayLack = m != nil && m.HasRoots() && m.Coordinator().MayLackAdditions()
	})
	if err != nil || !mayLack {
		return err
	}
	return sleepFor(ctx, lateAdditions)
}

// freeze waits for the end of a large commit.
func (x *stateExport) freeze(ctx context.Context) (refusal error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()

	for {
		err := x.srv.visitLedger(ctx, x.durable, func(s *fsm.State) {
			if m, _, _ := s.StateOfCopies(x.name); m == nil {
				refusal = noSuchState(x.name)
			} else if !m.HasRoots() {
				refusal = status.StateErrorf(status.Conflict, "the state %q has no data yet: no copy with roots has joined it, and no import has completed it", x.name)
			} else {
				x.snapshot = m.Coordinator().Freeze(x.room)
			}
		})
		if x.snapshot != nil || err != nil || refusal != nil {
			return errors.Join(err, refusal)
		}

		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return errors.New("it is in the middle of a large commit to the state")
		}
	}
}

// visitLedger is visitLedgers for one of the two.
func (srv *Server) visitLedger(ctx context.Context, durable bool, visit func(*fsm.State)) error {
	if stored, _ := srv.host.Ledger(); durable {
		return stored.Visit(ctx, visit)
	}

	srv.mu.Lock()
	defer srv.mu.Unlock()
	visit(srv.state)
	return nil
}

// Write takes a line from the coroutine.
func (x *stateExport) Write(line []byte) (int, error) {
	x.pending = append(x.pending, line...)
	return len(line), nil
}

func (x *stateExport) move(ctx context.Context, step status.TransferStep, _ []byte) (answer status.TransferAnswer, data []byte, err error) {
	taken := step.Offset - x.offset
	if taken < 0 || taken > int64(len(x.pending)) {
		return answer, nil, status.StateErrorf(status.BadRequest, "the export is at the byte %d, and not at %d", x.offset, step.Offset)
	}
	if x.offset, x.pending = step.Offset, x.pending[taken:]; len(x.pending) < status.TransferChunk {
		x.pending = append(make([]byte, 0, status.TransferChunk+status.TransferChunk/4), x.pending...)
	}

	for began := time.Now(); len(x.pending) < status.TransferChunk && !x.isWhole && x.err == nil && time.Since(began) < stepTime; {
		if err := x.srv.visitLedger(ctx, x.durable, x.runSlice); err != nil {
			return answer, nil, err
		}
	}
	if fault, ok := errors.AsType[*statedump.Fault](x.err); ok {
		return answer, nil, status.StateErrorf(status.Conflict, "the state cannot be exported: %s", fault.Text)
	}

	data = x.pending[:min(len(x.pending), status.TransferChunk)]
	return status.TransferAnswer{Offset: x.offset + int64(len(data)), IsLast: x.isWhole && len(data) == len(x.pending)}, data, x.err
}

func (x *stateExport) runSlice(s *fsm.State) {
	switch m, _, _ := s.StateOfCopies(x.name); {
	case m == nil || !m.Coordinator().Has(x.snapshot):
		x.err = status.StateErrorf(status.Conflict, "the state was dropped during the export, or the hub has had to reload it")
	case x.snapshot.Heap.HasEnded():
		x.err = status.StateErrorf(status.Conflict, "the copies have changed more than %s of the state during the export, which is all that the hub "+
			"keeps for one; read the export faster, choose a quieter time, or start the hub with a larger --program-memory", bytesize.Format(x.room))
	default:
		x.sliceEnds = time.Now().Add(exportSlice)
		if _, goesOn := x.resume(); !goesOn {
			x.snapshot.Heap.Close()
		}
		if !x.durable { // a durable ledger paces the collections itself
			x.srv.garbage.Check(s.HeapMemory())
		}
	}
}

func (x *stateExport) close() {
	failure := x.err
	x.stop() // the coroutine does not read the heap on its way out

	// If the ledger has closed, the heap is gone with it.
	_ = x.srv.visitLedger(x.srv.ctx, x.durable, func(*fsm.State) { x.snapshot.Heap.Close() })
	x.srv.log.Info("the export of a state has ended", "state", x.name, "bytes", x.offset+int64(len(x.pending)), "whole", x.isWhole, "err", failure)
}
