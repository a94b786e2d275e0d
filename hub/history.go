package hub

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A hub cannot tell a restore from a restart: a copy of a directory looks like the directory. So it
// treats every term alike. Numbers continue above the clock (fsm/history.go), and each session must
// show that it knows no more than the log does.

// clockJump is by how much the wall clock must leap ahead for the hub to suspect that its machine was
// resumed from a snapshot.
const clockJump = 10 * time.Second

// maxOutlived is how many nodes the hub names that have outlived a restore.
const maxOutlived = 16

// beginHistory decides the level and the beginning of the term that starts now. It runs
// on the state goroutine.
func (srv *ledgerServer) beginHistory(base int64) (level proto.Level, began int64) {
	level = max(srv.state.Level(), proto.MinLevel)
	if !srv.multiHub {
		level = max(level, srv.levels.own)
	}
	return level, max(time.Now().UnixMilli(), srv.state.TermBegan()+1, base+1)
}

// firstEntries implements replica.Config.FirstEntries.
func (srv *ledgerServer) firstEntries() [][]byte {
	return append([][]byte{srv.termEntry, clockEntry()}, srv.state.ParkEntries()...)
}

// hasOutlivedHistory reports whether a session knows of entries that this hub's log does not have. The
// hub ignores such a session until it expires, so that its node has time to stop using what it holds.
// It is called with mu held.
//
// Only the first entry of a term needs the check: until then, no answer of this term can have raised
// what the session knows to be stored.
func (srv *ledgerServer) hasOutlivedHistory(e *proto.Entry, p *liveness) bool {
	if !p.checked && e.Type != proto.EntryOpen {
		if p.checked = true; e.Stored() > p.stamp && p.aheadSince.IsZero() {
			p.aheadSince = time.Now()
			srv.submit(noopEntry()) // for the proof that judgeHistory waits for
		}
	}

	if p.aheadSince.IsZero() {
		p.stamp = max(p.stamp, e.Stamp)
		return false
	}
	if p.outlived { // the notice may have been lost
		srv.sendOver(e.Session)
	}
	srv.judgeHistory(e.Session, p)
	return true
}

// judgeHistory tells a session that is ahead of the log that it is over, once a restore is the only
// explanation. It is called with mu held.
//
// A hub that has stood still may have been deposed without knowing it, and then every healthy session
// is ahead of it. The log refuses the rounds of such a hub. So one hub of several passes the verdict
// only when the log has stored a round that was cut after the session's entry had arrived.
func (srv *ledgerServer) judgeHistory(id machine.Session, p *liveness) {
	if p.outlived || p.aheadSince.IsZero() || srv.multiHub && !srv.lastProof().After(p.aheadSince) {
		return
	}

	p.outlived = true
	srv.log.Warn("a node knows changes that this ledger does not have: the hub was restored while it ran. Its session ends", "node", p.node)
	if len(srv.outlived) < maxOutlived && !slices.Contains(srv.outlived, p.node) {
		srv.outlived = append(srv.outlived, p.node)
	}
	srv.sendOver(id)
}

func (srv *ledgerServer) sendOver(id machine.Session) {
	srv.sendFrame(id, proto.AppendFrame(nil, &proto.Frame{Type: proto.FrameOver}))
}

// lastProof returns the latest moment at which this hub is known to have been the writer. It is kept
// only among several hubs.
func (srv *ledgerServer) lastProof() time.Time {
	return srv.started.Add(time.Duration(srv.provedAt.Load()))
}

// checkClockJump does what a new term does, if the wall clock has leapt ahead since the last call. A
// machine that is resumed from a snapshot goes on in its old term. It is called with mu held.
func (srv *ledgerServer) checkClockJump(last, now time.Time) {
	if srv.sessions == nil || now.Round(0).Sub(last.Round(0)) < clockJump {
		return
	}

	srv.submit(proto.AppendCluster(nil, 0, now.UnixMilli()))
	for _, p := range srv.sessions {
		p.checked = false
	}
}
