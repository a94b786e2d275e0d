package runner

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A ProgressSink passes the progress of an attempt on to its sender.
type ProgressSink interface {
	// SendProgress must not block. The calls for one attempt do not overlap.
	SendProgress(p wire.Progress)
}

// A ProgressRoute connects an attempt with its sender.
type ProgressRoute struct {
	Resumed  string        // the last value that an earlier attempt has reported; empty: none
	Sink     ProgressSink  // nil: the sender gets the progress only with the attempt's report
	Interval time.Duration // the least time between two calls of Sink
}

// A ProgressSource is what serves an attempt. It is asked only if the attempt uses progress, so all
// other attempts allocate nothing.
type ProgressSource interface {
	// ProgressRoute is called at most once, and not after Progress.Finish has returned.
	ProgressRoute() ProgressRoute
}

// Progress is the progress of an attempt of a step, a call or a task. It is safe for concurrent use.
//
// The first report goes to the sink at once, later ones when the route's interval has passed, and Finish returns
// the last one for the attempt's report. A separate message could be lost, or be handled after that report.
type Progress struct {
	Source ProgressSource // set before the context is shared; may be nil

	tracker atomic.Pointer[tracker] // nil until the first use; unused if Finish came first
}

// tracker is the state of a Progress that is in use.
type tracker struct {
	// latest needs no lock, because a sink may wait for locks that readers hold.
	latest atomic.Pointer[wire.Progress]

	mu       sync.Mutex
	route    ProgressRoute
	aliveAt  time.Time   // of the latest report; zero: there was none
	unsent   bool        // the sink does not have latest
	finished bool        // the attempt is over
	pause    *time.Timer // until it ends nothing is sent; nil: there is none
}

// unused stands for the tracker of all attempts that have ended without one.
var unused = &tracker{finished: true}

// lock returns the tracker with its mutex held. The first call creates it.
func (p *Progress) lock() *tracker {
	if p.tracker.Load() == nil {
		// Finish waits for the mutex, so the source is not reused while it is asked.
		t := &tracker{}
		t.mu.Lock()
		if p.tracker.CompareAndSwap(nil, t) {
			if p.Source != nil {
				t.route = p.Source.ProgressRoute()
			}
			return t
		}
	}

	t := p.tracker.Load()
	t.mu.Lock()
	return t
}

// SetValue reports the encoded value from which another attempt can go on. To repeat the value from which this
// attempt has gone on is only a sign of life, so a sender can take each value that it gets for an advance.
func (p *Progress) SetValue(value string) {
	t := p.lock()
	defer t.mu.Unlock()

	next := p.Latest()
	if next.Value != "" || value != t.route.Resumed {
		next.Value = value
	}
	t.report(next)
}

// SetCount reports that done of total units of work are completed.
func (p *Progress) SetCount(done, total int64) {
	t := p.lock()
	defer t.mu.Unlock()

	next := p.Latest()
	next.Done, next.Total, next.Counted = done, total, true
	t.report(next)
}

// report records a sign of life, and has the progress sent if it has changed.
func (t *tracker) report(next wire.Progress) {
	if t.finished {
		return
	}

	t.aliveAt = time.Now()
	if latest := t.latest.Load(); latest != nil && *latest == next || next == (wire.Progress{}) {
		return
	}
	changed := next // a copy, so that only a change allocates
	t.latest.Store(&changed)
	t.unsent = true

	if t.pause == nil && t.send() && t.route.Interval > 0 {
		t.pause = time.AfterFunc(t.route.Interval, t.pauseOver)
	}
}

// send passes unsent progress to the sink, and reports whether it has done so.
func (t *tracker) send() bool {
	if !t.unsent || t.finished || t.route.Sink == nil {
		return false
	}

	t.unsent = false
	t.route.Sink.SendProgress(*t.latest.Load())
	return true
}

// pauseOver sends the progress that was made during the pause, if any, and then pauses again.
func (t *tracker) pauseOver() {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.send() {
		t.pause.Reset(t.route.Interval)
	} else {
		t.pause = nil
	}
}

// Latest returns what this attempt has reported last. It never waits.
func (p *Progress) Latest() wire.Progress {
	if t := p.tracker.Load(); t != nil {
		if latest := t.latest.Load(); latest != nil {
			return *latest
		}
	}
	return wire.Progress{}
}

// Value returns the last value that this attempt or an earlier one has reported, or "" if there is none.
func (p *Progress) Value() string {
	t := p.lock()
	defer t.mu.Unlock()

	if value := p.Latest().Value; value != "" {
		return value
	}
	return t.route.Resumed
}

// AliveAt returns the time of the attempt's latest report, or zero if there was none.
func (p *Progress) AliveAt() time.Time {
	t := p.lock()
	defer t.mu.Unlock()
	return t.aliveAt
}

// Flush sends the progress that a pause holds back.
func (p *Progress) Flush() {
	if t := p.tracker.Load(); t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.send()
	}
}

// Redirect sends the latest progress, and all that follows, by the route of another source.
func (p *Progress) Redirect(to ProgressSource) {
	t := p.lock()
	defer t.mu.Unlock()
	if t.finished || to == nil {
		return
	}

	t.route.Sink, t.unsent = to.ProgressRoute().Sink, t.latest.Load() != nil
	t.send()
}

// Finish ends the attempt, and returns what it has reported last. Later reports are ignored.
func (p *Progress) Finish() wire.Progress {
	if p.tracker.CompareAndSwap(nil, unused) || p.tracker.Load() == unused {
		return wire.Progress{}
	}

	t := p.lock()
	defer t.mu.Unlock()
	t.finished, t.route.Sink = true, nil
	if t.pause != nil {
		t.pause.Stop()
	}
	return p.Latest()
}
