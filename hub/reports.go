package hub

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// Only the writer answers doctor and scrapes, so every hub repeats a report of itself to the others.
// Reports bypass the ledger, since they matter most when a hub cannot use its log.

const (
	hubReportSubject  = ".hubs"
	hubReportInterval = time.Second
	hubReportLifetime = 10 * time.Second
)

// A hubReport is what a hub tells the other hubs of itself.
type hubReport struct {
	Sender   string           `json:"sender"` // the hub's name, or a random text if it has none
	Problems []ledger.Problem `json:"problems,omitempty"`
	Supplies ledger.Supplies  `json:"supplies"`

	received time.Time
}

// peerReports holds the latest report of each other hub. The zero value is empty.
type peerReports struct {
	mu       sync.Mutex // a leaf lock
	bySender map[string]hubReport
}

func (p *peerReports) store(r hubReport) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.bySender == nil {
		p.bySender = make(map[string]hubReport)
	}
	maps.DeleteFunc(p.bySender, func(_ string, old hubReport) bool { return old.expired() })
	r.received = time.Now()
	p.bySender[r.Sender] = r
}

// recent returns the reports that have not expired, sorted by sender.
func (p *peerReports) recent() []hubReport {
	p.mu.Lock()
	defer p.mu.Unlock()

	all := slices.SortedFunc(maps.Values(p.bySender), func(a, b hubReport) int { return cmp.Compare(a.Sender, b.Sender) })
	return slices.DeleteFunc(all, hubReport.expired)
}

func (r hubReport) expired() bool { return time.Since(r.received) > hubReportLifetime }

// reportLoop measures the hub's supplies, and exchanges reports with the other hubs over conn, until ctx ends.
func (h *instance) reportLoop(ctx context.Context, conn *broker.Conn) {
	var measuring sync.WaitGroup
	defer measuring.Wait()
	measuring.Go(func() { h.supplyLoop(ctx) })

	if h.cfg.URLs == "" && len(h.cfg.Peers) == 0 { // no other hub is possible
		return
	}

	subject, sender := h.prefix+hubReportSubject, cmp.Or(h.cfg.Name, rand.Text())
	handleReport := func(data []byte) {
		var r hubReport
		if json.Unmarshal(data, &r) == nil && r.Sender != sender {
			h.problems.others.store(r)
		}
	}
	tick := time.NewTicker(hubReportInterval)
	defer tick.Stop()

	// The first tick comes after the start has checked the permissions of an external NATS.
	for subscribed := false; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if !conn.Up() { // or outdated reports would pile up in its buffer
			continue
		}

		if !subscribed {
			_, err := conn.Subscribe(subject, handleReport) // ends with the connection
			subscribed = err == nil
		}
		supplies := h.ownSupplies()
		report := hubReport{Sender: sender, Problems: h.problems.list(supplies.Hub), Supplies: supplies}
		data, _ := json.Marshal(report) // strings and numbers cannot fail
		_ = conn.Publish(subject, data) // the next tick repeats it
	}
}
