package continuous_test

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// The old site is cut off from the store, a copy of it takes over, and the old site returns.
func TestFollow_TwoClustersNeverShareAHistory(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"continuous", "whole"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			h, dest := startHub(t, ""), t.TempDir()
			n := join(t, h.URL())
			store := &faultyStore{Dir: continuous.Dir(dest)}
			old := follow(t, h.URL(), dest, hub.FollowConfig{Store: store})
			old.catchUp()
			store.refuse("")
			testkit.Eventually(t, "the old site is cut off", func() bool { return old.hasLogged(errAbsent.Error()) })

			from := dest
			if kind == "whole" {
				from = filepath.Join(t.TempDir(), "whole")
				must.OK(t, hub.Backup(within(t), from, hub.BackupConfig{URLs: h.URL(), Logger: quiet()}))
			}
			h2, n2, _ := restore(t, from, hub.RestoreConfig{})
			setWord(t, n2, "new site")
			f := follow(t, h2.URL(), dest, hub.FollowConfig{})
			f.catchUp()
			setWord(t, n, "old site")
			store.set(nil)
			old.catchUp()

			all := spans(t, dest)
			if len(all) != 2 {
				t.Fatalf("the histories are %v", all)
			}
			slices.SortFunc(all, func(a, b continuous.Span) int { return a.From.Compare(b.From) })
			wantText(t, failedRestore(t, dest, hub.RestoreConfig{}), "--history")
			for i, word := range []string{"old site", "new site"} {
				_, restored, _ := restore(t, dest, hub.RestoreConfig{History: all[i].History})
				wantWord(t, restored, word)
			}
		})
	}
}

// refuse makes the writes of the files with a prefix fail.
func (s *faultyStore) refuse(prefix string) {
	s.set(func(_ context.Context, name string, write func() error) error {
		if strings.HasPrefix(name, prefix) {
			return errAbsent
		}
		return write()
	})
}

func spans(t *testing.T, dest string) []continuous.Span {
	t.Helper()
	b, err := continuous.Open(within(t), continuous.Dir(dest))
	must.OK(t, err)
	return b.Spans()
}

func TestFollow_ClockLeaps(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	setWord(t, n, "early")
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	early := f.catchUp()
	setWord(t, n, "before")
	f.catchUp()
	must.OK(t, f.stop())

	must.OK(t, continuous.LeapClock(within(t), continuous.Dir(dest), 24*time.Hour))
	setWord(t, n, "during")
	during := time.Now()
	f = follow(t, h.URL(), dest, hub.FollowConfig{})
	if through := f.catchUp(); time.Until(through) > time.Hour {
		t.Errorf("the backup claims to reach %v", through)
	}
	setWord(t, n, "after")
	after := time.Now()
	f.catchUp()

	for at, word := range map[time.Time]string{early: "early", after: "after", {}: "after"} {
		_, restored, _ := restore(t, dest, hub.RestoreConfig{At: at})
		wantWord(t, restored, word)
	}
	wantText(t, failedRestore(t, dest, hub.RestoreConfig{At: during}), "does not have that moment")
}

// While the history after a rollback is incomplete, a restore does not fall back to the one that was rolled back.
func TestRestore_LatestHistoryIsIncomplete(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	old := follow(t, h.URL(), dest, hub.FollowConfig{})
	good := old.catchUp()
	setWord(t, join(t, h.URL()), "bad")
	old.catchUp()
	must.OK(t, old.stop())

	rolledBack, _, _ := restore(t, dest, hub.RestoreConfig{At: good})
	store := &faultyStore{Dir: continuous.Dir(dest)}
	store.refuse("points/")
	f := follow(t, rolledBack.URL(), dest, hub.FollowConfig{Store: store})
	testkit.Eventually(t, "the new history has begun", func() bool { return f.hasLogged(errAbsent.Error()) })

	abandoned := spans(t, dest)[0]
	for _, cfg := range []hub.RestoreConfig{{}, {Before: abandoned.Last}} {
		wantText(t, failedRestore(t, dest, cfg), "cannot restore anything yet", "--history", abandoned.History)
	}
	_, restored, _ := restore(t, dest, hub.RestoreConfig{History: abandoned.History})
	wantWord(t, restored, "bad")
}

// A slowStore is a directory that calls a function of the test before it reads a file or lists a directory.
type slowStore struct {
	continuous.Dir

	before func(ctx context.Context, name string)
}

func (s slowStore) Get(ctx context.Context, name string) ([]byte, error) {
	s.before(ctx, name)
	return s.Dir.Get(ctx, name)
}

func (s slowStore) List(ctx context.Context, dir string) iter.Seq2[string, error] {
	s.before(ctx, dir)
	return s.Dir.List(ctx, dir)
}

// slowListing returns a store in which listing the segments takes some time. It calls began first.
func slowListing(dest string, takes time.Duration, began func()) slowStore {
	return slowStore{continuous.Dir(dest), func(ctx context.Context, name string) {
		if strings.HasPrefix(name, "log/") && strings.HasSuffix(name, "/") {
			began()
			ctx, cancel := context.WithTimeout(ctx, takes)
			defer cancel()
			<-ctx.Done()
		}
	}}
}

func TestFollow_ListingOutlastsTheLease(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	must.OK(t, f.stop())

	cfg := hub.FollowConfig{Store: slowListing(dest, backupfeed.Lease+time.Second, func() {})}
	a, b := follow(t, h.URL(), dest, cfg), follow(t, h.URL(), dest, cfg)
	testkit.Eventually(t, "one of them continues the backup", func() bool { return a.through.Load()+b.through.Load() != 0 })
}

// Neither the first copy of the values nor a later listing holds up the records, and a restart lists only new values.
func TestFollow_ManyValues(t *testing.T) {
	t.Parallel()
	const count = 600 // three pages
	h, dest := startHub(t, ""), t.TempDir()
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: h.URL(), Logger: quiet()})
	must.OK(t, err)
	defer conn.Close()
	values := conn.Objects(ledger.LogName("default"))
	for i := range count {
		must.OK(t, values.Put(within(t), fmt.Sprint("value-", i), []byte{1}))
	}

	// run follows until the backup has a number of points. It returns the requests: "r" for records, "V" for the first
	// page of all values, and "v" for another page.
	run := func(points int) string {
		var mu sync.Mutex
		var requests []byte
		var number uint64
		unsubscribe, err := conn.Subscribe(backupfeed.Subject(hub.Prefix("default")), func(data []byte) {
			var q struct {
				Op     string
				Number uint64
				After  broker.ObjectCursor
			}
			mu.Lock()
			defer mu.Unlock()
			if json.Unmarshal(data, &q) != nil || q.Number == number || q.Op != "records" && q.Op != "values" {
				return
			}
			if number = q.Number; q.Op == "values" && q.After.Seq == 0 {
				q.Op = "V"
			}
			requests = append(requests, q.Op[0])
		})
		must.OK(t, err)
		defer unsubscribe()
		feed, err := backupfeed.NewClient(conn, hub.Prefix("default"))
		must.OK(t, err)
		defer feed.Close()

		ctx, stop := context.WithCancel(within(t))
		defer stop()
		must.OK(t, continuous.Follow(ctx, continuous.Config{
			Store: continuous.Dir(dest), Feed: feed, Cluster: "default", Logger: quiet(), Interval: time.Microsecond, Retain: time.Hour, ValueLife: time.Hour,
			Stored: func(time.Time) {
				if len(filesBelow(t, dest, "points/")) == points {
					stop()
				}
			},
		}))
		mu.Lock()
		defer mu.Unlock()
		return string(requests)
	}

	if got := run(1); !strings.Contains(got, "Vr") {
		t.Errorf("the first copy has sent the requests %s", got)
	}
	if got := run(1); strings.Contains(got, "V") {
		t.Errorf("the restart has sent the requests %s", got)
	}
	requestSnapshot(t, h.URL())
	if got := run(2); !strings.Contains(got, "Vr") {
		t.Errorf("the listing after a snapshot has sent the requests %s", got)
	}

	b, err := continuous.Open(within(t), continuous.Dir(dest))
	must.OK(t, err)
	last, err := b.Select(within(t), continuous.Target{})
	must.OK(t, err)
	restored := 0
	must.OK(t, last.Values(within(t), func(string, []byte) error { restored++; return nil }))
	if restored != count {
		t.Errorf("the last point has %d values", restored)
	}
}

// A value that was copied while the log stood still is restored, although another follower copies its record.
func TestFollow_ValueBeforeARestart(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: h.URL(), Logger: quiet()})
	must.OK(t, err)
	defer conn.Close()
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	must.OK(t, conn.Objects(ledger.LogName("default")).Put(within(t), "early", []byte{1}))
	f.catchUp()
	must.OK(t, f.stop())

	setWord(t, join(t, h.URL()), "refers to it")
	follow(t, h.URL(), dest, hub.FollowConfig{}).catchUp()
	h2, _, _ := restore(t, dest, hub.RestoreConfig{})
	conn2, err := broker.Dial(within(t), broker.ConnConfig{URLs: h2.URL(), Logger: quiet()})
	must.OK(t, err)
	defer conn2.Close()
	_, err = conn2.Objects(ledger.LogName("default")).Get(within(t), "early")
	must.OK(t, err)
}

// A history that never got a restore point is removed, also while the current one has none.
func TestFollow_FailedHistoryIsRemoved(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	store := &faultyStore{Dir: continuous.Dir(dest)}
	store.refuse("points/")
	cfg := hub.FollowConfig{Store: store, Retain: time.Second}
	f := follow(t, h.URL(), dest, cfg)
	testkit.Eventually(t, "the history has segments", func() bool { return f.hasLogged(errAbsent.Error()) })
	must.OK(t, f.stop())
	failed := filesBelow(t, dest, "heads/")[0]

	must.OK(t, os.Remove(filesBelow(t, dest, "log/")[0]))
	follow(t, h.URL(), dest, cfg)
	testkit.Eventually(t, "the failed history is gone", func() bool { return !slices.Contains(filesBelow(t, dest, "heads/"), failed) })
}

func TestFollow_SlowListingsAreRare(t *testing.T) {
	t.Parallel()
	const takes = 200 * time.Millisecond
	h, dest := startHub(t, ""), t.TempDir()
	listings := make(chan time.Time, 1000) // more than the test has time for
	follow(t, h.URL(), dest, hub.FollowConfig{Retain: time.Second, Store: slowListing(dest, takes, func() { listings <- time.Now() })})

	first := testkit.Receive(t, "a listing", listings)
	if gap := testkit.Receive(t, "another listing", listings).Sub(first); gap < 10*takes {
		t.Errorf("the segments were listed again after %v", gap)
	}
}

func TestRestore_ReadsValuesInParallel(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	must.OK(t, submitLarge(within(t), n, "one"))
	must.OK(t, submitLarge(within(t), n, "two"))
	follow(t, h.URL(), dest, hub.FollowConfig{}).catchUp()

	meet := make(chan struct{})
	_, restored, _ := restore(t, dest, hub.RestoreConfig{Store: slowStore{continuous.Dir(dest), func(ctx context.Context, name string) {
		if strings.HasPrefix(name, "values/") {
			select {
			case meet <- struct{}{}:
			case <-meet:
			case <-ctx.Done():
				t.Errorf("%s was read alone", name)
			}
		}
	}}})
	wantLargeTasks(t, restored, "one", "two")
}

func TestFollow_EarlierSegmentIsLost(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	setWord(t, join(t, h.URL()), "kept")
	f.catchUp()
	requestSnapshot(t, h.URL())
	testkit.Eventually(t, "there is a second point", func() bool { return len(filesBelow(t, dest, "points/")) == 2 })
	f.catchUp()
	must.OK(t, f.stop())
	must.OK(t, os.Remove(filesBelow(t, dest, "log/")[0]))

	f = follow(t, h.URL(), dest, hub.FollowConfig{})
	testkit.Eventually(t, "the loss is logged", func() bool { return f.hasLogged("earlier moments cannot be restored") })
}
