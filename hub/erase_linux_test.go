package hub_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
	expect "github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// secret returns a text that only the data with this name has. It repeats nothing, so a compressor without entropy
// coding, as Raft's, leaves its first occurrence as it is.
func secret(name string) string {
	sum := sha256.Sum256([]byte(name))
	return base64.RawURLEncoding.EncodeToString(sum[:18])
}

// hubFiles returns the contents of the files in a directory by their paths. That includes the state file, which has no
// name, and so is found among the open files of this process.
func hubFiles(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	expect.OK(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[path], err = os.ReadFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the hub has just removed it
			return nil
		}
		return err
	}))

	open, err := filepath.Glob("/proc/self/fd/*")
	expect.OK(t, err)
	for _, link := range open {
		if path, _ := os.Readlink(link); strings.HasPrefix(path, dir+"/") && strings.HasSuffix(path, " (deleted)") {
			files[path], _ = os.ReadFile(link) // it may have been closed
		}
	}
	return files
}

// unpacked returns b, followed by all that it has in compressed form, at any depth.
func unpacked(t *testing.T, b []byte) [][]byte {
	t.Helper()
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	expect.OK(t, err)
	defer decoder.Close()

	readers := map[string]func(r io.Reader) io.Reader{
		"\x28\xb5\x2f\xfd":       func(r io.Reader) io.Reader { _ = decoder.Reset(r); return decoder },
		"\xff\x06\x00\x00S2sTwO": func(r io.Reader) io.Reader { return s2.NewReader(r) },
	}
	all := [][]byte{b}
	for i := 0; i < len(all); i++ {
		for magic, open := range readers {
			for rest := all[i]; bytes.Contains(rest, []byte(magic)); rest = rest[1:] {
				rest = rest[bytes.Index(rest, []byte(magic)):]
				if plain, _ := io.ReadAll(open(bytes.NewReader(rest))); len(plain) > 0 { // other bytes follow the frame
					all = append(all, plain)
				}
			}
		}
	}
	return all
}

// findSecrets returns, for each of the names whose secret is in the hubs' files, the kinds of those files.
func findSecrets(t *testing.T, dirs, names []string) map[string]string {
	t.Helper()
	kinds := map[string][]string{}
	for _, dir := range dirs {
		for path, content := range hubFiles(t, dir) {
			kind := "log"
			switch {
			case strings.Contains(path, "/distgear-") && strings.HasSuffix(path, ".db (deleted)"):
				kind = "state"
			case strings.Contains(path, "/_js_/"):
				kind = "raft"
			case strings.Contains(path, "/OBJ_"):
				kind = "values"
			}

			parts := unpacked(t, content)
			for _, name := range names {
				if slices.ContainsFunc(parts, func(b []byte) bool { return bytes.Contains(b, []byte(secret(name))) }) {
					kinds[name] = append(kinds[name], kind)
				}
			}
		}
	}

	found := map[string]string{}
	for name, list := range kinds {
		found[name] = strings.Join(slices.Compact(slices.Sorted(slices.Values(list))), " ")
	}
	return found
}

// customers is a program that stores a secret in every place where a run, a task or a queue can have one.
type customers struct {
	t    *testing.T
	node *distgear.Node
}

var (
	echo = &distgear.Action[string, string]{Name: "echo", Do: func(_ context.Context, in string) (string, error) {
		if name, fails := strings.CutPrefix(in, "fail with "); fails {
			return "", errors.New(secret(name))
		}
		return in, nil
	}}
	note = &distgear.Event[string, string]{Name: "note", Durable: true, On: func(_ context.Context, r *distgear.Run, _ string) (string, error) {
		return "", r.Label("customer", "")
	}}
	order = &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, who string) (string, error) {
		m, err := r.Receive(ctx, "ask")
		if err != nil {
			return "", err
		}

		var p distgear.Plan
		echo.Step(&p, distgear.Any(), secret(who+" step"))
		note.Step(&p, distgear.Any(), secret(who+" child"))
		return secret(who + " result"), errors.Join(m.Reply(secret(who+" reply")), r.SetStatus(secret(who+" status")), r.Do(ctx, &p))
	}}
	errand = &distgear.Event[string, int]{Name: "errand", Durable: true, On: func(context.Context, *distgear.Run, string) (int, error) { return 0, nil }}
)

func joinCustomers(t *testing.T, url string) customers {
	return customers{t, testcluster.Join(t, distgear.Config{Hub: url, Handlers: []distgear.Handler{echo, note, order, errand}})}
}

// secretsOf returns the names of the secrets that store stores.
func secretsOf(who string) (names []string) {
	for _, place := range []string{"signal", "reply", "step", "child", "result", "status", "input", "delayed", "large", "task", "failure", "item"} {
		names = append(names, who+" "+place)
	}
	return names
}

func (c customers) store(who string) {
	t, ctx, label := c.t, c.t.Context(), distgear.Label("customer", who)
	t.Helper()
	ordered := expect.Raise(t, c.node, order, who, label)
	expect.OK(t, c.node.AskRun(ctx, ordered.ID(), distgear.Signal{Name: "ask", Value: secret(who + " signal")}, nil))
	expect.Result(t, ordered)
	expect.Result(t, expect.Raise(t, c.node, errand, secret(who+" input"), label))
	expect.Result(t, expect.Raise(t, c.node, errand, strings.Repeat(secret(who+" large"), 10_000), label))
	expect.Raise(t, c.node, errand, secret(who+" delayed")+strings.Repeat(".", 1000), label, distgear.Delay(time.Hour))
	expect.OK(t, shared.NewQueue[string](c.node, who, 0).Put(ctx, secret(who+" item")))

	jobs := executor.Config{Durable: true, Retain: time.Hour}.New(c.node, "jobs")
	working, stop := context.WithCancel(ctx)
	var worker sync.WaitGroup
	worker.Go(func() { _ = jobs.Work(working, 1, echo) })
	for _, in := range []string{secret(who + " task"), "fail with " + who + " failure"} {
		f, err := executor.Submit(ctx, jobs, echo, in, executor.Key(who))
		expect.OK(t, err)
		<-f.Done()
	}
	stop()
	worker.Wait()
}

// fillArchive pushes the runs that have ended so far into the archive, where they are compressed.
func (c customers) fillArchive() {
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 70 {
				if f, err := errand.Raise(c.t.Context(), c.node, strings.Repeat("x", 63<<10)); err == nil {
					<-f.Done()
				}
			}
		})
	}
	wg.Wait()
}

func (c customers) delete(who string) {
	t, ctx := c.t, c.t.Context()
	t.Helper()
	q := record.Query{Labels: map[string]string{"customer": who}}
	for _, action := range []record.RepairAction{record.RepairCancel, record.RepairDelete} {
		sum, err := c.node.RepairRuns(ctx, record.Repair{Action: action, Query: q, Reason: "on request"}, nil)
		expect.OK(t, err)
		expect.Equal(t, "all runs are deleted", action == record.RepairCancel || sum.Done == sum.Matched, true)
	}
	_, err := executor.Operate(c.node).Repair(ctx, "jobs", executor.Repair{Action: record.RepairDelete, Filter: executor.TaskFilter{Key: who}, Reason: "on request"}, nil)
	expect.OK(t, err)
	_, err = shared.PurgeQueue(ctx, c.node, who, shared.Purge{Reason: "on request"}, nil)
	expect.OK(t, err)
}

func (c customers) awaitsErasure() bool {
	health, err := shared.Doctor(c.t.Context(), c.node)
	return err != nil || !health.Ledger.Open || slices.ContainsFunc(health.Notes, func(f shared.Finding) bool { return f.Code == "erasure" })
}

// wantSecrets fails unless the files have each of the secrets.
func wantSecrets(t *testing.T, dirs, names []string) map[string]string {
	t.Helper()
	found := findSecrets(t, dirs, names)
	if len(found) != len(names) {
		t.Fatalf("of %q, the files have only %q", names, found)
	}
	return found
}

func TestErase_DeletedDataLeavesTheFiles(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), MemoryBudget: 1}
	h, dirs := startHub(t, cfg), []string{cfg.Dir}
	c := joinCustomers(t, h.URL())

	// The runs of ann are in the archive, and those of eve in memory and at the end of the log.
	c.store("ann")
	c.store("bob")
	c.fillArchive()
	c.store("eve")
	expect.OK(t, h.FlushStateFile(t.Context()))

	deleted := slices.Concat(secretsOf("ann"), secretsOf("eve"))
	found := wantSecrets(t, dirs, deleted)
	for name, kind := range map[string]string{"ann step": "state", "eve delayed": "state", "eve step": "log", "ann large": "values"} {
		if !strings.Contains(found[name], kind) {
			t.Fatalf("%q is in %q, and not in %q", name, found[name], kind)
		}
	}

	c.delete("ann")
	c.delete("eve")
	expect.Equal(t, "doctor notes the deletion", c.awaitsErasure(), true)
	testkit.Eventually(t, "the erasure is recorded", func() bool {
		expect.OK(t, h.EraseNow(t.Context()))
		return !c.awaitsErasure()
	})
	expect.OK(t, h.EraseNow(t.Context()))
	if found := findSecrets(t, dirs, deleted); len(found) > 0 {
		t.Errorf("the files still have %q", found)
	}

	// The hub verifies its files as it starts.
	expect.OK(t, c.node.Leave(t.Context()))
	h.Close()
	h = startHub(t, cfg)
	c = joinCustomers(t, h.URL())
	expect.Equal(t, "doctor notes a deletion", c.awaitsErasure(), false)
	wantSecrets(t, dirs, secretsOf("bob"))
	for rec, err := range c.node.SearchRuns(t.Context(), record.Query{Labels: map[string]string{"customer": "bob"}}) {
		expect.OK(t, err)
		expect.FindRun(t, c.node, rec.ID)
	}
}

func TestErase_ARestartDoesNotForgetADeletion(t *testing.T) {
	t.Parallel()
	cfg := hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir()}
	h, dirs := startHub(t, cfg), []string{cfg.Dir}
	c := joinCustomers(t, h.URL())
	c.store("ann")
	c.delete("ann")
	expect.OK(t, c.node.Leave(t.Context()))
	h.Close()

	h = startHub(t, cfg)
	wantSecrets(t, dirs, secretsOf("ann"))
	expect.OK(t, h.EraseNow(t.Context()))
	if found := findSecrets(t, dirs, secretsOf("ann")); len(found) > 0 {
		t.Errorf("the files still have %q", found)
	}
}

var eraseByClock = flag.Bool("erase", false, "wait until three hubs have erased deleted data")

// This test has no help: the hubs erase by their own clocks, and NATS compacts its Raft logs by its own.
func TestErase_ThreeHubsKeepTheBoundAfterAFailover(t *testing.T) {
	if !*eraseByClock {
		t.Skip("it waits for minutes; run it with: make soak STEPS=erasure")
	}
	routes := testkit.FreeAddrs(t, 3)
	hubs, dirs, urls := make([]*hub.Hub, 3), make([]string, 3), make([]string, 3)
	errs, configs := make([]error, 3), make([]hub.Config, 3)
	var wg sync.WaitGroup
	for i, listen := range testkit.FreeAddrs(t, 3) {
		dirs[i], urls[i] = t.TempDir(), "nats://"+listen
		configs[i] = hub.Config{Listen: listen, Name: fmt.Sprint("h", i), Route: routes[i], Peers: routes, Dir: dirs[i], MemoryBudget: 1, TTL: testkit.TTL, Logger: quiet()}
		wg.Go(func() { hubs[i], errs[i] = hub.Start(within(t), configs[i]) })
	}
	wg.Wait()
	expect.OK(t, errors.Join(errs...))
	for _, h := range hubs {
		t.Cleanup(h.Close)
	}

	c := joinCustomers(t, strings.Join(urls, ","))
	c.store("ann")
	c.store("bob")
	t.Log(wantSecrets(t, dirs, secretsOf("ann")))
	c.delete("ann")
	deleted := time.Now()

	health, err := shared.Doctor(t.Context(), c.node)
	expect.OK(t, err)
	writer := slices.IndexFunc(configs, func(cfg hub.Config) bool { return cfg.Name == health.Ledger.Writer })
	hubs[writer].Close()
	startHub(t, configs[writer])

	for range time.Tick(15 * time.Second) {
		found := findSecrets(t, dirs, secretsOf("ann"))
		t.Logf("after %v: %q", time.Since(deleted).Round(time.Second), found)
		if len(found) == 0 {
			break
		}
		if time.Since(deleted) > 15*time.Minute {
			t.Fatal("the files still have deleted data")
		}
	}
	wantSecrets(t, dirs, secretsOf("bob"))
}
