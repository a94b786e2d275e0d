package damage

import (
	"bytes"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A single hub with a damaged file serves all that it has acknowledged, or refuses and changes nothing.
// After a refusal, a salvage keeps a prefix of the history, or says that there is none.
func TestDamage_OneHub(t *testing.T) {
	runTrials(t, testkit.Sized(10, 60), func(t *testing.T, random *rand.Rand) {
		m, h := newMembers(t, 1)[0], &history{t: t}
		serve(m)
		h.write(urls(m), random)
		if random.IntN(2) == 0 {
			m.end(random)
		}
		older := readFiles(t, m.cfg.Dir)
		serve(m)
		h.write(urls(m), random)
		h.writeDuring(urls(m), func() { m.end(random) })

		damageOne(t, random, m.cfg.Dir, older)
		before := readFiles(t, m.cfg.Dir)
		if startsAlone(m) {
			t.Log("outcome: served")
			h.checkAll(urls(m))
			return
		}
		if !m.printed(`write {"salvage": true} into distgear.json`) {
			t.Fatal("the refusal names no way out")
		}
		if !maps.EqualFunc(before, readFiles(t, m.cfg.Dir), bytes.Equal) {
			t.Fatal("the refusal has changed the directory")
		}

		m.process = nil
		must(t, os.WriteFile(filepath.Join(m.cfg.Dir, "distgear.json"), []byte(`{"salvage": true}`), 0o600))
		if !startsAlone(m) {
			t.Log("outcome: refused, and nothing to salvage")
			if !m.printed("it cannot be salvaged: neither the beginning of the log nor a snapshot") && !m.printed("the log distgear-default is missing") {
				t.Fatal("the salvage has failed")
			}
			return
		}
		t.Log("outcome: refused, and salvaged")
		if lost := h.missing(urls(m)); !slices.Equal(lost, h.entries[len(h.entries)-len(lost):]) {
			t.Fatalf("the salvage has lost %v, which are not the last entries", lost)
		}
		kill(m)
		serve(m)
	})
}

// startsAlone starts a single hub, and reports whether it serves. Otherwise it has exited.
func startsAlone(m *member) bool {
	start(m)
	testkit.Eventually(m.t, "the hub serves or exits", func() bool { return m.printed(servingLine) || m.hasExited() })
	return !m.hasExited()
}

// One of three hubs has a damaged file. Often another one has been away, and the two return first: the
// third then has the only intact copy of the last writes.
func TestDamage_ThreeHubs(t *testing.T) {
	runTrials(t, testkit.Sized(3, 24), func(t *testing.T, random *rand.Rand) {
		hubs, h := newMembers(t, 3), &history{t: t}
		random.Shuffle(3, func(i, j int) { hubs[i], hubs[j] = hubs[j], hubs[i] })
		victim, lagging, intact := hubs[0], hubs[1], hubs[2]
		serve(hubs...)
		h.write(urls(hubs...), random)
		if random.IntN(3) == 0 {
			victim.end(random)
		}
		older := readFiles(t, victim.cfg.Dir)
		serve(victim)

		if random.IntN(4) > 0 {
			lagging.end(random)
		}
		h.write(urls(hubs...), random)
		h.writeDuring(urls(hubs...), func() {
			victim.end(random)
			if random.IntN(4) > 0 {
				kill(intact)
			}
		})

		damageOne(t, random, victim.cfg.Dir, older)
		start(victim, lagging)
		if servesSoon(victim) {
			h.checkEntries(urls(hubs...))
		}

		serve(hubs...)
		h.checkEntries(urls(hubs...))
		if lagging.hasSetAside() || intact.hasSetAside() {
			t.Error("a hub without damage has set its files aside")
		}
		t.Log("outcome: refilled is", victim.hasSetAside())
		checkOwnCopy(t, victim, h)
	})
}

// servesSoon reports whether a hub becomes ready within the time of two elections. It waits less for
// one that has logged damage.
func servesSoon(m *member) bool {
	began := time.Now()
	testkit.Eventually(m.t, "the hub serves, or the time is up", func() bool {
		return m.printed(servingLine) || time.Since(began) > 5*time.Second || m.printed("is damaged") && time.Since(began) > time.Second
	})
	return m.printed(servingLine)
}

// checkOwnCopy stops a hub of three, and finds the whole history in its directory alone.
func checkOwnCopy(t *testing.T, m *member, h *history) {
	t.Helper()
	h.checkEntries(urls(m))
	m.stop()

	dir, quiet := filepath.Join(t.TempDir(), "single"), slog.New(slog.DiscardHandler)
	_, err := hub.Restore(t.Context(), m.cfg.Dir, dir, hub.RestoreConfig{OneOfThree: true, Logger: quiet})
	must(t, err)
	single, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: dir, Logger: quiet})
	must(t, err)
	defer single.Close()
	h.checkAll(single.URL())
}

// A single hub is killed under load, and sometimes again while it starts.
func TestKills_OneHub(t *testing.T) {
	runTrials(t, testkit.Sized(4, 30), func(t *testing.T, random *rand.Rand) {
		m, h := newMembers(t, 1)[0], &history{t: t}
		killWhileStarting(random, 60*time.Millisecond, m)
		serve(m)
		h.write(urls(m), random)
		h.writeDuring(urls(m), func() { kill(m) })
		killWhileStarting(random, 60*time.Millisecond, m)
		serve(m)
		h.checkAll(urls(m))
	})
}

// One, two or all of three hubs are killed under load, and sometimes again while they start.
func TestKills_ThreeHubs(t *testing.T) {
	runTrials(t, testkit.Sized(1, 8), func(t *testing.T, random *rand.Rand) {
		hubs, h := newMembers(t, 3), &history{t: t}
		serve(hubs...)
		for range 2 {
			random.Shuffle(3, func(i, j int) { hubs[i], hubs[j] = hubs[j], hubs[i] })
			victims := hubs[:1+random.IntN(3)]
			h.write(urls(hubs...), random)
			h.writeDuring(urls(hubs...), func() { kill(victims...) })
			killWhileStarting(random, 2*time.Second, victims...)
			serve(hubs...)
		}

		h.checkAll(urls(hubs...))
		if slices.ContainsFunc(hubs, (*member).hasSetAside) {
			t.Error("a hub has set its files aside")
		}
	})
}

// killWhileStarting, in half of the cases, starts hubs and kills them within the given time.
func killWhileStarting(random *rand.Rand, within time.Duration, hubs ...*member) {
	if random.IntN(2) == 0 {
		start(hubs...)
		testkit.Elapse(time.Duration(random.Int64N(int64(within))))
		kill(hubs...)
	}
}

// An empty hub and one that lags elect nobody: the third hub has the only copy of the last writes.
func TestEmptyAndLaggingHubsWait(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	hubs, h, random := newMembers(t, 3), &history{t: t}, rand.New(rand.NewPCG(testkit.Seed(t), 0))
	emptied, lagging := hubs[0], hubs[1]
	serve(hubs...)
	h.write(urls(hubs...), random)
	lagging.stop()
	h.write(urls(hubs...), random)
	kill(hubs...)

	must(t, os.RemoveAll(emptied.cfg.Dir))
	start(emptied, lagging)
	testkit.Elapse(8 * time.Second) // the admission, and several elections
	if emptied.printed(servingLine) || lagging.printed(servingLine) {
		t.Error("a hub is ready without the third")
	}
	serve(hubs...)
	h.checkAll(urls(hubs...))
}
