package gateway

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAuditOfReads_OnceWithoutKeysAndApartFromChanges(t *testing.T) {
	cfg := withRights(t, narrowRights)
	var log strings.Builder
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	h := New(joined(t), cfg)

	do(t, h, "POST", "/v1/runs/r/cancel", "", signedIn("anna"))
	for range 3 {
		for _, who := range []string{"viewer", "observer", "anna"} {
			do(t, h, "GET", "/v1/states/shop?path=srv.sessions["+marker+"]", "", signedIn(who))
			do(t, h, "GET", "/v1/states", "", signedIn(who))
		}
		do(t, h, "GET", "/v1/objects/m/values?after="+marker, "", signedIn("viewer"))
	}

	want := []string{`3 viewer/ /v1/objects/m/values "" 0`, `2 anna/ /v1/states/shop "" 0`, `1 viewer/ /v1/states/shop "" 0`}
	if got := auditOf(t, h, "?of=reads"); !slices.Equal(got, want) {
		t.Errorf("the reads: %q", got)
	}
	if got := auditOf(t, h, ""); len(got) != 1 {
		t.Errorf("the changes: %q", got)
	}
	if strings.Count(log.String(), "audit of reads") != len(want) || strings.Contains(log.String(), marker) {
		t.Error(&log)
	}
	do(t, h, "GET", "/v1/audit?of=all", "", signedIn("viewer")).problem(t, 400, "bad-request", "never ran")
}

func TestAuditOfReads_IsBoundedForEachClientAndRoute(t *testing.T) {
	var reads recentReads
	var recorded []string
	add := func(at time.Time, who, path, route string) {
		if path, _ := reads.add(at, read{who: who, path: path}, route); path != "" {
			recorded = append(recorded, who+" "+path)
		}
	}

	for i := range 10 * maxReadPaths {
		add(t0, "anna", fmt.Sprint("/runs/", i), "/runs/{id}")
	}
	add(t0, "anna", "/states/a", "/states/{name}")
	add(t0, "bo", "/runs/1", "/runs/{id}")
	add(t0.Add(readPeriod-1), "bo", "/runs/1", "/runs/{id}")
	add(t0.Add(readPeriod), "bo", "/runs/1", "/runs/{id}")

	want := []string{"anna /runs/{id}", "anna /states/a", "bo /runs/1", "bo /runs/1"}
	if !slices.Equal(recorded[maxReadPaths:], want) || len(reads.seen) != 1 {
		t.Errorf("%q, %d kept", recorded[maxReadPaths:], len(reads.seen))
	}
}
