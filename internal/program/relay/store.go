package relay

import (
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/store"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	firstRetry, lastRetry = time.Second, 4 * time.Second
	reportEvery           = time.Second
)

// storeClient connects home to the store of its run; docs/adr/program-store.md has the design.
//
// The writes of a durable run are operations of the session. All other requests bypass it, and are
// repeated until the hub answers or the process is out of its run. The store.Server starts one
// write at a time.
type storeClient struct {
	process *Process
	config  *Config

	lastID  atomic.Uint64
	writes  atomic.Uint64 // that the hub has answered
	waiting sync.Map      // ID → chan []byte
	usage   atomic.Pointer[protocol.Usage]
}

// forwardHome is forwardToHub for home, whose stream also has the frames Store and Report.
func (c *storeClient) forwardHome() {
	p := c.process
	config := store.Config{Backend: c.answer, Send: c.sendToHome, Report: c.recordReport}
	c.usage.Store(&protocol.Usage{})
	p.goroutines.Go(c.reportLoop)

	server := store.NewServer(p.conn, config)
	p.forwardToHub(server)
	server.Wait()
}

func (c *storeClient) sendToHome(frames []byte) {
	p := c.process
	p.writing.Lock()
	defer p.writing.Unlock()

	select {
	case <-p.done: // home is to report why the run has ended, and not that its store is gone
	default:
		_, _ = p.conn.Write(frames)
	}
}

// answer is a store.Backend.
func (c *storeClient) answer(request []byte) []byte {
	switch {
	case !pages.IsWrite(request):
		return c.ask(request, c.writes.Load())
	case c.config.Durable:
		return c.writeToLedger(request[1:])
	default:
		defer c.writes.Add(1)
		return c.ask(request, c.writes.Load()+1)
	}
}

func (c *storeClient) ask(request []byte, writes uint64) []byte {
	p, id := c.process, c.lastID.Add(1)
	answers := make(chan []byte, 1) // the first answer counts
	c.waiting.Store(id, answers)
	data := pages.Envelope{ID: id, Program: c.config.Name, Session: uint64(p.session), Writes: writes, Body: request}.Encode()

	for patience := firstRetry; ; patience = min(2*patience, lastRetry) {
		wait := patience
		if p.hub.Publish(ledger.ProgramStoreSubject(p.place.Prefix), data) != nil {
			wait = queryEvery
		}
		select {
		case answer := <-answers:
			return answer
		case <-p.done:
			return pages.Failure(ErrClosed.Error())
		case <-time.After(wait):
		}
	}
}

func (c *storeClient) handleAnswer(data []byte) {
	if e, ok := pages.ParseEnvelope(data); ok {
		if answers, ok := c.waiting.LoadAndDelete(e.ID); ok {
			answers.(chan []byte) <- e.Body
		}
	}
}

func (c *storeClient) writeToLedger(changes []byte) []byte {
	p := c.process
	for len(changes) > 0 {
		applied := make(progress, 1) // the ledger's client must not block
		if _, err := p.object.Start(p.session, applied, proto.Op{Verb: proto.VerbProgramStore, A: c.writes.Load() + 1, Val: changes}); err != nil {
			return pages.Failure(err.Error())
		}

		select {
		case n, ok := <-applied:
			if !ok {
				return pages.Failure("the hub has refused to store pages")
			}
			c.writes.Add(1)
			changes = changes[n:]
		case <-p.done:
			return pages.Failure(ErrClosed.Error())
		}
	}
	return []byte{protocol.StoreDone}
}

// progress is a ledger.Receiver for the Num of an answer. A refusal closes it.
type progress chan uint64

// Output implements ledger.Receiver.
func (r progress) Output(o *proto.Output) bool {
	if o.Code == machine.OK {
		r <- o.Num
	}
	close(r)
	return true
}

// Lost implements ledger.Receiver. The writer learns of the loss through Process.done.
func (progress) Lost() {}

func (c *storeClient) recordReport(report []byte) {
	usage, activity, ok := protocol.ParseReport(report)
	if !ok {
		return
	}

	c.usage.Store(&usage)
	c.process.activity.Store(&activity)
}

// reportLoop repeats the last usage to all hubs, so that one that starts or takes over knows it too.
func (c *storeClient) reportLoop() {
	ticker := time.NewTicker(reportEvery)
	defer ticker.Stop()

	// Home's reports do not come in step with the ticks, so the rate is that of several.
	var faults [5]uint64
	for tick := 0; ; tick++ {
		u, before := c.usage.Load(), faults[tick%len(faults)]
		if bypass := c.process.bypass; bypass != nil {
			usage, _ := bypass.LastReport()
			u = &usage
		}
		window := time.Duration(min(max(tick, 1), len(faults))) * reportEvery
		report, _ := json.Marshal(proto.ProgramReport{Name: c.config.Name, Usage: proto.ProgramUsage{ // strings and finite numbers
			Objects: u.Objects, Bytes: u.Bytes, PagedMaps: u.PagedMaps, Resident: u.Resident, Evicted: u.Evicted,
			Faults: u.Faults, FaultsPerSecond: float64(u.Faults-min(before, u.Faults)) / window.Seconds(),
			Collections: u.Collections, LastCollection: time.Duration(u.LastCollection), LastFreed: u.LastFreed,
		}})
		faults[tick%len(faults)] = u.Faults
		_ = c.process.hub.Publish(ledger.ProgramReportSubject("dg."+c.config.Cluster), report)

		select {
		case <-ticker.C:
		case <-c.process.done:
			return
		}
	}
}
