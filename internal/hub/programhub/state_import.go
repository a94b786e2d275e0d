package programhub

// This file imports a state. A goroutine reads the file as the gateway brings it, and sends the frames through a session of
// its own, as the relay of a copy would. So they pass the log and the heap's check, within a copy's window.
//
// Whatever ends that session before the last commit also removes the state: see import.go of package program.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/statedump"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	maxStateName = 255 // bytes, as for a copy

	// importTTLs is the lease of an import, as a multiple of that of a node. The remains of an import whose hub was killed
	// last that long.
	importTTLs = 3

	// checkRoomEvery is the number of bytes after which an import looks whether the hub has room for more.
	checkRoomEvery = 2 << 20

	// importWindow is the number of bytes that an import has under way. The requests of all other users wait behind them in
	// the ledger, so it is little more than the step in which credit returns.
	importWindow = program.CreditStep + 2*program.MaxChunk
)

// A stateImport is the side of an import that takes the gateway's steps.
type stateImport struct {
	chunks   chan []byte // closed behind the last
	received int64
	hasAll   bool

	done     chan struct{} // closed when the goroutine has set the following, and has ended its session
	imported *status.ImportedState
	err      error
}

func (srv *Server) beginImport(ctx context.Context, name string, isEdited bool) (mover, error) {
	w := &importWriter{srv: srv, ctx: ctx, name: name, isEdited: isEdited, credit: importWindow, changed: make(chan struct{}, 1)}
	if err := w.locate(); err != nil {
		return nil, err
	}

	x := &stateImport{chunks: make(chan []byte, 1), done: make(chan struct{})} // one chunk travels while another is read
	go func() {
		defer close(x.done)
		x.imported, x.err = w.run(&chunkReader{ctx: ctx, chunks: x.chunks})
		srv.log.Info("the import of a state has ended", "state", name, "complete", x.err == nil)
	}()
	return x, nil
}

func (x *stateImport) move(_ context.Context, step status.TransferStep, data []byte) (answer status.TransferAnswer, _ []byte, err error) {
	if step.Offset > x.received {
		return answer, nil, status.StateErrorf(status.BadRequest, "the import is at the byte %d, and not at %d", x.received, step.Offset)
	}
	timeout := time.NewTimer(stepTime)
	defer timeout.Stop()

	if step.Offset == x.received && len(data) > 0 && !x.hasAll {
		select {
		case x.chunks <- data:
			x.received += int64(len(data))
		case <-x.done:
		case <-timeout.C:
		}
	}
	if step.IsLast && x.received == step.Offset+int64(len(data)) {
		if !x.hasAll {
			x.hasAll = true
			close(x.chunks)
		}
		select {
		case <-x.done:
		case <-timeout.C:
		}
	}

	select {
	case <-x.done:
		return status.TransferAnswer{Offset: x.received, Imported: x.imported}, nil, x.err
	default:
		return status.TransferAnswer{Offset: x.received}, nil, nil
	}
}

func (x *stateImport) close() { <-x.done }

// A chunkReader reads the file of an import.
type chunkReader struct {
	ctx    context.Context
	chunks <-chan []byte
	rest   []byte
}

func (r *chunkReader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 {
		select {
		case r.rest = <-r.chunks:
		case <-r.ctx.Done():
			return 0, context.Cause(r.ctx)
		}
	}
	if len(r.rest) == 0 {
		return 0, io.EOF
	}

	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// An importWriter is the session of an import. It implements statedump.Destination for the import's goroutine, and ledger.Sink.
type importWriter struct {
	srv      *Server
	ctx      context.Context
	name     string
	durable  bool
	isEdited bool

	client       *ledger.Client // nil before Begin
	object       *ledger.Object
	session      machine.Session
	unchecked    int // bytes since the last look at the hub's room
	isConcluding bool

	changed chan struct{} // one signal may wait for await

	mu       sync.Mutex
	process  uint32
	credit   int
	inbox    []byte // the beginning of the hub's next frame
	consumed int    // bytes that the hub has yet to be told of
	isSynced bool
	failure  error
}

// locate decides where the state is to be kept, as the start of a copy does, and refuses a name that is in use.
func (w *importWriter) locate() error {
	srv := w.srv
	if w.name == "" || len(w.name) > maxStateName {
		return status.StateErrorf(status.BadRequest, "the name of a state has 1 to %d bytes", maxStateName)
	}
	ctx, cancel := context.WithTimeout(w.ctx, QueryTimeout)
	defer cancel()

	var refusal error
	if err := srv.visitLedgers(ctx, func(s *fsm.State, _ bool) { refusal = cmp.Or(refusal, refuseName(s, w.name)) }); err != nil || refusal != nil {
		return cmp.Or(err, refusal)
	}

	stored, _ := srv.host.Ledger()
	if reason := srv.refuseUnstoredState(stored); reason != "" {
		return status.StateErrorf(status.Conflict, "%s", reason)
	}
	w.durable = isDurable(stored)
	return nil
}

// refuseName returns why an import must not use a name, or nil.
func refuseName(s *fsm.State, name string) error {
	switch m, _, _ := s.StateOfCopies(name); {
	case m != nil && m.IsImporting():
		return status.StateErrorf(status.Conflict, "another import is making the state %q; if that one was interrupted, the name is free in a few seconds", name)
	case m != nil:
		return status.StateErrorf(status.Conflict, "the hub has a state named %q, and an import replaces none; import under another name and start the "+
			"copies with that, or stop them, export the present state to keep it, and remove it with `distgear state drop`", name)
	case s.HasProgram(name):
		return status.StateErrorf(status.Conflict, "a program runs under the name %q; wait for its end, or choose another name", name)
	}
	return nil
}

func (w *importWriter) run(file io.Reader) (*status.ImportedState, error) {
	defer w.closeSession()

	summary, err := statedump.Import(file, w)
	if err == nil {
		err = w.sync()
	}

	fault, isFault := errors.AsType[*statedump.Fault](err)
	_, isExplained := errors.AsType[*status.StateError](err)
	switch {
	case isFault:
		return nil, status.StateErrorf(status.WrongFile, "%s", fault.Text)
	case err != nil && w.isConcluding:
		return nil, status.StateErrorf(status.OutcomeUnknown, "the ledger has not confirmed the end of the import; `distgear state list` shows "+
			"in a few seconds whether the state exists, and then it is whole: %v", err)
	case isExplained:
		return nil, err
	case err != nil:
		return nil, status.StateErrorf(status.Unavailable, "the import was interrupted, and has stored nothing: %v", err)
	}

	return &status.ImportedState{
		Name: w.name, Durable: w.durable, Objects: summary.Objects,
		From: summary.Name, At: summary.At, Lines: summary.Lines, ExportedLines: summary.ExportedLines, Unchecked: summary.IsUnchecked,
	}, nil
}

// Begin implements statedump.Destination.
func (w *importWriter) Begin(lastCopy uint32) (process uint32, err error) {
	srv, prefix := w.srv, w.srv.memoryPrefix
	if w.durable {
		prefix = srv.prefix
	}
	w.client = ledger.New(ledger.Config{Conn: srv.host.Conn(), Prefix: prefix, Name: "distgear state import", TTL: importTTLs * srv.cfg.TTL, Logger: srv.log})
	w.object = w.client.Object(proto.KindProgram, proto.ProgramPrefix+w.name, 0, w)

	// As a drop, the beginning is refused while the disk is full.
	if w.session, err = w.object.OpenFor(w.ctx, proto.Op{Verb: proto.VerbProgramDrop}); errors.Is(err, ledger.ErrOverloaded) {
		return 0, errDiskFullForImport
	} else if err != nil {
		return 0, err
	}

	if _, err = w.object.Start(w.session, nil, proto.Op{Verb: proto.VerbProgramAttach, A: uint64(program.Importer), B: uint64(lastCopy)}); err != nil {
		return 0, err
	}
	err = w.await(func() bool { process = w.process; return process != 0 })
	return process, err
}

var errDiskFullForImport = errors.New("the hub's disk is full, or cannot be written")

// Send implements statedump.Destination.
func (w *importWriter) Send(frame []byte) error {
	for len(frame) > 0 {
		part, consumed := frame[:min(len(frame), program.MaxChunk)], 0
		err := w.await(func() bool {
			if w.credit < len(part) {
				return false
			}
			w.credit, consumed, w.consumed = w.credit-len(part), w.consumed, 0
			return true
		})

		if err == nil && consumed > 0 {
			_, err = w.object.Start(w.session, nil, proto.Op{Verb: proto.VerbProgramConsumed, A: uint64(consumed)})
		}
		if err == nil {
			_, err = w.object.Start(w.session, nil, proto.Op{Verb: proto.VerbProgramWrite, Val: part})
		}
		if w.unchecked += len(part); err == nil && w.unchecked >= checkRoomEvery {
			w.unchecked, err = 0, w.checkRoom()
		}
		if err != nil {
			return err
		}
		frame = frame[len(part):]
	}
	return nil
}

// checkRoom gives up where a copy would wait. That frees the room again, which the hub's other users need.
func (w *importWriter) checkRoom() error {
	stored, _ := w.srv.host.Ledger()
	if !w.durable {
		return nil
	}

	var load durableLoad
	if err := stored.Visit(w.ctx, func(s *fsm.State) { load = measureLoad(stored, s, w.name) }); err != nil {
		return err
	}

	if reason := w.srv.lackOfRoom(load); reason != "" {
		return fmt.Errorf("the hub has no space for this state: %s", reason)
	}
	return nil
}

// Conclude implements statedump.Destination. The last commit must not follow one that the hub has refused, or the refusal
// would leave open whether the state exists.
func (w *importWriter) Conclude(file statedump.Summary) error {
	// A line that a filter has lost by mistake looks like one that was removed on purpose.
	if file.Lines != file.ExportedLines && !w.isEdited {
		return status.StateErrorf(status.WrongFile, "the file has %d lines, and the export wrote %d; if you have removed or added lines on purpose, "+
			"import it with --edited", file.Lines, file.ExportedLines)
	}

	err := w.sync()
	w.isConcluding = err == nil
	return err
}

// sync returns when the log has all frames, and they have taken effect.
func (w *importWriter) sync() error {
	if err := w.Send((&protocol.Message{Kind: protocol.Sync}).Append(nil)); err != nil {
		return err
	}
	return w.await(func() (isSynced bool) {
		isSynced, w.isSynced = w.isSynced, false
		return isSynced
	})
}

// await calls isMet with mu held until that reports true, or the session has failed.
func (w *importWriter) await(isMet func() bool) error {
	for {
		w.mu.Lock()
		failure, consumed := w.failure, 0
		met := failure == nil && isMet()
		if !met {
			consumed, w.consumed = w.consumed, 0
		}
		w.mu.Unlock()

		switch {
		case met || failure != nil:
			return failure
		case w.client.DiskFull():
			return errDiskFullForImport
		case consumed > 0: // the hub sends the catalogue back, which may fill the window
			_, _ = w.object.Start(w.session, nil, proto.Op{Verb: proto.VerbProgramConsumed, A: uint64(consumed)}) // Lost tells of a failure
		}

		select {
		case <-w.changed:
		case <-time.After(stepTime):
		case <-w.ctx.Done():
			return context.Cause(w.ctx)
		}
	}
}

// closeSession waits a moment for the ledger, so that the state has no importer, or is gone, when the command ends.
func (w *importWriter) closeSession() {
	if w.client == nil {
		return
	}
	defer w.client.Close()

	if w.session != 0 && w.client.LeaseValid(w.session) {
		ctx, cancel := context.WithTimeout(w.srv.ctx, stepTime)
		defer cancel()
		_, _ = w.object.Do(ctx, proto.Op{Verb: proto.VerbClose}, false) // Close and the lease end the session too
	}
}

// Event implements ledger.Sink.
func (w *importWriter) Event(o *proto.Output) {
	w.update(func() {
		switch o.Code {
		case program.Admitted:
			w.process = uint32(o.Num)
		case program.Credit:
			w.credit += int(o.Num)
		case program.Stream:
			w.receive(o.Val)
		case program.Rejected:
			w.failure = status.StateErrorf(status.Conflict, "a copy, a program or another import has just taken the name %q", w.name)
		case program.Paused:
			w.failure = cmp.Or(w.failure, fmt.Errorf("the hub has no space for this state: %s", o.Val))
		case program.Ended:
			w.failure = status.StateErrorf(status.WrongFile, "the hub has refused the content of the file: %s", o.Val)
		default:
		}
	})
}

// receive looks for the answer to a Sync. It is called with mu held.
func (w *importWriter) receive(data []byte) {
	w.inbox, w.consumed = append(w.inbox, data...), w.consumed+len(data)
	for len(w.inbox) > protocol.HeaderSize && protocol.FrameSize(w.inbox) <= int64(len(w.inbox)) {
		w.isSynced = w.isSynced || protocol.Kind(w.inbox[protocol.HeaderSize]) == protocol.Sync
		w.inbox = w.inbox[protocol.FrameSize(w.inbox):]
	}
}

// Lost implements ledger.Sink.
func (w *importWriter) Lost() {
	w.update(func() { w.failure = cmp.Or(w.failure, errors.New("the ledger did not respond in time")) })
}

func (w *importWriter) update(change func()) {
	w.mu.Lock()
	change()
	w.mu.Unlock()

	select {
	case w.changed <- struct{}{}:
	default:
	}
}
