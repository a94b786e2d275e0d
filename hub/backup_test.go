package hub_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

func joinHub(t *testing.T, urls string) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(within(t), distgear.Config{Hub: urls, Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(within(t)) })
	return n
}

// A backup that is made while a node writes holds the state of one moment, and a large input of a
// task that still waits.
func TestBackup(t *testing.T) {
	t.Parallel()
	t.Run("one hub", func(t *testing.T) {
		t.Parallel()
		h := startHub(t, hub.Config{Listen: "127.0.0.1:0"})
		filler := shared.NewMap[int, []byte](joinHub(t, h.URL()), "filler")
		for i := range testkit.Sized(4, 150) { // at full length 75 MB; a snapshot replaces the log after 64
			if err := filler.Store(within(t), i%4, make([]byte, 500_000)); err != nil {
				t.Fatal(err)
			}
		}
		backUpAndRestore(t, h.URL())
	})
	t.Run("three hubs", func(t *testing.T) {
		t.Parallel()
		backUpAndRestore(t, geartest.StartHubs(t, geartest.Hubs{Role: "hub", TTL: testkit.TTL}).URLs())
	})
}

func backUpAndRestore(t *testing.T, urls string) {
	const inputSize = 200_000
	length := &distgear.Action[string, int]{Name: "length", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}
	n := joinHub(t, urls)
	_, err := executor.Submit(within(t), executor.Config{Durable: true}.New(n, "work"), length, strings.Repeat("x", inputSize), executor.ID("large"))
	if err != nil {
		t.Fatal(err)
	}

	// At every moment, first is equal to second or one ahead.
	first, second := shared.NewCounter(n, "first"), shared.NewCounter(n, "second")
	writing, stopWriting := context.WithCancel(t.Context())
	var background sync.WaitGroup
	defer background.Wait()
	defer stopWriting()
	background.Go(func() {
		for err := error(nil); err == nil; {
			if _, err = first.Add(writing, 1); err == nil {
				_, err = second.Add(writing, 1)
			}
		}
	})
	var before int64
	testkit.Eventually(t, "the node writes", func() bool {
		before, _ = second.Load(within(t))
		return before > 20
	})

	dir := filepath.Join(t.TempDir(), "nightly", "1")
	if err := hub.Backup(within(t), dir, hub.BackupConfig{URLs: urls, Logger: quiet()}); err != nil {
		t.Fatal(err)
	}
	stopWriting()

	restored := joinHub(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir}).URL())
	a, errA := shared.NewCounter(restored, "first").Load(within(t))
	b, errB := shared.NewCounter(restored, "second").Load(within(t))
	if errA != nil || errB != nil || b < before || a != b && a != b+1 {
		t.Errorf("restored counters: %d (%v) and %d (%v); they were at %d before the backup", a, errA, b, errB, before)
	}

	pool := executor.Config{Durable: true}.New(restored, "work")
	working, stopWorking := context.WithCancel(t.Context())
	defer stopWorking()
	background.Go(func() { _ = pool.Work(working, 1, length) })
	task, err := executor.Find[int](within(t), pool, "large")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := task.Wait(within(t)); got != inputSize || err != nil {
		t.Errorf("restored task = %d, %v; want %d", got, err, inputSize)
	}
}

func TestBackup_Refused(t *testing.T) {
	t.Parallel()
	url := startHub(t, hub.Config{Listen: "127.0.0.1:0", Token: "secret"}).URL()
	for _, c := range []struct{ dir, cluster, token, want string }{
		{".", "", "secret", "name a new directory"},
		{"new", "other", "secret", `has no cluster "other"`},
		{"new", "", "wrong", "token"},
	} {
		parent := t.TempDir()
		err := hub.Backup(within(t), filepath.Join(parent, c.dir), hub.BackupConfig{URLs: url, Cluster: c.cluster, Token: c.token, Logger: quiet()})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
		if left, err := os.ReadDir(parent); len(left) > 0 || err != nil {
			t.Errorf("%+v: left %v, %v", c, left, err)
		}
	}
}
