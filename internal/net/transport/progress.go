package transport

import (
	"time"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// ProgressInterval is the least time between two messages with the progress of a command. For a step of a durable
// run, each costs an entry in the ledger.
const ProgressInterval = time.Second

// A ProgressReceiver is a Receiver that also gets the values which its command reports while it runs. Any of them
// may be lost. The report of a failure has the last one: see wire.WithProgress.
type ProgressReceiver interface {
	// Progressed must not block.
	Progressed(value string)
}

// ProgressRoute implements runner.ProgressSource.
func (in *Inbound) ProgressRoute() runner.ProgressRoute {
	if in.OneWay {
		return runner.ProgressRoute{}
	}
	return runner.ProgressRoute{Resumed: in.Resumed, Sink: &slotProgress{link: in.box.link, ref: in.ref}, Interval: ProgressInterval}
}

// slotProgress sends the progress of the command in a slot to its source.
type slotProgress struct {
	link *link
	ref  Ref
	sent string
}

// SendProgress implements runner.ProgressSink.
func (s *slotProgress) SendProgress(p wire.Progress) {
	if p.Value == s.sent { // only the count has changed
		return
	}

	l := s.link
	l.mu.Lock()
	if l.endedAt != 0 || l.bytes > maxBuffered { // the peer is gone or does not read
		l.mu.Unlock()
		return
	}

	s.sent = p.Value
	l.appendFrameAndUnlock(64+len(p.Value), func(b []byte) []byte { return wire.AppendProgress(b, s.ref.slot, s.ref.gen, p.Value) })
}

// handleProgress passes the progress of a command to its receiver. No lock may be held.
func (l *link) handleProgress(f *wire.Frame) {
	var to ProgressReceiver
	l.mu.Lock()
	if s := l.findLocked(Ref{f.Slot, f.Gen}); s != nil {
		to, _ = s.receiver.(ProgressReceiver)
	}
	l.mu.Unlock()

	if to != nil {
		to.Progressed(string(f.Input))
	}
}

// Progressed implements ProgressReceiver.
func (w *Waiter) Progressed(value string) { w.progress.Store(&value) }

// withProgress adds the last value that has arrived to a report that the command's node has not sent.
func (w *Waiter) withProgress(r wire.Report) wire.Report {
	if value := w.progress.Load(); value != nil && r.Outcome == wire.Unknown {
		return wire.WithProgress(r, wire.Progress{Value: *value})
	}
	return r
}
