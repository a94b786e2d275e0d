package gateway

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

func auditOf(t *testing.T, h http.Handler, query string) (lines []string) {
	t.Helper()
	var list struct {
		Records []auditRecord `json:"records"`
	}
	if err := json.Unmarshal([]byte(do(t, h, "GET", "/v1/audit"+query, "", signedIn("viewer")).body), &list); err != nil {
		t.Fatal(err)
	}
	for _, r := range list.Records {
		lines = append(lines, fmt.Sprintf("%d %s/%s %s %q %d", r.Number, r.Who, r.Claimed, r.Path, r.Reason, r.Status))
	}
	return lines
}

func TestAudit_WhoDidWhat(t *testing.T) {
	cfg := withRights(t, someRights)
	var log strings.Builder
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	n := joined(t, event("e", func(context.Context, *distgear.Run, int) (int, error) { return 0, nil }))
	h, other := New(n, cfg), New(n, cfg)

	do(t, h, "POST", "/v1/events/e", "1", signedIn("anna"))
	do(t, h, "POST", "/v1/events/e", "1", signedIn("shop"))
	do(t, h, "POST", "/v1/runs/r/cancel", "", signedIn("viewer"))
	do(t, h, "POST", "/v1/runs/r/terminate", `{"reason": "one\ntwo"}`, signedIn("anna"), "Distgear-By: boss")

	want := []string{`2 anna/boss /v1/runs/r/terminate "one\ntwo" 404`, `1 anna/ /v1/events/e "" 200`}
	for query, want := range map[string][]string{"": want, "?limit=1": want[:1], "?before=2": want[1:]} {
		if got := auditOf(t, other, query); !slices.Equal(got, want) {
			t.Errorf("%q: %q", query, got)
		}
	}
	if !regexp.MustCompile(`^.*who=anna.*\n.*who=shop.*\n.*who=viewer.*status=403\n.*who=anna.*\n$`).MatchString(log.String()) {
		t.Error(&log)
	}
}

func TestAudit_KeepsTheLatest(t *testing.T) {
	n := joined(t)
	h := New(n, withRights(t, someRights))
	do(t, h, "POST", "/v1/runs/old/cancel", "", signedIn("anna"))
	if _, err := shared.NewCounter(n, auditCounter).Add(t.Context(), auditSize-1); err != nil {
		t.Fatal(err)
	}
	do(t, h, "POST", "/v1/runs/new/cancel", "", signedIn("anna"))

	size, err := shared.NewMap[int64, auditRecord](n, auditMap).Len(t.Context())
	if got := auditOf(t, h, "?limit=1"); size != 1 || !slices.Equal(got, []string{`100001 anna/ /v1/runs/new/cancel "" 404`}) {
		t.Error(got, size, err)
	}
}

func TestAudit_ApprovalHasTheProvedName(t *testing.T) {
	b := &approvals{fake: &fake{}}
	h := newHandler(b, withRights(t, someRights), nil)
	do(t, h, "POST", "/v1/runs/r/approve", `{"name": "go", "approved": true, "by": "boss"}`, signedIn("anna"), "Distgear-By: boss")
	if b.by != "anna" || b.operator != "anna" {
		t.Errorf("approved by %q, operator %q", b.by, b.operator)
	}
}

// approvals is a backend whose ledger takes no audit, which must stop no operator.
type approvals struct {
	*fake

	by, operator string
}

func (*approvals) keepAudit(context.Context, *auditRecord) error { return distgear.ErrOverloaded }

func (b *approvals) approve(ctx context.Context, _ record.RunID, _ string, a record.Approval) error {
	b.by, b.operator = a.By, audit.Who(ctx)
	return nil
}
