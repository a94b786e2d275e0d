package continuous_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/schedule"
)

func TestRestore_BeforeARecord(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	setWord(t, n, "first word")
	setWord(t, n, "second word")
	f.catchUp()

	b, err := continuous.Open(within(t), continuous.Dir(dest))
	must.OK(t, err)
	all, err := b.Select(within(t), continuous.Target{At: b.Spans()[0].To})
	must.OK(t, err)
	var record uint64
	_, err = all.Read(within(t), 1, func(seq uint64, data []byte) error {
		if record == 0 && strings.Contains(string(data), "second word") {
			record = seq
		}
		return nil
	})
	must.OK(t, err)

	_, restored, info := restore(t, dest, hub.RestoreConfig{Before: record})
	wantWord(t, restored, "first word")
	if info.LastRecord != record-1 || info.Made.IsZero() {
		t.Errorf("before record %d: %+v", record, info)
	}
	_, restored, _ = restore(t, dest, hub.RestoreConfig{Before: record + 1})
	wantWord(t, restored, "second word")

	wantText(t, failedRestore(t, dest, hub.RestoreConfig{Before: 1 << 40}), "It can restore")
	wantText(t, failedRestore(t, dest, hub.RestoreConfig{At: time.Now().Add(time.Hour)}), "It can restore")
	wantText(t, failedRestore(t, dest, hub.RestoreConfig{At: time.Now().Add(-time.Hour)}), "It can restore")
}

// No task, no run whose sleep has ended, and no schedule reaches a node before the operator resumes them.
func TestRestore_WorkIsPaused(t *testing.T) {
	t.Parallel()
	var isRestored, isResumed atomic.Bool
	var ran sync.Map
	note := func(what string) {
		if isRestored.Load() && !isResumed.Load() {
			t.Errorf("%s has run during the pause", what)
		}
		if isResumed.Load() {
			ran.Store(what, true)
		}
	}

	const nap = 1500 * time.Millisecond
	sleeper := &distgear.Event[int, int]{Name: "sleeper", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		note("the sleeper")
		return 0, r.Sleep(ctx, nap)
	}}
	ticker := &distgear.Event[int, int]{Name: "ticker", Durable: true, On: func(context.Context, *distgear.Run, int) (int, error) {
		note("the schedule")
		return 0, nil
	}}
	task := &distgear.Action[int, int]{Name: "task", Do: func(context.Context, int) (int, error) {
		note("the task")
		return 0, nil
	}}

	// The restored hub must lose the first hub's node.
	start := func(dir string) *hub.Hub {
		h, err := hub.Start(within(t), hub.Config{Listen: "127.0.0.1:0", Dir: cmp.Or(dir, hub.InMemory), TTL: testkit.ShortTTL, Logger: quiet()})
		must.OK(t, err)
		t.Cleanup(h.Close)
		return h
	}
	h, dest := start(""), t.TempDir()
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	n := join(t, h.URL(), sleeper, ticker)
	must.OK(t, schedule.EveryWith(within(t), n, "tick", "@every 1s", ticker, 0, schedule.Config{}))
	_, err := executor.Submit(within(t), pool(n), task, 0)
	must.OK(t, err)
	_, err = executor.Submit(within(t), executor.Config{Durable: true}.New(n, "held"), task, 0)
	must.OK(t, err)
	must.OK(t, executor.Operate(n).Pause(within(t), "held", "by anna"))
	_, err = sleeper.Raise(within(t), n, 0)
	must.OK(t, err)
	raised := time.Now()
	f.catchUp()
	must.OK(t, f.stop())
	leave(n)
	isRestored.Store(true)

	dir := filepath.Join(t.TempDir(), "restored")
	info, err := hub.Restore(within(t), dest, dir, hub.RestoreConfig{At: raised, Logger: quiet()})
	must.OK(t, err)
	work := info.Moment.Work
	if len(work) != 3 || work[0].Running+work[0].Waiting == 0 || work[0].Schedules != 1 || work[1].Paused != "by anna" ||
		work[2] != (hub.OpenWork{Executor: "work", Waiting: 1, Paused: hub.RestoredReason}) {
		t.Errorf("the open work is %+v", work)
	}

	worker := join(t, start(dir).URL(), sleeper, ticker)
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	working.Go(func() { _ = pool(worker).Work(ctx, 1, task) })

	// Both executors have a worker and ready work.
	testkit.Eventually(t, "the work is due", func() bool {
		due := 0
		for x, err := range executor.Operate(worker).List(within(t), "") {
			if err != nil {
				return false
			}
			if x.Workers > 0 && (x.Name == "work" && x.Ready == 1 || x.Ready >= 2) {
				due++
			}
		}
		return due == 2 && time.Since(raised) > nap
	})

	isResumed.Store(true)
	for _, w := range work {
		if w.Paused == hub.RestoredReason {
			must.OK(t, executor.Operate(worker).Resume(within(t), w.Executor))
		}
	}
	for _, what := range []string{"the task", "the schedule", "the sleeper"} {
		testkit.Eventually(t, what+" runs", func() bool { _, ok := ran.Load(what); return ok })
	}
}

// Each error names the file, and its advice restores the moment that it names.
func TestRestore_DamagedBackup(t *testing.T) {
	t.Parallel()
	h, intact := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	f := follow(t, h.URL(), intact, hub.FollowConfig{})
	f.catchUp()
	for _, word := range []string{"one!", "two!", "three!"} {
		setWord(t, n, word)
		f.catchUp()
		if word == "two!" {
			must.OK(t, submitLarge(within(t), n, "large"))
			f.catchUp()
		}
	}
	must.OK(t, f.stop())

	segmentWith := func(dest, word string) string {
		files := filesBelow(t, dest, "log/")
		return files[slices.IndexFunc(files, func(path string) bool { return fileHas(t, path, word) })]
	}
	middle := func(dest string) string { return segmentWith(dest, "two!") }
	only := func(sub string) func(string) string {
		return func(dest string) string { return filesBelow(t, dest, sub)[0] }
	}
	flipBit := func(path string) error {
		data, _ := os.ReadFile(path)
		data[len(data)/2] ^= 4
		return os.WriteFile(path, data, 0o600)
	}
	removeFrom := func(path string) (err error) {
		for _, other := range filesBelow(t, filepath.Dir(path), "") {
			if other >= path {
				err = os.Remove(other)
			}
		}
		return err
	}

	for _, c := range []struct {
		name   string
		file   func(dest string) string
		damage func(path string) error
		says   string
		word   string // at the last moment that can be restored; empty: there is none
	}{
		{"missing segment", middle, os.Remove, "is missing", "one!"},
		{"flipped bit", middle, flipBit, "is damaged", "one!"},
		{"empty segment", middle, func(path string) error { return os.Truncate(path, 0) }, "is damaged", "one!"},
		{"missing last segments", func(dest string) string { return segmentWith(dest, "three!") }, removeFrom, "is missing", "two!"},
		{"missing head", only("heads/"), os.Remove, "later records may be missing", "three!"},
		{"missing value", only("values/"), os.Remove, "is missing", "two!"},
		{"damaged value", only("values/"), flipBit, "is damaged", "two!"},
		{"missing first segment", only("log/"), os.Remove, "nothing before that", ""},
		{"damaged point", only("points/"), flipBit, "is damaged", ""},
		{"missing marker", func(dest string) string { return filepath.Join(dest, "backup.json") }, os.Remove, "is missing", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dest := t.TempDir()
			must.OK(t, os.CopyFS(dest, os.DirFS(intact)))
			path := c.file(dest)
			must.OK(t, c.damage(path))

			name := filepath.Base(path)
			name = name[:min(len(name), 16)]
			_, err := hub.VerifyBackup(within(t), dest)
			wantText(t, fmt.Sprint(err), name, c.says)
			text := failedRestore(t, dest, hub.RestoreConfig{})
			wantText(t, text, name, c.says)

			advice := regexp.MustCompile(`can be restored is (\S+): restore with --history (\S+) --before (\d+)`).FindStringSubmatch(text)
			if (advice == nil) != (c.word == "") {
				t.Fatalf("the advice in %q", text)
			}
			if advice == nil {
				return
			}
			before, _ := strconv.ParseUint(advice[3], 10, 64)
			_, restored, info := restore(t, dest, hub.RestoreConfig{History: advice[2], Before: before})
			wantWord(t, restored, c.word)
			if got := info.Made.Format(time.RFC3339Nano); got != advice[1] {
				t.Errorf("restored %s, and the advice named %s", got, advice[1])
			}
		})
	}
}

// Merged segments restore the same moments, also for a reader that has listed the small ones.
func TestRestore_MergedSegments(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	var moments []time.Time
	for i := range 4 {
		setWord(t, n, strconv.Itoa(i))
		must.OK(t, submitLarge(within(t), n, strconv.Itoa(i)))
		moments = append(moments, f.catchUp())
	}
	must.OK(t, f.stop())

	listed, err := continuous.Open(within(t), continuous.Dir(dest))
	must.OK(t, err)
	must.OK(t, continuous.MergeLater(within(t), continuous.Dir(dest)))
	if left := filesBelow(t, dest, "log/"); len(left) > 2 { // a period may have ended meanwhile
		t.Errorf("the segments are %q", left)
	}
	must.OK(t, listed.Check(within(t)))

	_, restored, _ := restore(t, dest, hub.RestoreConfig{At: moments[2]})
	wantWord(t, restored, "2")
	wantLargeTasks(t, restored, "0", "1", "2")
}

func TestRestore_WholeBackupHasOneMoment(t *testing.T) {
	t.Parallel()
	whole := filepath.Join(t.TempDir(), "whole")
	must.OK(t, hub.Backup(within(t), whole, hub.BackupConfig{URLs: startHub(t, "").URL(), Logger: quiet()}))
	wantText(t, failedRestore(t, whole, hub.RestoreConfig{At: time.Now()}), "only one moment")
}
