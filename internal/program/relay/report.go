package relay

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// secondReport is when the first report is repeated. A hub drops that of a member if it comes
// before home's.
const secondReport = 100 * time.Millisecond

// A reporter tells all hubs about a process, for operators, and ends the run if an operator stops it.
// Its messages bypass the session, so they cost the ledger nothing, and may be lost.
type reporter struct {
	process  *Process
	config   *Config
	admitted time.Time

	stopText atomic.Pointer[string] // nil unless a hub has ordered a stop
	closes   atomic.Bool            // Close has been called

	mu       sync.Mutex // held while a report is made and sent, which keeps them in order
	sentLast bool
}

// startReports begins the reports of a process that has been admitted.
func (p *Process) startReports(cfg *Config) error {
	if cfg.Visits {
		return nil
	}

	if cfg.Host == "" {
		cfg.Host, _ = os.Hostname() // without it the process has only its number
	}
	r := &reporter{process: p, config: cfg, admitted: time.Now()}
	if p.isCopy { // no operator stops a copy, and CopyStarted sends its first report
		p.reporter = r
		p.goroutines.Go(r.repeatReports)
		return nil
	}

	if _, err := p.hub.Subscribe(ledger.ProgramAnswerSubject("dg."+cfg.Cluster, uint64(p.session)), r.handleStop); err != nil {
		return err
	}

	p.reporter = r
	r.sendReport()
	p.goroutines.Go(r.repeatReports)
	return nil
}

func (r *reporter) repeatReports() {
	wait := secondReport
	if r.process.isCopy {
		wait = reportEvery
	}

	for ; ; wait = reportEvery {
		select {
		case <-time.After(wait):
			r.sendReport()
		case <-r.process.done:
			r.sendReport()
			return
		}
	}
}

// sendReport sends the present state, unless an earlier report has said that the process is gone.
func (r *reporter) sendReport() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sentLast {
		return
	}

	p, cfg := r.process, r.config
	report := status.Report{
		Program: cfg.Name, Build: cfg.Build, Durable: cfg.Durable,
		Session: uint64(p.session), Number: p.number, Name: cmp.Or(cfg.ProcessName, cfg.Host), Host: cfg.Host,
		Age: time.Since(r.admitted), Sent: p.sent.Load(), Received: p.received.Load(),
	}
	if cfg.Load != nil {
		report.CPU, report.Memory = cfg.Load()
	}
	if p.number == protocol.Home {
		report.Awaited, report.Waiting = cfg.Awaited, p.Arrivals() < cfg.Awaited
		addActivity(&report, p.activity.Load())
	}
	if p.isCopy {
		r.sentLast = r.addCopy(&report)
	} else {
		r.addState(&report)
		r.sentLast = report.State != status.Alive
	}

	var members []status.Report
	if p.bypass != nil {
		members = describeBypass(p.bypass, &report)
	}
	r.publish(&report)
	for i := range members {
		r.publish(&members[i])
	}
}

func (r *reporter) publish(report *status.Report) {
	p, cfg := r.process, r.config
	report.Trim()
	data, _ := json.Marshal(report)                                         // strings and finite numbers
	_ = p.hub.Publish(ledger.ProgramStatusSubject("dg."+cfg.Cluster), data) // the hub notices a silence
}

func (r *reporter) addState(report *status.Report) {
	p := r.process
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case !p.finished:
		report.State = status.Alive
	case p.err == nil:
		stop := r.stopText.Load()
		report.State, report.ExitCode, report.Stopped = status.Ended, p.code, stop != nil && *stop == p.text
		report.Cause, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimSpace(p.text), "distgear: "), "\n\n") // not the stacks
	case p.left.Load():
		report.State = status.Left
	default:
		report.State = status.Lost
	}
}

// Progress returns that part of the last report, if the process is home. The caller must not change it.
func (p *Process) Progress() protocol.Progress {
	if activity := p.activity.Load(); activity != nil {
		return activity.Progress
	}
	return protocol.Progress{}
}

func addActivity(report *status.Report, activity *protocol.Activity) {
	if activity == nil {
		return
	}
	milliseconds := func(nanoseconds uint64) float64 { return float64(nanoseconds/1e3) / 1e3 }
	report.Pools, _ = status.DescribeProgress(activity.Progress) // the hub has the load of each process

	for _, s := range activity.Statements {
		statement := status.Statement{Name: s.Name, Place: s.Place, Why: s.Why, Goroutines: s.Goroutines}
		for _, share := range s.Ran {
			statement.Ran = append(statement.Ran, status.Share{Process: share.Process, Goroutines: share.Goroutines, Work: milliseconds(share.Work)})
		}
		report.Statements = append(report.Statements, statement)
	}

	for _, l := range activity.Locks {
		lock := status.Lock{Name: l.Name, Kind: "lock", Moves: l.Moves, Waited: milliseconds(l.Waited)}
		if l.Channel {
			lock.Kind = "channel"
		}
		report.Locks = append(report.Locks, lock)
	}
}

// handleStop ends the run if data is a hub's order to stop. The hub does not end the run itself,
// because only a session of the run can do that in the ledgers of all releases.
func (r *reporter) handleStop(data []byte) {
	order, ok := pages.ParseEnvelope(data)
	if !ok || order.ID != proto.ProgramStopID || order.Session != uint64(r.process.session) {
		return // an answer of the store, or to a query
	}

	text := "distgear: " + string(order.Body) + "\n"
	if r.stopText.CompareAndSwap(nil, &text) {
		r.process.send(proto.Op{Verb: proto.VerbProgramEnd, A: protocol.ExitFatal, Val: []byte(text)})
	}
}

// labelResult asks the hub for the name and host of a process that the run's last text calls only by its
// number. Home need not ask: its own process prints the text, and knows all members.
func (r *reporter) labelResult() {
	p := r.process
	if p.number == protocol.Home || p.isCopy {
		return
	}

	_, text := p.Result()
	text = protocol.AddLabel(text, func(number uint32) string {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		answer, _ := askHub(ctx, p.hub, r.config, number) // without an answer the number has to do
		return protocol.Label(answer.ProcessName, answer.ProcessHost)
	})
	p.update(func() { p.text = text })
}
