package hub

import (
	"bytes"
	"context"
	"time"

	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

// While the disk of a single hub is full, its log stores nothing. The hub notifies the sessions
// (proto.Frame.Full) and drops their entries. Their nodes refuse new changes at once, and resend
// the entries when there is room.
//
// Reads then bypass the log (proto.EntryRead). The server's own state cannot answer them: it has
// changes that the disk refused and that may never be stored. So the hub loads a second state from
// its log at the first read, and drops it when reads stop. Meanwhile it needs about twice the
// memory. Before answering it catches up with the log, so an answer reflects every change that was
// confirmed before the read. A state that is partly on disk cannot be loaded twice; it remembers
// what its latest rounds have replaced instead (fsm.State.ReadBefore).
//
// With several hubs none of this happens: the others go on when one disk is full.

const (
	maxReads  = 4096             // reads that may wait for their answer
	keepState = 10 * time.Second // how long the second state is kept after the last read
)

// diskStatus records whether the disk of a single hub is full, or cannot be written.
type diskStatus struct {
	full    bool
	healthy int // consecutive checks at which the log was not stalled
}

// healthyChecks is how many times in a row checkDisk must find the log healthy before the disk
// counts as having room. The store of a full disk is reopened every few seconds, and the log then
// looks healthy until its next record is late.
const healthyChecks = 10

// checkDisk updates the disk's status, and notifies the sessions when it has become full. They
// learn from the log that there is room again. It is called with mu held.
func (srv *ledgerServer) checkDisk() {
	disk := &srv.disk
	switch {
	case srv.multiHub || srv.sessions == nil:
	case srv.ledger.Full(), srv.ledger.Stalled() && srv.storeFailed():
		disk.healthy = 0
		if !disk.full {
			disk.full = true
			srv.log.Error("the disk is full, or cannot be written: changes are refused until there is free space")
			srv.notifyFull()
		}
	case srv.ledger.Stalled():
		disk.healthy = 0
	case disk.full:
		if disk.healthy++; disk.healthy == healthyChecks {
			disk.full = false
			srv.log.Info("the disk has free space again: changes are accepted")
		}
	}
}

// notifyFull notifies the open sessions that the disk is full. It skips sessions that are still
// opening: a node would mistake the frame for the answer to its EntryOpen.
func (srv *ledgerServer) notifyFull() {
	frame := proto.AppendFrame(nil, &proto.Frame{Type: proto.FrameOutputs, First: 1, Full: true})
	for id, p := range srv.sessions {
		if p.open {
			srv.sendFrame(id, frame)
		}
	}
}

// queueRead hands an EntryRead to answerReads. It runs on the connection's goroutine. If the disk
// has room, the read is dropped as not worth a second state: the node learns from the log that
// there is room, and reads as usual.
func (srv *ledgerServer) queueRead(entry []byte) {
	srv.mu.Lock()
	full := srv.disk.full
	srv.mu.Unlock()
	if !full {
		return
	}

	select {
	case srv.reads <- bytes.Clone(entry):
	default: // the node asks again
	}
}

// follower is a state that only follows the log.
type follower struct{ *fsm.State }

// Cut implements replica.State.
func (follower) Cut() replica.Release { return nil }

// Lead implements replica.State.
func (follower) Lead(uint64, int64) {}

// answerReads answers the queued reads until the server is closed.
func (srv *ledgerServer) answerReads() {
	ctx, cancel := context.WithCancel(context.Background())
	srv.wg.Go(func() { <-srv.quit; cancel() })

	var state *fsm.State    // exactly what the log holds; nil while not loaded
	var log *replica.Reader // updates state
	unused := time.NewTimer(keepState)
	defer unused.Stop()
	for {
		var entry []byte
		select {
		case entry = <-srv.reads:
		case <-unused.C:
			state, log = nil, nil
			continue
		case <-srv.quit:
			return
		}

		asked := [][]byte{entry}
		for len(srv.reads) > 0 {
			asked = append(asked, <-srv.reads)
		}

		if srv.usesFile.Load() && srv.answerFromOwnState(ctx, asked) {
			state, log = nil, nil
			continue
		}
		if state == nil {
			state = fsm.New(fsm.Config{})
			log = srv.ledger.Reader(follower{state})
		}
		if err := log.CatchUp(ctx); err != nil {
			state, log = nil, nil
			if ctx.Err() == nil {
				srv.log.Error("the disk is full, and what the log holds cannot be read", "err", err)
			}
			continue
		}

		for _, entry := range asked {
			srv.answerRead(state.Read, entry)
		}
		unused.Reset(keepState)
	}
}

// answerFromOwnState answers reads as of the last stored round. It reports false if the server's
// state does not remember that round.
func (srv *ledgerServer) answerFromOwnState(ctx context.Context, asked [][]byte) (done bool) {
	err := srv.ledger.Do(ctx, func() {
		ahead := srv.ledger.Unstored()
		if done = srv.state.Remembers(ahead); !done {
			return
		}
		for _, entry := range asked {
			srv.answerRead(func(open, op proto.Op) []byte { return srv.state.ReadBefore(ahead, open, op) }, entry)
		}
	})
	return done || err != nil // the server is closing
}

// answerRead answers an EntryRead. If read has no outputs, the node asks until there is room.
func (srv *ledgerServer) answerRead(read func(open, op proto.Op) []byte, entry []byte) {
	e, err := proto.ParseEntry(entry)
	var open, op proto.Op
	if err != nil || !e.Next(&open) || !e.Next(&op) {
		return
	}

	frame := proto.AppendFrame(nil, &proto.Frame{Type: proto.FrameAnswer, Stamp: e.Stamp, First: 1})
	outputs := read(open, op)
	for op.Verb == proto.VerbMapRange && op.B > 1 && len(frame)+len(outputs) > srv.conn.MaxPayload() { // a page may have fewer entries
		op.B /= 2
		outputs = read(open, op)
	}
	if outputs != nil {
		srv.sendFrame(e.Session, append(frame, outputs...))
	}
}
