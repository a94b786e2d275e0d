package relay

// This file gathers what the reports of a copy say: see status.CopyReport.

import (
	"bytes"
	"cmp"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// recentReports is the number of reports over which the time of confirmations is averaged.
	recentReports = 10

	// frozenAfter is how long a copy must owe a sign of life before the reports say so.
	frozenAfter = 1500 * time.Millisecond
)

// A copyWatch follows the streams of a copy, and what its launcher says. It is safe for concurrent use.
type copyWatch struct {
	mu       sync.Mutex
	name     string
	pid      int
	stopping bool
	end      *status.CopyEnd

	diagnosis   []byte // nil unless it has locks
	diagnosedAt time.Time

	// The hub answers each Sync, in their order. Mostly one is under way, so only the oldest is timed.
	unconfirmed int
	awaitedAt   time.Time
	confirmed   confirmations
	earlier     [recentReports]confirmations // at the latest reports, the oldest first

	heard   uint64
	heardAt time.Time
}

type confirmations struct {
	count uint64
	took  time.Duration
}

// CopyStarted names the process of a copy for operators.
func (p *Process) CopyStarted(name string, pid int) {
	p.watch.mu.Lock()
	p.watch.name, p.watch.pid = name, pid
	p.watch.mu.Unlock()
	p.reporter.sendReport()
}

// CopyStops notes that a signal has asked a copy to end.
func (p *Process) CopyStops() {
	p.watch.mu.Lock()
	defer p.watch.mu.Unlock()
	p.watch.stopping = true
}

// CopyEnded precedes Lost. signal is empty if the copy has exited by itself. The end is orderly if the copy has ended well,
// or if it was asked to end and has not failed badly.
func (p *Process) CopyEnded(code int, signal, cause string, endedWell, failedBadly bool) {
	w := &p.watch
	w.mu.Lock()
	defer w.mu.Unlock()

	w.end = &status.CopyEnd{How: status.Signalled, Signal: signal, Cause: cause, Orderly: cause == "" && (endedWell || w.stopping && !failedBadly)}
	if signal == "" {
		w.end.How, w.end.ExitCode = status.Exited, &code
	}
}

// noteDiagnosis takes the Body of a lease that the copy has sent back.
func (w *copyWatch) noteDiagnosis(body []byte) {
	r := protocol.Reader{Rest: body}
	d := r.Diagnosis()

	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopping = w.stopping || d.Drains
	if w.diagnosis, w.diagnosedAt = nil, time.Now(); len(d.Locks) > 0 {
		w.diagnosis = bytes.Clone(body)
	}
}

// noteSync follows a Sync of the copy, and noteConfirmation the hub's answer.
func (w *copyWatch) noteSync() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unconfirmed++; w.unconfirmed == 1 {
		w.awaitedAt = time.Now()
	}
}

func (w *copyWatch) noteConfirmation() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unconfirmed > 0 {
		now := time.Now()
		w.confirmed = confirmations{w.confirmed.count + 1, w.confirmed.took + now.Sub(w.awaitedAt)}
		w.unconfirmed, w.awaitedAt = w.unconfirmed-1, now
	}
}

// addCopy makes a report that of a copy, and reports whether it is the last. That follows the end of the process, which
// may be a while after the hub has dismissed the copy.
func (r *reporter) addCopy(report *status.Report) (isLast bool) {
	p, cfg := r.process, r.config
	c := &status.CopyReport{Version: cfg.Version, OneActive: cfg.OneActive, IsCheck: cfg.NeedsState}
	report.Copy = c

	// A relay that waits for credit has not read the copy's latest Sync.
	c.Unconfirmed = p.client.Load().Unconfirmed()
	heard, now := p.Heard(), time.Now()

	w := &p.watch
	w.mu.Lock()
	defer w.mu.Unlock()

	report.Name, c.PID, c.Drains = cmp.Or(w.name, report.Name), w.pid, w.stopping
	if c.Diagnosis = w.diagnosis; c.Diagnosis != nil {
		c.DiagnosisAge = now.Sub(w.diagnosedAt)
	}

	if heard != w.heard || w.heardAt.IsZero() {
		w.heard, w.heardAt = heard, now
	} else if silence := now.Sub(w.heardAt); silence >= frozenAfter {
		c.Silent = silence
	}

	c.Confirms, c.ConfirmTotal = w.confirmed.count, w.confirmed.took
	if then := w.earlier[0]; c.Confirms > then.count {
		c.Confirm = (c.ConfirmTotal - then.took) / time.Duration(c.Confirms-then.count)
	}
	copy(w.earlier[:], w.earlier[1:])
	w.earlier[recentReports-1] = w.confirmed
	if w.unconfirmed > 0 {
		c.Unconfirmed = max(c.Unconfirmed, now.Sub(w.awaitedAt))
	}

	if w.end != nil {
		c.End = new(*w.end) // Trim changes it
	} else if r.closes.Load() {
		c.End = &status.CopyEnd{How: status.Lost, Cause: "its launcher has given it up"}
	}
	return c.End != nil
}
