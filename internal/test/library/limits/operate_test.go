package limits_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/metrics"
	"github.com/distgear/distgear/shared"
)

func TestMain(m *testing.M) { geartest.Main(m, geartest.Roles{"hubs": geartest.HubsRole}) }

func serve(h http.Handler, method, target string) string {
	answer := httptest.NewRecorder()
	h.ServeHTTP(answer, httptest.NewRequestWithContext(context.Background(), method, "http://localhost"+target, http.NoBody))
	return answer.Body.String()
}

func TestLimits_OperatorsSeeWhatWaits_AndDoctorFindsNoFault(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		job := stepOf("charge", true)
		job.Limits.Concurrency = 3
		w.handle(job, &action{Name: "charge", Limits: distgear.Limits{KeyRate: 0.0001}, Do: m.work(0)})
		for i := range 6 {
			serve(gateway.New(w.front, gateway.Config{}), http.MethodPost, fmt.Sprint("/v1/events/job?async=true&key=ann&id=r", i))
		}
		time.Sleep(6 * time.Minute)

		var shown []string
		for info, err := range executor.Operate(w.front).List(t.Context(), "") {
			must.OK(t, err)
			for _, l := range info.Limits {
				shown = append(shown, fmt.Sprint(l.Name, " ", l.Concurrency, l.KeyRate, l.Running, l.Waiting, time.Since(l.Oldest).Round(time.Minute)))
			}
		}
		if got := strings.Join(shown, "; "); got != "job 3 0 3 2 6m0s; charge 0 0.0001 0 3 6m0s" {
			t.Errorf("the limits: %s", got)
		}

		scraped := serve(metrics.Handler(w.front, metrics.Config{Cluster: true}), http.MethodGet, "/metrics")
		for _, line := range []string{
			`distgear_limit_waiting{of="event",name="job"} 2`, `distgear_limit_waiting{of="action",name="charge"} 3`,
			"distgear_durable_runs_oldest_ready_seconds 0", "distgear_durable_runs_standstill_seconds 0",
		} {
			if !strings.Contains(scraped, line+"\n") {
				t.Errorf("the metrics lack %s", line)
			}
		}

		health, err := shared.Doctor(t.Context(), w.front)
		must.OK(t, err)
		for _, f := range health.Findings {
			if f.Code != "memory" {
				t.Errorf("doctor finds %+v", f)
			}
		}
	})
}

func TestLimits_HoldWhileTheWriterIsKilled(t *testing.T) {
	var m meter
	hubs := testcluster.Hubs(t, geartest.Hubs{Role: "hubs"})
	job := stepOf("charge", true)
	job.Limits.Concurrency = 10
	handlers := []distgear.Handler{job, &action{Name: "charge", Limits: distgear.Limits{Concurrency: 2}, Do: m.work(10 * time.Millisecond)}}
	testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: handlers})
	w := &world{t: t, front: testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: handlers})}

	writer := hubs.Writer()
	all := w.raiseMany("job", "r", 60, distgear.Key("ann"))
	testkit.Eventually(t, "some steps have begun", func() bool { return len(m.begun()) >= 10 })
	hubs.Kill(writer)

	if w.await(all...); m.mostAtOnce() > 2 {
		t.Errorf("%d at once", m.mostAtOnce())
	}
}
