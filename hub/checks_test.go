package hub_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

func urlsOfHubs(hubs []*hub.Hub) string {
	var urls []string
	for _, h := range hubs {
		urls = append(urls, h.URL())
	}
	return strings.Join(urls, ",")
}

// awaitChecksLevel waits until hubs compare digests and log panics.
func awaitChecksLevel(t *testing.T, hubs []*hub.Hub) {
	t.Helper()
	testkit.Eventually(t, "a writer", func() bool { return slices.ContainsFunc(hubs, (*hub.Hub).Writer) })
}

// awaitFinding returns the first finding of the doctor with a code and a text.
func awaitFinding(t *testing.T, n *distgear.Node, code, text string) (found shared.Finding) {
	t.Helper()
	testkit.Eventually(t, "the doctor finds "+code, func() bool {
		health, _ := shared.Doctor(within(t), n) // after an error it has no findings
		for _, found = range slices.Concat(health.Findings, health.Notes) {
			if found.Code == code && strings.Contains(found.What, text) {
				return true
			}
		}
		return false
	})
	return found
}

// Both standbys lose an acknowledged entry. They are named, and have it again before one takes over.
func TestChecks_StandbysThatDifferAreNamedAndReload(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	n := joinHub(t, urlsOfHubs(hubs))
	m := shared.NewMap[string, string](n, "m")
	if err := m.Store(within(t), "key", "value"); err != nil {
		t.Fatal(err)
	}

	awaitChecksLevel(t, hubs)
	writer := hubs[slices.IndexFunc(hubs, (*hub.Hub).Writer)]
	standbys := slices.DeleteFunc(slices.Clone(hubs), func(h *hub.Hub) bool { return h == writer })
	for _, h := range standbys {
		testkit.Eventually(t, "the standby has the entry", func() bool { return h.PlantDivergence(within(t), "m") })
	}

	awaitFinding(t, n, "divergence", "objects of kind map")
	for _, h := range standbys {
		testkit.Eventually(t, "the standby has reloaded", func() bool {
			problems := h.OwnProblems("divergence")
			if len(problems) == 0 {
				// A standby that fell behind the other's snapshot has loaded it, and no longer differs.
				h.PlantDivergence(within(t), "m")
			}
			return len(problems) == 1 && problems[0].Warning && h.HasMap(within(t), "m")
		})
	}
	if problems := writer.OwnProblems("divergence"); len(problems) > 0 {
		t.Errorf("the writer has %+v", problems)
	}

	writer.Close()
	other := shared.NewMap[string, string](joinNamed(t, "other", urlsOfHubs(standbys)), "m")
	if v, ok, err := other.Load(within(t), "key"); v != "value" || !ok || err != nil {
		t.Errorf("after the failover: %q, %v, %v", v, ok, err)
	}
}

func joinNamed(t *testing.T, name, urls string) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(within(t), distgear.Config{Name: distgear.NodeName(name), Hub: urls, TTL: testkit.TTL, Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(context.Background()) })
	return n
}

func plantPanic(t *testing.T, hubs []*hub.Hub, bug string) {
	t.Helper()
	for _, h := range hubs {
		if err := h.PlantPanic(within(t), bug); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitQuarantine returns the quarantine with an effect.
func awaitQuarantine(t *testing.T, n *distgear.Node, effect string) (found shared.QuarantineInfo) {
	t.Helper()
	testkit.Eventually(t, "something is "+effect, func() bool {
		var err error
		for found, err = range shared.Quarantines(within(t), n) {
			if err == nil && found.Effect == effect {
				return true
			}
		}
		return false
	})
	return found
}

// checkQuarantines plants a panic in an operation and in the timer of a run. replace stops the writer, and returns the
// hubs that run afterwards.
func checkQuarantines(t *testing.T, hubs []*hub.Hub, replace func() []*hub.Hub) {
	t.Helper()
	n := joinHub(t, urlsOfHubs(hubs))
	event := &distgear.Event[string, string]{Name: "event", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		return in, r.Sleep(ctx, 10*time.Millisecond)
	}}
	if err := n.Handle(event); err != nil {
		t.Fatal(err)
	}
	raise := func(id string) *distgear.Future[string] {
		f, err := event.Raise(within(t), n, id, distgear.ID(id), distgear.Delay(200*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	m := shared.NewMap[string, string](n, "m")
	wantRefused := func() {
		t.Helper()
		if err := m.Store(within(t), "poison", "v"); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "quarantine") {
			t.Fatal("the store that panics:", err)
		}
	}

	awaitChecksLevel(t, hubs)
	plantPanic(t, hubs, "poison")
	wantRefused()
	poisoned := raise("poison")
	operation, run := awaitQuarantine(t, n, "refused"), awaitQuarantine(t, n, "parked")
	if run.Cause != `the run "poison"` || run.Value != "planted" || !strings.Contains(run.Stack, "tickObject") {
		t.Errorf("%+v", run)
	}
	if f := awaitFinding(t, n, "quarantine", "is parked"); !strings.Contains(f.Detail, "tickObject") {
		t.Errorf("%+v", f)
	}

	// The bug is fixed, but the quarantines last until they are lifted. All else works meanwhile.
	plantPanic(t, hubs, "")
	hubs = replace()
	wantRefused()
	if _, err := raise("healthy").Wait(within(t)); err != nil {
		t.Fatal(err)
	}
	if _, stored, err := m.Load(within(t), "poison"); stored || err != nil {
		t.Fatal("the store that has panicked is visible:", stored, err)
	}
	select {
	case <-poisoned.Done():
		t.Fatal("the parked run has ended")
	default:
	}

	for _, id := range []uint64{operation.ID, run.ID} {
		if err := shared.LiftQuarantine(within(t), n, id); err != nil {
			t.Fatal(err)
		}
	}
	if err := shared.LiftQuarantine(within(t), n, run.ID); !errors.Is(err, shared.ErrNoQuarantine) {
		t.Error("lifted twice:", err)
	}
	if err := m.Store(within(t), "poison", "v"); err != nil {
		t.Error(err)
	}
	if out, err := poisoned.Wait(within(t)); out != "poison" || err != nil {
		t.Error(out, err)
	}
	for _, h := range hubs {
		if problems := h.OwnProblems("divergence"); len(problems) > 0 {
			t.Errorf("a false alarm: %+v", problems)
		}
	}
}

func TestQuarantine_OneHub(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: testkit.FreeAddrs(t, 1)[0], Dir: t.TempDir(), TTL: testkit.TTL, Logger: quiet()}
	start := func() []*hub.Hub {
		h, err := hub.Start(within(t), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(h.Close)
		return []*hub.Hub{h}
	}

	first := start()
	checkQuarantines(t, first, func() []*hub.Hub {
		first[0].Close()
		return start()
	})
}

func TestQuarantine_ThreeHubs(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	checkQuarantines(t, hubs, func() []*hub.Hub {
		writer := -1
		testkit.Eventually(t, "a hub writes", func() bool { writer = slices.IndexFunc(hubs, (*hub.Hub).Writer); return writer >= 0 })
		hubs[writer].Close()
		return slices.Delete(slices.Clone(hubs), writer, writer+1)
	})
}
