package continuous_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/shared"
)

// A chronicle is a node that stores 0, 1, 2 … in a map, one after the other, and notes when it does. Before every
// largeEvery-th number it submits a task with a large input.
type chronicle struct {
	mu           sync.Mutex
	begun, acked []time.Time
}

const largeEvery = 25

func (c *chronicle) write(ctx context.Context, n *distgear.Node) {
	numbers := shared.NewMap[int, int](n, "numbers")
	for i := 0; ctx.Err() == nil; i++ {
		c.note(&c.begun)
		for ctx.Err() == nil && i%largeEvery == 0 && submitLarge(ctx, n, fmt.Sprint("task-", i)) != nil {
		}
		for ctx.Err() == nil && numbers.Store(ctx, i, i) != nil {
		}
		if ctx.Err() == nil {
			c.note(&c.acked)
		}
	}
}

func (c *chronicle) note(times *[]time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*times = append(*times, time.Now())
}

// bounds returns how many numbers were acknowledged by a moment, and how many were begun.
func (c *chronicle) bounds(moment time.Time) (least, most int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	least, _ = slices.BinarySearchFunc(c.acked, moment, time.Time.Compare)
	most, _ = slices.BinarySearchFunc(c.begun, moment, time.Time.Compare)
	return least, most
}

func (c *chronicle) awaitMore(t *testing.T, more int) {
	t.Helper()
	before, _ := c.bounds(time.Now())
	testkit.Eventually(t, "the node writes", func() bool {
		now, _ := c.bounds(time.Now())
		return now >= before+more
	})
}

// check checks that a node sees the numbers of one moment, and the inputs of the latest tasks.
func (c *chronicle) check(t *testing.T, n *distgear.Node, moment time.Time) {
	t.Helper()
	var got []int
	for entry, err := range shared.NewMap[int, int](n, "numbers").All(within(t)) {
		must.OK(t, err)
		got = append(got, entry.Value)
	}
	slices.Sort(got)

	least, most := c.bounds(moment)
	if len(got) < least || len(got) > most || len(got) > 0 && got[len(got)-1] != len(got)-1 {
		t.Fatalf("at %v the map has %d numbers, up to %v; want all of the first %d to %d", moment, len(got), got[max(len(got)-1, 0):], least, most)
	}

	var ids []string
	for i := 0; i < len(got); i += largeEvery {
		ids = append(ids, fmt.Sprint("task-", i))
	}
	wantLargeTasks(t, n, ids...)
}

// Hubs are killed, snapshots are written, and the follower dies before or after a random write. The benchmark backups
// has the long form.
func TestRestore_RandomMomentsArePrefixes(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: "hub", Disk: true, TTL: testkit.TTL})
	dest := t.TempDir()
	store := &faultyStore{Dir: continuous.Dir(dest)}
	f := follow(t, hubs.URLs(), dest, hub.FollowConfig{Store: store})
	first := f.catchUp()

	var c chronicle
	ctx, stopWriting := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stopWriting()
	n := join(t, hubs.URLs())
	writing.Go(func() { c.write(ctx, n) })

	for round := range testkit.Sized(3, 8) {
		var left atomic.Int32
		left.Store(1 + random.Int32N(10))
		dying, lands := f, random.IntN(2) == 0
		store.set(func(_ context.Context, _ string, write func() error) error {
			n := left.Add(-1)
			if n > 0 {
				return write()
			}
			if n == 0 && lands {
				_ = write()
			}
			dying.cancel()
			return errAbsent
		})
		requestSnapshot(t, hubs.URLs())
		testkit.Receive(t, "the follower's death", f.ended)
		c.awaitMore(t, 10)

		store.set(nil)
		f = follow(t, hubs.URLs(), dest, hub.FollowConfig{Store: store})
		f.catchUp()
		if round%3 == 1 {
			writer := hubs.Writer()
			hubs.Kill(writer)
			c.awaitMore(t, 10)
			hubs.Start(writer)
		}
	}
	last := f.catchUp()
	stopWriting()
	must.OK(t, f.stop())

	info, err := hub.VerifyBackup(within(t), dest)
	if err != nil || len(info.Moment.Spans) != 1 || len(filesBelow(t, dest, "points/")) < 2 {
		t.Fatalf("%+v, %v; want one history with snapshots", info.Moment, err)
	}

	// Half of the moments are close to a write, since nothing is written during a failover.
	writing.Wait()
	for i := range testkit.Sized(4, 16) {
		moment := first.Add(time.Duration(random.Int64N(int64(last.Sub(first)))))
		if written, _ := c.bounds(last); i%2 == 0 {
			moment = c.acked[random.IntN(written)].Round(0)
		}
		h, n, _ := restore(t, dest, hub.RestoreConfig{At: moment})
		c.check(t, n, moment)
		leave(n)
		h.Close()
	}
}

// While the store hangs, the cluster works, and the hub keeps the records that a snapshot has replaced.
func TestFollow_StoreHangs(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	store := &faultyStore{Dir: continuous.Dir(dest)}
	f := follow(t, h.URL(), dest, hub.FollowConfig{Store: store})
	f.catchUp()

	hanging, released := make(chan struct{}, 1), make(chan struct{})
	store.set(func(ctx context.Context, _ string, _ func() error) error {
		hanging <- struct{}{}
		select {
		case <-released:
		case <-ctx.Done():
		}
		store.set(nil)
		return errAbsent
	})
	testkit.Receive(t, "a write that hangs", hanging)

	setWord(t, n, "early")
	early := time.Now()
	setWord(t, n, "late")
	requestSnapshot(t, h.URL())
	testkit.Eventually(t, "a snapshot is complete", func() bool {
		health, err := shared.Doctor(within(t), n)
		return err == nil && health.Ledger.Snapshot >= 200*time.Millisecond && health.Ledger.Backups[dest] >= 200*time.Millisecond
	})

	close(released)
	f.catchUp()
	_, restored, info := restore(t, dest, hub.RestoreConfig{At: early})
	wantWord(t, restored, "early")
	if len(info.Moment.Spans) != 1 {
		t.Errorf("the backup has a gap: %+v", info.Moment.Spans)
	}
	awaitPurge(t, h.URL())
}

// The hub purges its log once it has grown enough, whatever the backup needs. The backup then begins a new history.
func TestFollow_Gap(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	setWord(t, n, "before")
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	before := f.catchUp()
	must.OK(t, f.stop())

	setWord(t, n, "in the gap")
	inGap := time.Now()
	feed, after := requestSnapshot(t, h.URL())
	filler := shared.NewMap[int, []byte](n, "filler")
	for bounds := (broker.Bounds{}); bounds.First <= after; {
		must.OK(t, filler.Store(within(t), 0, make([]byte, 400_000)))
		var err error
		if bounds, err = feed.Bounds(within(t)); err != nil || bounds.Last > after+1000 {
			t.Fatalf("the log has the records %+v (%v)", bounds, err)
		}
	}
	setWord(t, n, "after")

	f = follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	if !f.hasLogged("there is a gap") {
		t.Error("the gap was not logged")
	}
	wantText(t, failedRestore(t, dest, hub.RestoreConfig{At: inGap}), "does not have that moment", "history 20")
	_, restored, _ := restore(t, dest, hub.RestoreConfig{At: before})
	wantWord(t, restored, "before")
	_, restored, _ = restore(t, dest, hub.RestoreConfig{})
	wantWord(t, restored, "after")
}

// If the follower was away for longer than the hub keeps large values, it cannot vouch for the moments in between.
func TestFollow_GapInValues(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	must.OK(t, f.stop())

	const valueLife = time.Second
	must.OK(t, submitLarge(within(t), n, "unwatched"))
	unwatched := time.Now()
	testkit.Eventually(t, "the value may be swept", func() bool { return time.Since(unwatched) > valueLife })

	feed, _ := requestSnapshot(t, h.URL())
	ctx, stop := context.WithCancel(within(t))
	must.OK(t, continuous.Follow(ctx, continuous.Config{
		Store: continuous.Dir(dest), Feed: feed, Cluster: "default", Logger: quiet(),
		Interval: 20 * time.Millisecond, Retain: time.Hour, ValueLife: valueLife, Stored: func(time.Time) { stop() },
	}))

	wantText(t, failedRestore(t, dest, hub.RestoreConfig{At: unwatched}), "does not have that moment")
	_, restored, _ := restore(t, dest, hub.RestoreConfig{})
	wantLargeTasks(t, restored, "unwatched")
}

func TestFollow_TwoOnOneDestination(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	store := &faultyStore{Dir: continuous.Dir(dest)}
	first := follow(t, h.URL(), dest, hub.FollowConfig{Store: store})
	first.catchUp()

	second := follow(t, h.URL(), dest, hub.FollowConfig{})
	testkit.Eventually(t, "the second stands by", func() bool { return second.hasLogged(backupfeed.ErrTaken.Error()) })
	must.OK(t, submitLarge(within(t), n, "one"))
	first.catchUp()
	if second.through.Load() != 0 {
		t.Error("both have written")
	}

	// The first stands still within a write, which lands after the second has taken over.
	hanging, released := make(chan struct{}), make(chan struct{})
	store.set(func(ctx context.Context, name string, write func() error) error {
		if strings.HasPrefix(name, "log/") {
			store.set(nil)
			close(hanging)
			select {
			case <-released:
			case <-ctx.Done():
			}
		}
		return write()
	})
	setWord(t, n, "stuck")
	testkit.Receive(t, "a write that hangs", hanging)
	must.OK(t, submitLarge(within(t), n, "two"))
	setWord(t, n, "last")
	second.catchUp()
	close(released)
	testkit.Eventually(t, "the first stands by", func() bool { return first.hasLogged(backupfeed.ErrTaken.Error()) })

	must.OK(t, first.stop())
	must.OK(t, second.stop())
	_, restored, info := restore(t, dest, hub.RestoreConfig{})
	wantWord(t, restored, "last")
	wantLargeTasks(t, restored, "one", "two")
	if len(info.Moment.Spans) != 1 {
		t.Errorf("histories: %+v", info.Moment.Spans)
	}
}

func TestFollow_RefusesOtherDestinations(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	must.OK(t, f.stop())
	files := filesBelow(t, dest, "")

	used := t.TempDir()
	must.OK(t, os.WriteFile(filepath.Join(used, "notes.txt"), nil, 0o600))
	emptied := startHub(t, "").URL()
	other, err := hub.Start(within(t), hub.Config{Listen: "127.0.0.1:0", Cluster: "other", Logger: quiet()})
	must.OK(t, err)
	defer other.Close()

	for _, c := range []struct{ urls, cluster, dest, want string }{
		{emptied, "", dest, "if the hub has lost its data, restore it"},
		{other.URL(), "other", dest, `the cluster "default", not "other"`},
		{h.URL(), "", used, `such as "notes.txt"`},
		{h.URL(), "", "gs://bucket/path", "not a local directory"},
		{h.URL(), "other", t.TempDir(), `no hub of the cluster "other" responds`},
	} {
		err := hub.FollowBackup(within(t), c.dest, hub.FollowConfig{BackupConfig: hub.BackupConfig{URLs: c.urls, Cluster: c.cluster, Logger: quiet()}})
		wantText(t, fmt.Sprint(err), c.want)
	}
	if now := filesBelow(t, dest, ""); !slices.Equal(now, files) {
		t.Errorf("the backup has changed from %q to %q", files, now)
	}
}

// A restored cluster may go on with the backup that it came from. Both histories can then be restored.
func TestFollow_AfterARestore(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	setWord(t, n, "good")
	old := follow(t, h.URL(), dest, hub.FollowConfig{})
	good := old.catchUp()
	setWord(t, n, "bad")
	bad := old.catchUp()
	must.OK(t, old.stop())

	rolledBack, n2, oldInfo := restore(t, dest, hub.RestoreConfig{At: good})
	wantWord(t, n2, "good")
	setWord(t, n2, "better")
	f := follow(t, rolledBack.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	must.OK(t, f.stop())

	_, restored, _ := restore(t, dest, hub.RestoreConfig{At: bad})
	wantWord(t, restored, "bad")
	again, restored, info := restore(t, dest, hub.RestoreConfig{})
	wantWord(t, restored, "better")

	// A restore of the last moment begins a history too, since the old cluster may still run.
	setWord(t, restored, "best")
	f = follow(t, again.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	_, restored, latest := restore(t, dest, hub.RestoreConfig{})
	wantWord(t, restored, "best")
	if latest.Moment.History == info.Moment.History || info.Moment.History == oldInfo.Moment.History {
		t.Errorf("the histories are %s, %s and %s", oldInfo.Moment.History, info.Moment.History, latest.Moment.History)
	}

	// Now two clusters write at once, and a restore does not guess.
	follow(t, h.URL(), dest, hub.FollowConfig{}).catchUp()
	f.catchUp()
	wantText(t, failedRestore(t, dest, hub.RestoreConfig{}), "--history", latest.Moment.History)
	_, restored, _ = restore(t, dest, hub.RestoreConfig{History: latest.Moment.History})
	wantWord(t, restored, "best")
}

// A follower whose files are deleted does not go on as if it could restore.
func TestFollow_FilesAreLost(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	setWord(t, join(t, h.URL()), "kept")
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	must.OK(t, f.stop())
	must.OK(t, os.Remove(filesBelow(t, dest, "log/")[0]))

	f = follow(t, h.URL(), dest, hub.FollowConfig{})
	f.catchUp()
	_, restored, _ := restore(t, dest, hub.RestoreConfig{})
	wantWord(t, restored, "kept")
}

// Deleted values leave the backup by the rule in docs/reference/hubs/backups.md, and the others stay.
func TestFollow_DeletedBytesExpire(t *testing.T) {
	t.Parallel()
	const retain, small, large = time.Second, "a small secret", "a large secret"
	h, dest := startHub(t, ""), t.TempDir()
	n := join(t, h.URL())
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: h.URL(), Logger: quiet()})
	must.OK(t, err)
	defer conn.Close()
	values := conn.Objects(ledger.LogName("default"))

	setWord(t, n, small)
	must.OK(t, values.Put(within(t), "doomed", []byte(large)))
	must.OK(t, submitLarge(within(t), n, "kept"))
	f := follow(t, h.URL(), dest, hub.FollowConfig{Retain: retain})
	f.catchUp()
	if !search(t, dest, small) || !search(t, dest, large) {
		t.Fatal("the search finds nothing")
	}

	beforeDeletion := time.Now()
	setWord(t, n, "public")
	must.OK(t, values.Delete(within(t), "doomed")) // as the hub's sweep does
	testkit.Eventually(t, "the bytes have left the backup", func() bool { return !search(t, dest, small) && !search(t, dest, large) })
	if took := time.Since(beforeDeletion); took < retain {
		t.Errorf("a moment has expired after %v", took)
	}

	must.OK(t, f.stop())
	_, err = hub.VerifyBackup(within(t), dest)
	must.OK(t, err)
	_, restored, info := restore(t, dest, hub.RestoreConfig{})
	wantWord(t, restored, "public")
	wantLargeTasks(t, restored, "kept")
	if span := info.Moment.Spans[0]; span.To.Sub(span.From) < retain || span.From.Before(beforeDeletion) {
		t.Errorf("it can restore %+v, and the values were deleted at %v", span, beforeDeletion)
	}
}

// A history that has ended expires as a whole.
func TestFollow_EndedHistoryExpires(t *testing.T) {
	t.Parallel()
	h, dest := startHub(t, ""), t.TempDir()
	f := follow(t, h.URL(), dest, hub.FollowConfig{})
	good := f.catchUp()
	setWord(t, join(t, h.URL()), "a secret")
	f.catchUp()
	must.OK(t, f.stop())
	if !search(t, dest, "a secret") {
		t.Fatal("the search finds nothing")
	}

	rolledBack, _, _ := restore(t, dest, hub.RestoreConfig{At: good})
	follow(t, rolledBack.URL(), dest, hub.FollowConfig{Retain: time.Second})
	testkit.Eventually(t, "only the new history is left", func() bool {
		return !search(t, dest, "a secret") && len(filesBelow(t, dest, "heads/")) == 1
	})
}

func TestRights_BackupAndNothingElse(t *testing.T) {
	t.Parallel()
	const backupToken, nodeToken = "the-token-of-the-backup", "the-token-of-the-nodes"
	rights := filepath.Join(t.TempDir(), "rights.yaml")
	must.OK(t, os.WriteFile(rights, []byte("backup: {may: backup, token: "+backupToken+"}\nnodes: {may: join, nodes: '*', token: "+nodeToken+"}\n"), 0o600))
	h, err := hub.Start(within(t), hub.Config{Listen: "127.0.0.1:0", Dir: hub.InMemory, Token: "secret", Rights: rights, TTL: testkit.TTL, Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(h.Close)

	n, err := distgear.Join(within(t), distgear.Config{Hub: h.URL(), Token: nodeToken, Logger: quiet()})
	must.OK(t, err)
	defer leave(n)
	must.OK(t, submitLarge(within(t), n, "large"))

	// The right allows both kinds of backup, and a node's right allows neither.
	dest, whole := t.TempDir(), filepath.Join(t.TempDir(), "whole")
	allowed := hub.BackupConfig{URLs: h.URL(), Token: backupToken, Logger: quiet()}
	refused := hub.BackupConfig{URLs: h.URL(), Token: nodeToken, Logger: quiet()}
	wantText(t, fmt.Sprint(hub.Backup(within(t), whole, refused)), "the right backup")
	wantText(t, fmt.Sprint(hub.FollowBackup(within(t), dest, hub.FollowConfig{BackupConfig: refused})), "the right backup")

	// It allows no node, and no change of a value.
	if other, err := distgear.Join(within(t), distgear.Config{Name: "backup", Hub: h.URL(), Token: backupToken, Logger: quiet()}); err == nil {
		leave(other)
		t.Error("a node has joined with the right backup")
	}
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: h.URL(), Token: backupToken, Claim: backupfeed.Claim, Logger: quiet()})
	must.OK(t, err)
	defer conn.Close()
	feed, err := backupfeed.NewClient(conn, hub.Prefix("default"))
	must.OK(t, err)
	listed, err := feed.List(within(t))
	must.OK(t, err)
	wantText(t, fmt.Sprint(conn.Objects(ledger.LogName("default")).Delete(within(t), listed[0].Name)), "only through the hub")

	must.OK(t, hub.Backup(within(t), whole, allowed))
	follow(t, h.URL(), dest, hub.FollowConfig{BackupConfig: allowed}).catchUp()
	for _, from := range []string{whole, dest} {
		_, restored, _ := restore(t, from, hub.RestoreConfig{})
		wantLargeTasks(t, restored, "large")
	}
}

// An answer of several windows arrives whole.
func TestFollow_ValueOfSeveralWindows(t *testing.T) {
	t.Parallel()
	h := startHub(t, "")
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: h.URL(), Logger: quiet()})
	must.OK(t, err)
	defer conn.Close()
	value := make([]byte, 9<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it cannot fail
	must.OK(t, conn.Objects(ledger.LogName("default")).Put(within(t), "value", value))

	feed, _ := requestSnapshot(t, h.URL())
	if got, err := feed.Get(within(t), "value"); !slices.Equal(got, value) {
		t.Errorf("got %d other bytes, %v", len(got), err)
	}
}
