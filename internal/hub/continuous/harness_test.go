package continuous_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/shared"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(6)
	geartest.Main(m, geartest.Roles{"hub": geartest.HubsRole})
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

// startHub starts a single hub. Without dir it keeps its log in memory.
func startHub(t *testing.T, dir string) *hub.Hub {
	t.Helper()
	h, err := hub.Start(within(t), hub.Config{Listen: "127.0.0.1:0", Dir: cmp.Or(dir, hub.InMemory), TTL: testkit.TTL, Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(h.Close)
	return h
}

func join(t *testing.T, urls string, handlers ...distgear.Handler) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(within(t), distgear.Config{Hub: urls, Handlers: handlers, Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(func() { leave(n) })
	return n
}

func leave(n *distgear.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // its hub may be gone
	defer cancel()
	_ = n.Leave(ctx)
}

// A follower is a running hub.FollowBackup.
type follower struct {
	t       *testing.T
	cancel  context.CancelFunc
	ended   chan struct{}
	err     error // once ended
	through atomic.Int64

	mu  sync.Mutex
	log bytes.Buffer
}

func follow(t *testing.T, urls, dest string, cfg hub.FollowConfig) *follower {
	f := &follower{t: t, ended: make(chan struct{})}
	cfg.URLs, cfg.Logger = urls, slog.New(slog.NewTextHandler(f, nil))
	cfg.Interval, cfg.Stored = 20*time.Millisecond, func(through time.Time) { f.through.Store(through.UnixNano()) }

	ctx, cancel := context.WithCancel(context.Background())
	f.cancel = cancel
	go func() {
		defer close(f.ended)
		f.err = hub.FollowBackup(ctx, dest, cfg)
	}()
	t.Cleanup(func() {
		if _ = f.stop(); t.Failed() {
			t.Logf("a follower ended with %v, and logged:\n%s", f.err, &f.log)
		}
	})
	return f
}

func (f *follower) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log.Write(p)
}

func (f *follower) hasLogged(text string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Contains(f.log.String(), text)
}

func (f *follower) stop() error {
	f.cancel()
	<-f.ended
	return f.err
}

// catchUp waits until the backup has all that was acknowledged before the call, and returns a moment that it can restore.
func (f *follower) catchUp() time.Time {
	f.t.Helper()
	now := time.Now().UnixNano()
	testkit.Eventually(f.t, "the backup catches up", func() bool {
		select {
		case <-f.ended:
			f.t.Fatalf("the follower has ended: %v", f.err)
		default:
		}
		return f.through.Load() > now
	})
	return time.Unix(0, f.through.Load())
}

// A faultyStore is a directory whose writes pass through a function of the test.
type faultyStore struct {
	continuous.Dir

	around atomic.Pointer[func(ctx context.Context, name string, write func() error) error]
}

var errAbsent = errors.New("the store is absent")

func (s *faultyStore) set(around func(ctx context.Context, name string, write func() error) error) {
	s.around.Store(&around)
}

func (s *faultyStore) Put(ctx context.Context, name string, data []byte) error {
	write := func() error { return s.Dir.Put(ctx, name, data) }
	if around := s.around.Load(); around != nil && *around != nil {
		return (*around)(ctx, name, write)
	}
	return write()
}

// requestSnapshot asks the hub for a snapshot after its present last record.
func requestSnapshot(t *testing.T, urls string) (feed *backupfeed.Client, after uint64) {
	t.Helper()
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: urls, Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(conn.Close)
	feed, err = backupfeed.NewClient(conn, hub.Prefix("default"))
	must.OK(t, err)

	testkit.Eventually(t, "the hub takes the request for a snapshot", func() bool {
		position, err := feed.Position(within(t))
		after = position.Last
		return err == nil && feed.RequestSnapshot(within(t), after) == nil
	})
	return feed, after
}

// awaitPurge has the hub write a snapshot, and waits until it has purged all present records.
func awaitPurge(t *testing.T, urls string) {
	t.Helper()
	feed, after := requestSnapshot(t, urls)
	testkit.Eventually(t, "the hub purges its log", func() bool {
		bounds, err := feed.Bounds(within(t))
		return err == nil && feed.RequestSnapshot(within(t), after) == nil && bounds.First > after
	})
}

// restore restores a backup, and returns a node of a hub that runs on the result.
func restore(t *testing.T, dest string, cfg hub.RestoreConfig) (*hub.Hub, *distgear.Node, hub.BackupInfo) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "restored")
	cfg.Logger = quiet()
	info, err := hub.Restore(within(t), dest, dir, cfg)
	must.OK(t, err)
	h := startHub(t, dir)
	return h, join(t, h.URL()), info
}

// failedRestore returns the error of a restore, and checks that it has left nothing.
func failedRestore(t *testing.T, dest string, cfg hub.RestoreConfig) string {
	t.Helper()
	parent := t.TempDir()
	cfg.Logger = quiet()
	_, err := hub.Restore(within(t), dest, filepath.Join(parent, "restored"), cfg)
	if err == nil {
		t.Fatal("the restore has succeeded")
	}
	if left, _ := os.ReadDir(parent); len(left) > 0 {
		t.Errorf("the failed restore has left %v", left)
	}
	return err.Error()
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q lacks %q", got, part)
		}
	}
}

func setWord(t *testing.T, n *distgear.Node, word string) {
	t.Helper()
	must.OK(t, shared.NewMap[int, string](n, "words").Store(within(t), 0, word))
}

func wantWord(t *testing.T, n *distgear.Node, want string) {
	t.Helper()
	if got, _, err := shared.NewMap[int, string](n, "words").Load(within(t), 0); got != want || err != nil {
		t.Errorf("the word is %q (%v), want %q", got, err, want)
	}
}

// largeSize is the size of an input that is stored outside the log.
const largeSize = 200_000

var length = &distgear.Action[string, int]{Name: "length", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}

func pool(n *distgear.Node) *executor.Executor { return executor.Config{Durable: true}.New(n, "work") }

func submitLarge(ctx context.Context, n *distgear.Node, id string) error {
	_, err := executor.Submit(ctx, pool(n), length, id+strings.Repeat("x", largeSize-len(id)), executor.ID(id))
	return err
}

// wantLargeTasks resumes the executor, and checks that the tasks of submitLarge get their inputs.
func wantLargeTasks(t *testing.T, n *distgear.Node, ids ...string) {
	t.Helper()
	if len(ids) == 0 {
		return
	}

	// Ops.Resume would wait for the nodes of the restored moment, which are members until their TTL ends.
	must.OK(t, tasks.NewDurableQueue(nodeapi.Of(n), "work", tasks.Limits{}, false).Pause(within(t), ""))
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	working.Go(func() { _ = pool(n).Work(ctx, 4, length) })

	for _, id := range ids {
		task, err := executor.Find[int](within(t), pool(n), executor.TaskID(id))
		must.OK(t, err)
		if got, err := task.Wait(within(t)); got != largeSize || err != nil {
			t.Errorf("task %s = %d, %v", id, got, err)
		}
	}
}

// filesBelow returns the sorted paths of the files in the directory sub of a backup.
func filesBelow(t *testing.T, dest, sub string) (paths []string) {
	t.Helper()
	for name, err := range continuous.Dir(dest).List(t.Context(), sub) {
		must.OK(t, err)
		paths = append(paths, filepath.Join(dest, name))
	}
	return paths
}

// search reports whether a file of a backup has a text.
func search(t *testing.T, dest, text string) bool {
	t.Helper()
	return slices.ContainsFunc(filesBelow(t, dest, ""), func(path string) bool { return fileHas(t, path, text) })
}

// fileHas reports whether a file has a text, after it was decompressed. A file that has vanished may have had it.
func fileHas(t *testing.T, path, text string) bool {
	t.Helper()
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return true
	}
	must.OK(t, err)

	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	must.OK(t, err)
	defer decoder.Close()
	if plain, err := decoder.DecodeAll(data, nil); err == nil {
		data = plain
	}
	return bytes.Contains(data, []byte(text))
}
