package hub

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

// The replica survives a panic (replica/panic.go), and the state sets its culprit aside (fsm/quarantine.go). This file
// connects the two, and reports panics and differences to operators.

const (
	maxPanicValue = 512     // bytes
	maxPanicStack = 3 << 10 // bytes

	// showRepairedFor is how long a hub reports a panic or a difference from which it has recovered.
	showRepairedFor = 24 * time.Hour

	// A digest that panics does so at all hubs at once. So each such panic doubles the pause before the next check.
	firstPauseOfChecks = time.Minute
	maxPauseOfChecks   = 6 * time.Hour

	publishFaultsEvery = time.Second
)

// faults is what a hub knows of its own panics and differences.
type faults struct {
	mu            sync.Mutex // a leaf lock
	panicked      notice     // the latest panic that no quarantine describes
	unfit         notice
	whyUnfit      error
	pauseOfChecks time.Duration
	checksResume  time.Time
}

// A notice is a problem, and when it arose. The zero value is none.
type notice struct {
	ledger.Problem
	at time.Time
}

// current returns the problem, unless there is none or it was repaired long ago.
func (n *notice) current() []ledger.Problem {
	if n.at.IsZero() || n.Warning && time.Since(n.at) > showRepairedFor {
		return nil
	}
	return []ledger.Problem{n.Problem}
}

// mayCheck reports whether checks are not paused.
func (f *faults) mayCheck() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().After(f.checksResume)
}

func (f *faults) pauseChecks() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pauseOfChecks = min(max(2*f.pauseOfChecks, firstPauseOfChecks), maxPauseOfChecks)
	f.checksResume = time.Now().Add(f.pauseOfChecks)
}

// handlePanic implements replica.Config.Panicked.
func (srv *ledgerServer) handlePanic(p *replica.PanicError, inRound bool) (entry []byte) {
	report := proto.Panic{Hub: srv.levels.name, At: time.Now().UnixMilli(), Value: shorten(p.Value, maxPanicValue), Stack: shortenStack(p.Stack)}
	if srv.state.IsChecking() || srv.state.IsSnapshotting() {
		srv.faults.pauseChecks()
	}

	if inRound && srv.state.Level() >= proto.MinLevel {
		report.Culprit, report.Description = srv.state.Culprit()
		srv.log.Error("the panic is reported to all hubs, which quarantine its cause if it recurs: see `distgear quarantine`", "cause", report.Description)
		return proto.AppendPanic(nil, &report)
	}

	problem := ledger.Problem{Text: "the ledger has panicked", Remedy: "report the bug, with the stack trace", Detail: report.Value + "\n" + report.Stack, Warning: true}
	switch {
	case p.Damage:
		problem.Text, problem.Remedy = "it has found its state file damaged, and has built a new one from the log", "check the disk"
	case p.Record != 0:
		problem.Text = p.Error()
	}

	srv.faults.mu.Lock()
	defer srv.faults.mu.Unlock()
	srv.faults.panicked = notice{problem, time.Now()}
	return nil
}

func shorten(text string, most int) string {
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}

// shortenStack returns the innermost calls of a stack trace, without those that have recovered from the panic.
func shortenStack(stack string) string {
	if at := strings.LastIndex(stack, "\npanic("); at >= 0 {
		stack = stack[at+1:]
	}
	return shorten(stack, maxPanicStack)
}

// handleUnfit implements replica.Config.Unfit.
func (srv *ledgerServer) handleUnfit(why error) {
	f := &srv.faults
	f.mu.Lock()
	defer f.mu.Unlock()

	if why != nil {
		f.whyUnfit = why
		f.unfit = notice{at: time.Now(), Problem: ledger.Problem{
			Text:   "it cannot take over, because " + why.Error(),
			Remedy: "it reloads automatically from a new snapshot of the writer; if there is no writer, start the hub that was the writer last",
		}}
		return
	}

	f.unfit = notice{at: time.Now(), Problem: ledger.Problem{
		Text:    "it has reloaded from a snapshot of the writer, because " + f.whyUnfit.Error(),
		Remedy:  "if this recurs at one hub, test the memory of its machine; if at several, report a bug",
		Warning: true,
	}}
}

// faultsLoop publishes this hub's panics and differences and, at the writer, the quarantines. It ends the hub if the
// ledger cannot recover from a panic.
func (h *instance) faultsLoop(srv *ledgerServer) {
	tick := time.NewTicker(publishFaultsEvery)
	defer tick.Stop()

	for {
		srv.faults.mu.Lock()
		panicked, unfit := srv.faults.panicked.current(), srv.faults.unfit.current()
		srv.faults.mu.Unlock()
		h.problems.set("panic", panicked...)
		h.problems.set("divergence", unfit...)
		h.publishQuarantines(srv)

		select {
		case <-tick.C:
		case <-srv.ledger.Done():
			if _, panicked := errors.AsType[*replica.PanicError](srv.ledger.Err()); panicked {
				h.end(fmt.Errorf("hub: %w", srv.ledger.Err()))
			}
			return
		case <-h.ctx.Done():
			return
		}
	}
}
