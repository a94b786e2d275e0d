package hub

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

const (
	askEvery       = 25 * time.Millisecond // while a hub waits for admission
	answerTime     = 2 * time.Second       // after which a hub that is connected counts as one that will not answer
	reportEvery    = time.Second           // of a hub whose directory has problems
	reportLifetime = 5 * time.Second
	waitWarnEvery  = 10 * time.Second
)

// directoryReport is the message in which three hubs tell each other of their directories.
type directoryReport struct {
	hubdir.Description
	Problems []ledger.DirectoryProblem `json:"problems,omitempty"`

	Ask     bool         `json:"ask,omitempty"`     // the others answer with their reports
	Compare *recordRange `json:"compare,omitempty"` // with Ask: and with their checksums of these records
	Sum     *rangeSum    `json:"sum,omitempty"`     // that answer

	// Of a hub whose store is open and intact: see broker.Server.Positions.
	Positions map[string]broker.RaftPosition `json:"positions,omitempty"`
	Settled   bool                           `json:"settled,omitempty"`
	Refill    uint64                         `json:"refill,omitempty"` // the question of a damaged hub, which its answer repeats

	received time.Time
}

// peerDirectories exchanges reports with the other two hubs. Its methods are safe for concurrent use.
type peerDirectories struct {
	hub     *instance
	server  *broker.Server // the scout, or the hub's own
	conn    *broker.Conn
	subject string
	asks    chan directoryReport // a hub repeats a question that is dropped

	mu        sync.Mutex
	reports   map[string]directoryReport // the latest of each other hub
	sums      map[string]rangeSum        // the same
	witnesses map[string]directoryReport // the latest answer of each other hub to this one's Refill
	refill    uint64                     // that question; 0: none
}

// listenToPeers begins to collect the reports of the other hubs. The caller runs answerLoop.
func (h *instance) listenToPeers(server *broker.Server, conn *broker.Conn) (*peerDirectories, error) {
	p := &peerDirectories{
		hub: h, server: server, conn: conn, subject: h.prefix + ".directories",
		asks: make(chan directoryReport, 8), reports: map[string]directoryReport{}, sums: map[string]rangeSum{},
	}
	_, err := conn.Subscribe(p.subject, p.handleReport) // ends with the connection
	return p, err
}

func (p *peerDirectories) handleReport(data []byte) {
	var r directoryReport
	if json.Unmarshal(data, &r) != nil || r.Hub == "" || r.Hub == p.hub.cfg.Name {
		return
	}
	r.received = time.Now()

	p.mu.Lock()
	p.reports[r.Hub] = r
	if r.Refill != 0 && r.Refill == p.refill && !r.Ask {
		p.witnesses[r.Hub] = r
	}
	if r.Sum != nil && r.Sum.For == p.hub.cfg.Name {
		p.sums[r.Hub] = *r.Sum
	}
	p.mu.Unlock()

	if r.Ask {
		select {
		case p.asks <- r:
		default:
		}
	}
}

// answerLoop answers the questions of other hubs until ctx ends, and repeats this hub's problems:
// doctor asks only the writer.
func (p *peerDirectories) answerLoop(ctx context.Context) {
	t := time.NewTicker(reportEvery)
	defer t.Stop()

	for {
		select {
		case ask := <-p.asks:
			answer := directoryReport{Sum: p.checksum(ask.Hub, ask.Compare), Refill: ask.Refill}
			if ask.Refill != 0 && p.hub.damage.current() == nil {
				answer.Positions, answer.Settled = p.server.Positions()
			}
			p.send(answer)
		case <-t.C:
			if len(p.ownProblems()) > 0 {
				p.send(directoryReport{})
			}
		case <-ctx.Done():
			return
		}
	}
}

// send completes a report and sends it.
func (p *peerDirectories) send(r directoryReport) {
	r.Description, r.Problems = p.hub.dir.Describe(), p.ownProblems()
	data, _ := json.Marshal(r)          // strings and numbers cannot fail
	_ = p.conn.Publish(p.subject, data) // questions and problems are repeated
}

// recent returns the reports that are not out of date, in the order of the hubs' names.
func (p *peerDirectories) recent() (all []directoryReport) {
	p.mu.Lock()
	defer p.mu.Unlock()

	maps.DeleteFunc(p.reports, func(_ string, r directoryReport) bool { return time.Since(r.received) > reportLifetime })
	for _, name := range slices.Sorted(maps.Keys(p.reports)) {
		all = append(all, p.reports[name])
	}
	return all
}

func (p *peerDirectories) ownProblems() []ledger.DirectoryProblem {
	problems := p.hub.dir.Problems()
	if err := p.hub.damage.current(); err != nil {
		problems = append(problems, ledger.DirectoryProblem{Hub: p.hub.cfg.Name, What: "is damaged: " + err.Error(), Do: refillAdvice})
	}
	return problems
}

// directoryProblems returns what is wrong with the directories of all hubs.
func (h *instance) directoryProblems() []ledger.DirectoryProblem {
	switch {
	case h.dir == nil:
		return nil
	case h.peers == nil:
		return h.dir.Problems()
	}

	problems := h.peers.ownProblems()
	for _, r := range h.peers.recent() {
		problems = append(problems, r.Problems...)
	}
	return problems
}

// awaitAdmission asks the other hubs about their directories, until this hub's own may join them or
// is refused. The hub could not serve without one of them anyway. It sets damaged files aside.
func (h *instance) awaitAdmission(ctx context.Context, sc broker.ServerConfig) error {
	if sc.Listen == "" {
		return nil // the server refuses that
	}
	scout, err := broker.StartScout(sc)
	if err != nil {
		return err
	}
	defer scout.Close()

	conn, err := broker.Dial(ctx, broker.ConnConfig{Server: scout, Name: "distgear scout", Logger: h.cfg.Logger})
	if err != nil {
		return err
	}
	defer conn.Close()

	p, err := h.listenToPeers(scout, conn)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var answering sync.WaitGroup
	defer answering.Wait()
	defer cancel()
	answering.Go(func() { p.answerLoop(ctx) })

	damage := h.dir.Damage()
	if damage != nil {
		h.reportDamage(damage)
	}
	if h.dir.NeedsPeers() {
		if err := p.askUntilJudged(ctx); err != nil {
			return err
		}
	}
	if damage == nil {
		return nil
	}
	if err := p.awaitWitnesses(ctx); err != nil {
		return fmt.Errorf("directory %s: it is damaged: %w: %w", h.cfg.Dir, damage, err)
	}

	// The answers read what SetAside changes.
	cancel()
	answering.Wait()
	return h.setAside()
}

// watchPeers exchanges reports with the other hubs until the hub ends.
func (h *instance) watchPeers() (err error) {
	if h.peers, err = h.listenToPeers(h.server, h.conn); err == nil {
		h.wg.Go(func() { h.peers.answerLoop(h.ctx) })
	}
	return err
}

func (p *peerDirectories) askUntilJudged(ctx context.Context) error {
	t := time.NewTicker(askEvery)
	defer t.Stop()

	// Questions are counted, not timed: a process that has stood still has not read the answers.
	neighbours, asked, warned := 0, 0, time.Now()
	for {
		if n := p.server.Neighbours(); n != neighbours {
			neighbours, asked = n, 0
		}
		var others []hubdir.Description
		for _, r := range p.recent() {
			others = append(others, r.Description)
		}

		admitted, err := p.hub.dir.Judge(others, max(neighbours-len(others), 0), asked > int(answerTime/askEvery))
		if admitted || err != nil {
			return err
		}
		if time.Since(warned) > waitWarnEvery {
			warned = time.Now()
			p.hub.log.Warn(waitReason(others), "dir", p.hub.cfg.Dir)
		}
		if neighbours > 0 {
			p.send(directoryReport{Ask: true})
			asked++
		}

		select {
		case <-t.C:
		case <-ctx.Done():
			return fmt.Errorf("%w (%s)", context.Cause(ctx), waitReason(others))
		}
	}
}

// waitReason says why a hub has not been admitted yet.
func waitReason(others []hubdir.Description) string {
	if len(others) == 0 {
		return "this hub waits for another one: start the other hubs, most of them must run"
	}
	return fmt.Sprintf("this hub waits for the third one: the directory of %s may belong to another cluster of the same name, or this one does", others[0].Hub)
}
