package continuous_test

import (
	"context"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/continuous"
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
