package gateway

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/shared"
)

// The audit is a ring in a shared map, so that all gateways have the same one, and it is stored,
// replicated and backed up like all else. A shared counter numbers its records.
const (
	auditMap, auditCounter = "distgear:audit", "distgear:audit-count"

	auditSize = 100_000 // records
	auditText = 500     // bytes of one text in a record

	// auditTimeout outlasts a change of the ledger's writer. After it the request goes on, and only
	// the log has the record: operators must be able to act when the ledger cannot be written.
	auditTimeout = 3 * time.Second
)

type auditRecord struct {
	Number  int64     `json:"number"`
	At      time.Time `json:"at"`
	Who     string    `json:"who"`
	Claimed string    `json:"claimed,omitempty"`
	From    string    `json:"from"`
	Method  string    `json:"method"`
	Path    string    `json:"path"`
	Run     string    `json:"run,omitempty"`
	Subject string    `json:"subject,omitempty"` // it may have users' keys, so the log does not get it
	Reason  string    `json:"reason,omitempty"`
	Status  int       `json:"status"`

	ring auditRing `json:"-"` // the record's map says which ring it is in
}

// An auditRing is what follows the names of a ring's map and counter.
type auditRing string

const ringOfChanges, ringOfReads auditRing = "", "-reads"

func newAuditRecord(r *http.Request) *auditRecord {
	return &auditRecord{
		At: time.Now().UTC(), Who: visitOf(r).Name, Claimed: auditable(r.Header.Get("Distgear-By")), From: r.RemoteAddr,
		Method: r.Method, Path: auditable(r.URL.EscapedPath()),
	}
}

// beginAudit records a request before it can have an effect. The ring takes only operators, so
// that no other client can push their records out.
func (h *handler) beginAudit(r *http.Request) *auditRecord {
	rec := newAuditRecord(r)
	if visitOf(r).May(rights.Operate) {
		h.keepAudit(r, rec)
	}
	return rec
}

// finishAudit completes a record with the response, and logs it.
func (h *handler) finishAudit(w http.ResponseWriter, r *http.Request, rec *auditRecord) {
	v := visitOf(r)
	rec.Reason, rec.Status, rec.Run = auditable(v.reason), v.status, auditable(w.Header().Get("Distgear-Run"))
	rec.Subject = auditable(v.subject)
	h.cfg.Logger.InfoContext(r.Context(), "gateway: audit", "who", rec.Who, "claimed", rec.Claimed, "from", rec.From,
		"method", rec.Method, "path", rec.Path, "run", rec.Run, "reason", rec.Reason, "status", rec.Status)

	// The response must not wait for the ledger: its deadline runs, and the gateway may be stopping.
	if rec.Number != 0 {
		if v.status != 0 {
			_ = http.NewResponseController(w).Flush()
		}
		h.keepAudit(r, rec)
	}
}

func (h *handler) keepAudit(r *http.Request, rec *auditRecord) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), auditTimeout)
	defer cancel()

	if err := h.backend.keepAudit(ctx, rec); err != nil {
		h.cfg.Logger.WarnContext(ctx, "gateway: the ledger has not stored an audit record", "who", rec.Who, "path", rec.Path, "error", err)
	}
}

func auditable(text string) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), auditText)], "\uFFFD"))
}

// listAudit serves GET /v1/audit.
func (h *handler) listAudit(w http.ResponseWriter, r *http.Request) {
	q, p := parseQuery(r, "limit", "before", "of")
	limit, before := 0, int64(math.MaxInt64)
	if p == nil {
		limit, p = limitParam(q)
	}
	if q.Has("before") {
		if before, _ = strconv.ParseInt(q.Get("before"), 10, 64); before < 1 {
			p = badRequest("before is not the number of a record")
		}
	}
	ring, isKnown := map[string]auditRing{"": ringOfChanges, "changes": ringOfChanges, "reads": ringOfReads}[q.Get("of")]
	if !isKnown {
		p = badRequest("of is neither changes nor reads")
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	ctx, cancel := context.WithTimeout(r.Context(), 4*auditTimeout)
	defer cancel()
	records, err := h.backend.readAudit(ctx, ring, before, limit)
	if err != nil {
		h.writeProblem(w, r, refusal(http.StatusServiceUnavailable, "unavailable", "the audit cannot be read: "+err.Error()))
		return
	}
	h.writeJSON(w, r, http.StatusOK, map[string]any{"records": records})
}

func (b nodeBackend) keepAudit(ctx context.Context, r *auditRecord) (err error) {
	if r.Number == 0 {
		if r.Number, err = shared.NewCounter(b.node, auditCounter+string(r.ring)).Add(ctx, 1); err != nil {
			return err
		}
	}
	return shared.NewMap[int64, auditRecord](b.node, auditMap+string(r.ring)).Store(ctx, r.Number%auditSize, *r)
}

func (b nodeBackend) readAudit(ctx context.Context, of auditRing, before int64, limit int) ([]auditRecord, error) {
	ring, records := shared.NewMap[int64, auditRecord](b.node, auditMap+string(of)), []auditRecord{}
	last, err := shared.NewCounter(b.node, auditCounter+string(of)).Load(ctx)

	for number := min(last, before-1); number > max(0, last-auditSize) && len(records) < limit && err == nil; number-- {
		var r auditRecord
		if r, _, err = ring.Load(ctx, number%auditSize); r.Number == number {
			records = append(records, r)
		}
	}
	return records, err
}
