package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

func (f *fake) repair(context.Context, record.Repair, func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error) {
	return record.RepairSummary{}, distgear.ErrNoNode
}

// Runs that were raised with labels are found by them and retried, and the audit has the request.
func TestRepairRuns(t *testing.T) {
	t.Parallel()
	var mended atomic.Bool
	order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, in int) (int, error) {
		if !mended.Load() {
			return 0, errors.New("the bank is down")
		}
		return in, nil
	}}
	n, _ := member(t, distgear.Config{}, order)
	h := newHandler(nodeBackend{n}, Config{}, nil)

	label := "label=" + url.QueryEscape("customer=Müller & Söhne, a=b")
	for i, q := range []string{label, label, "label=customer=bob"} {
		do(t, h, "POST", fmt.Sprintf("/v1/events/order?id=o%d&%s", i, q), "1").problem(t, 422, "event-failed", "failed")
	}
	count := func(query string) int { return len(do(t, h, "GET", "/v1/runs?"+query, "").json(t)["runs"].([]any)) }
	if a, b, c := count(label), count("label=customer=bob&since=1h"), count("until=1h"); a != 2 || b != 1 || c != 0 {
		t.Errorf("%d, %d and %d runs", a, b, c)
	}

	for _, q := range []string{"label=customer", "label=customer=", "label=a=1&label=a=2", "since=soon", "since=1h&until=2h"} {
		do(t, h, "GET", "/v1/runs?"+q, "").problem(t, 400, "bad-request", "never ran")
	}
	for target, body := range map[string]string{
		"retry": `{"reason":"x"}`, "retry?state=failed": `{}`, "mend?state=failed": `{"reason":"x"}`, "cancel?search=o1": `{"reason":"x"}`,
		"resolve?state=stuck": `{"reason":"x"}`, "cancel?event=order": `{"reason":"x","all":true}`,
		"delete?until=1h&until=30d": `{"reason":"x"}`,
	} {
		do(t, h, "POST", "/v1/repairs/"+target, body).problem(t, 400, "bad-request", "never ran")
	}

	mended.Store(true)
	if m := do(t, h, "POST", "/v1/repairs/retry?"+label, `{"dry_run":true}`).json(t); m["done"] != 2.0 || len(m["runs"].([]any)) != 2 || count("state=failed") != 3 {
		t.Errorf("the dry run: %v", m)
	}
	a := do(t, h, "POST", "/v1/repairs/retry?"+label, `{"reason":"bank is back"}`, "Accept: text/event-stream")
	if strings.Count(a.body, "event: run\n") != 2 || !strings.Contains(a.body, `event: end`+"\n"+`data: {"matched":2,"done":2,`) {
		t.Errorf("the stream: %s", a.body)
	}
	if a := do(t, h, "POST", "/v1/events/order?id=o0", "1"); a.status != 200 {
		t.Errorf("the repeated raise: %v", a)
	}
	if a := do(t, h, "GET", "/v1/audit?limit=1", ""); !strings.Contains(a.body, "bank is back (2 of 2 done, 0 failed: label=customer=Müller") {
		t.Errorf("the audit: %s", a.body)
	}
}

// slowRepairs is a backend whose repair has a hundred runs.
type slowRepairs struct {
	*fake

	work     func() // for each run
	repaired int
}

func (b *slowRepairs) repair(ctx context.Context, _ record.Repair, progress func(record.Repaired, record.RepairSummary)) (record.RepairSummary, error) {
	sum := record.RepairSummary{Matched: 100}
	for sum.Done < sum.Matched && ctx.Err() == nil {
		b.work()
		sum.Done++
		progress(record.Repaired{Result: record.RepairDone}, sum)
	}
	b.repaired = sum.Done
	return sum, context.Cause(ctx)
}

func TestRights_WithdrawalEndsRepairs(t *testing.T) {
	for _, accept := range []string{jsonType, eventStream} {
		synctest.Test(t, func(t *testing.T) {
			cfg, b := withRights(t, someRights), &slowRepairs{fake: &fake{}, work: func() { time.Sleep(time.Second) }}
			h := newHandler(b, cfg, nil)
			time.AfterFunc(9500*time.Millisecond, func() { saveRights(t, cfg, strings.ReplaceAll(someRights, "operate", "look")) })

			a := do(t, h, "POST", "/v1/repairs/terminate", `{"all":true,"reason":"x"}`, signedIn("anna"), "Accept: "+accept)
			if b.repaired < 10 || b.repaired > 12 || !strings.Contains(a.body, "it needs the right to operate") {
				t.Errorf("as %s, %d runs were repaired: %.300s", accept, b.repaired, a.body)
			}
		})
	}
}

// The search for what matches may take longer than a client waits for a silent stream.
func TestRepair_Heartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &slowRepairs{fake: &fake{}, work: sync.OnceFunc(func() { time.Sleep(150 * time.Second) })}
		h := newHandler(b, withRights(t, someRights), nil)

		a := do(t, h, "POST", "/v1/repairs/terminate", `{"all":true,"reason":"x"}`, signedIn("anna"), "Accept: "+eventStream)
		before, _, _ := strings.Cut(a.body, "event: run")
		if strings.Count(before, ": still here") < 2 || !strings.Contains(a.body, "event: end") {
			t.Errorf("the stream: %.300s", a.body)
		}
	})
}
