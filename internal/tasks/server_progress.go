package tasks

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/transport"
	"github.com/distgear/distgear/internal/transport/wire"
)

// progressInterval is the least time between two progress messages of an attempt.
const progressInterval = 200 * time.Millisecond

// progressState throttles the progress of an attempt. The first progress is sent at once, later
// progress when progressInterval has passed, and the final progress also with the report.
type progressState struct {
	mu          sync.Mutex
	done, total int64
	known       bool        // the action has reported progress
	unsent      bool        // done and total were not sent
	reported    bool        // the attempt is over
	pause       *time.Timer // until it ends nothing is sent; nil: there is none
}

// HandleProgress implements Reporter.
func (x *inboundAttempt) HandleProgress(_ *Attempt, done, total int64) {
	p := &x.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reported {
		return
	}

	p.done, p.total, p.known, p.unsent = max(done, 0), max(total, 0), true, true
	if p.pause == nil {
		x.sendProgressLocked()
		p.pause = time.AfterFunc(progressInterval, x.pauseOver)
	}
}

// pauseOver sends the progress that was made during the pause, if any, and then pauses again.
func (x *inboundAttempt) pauseOver() {
	p := &x.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reported || !p.unsent {
		p.pause = nil
		return
	}

	x.sendProgressLocked()
	p.pause.Reset(progressInterval)
}

func (x *inboundAttempt) sendProgressLocked() {
	p := &x.progress
	p.unsent = false
	b := AppendLease(nil, x.Lease())
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(p.done)), uint64(p.total))
	sendOneWay(x.server.node, transport.ID(x.Origin()), KindProgress+x.server.name, b)
}

// endProgress returns the report of the attempt with its last progress. Nothing is sent any more.
func (x *inboundAttempt) endProgress(rep wire.Report) wire.Report {
	p := &x.progress
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reported = true
	if p.pause != nil {
		p.pause.Stop()
	}
	if !p.known {
		return rep
	}
	return withProgress(rep, p.done, p.total)
}
