//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

var (
	previous = flag.String("previous", "", "`commit` of the release before (default: testdata/previous.txt)")
	rollBack = flag.Bool("rollback", true, "also return to the hubs of the release before")
)

const (
	token         = "secret of the test"
	previousLevel = 11 // the feature level of the release before
)

// TestUpgrade takes three hubs and two nodes from the release before to this one and back, one
// process at a time, and then the hubs to this one for good. Every operation of the nodes must
// succeed, and have its effect once. A copy of a server that the release before has built runs
// throughout, and a new one beside it.
func TestUpgrade(t *testing.T) {
	testkit.InStep(t, "ship", "it builds the previous release from Git")
	t.Parallel()
	u := newUpgrade(t)
	u.startCopy("old")
	u.writeSnapshot()

	u.replaceNode(0, "new")
	u.startCopy("new")
	u.replaceHubs("new", "--max-level", strconv.Itoa(previousLevel))
	u.awaitLevel(previousLevel)
	u.replaceNode(1, "new")
	u.awaitOwners("new")
	u.writeSnapshot()

	u.replaceNode(0, "old")
	if *rollBack {
		u.replaceHubs("old")
	}
	u.replaceNode(1, "old")
	u.awaitOwners("old")

	u.replaceHubs("new")
	u.awaitLevel(int(proto.MaxLevel))
	u.awaitProgress()
	u.startCopy("old") // the state has what the new build has added

	u.finish()
	u.checkEffects()
	u.checkSharedState()
	u.checkOldHubRefuses()
}

// An upgrade is a cluster of the releases "old" and "new". A node's name begins with its release.
type upgrade struct {
	t       *testing.T
	dir     string
	history string // path; see testdata/node

	listen, routes, gateways []string

	hubs     [3]*process
	nodes    [2]*process
	started  int // nodes so far
	observer *distgear.Node
	commits  int64 // transactions of the observer so far
	shop     shopCopies
}

// newUpgrade starts a cluster of the old release.
func newUpgrade(t *testing.T) *upgrade {
	u := &upgrade{t: t, dir: t.TempDir()}
	u.history = filepath.Join(u.dir, "history")
	writeFile(t, u.history, nil)
	u.buildReleases()

	u.listen, u.routes, u.gateways = testkit.FreeAddrs(t, 3), testkit.FreeAddrs(t, 3), testkit.FreeAddrs(t, 3)
	for i := range u.hubs {
		u.startHub(i, "old")
	}
	for i := range u.hubs {
		u.awaitHub(i)
	}

	var err error
	u.observer, err = distgear.Join(t.Context(), distgear.Config{Hub: u.hubURLs(), Token: token, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(func() { u.observer.Leave(t.Context()) })

	for i := range u.nodes {
		u.startNode(i, "old")
	}
	u.awaitProgress()
	u.awaitOwners("old")
	return u
}

func (u *upgrade) buildReleases() {
	const node = "./internal/ops/release/testdata/node"
	t, commit := u.t, *previous
	if commit == "" {
		commit = strings.TrimSpace(string(readFile(t, "testdata/previous.txt")))
	}

	// The build cache knows packages by their folder, so the old sources have a fixed one.
	old := filepath.Join(root, ".bin", run(t, root, nil, "git", "rev-parse", commit))
	archive := filepath.Join(u.dir, "old.tar")
	must(t, os.MkdirAll(old, 0o755))
	run(t, root, nil, "git", "archive", "-o", archive, commit)
	run(t, old, nil, "tar", "-xf", archive)
	writeFile(t, filepath.Join(old, node, "main.go"), readFile(t, root, node, "main.go"))

	for release, source := range map[string]string{"old": old, "new": root} {
		run(t, source, nil, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", filepath.Join(u.dir, release)+"/", "./cmd/distgear", node)
	}
	must(t, os.RemoveAll(old))
}

func (u *upgrade) hubURLs() string { return "nats://" + strings.Join(u.listen, ",nats://") }

func (u *upgrade) startHub(i int, release string, flags ...string) {
	u.hubs[i] = start(u.t, fmt.Sprint(release, " h", i), []string{"DISTGEAR_TOKEN=" + token}, append(u.hubCommand(i, release), flags...)...)
}

func (u *upgrade) hubCommand(i int, release string) []string {
	name := fmt.Sprint("h", i)
	return []string{
		filepath.Join(u.dir, release, "distgear"), "hub",
		"--name", name, "--dir", filepath.Join(u.dir, name), "--listen", u.listen[i], "--http", u.gateways[i],
		"--route", u.routes[i], "--peers", strings.Join(u.routes, ","),
		"--ttl", "10s", // a busy machine must not lose nodes
	}
}

// commit commits a transaction, which must work whatever releases the hubs have, and finds all
// earlier ones. So must a request to each copy.
func (u *upgrade) commit() {
	u.buyAtEachCopy()

	ctx, cancel := context.WithTimeout(u.t.Context(), testkit.Patience)
	defer cancel()

	counter := shared.NewCounter(u.observer, "commits")
	must(u.t, shared.Commit(ctx, u.observer, counter.ThenAdd(1)))
	u.commits++
	if got, err := counter.Load(ctx); got != u.commits || err != nil {
		u.t.Fatalf("%d of %d transactions are there: %v", got, u.commits, err)
	}
}

func (u *upgrade) awaitLevel(want int) {
	await(u.t, func() error {
		if l := u.ledger(); l.Level != want {
			return fmt.Errorf("the feature level is %d, want %d; hubs: %v", l.Level, want, l.HubLevels)
		}
		return nil
	})
}

// checkOldHubRefuses starts the release before in place of a hub, after the level has risen.
func (u *upgrade) checkOldHubRefuses() {
	ctx, cancel := context.WithTimeout(u.t.Context(), testkit.Patience)
	defer cancel()

	u.hubs[0].stop(u.t)
	_, err := output(ctx, u.dir, []string{"DISTGEAR_TOKEN=" + token}, u.hubCommand(0, "old")...)
	if err == nil || !strings.Contains(err.Error(), fmt.Sprint("this hub understands up to level ", previousLevel)) {
		u.t.Errorf("the old hub did not refuse the ledger: %v", err)
	}
	u.commit()
}

// awaitHub waits as docs/operating/upgrading.md#procedure says.
func (u *upgrade) awaitHub(i int) {
	env := []string{"DISTGEAR_TOKEN=" + token, "DISTGEAR_GATEWAY=" + u.gateways[i]}
	run(u.t, u.dir, env, filepath.Join(u.dir, "new", "distgear"), "ready", "--wait", testkit.Patience.String())
}

// replaceHubs replaces a standby, then the writer, then the remaining hub.
func (u *upgrade) replaceHubs(release string, flags ...string) {
	writer, err := strconv.Atoi(strings.TrimPrefix(u.ledger().Writer, "h"))
	must(u.t, err)

	for _, i := range []int{(writer + 1) % 3, writer, (writer + 2) % 3} {
		began := time.Now()
		u.hubs[i].stop(u.t)
		u.awaitProgress()
		u.commit()
		u.t.Logf("without h%d: progress after %v; %s writes", i, time.Since(began).Round(time.Millisecond), u.ledger().Writer)

		u.startHub(i, release, flags...)
		u.awaitHub(i)
		u.commit()
	}
	u.awaitProgress()
}

func (u *upgrade) ledger() (info shared.LedgerInfo) {
	await(u.t, func() error {
		health, err := shared.Doctor(u.t.Context(), u.observer)
		if info = health.Ledger; err == nil && info.Writer == "" {
			return fmt.Errorf("no writer: %v", health.Findings)
		}
		return err
	})
	return info
}

// writeSnapshot fills the log until the writer has made a snapshot, for the other release to read.
func (u *upgrade) writeSnapshot() {
	ballast := shared.NewMap[int, []byte](u.observer, "ballast")
	began := time.Now()
	await(u.t, func() error {
		for range 20 {
			must(u.t, ballast.Store(u.t.Context(), 0, make([]byte, 512<<10)))
		}
		if l := u.ledger(); l.Snapshot < 0 || l.Snapshot > time.Since(began) {
			return fmt.Errorf("no snapshot after %d bytes", l.LogBytes)
		}
		return nil
	})
}

func (u *upgrade) startNode(i int, release string) {
	u.started++
	name := fmt.Sprint(release, u.started)
	env := []string{"DISTGEAR_TOKEN=" + token, "DISTGEAR_HUB=" + u.hubURLs(), "DISTGEAR_NAME=" + name}
	u.nodes[i] = start(u.t, name, env, filepath.Join(u.dir, release, "node"), u.history)
}

func (u *upgrade) replaceNode(i int, release string) {
	u.stopNode(i)
	u.startNode(i, release)
	u.awaitProgress()
}

// stopNode ends a node, which must not have refused a command so far.
func (u *upgrade) stopNode(i int) {
	node := u.nodes[i]
	if slices.Contains(keys(u.readHistory()["refused"]), node.name) {
		u.t.Errorf("a command for %s never ran, although that node was not leaving", node.name)
	}
	writeFile(u.t, u.history+".avoid."+node.name, nil)
	node.stop(u.t)
}

type entry struct{ key, node string }

func keys(entries []entry) []string {
	var all []string
	for _, e := range entries {
		all = append(all, e.key)
	}
	return all
}

// readHistory returns the nodes' records by their first word, oldest first.
func (u *upgrade) readHistory() map[string][]entry {
	history := map[string][]entry{}
	for line := range strings.Lines(string(readFile(u.t, u.history))) {
		if words := strings.Fields(line); strings.HasSuffix(line, "\n") {
			history[words[0]] = append(history[words[0]], entry{words[1], words[2]})
		}
	}
	return history
}

// awaitProgress waits until each node has finished five more operations of each kind.
func (u *upgrade) awaitProgress() {
	before := u.readHistory()
	await(u.t, func() error {
		now := u.readHistory()
		for _, what := range []string{"command", "lock", "map", "task", "run"} {
			finished := map[string]int{}
			for _, e := range now[what][len(before[what]):] {
				finished[e.node]++
			}
			for _, node := range u.nodes {
				if finished[node.name] < 5 {
					return fmt.Errorf("%s makes no progress: %s", node.name, what)
				}
			}
		}
		return nil
	})
}

// awaitOwners waits until nodes of one release own all long runs.
func (u *upgrade) awaitOwners(release string) {
	await(u.t, func() error {
		history, owners := u.readHistory(), map[string]string{}
		for _, e := range history["owned"] {
			owners[e.key] = e.node
		}
		for _, id := range keys(history["long"]) {
			if !strings.HasPrefix(owners[id], release) {
				return fmt.Errorf("the last owner of %s is %q, want a node of the %s release", id, owners[id], release)
			}
		}
		return nil
	})
}

// finish lets the long runs end, and stops the nodes.
func (u *upgrade) finish() {
	ctx, cancel := context.WithTimeout(u.t.Context(), testkit.Patience)
	defer cancel()
	writeFile(u.t, u.history+".finish", nil)

	long := &distgear.Event[string, string]{Name: "long", Durable: true}
	for _, id := range keys(u.readHistory()["long"]) {
		future, err := long.Find(ctx, u.observer, distgear.RunID(id))
		must(u.t, err)
		if out, err := future.Wait(ctx); out != id || err != nil {
			u.t.Errorf("run %s: %q, %v", id, out, err)
		}
	}

	for i := range u.nodes {
		u.stopNode(i)
	}
}

// checkEffects checks that each action ran once per request, also across releases.
func (u *upgrade) checkEffects() {
	history := u.readHistory()
	runs := slices.Concat(history["run"], history["long"])

	for action, requests := range map[string][]entry{"command": history["command"], "task": history["task"], "first": runs, "second": runs} {
		effects, directions := map[string]int{}, map[string]int{}
		for _, e := range history[action+"-ran"] {
			effects[e.key]++
			directions[e.key[:3]+" to "+e.node[:3]]++
		}
		u.t.Logf("%s: %v", action, directions)

		for _, id := range keys(requests) {
			if effects[id] != 1 {
				u.t.Errorf("%s %s ran %d times", action, id, effects[id])
			}
		}
		if len(effects) != len(requests) {
			u.t.Errorf("%s: %d ran, %d were requested", action, len(effects), len(requests))
		}
		if directions["old to new"]+directions["new to old"] == 0 {
			u.t.Errorf("%s never ran at the other release", action)
		}
	}
}

func (u *upgrade) checkSharedState() {
	history := u.readHistory()
	for i, e := range history["guarded"] {
		if e.key != strconv.Itoa(i) {
			u.t.Fatalf("holder %d of the lock, at %s, read %s", i, e.node, e.key)
		}
	}

	var stored []string
	for e, err := range shared.NewMap[string, string](u.observer, "entries").All(u.t.Context()) {
		must(u.t, err)
		stored = append(stored, e.Value)
	}
	confirmed := keys(history["map"])
	slices.Sort(stored)
	slices.Sort(confirmed)
	if !slices.Equal(stored, confirmed) {
		u.t.Errorf("the map's %d entries are not the %d that were confirmed", len(stored), len(confirmed))
	}
	u.t.Logf("%d holders of the lock, %d entries", len(history["guarded"]), len(stored))
}
