package shared_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// withOneTask submits a task to a worker on another node, and calls body with a function that asks doctor for a finding.
func withOneTask(t *testing.T, cfg executor.Config, do func() error, body func(t *testing.T, f *executor.Future[int], finds func(code string) bool)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.New(geartest.Nodes{Count: 1})
		report := &distgear.Action[int, int]{Name: "report", Timeout: time.Second, Do: func(context.Context, int) (int, error) { return 0, do() }}
		worked := later(func() error { return cfg.New(c.Node(c.Name(0)), "reports").Work(t.Context(), 1, report) })
		t.Cleanup(func() { must(t, <-worked) })

		f, err := executor.Submit(t.Context(), cfg.New(c.Here(), "reports"), report, 0)
		must(t, err)
		body(t, f, func(code string) bool {
			health, err := shared.Doctor(t.Context(), c.Here())
			must(t, err)
			return slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return f.Code == code })
		})
	})
}

func TestDoctor_SeesTasksThatHang(t *testing.T) {
	for _, durable := range []bool{false, true} {
		deaf := func() error { testkit.Elapse(15 * time.Second); return nil }
		withOneTask(t, executor.Config{Durable: durable}, deaf, func(t *testing.T, _ *executor.Future[int], finds func(string) bool) {
			for i, want := range []bool{false, true, false} {
				if testkit.Elapse(6 * time.Second); finds("hung") != want {
					t.Errorf("durable: %v; after %d s, want hung: %v", durable, 6*(i+1), want)
				}
			}
		})
	}
}

func TestDoctor_SeesFailedTasksThatAreForgotten(t *testing.T) {
	fail := func() error { return errors.New("the database is away") }
	withOneTask(t, executor.Config{Durable: true, Retain: time.Second, RetainFailed: time.Second}, fail, func(t *testing.T, f *executor.Future[int], finds func(string) bool) {
		_, err := f.Wait(t.Context())
		if testkit.Elapse(5 * time.Second); err == nil || !finds("failed") {
			t.Errorf("the task has ended with %v, and is no finding", err)
		}
	})
}
