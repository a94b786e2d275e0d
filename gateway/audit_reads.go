package gateway

// This file audits who reads values. Reads have a ring of their own, so that they never push a change out.

import (
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// readPeriod is the time within which a gateway records a client's reads of one path once. A console asks each second.
	readPeriod = 10 * time.Minute

	// maxReadPaths is the number of paths of one route that a client gets records for within a period. A client that
	// walks through all runs would otherwise push the records of the others out.
	maxReadPaths = 100
)

// A read is what a record says, apart from its time.
type read struct{ who, claimed, host, path string }

// recentReads has the reads that were recorded in the present period. The zero value is ready to use.
type recentReads struct {
	mu     sync.Mutex
	began  time.Time
	seen   map[read]bool
	counts map[read]int // by who, with the route as the path
}

// add reports whether a read is new in this period. It returns the path for its record in the ledger: the read's own,
// the route for the first read beyond maxReadPaths, and "" for later ones.
func (rr *recentReads) add(now time.Time, one read, route string) (path string, isNew bool) {
	rr.mu.Lock()
	defer rr.mu.Unlock()

	if rr.seen == nil || now.Sub(rr.began) >= readPeriod {
		rr.began, rr.seen, rr.counts = now, map[read]bool{}, map[read]int{}
	}
	if rr.seen[one] {
		return "", false
	}

	ofRoute := read{who: one.who, path: route}
	switch rr.counts[ofRoute]++; {
	case rr.counts[ofRoute] <= maxReadPaths:
		rr.seen[one] = true
		return one.path, true
	case rr.counts[ofRoute] == maxReadPaths+1:
		return route, true
	}
	return "", true
}

// auditRead records a request before it gets values. The record lacks the query, which may have keys and values.
func (h *handler) auditRead(r *http.Request) {
	v := visitOf(r)
	if v.route.audit != auditedAsRead || v.view != nil || v.route.isRoutine && v.table == nil {
		return
	}

	rec := newAuditRecord(r)
	host, _, _ := net.SplitHostPort(rec.From)
	path, isNew := h.recentReads.add(time.Now(), read{rec.Who, rec.Claimed, host, rec.Path}, v.route.path)
	if !isNew {
		return
	}

	h.cfg.Logger.InfoContext(r.Context(), "gateway: audit of reads", "who", rec.Who, "claimed", rec.Claimed, "from", rec.From, "path", rec.Path)
	if path != "" {
		rec.Path, rec.ring = path, ringOfReads
		h.keepAudit(r, rec)
	}
}
