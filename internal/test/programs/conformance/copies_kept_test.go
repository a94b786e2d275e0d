//go:build linux && (amd64 || arm64)

package conformance

// This file opens the states that earlier releases have stored. Package compat keeps them; the builds are here.

import (
	"bytes"
	"flag"
	"log/slog"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/compat"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

const (
	keptStates     = "../../compat/testdata/copies"
	operatedStates = "../../compat/testdata/operated"
)

var fillState = flag.String("fill", "", "store a state with the present code, and pack it into this `file` among the kept ones")

func openKeptState(t *testing.T, dir string) relay.Config {
	h, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: dir, TTL: testkit.TTL, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(h.Close)
	return relay.Config{Hub: h.URL(), Name: "kept", Build: "any"}
}

// eachKeptState opens each packed state of a folder at a hub of its own, and calls check. With -fill it first lets store
// fill a hub's directory, and packs that into the folder.
func eachKeptState(t *testing.T, folder string, store func(t *testing.T, dir string), check func(*testing.T, relay.Config)) {
	// The hub stops with the subtest, so its files do not change while they are packed.
	if dir := t.TempDir(); *fillState != "" && t.Run("fill", func(t *testing.T) { store(t, dir) }) {
		compat.Pack(t, dir, filepath.Join(folder, *fillState))
	}

	files, err := filepath.Glob(filepath.Join(folder, "*.tgz"))
	if len(files) == 0 {
		t.Fatalf("no kept states: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			dir := t.TempDir()
			compat.Unpack(t, file, dir)
			check(t, openKeptState(t, dir))
		})
	}
}

func keptStatesAreRead(t *testing.T, b builds) {
	store := func(t *testing.T, dir string) { storeStateToKeep(t, b.first, dir) }
	eachKeptState(t, keptStates, store, func(t *testing.T, state relay.Config) {
		imported := copyThroughGateway(t, state, "imported")
		checkKeptState(t, b, state)
		checkKeptState(t, b, imported)
	})
}

func checkKeptState(t *testing.T, b builds, state relay.Config) {
	same := b.first.withStateAt(state).start(t)
	same.expect(t, "verify", "400")
	same.expect(t, "count 599", "599")
	same.expect(t, "buy ann", "3")
	same.expect(t, "mutate 50", "ok")

	upgraded := b.second.withStateAt(state).start(t)
	upgraded.expect(t, "verify", "450")
	upgraded.expect(t, "count 17", "17")
	upgraded.expect(t, "buy ann", "4")
	b.wrong.withStateAt(state).spawn(t).awaitExit(t, protocol.ExitRefused)
}

// storeStateToKeep leaves a snapshot with a running copy and a lazy map, and a log with more changes and another copy.
func storeStateToKeep(t *testing.T, server copiedServer, dir string) {
	state := openKeptState(t, dir)
	early := server.withStateAt(state).start(t)
	early.expect(t, "mutate 300", "ok")
	early.expect(t, "fill 600", "ok")
	early.expect(t, "buy ann", "1")
	causeSnapshot(t, state.Hub)

	late := server.withStateAt(state).start(t)
	late.expect(t, "mutate 100", "ok")
	early.expect(t, "buy ann", "2")
	early.kill(t)
	late.kill(t)
}

// causeSnapshot lets another program write so much that the hub takes a snapshot.
func causeSnapshot(t *testing.T, hubURL string) {
	filler, conn := protocoltest.Pipe(t)
	run, err := relay.Attach(t.Context(), relay.Config{Hub: hubURL, Name: "filler", Build: "any", Durable: true}, conn)
	must(t, err)
	t.Cleanup(run.Close)

	filler.Expect(protocol.Welcome)
	for range 1100 {
		filler.Send(protocol.Message{Kind: protocol.Commit, Body: make([]byte, 64<<10)})
		filler.Sync()
	}
}

// The kept state has statistics and a hidden field. An operator has changed and imported it, before the snapshot and after.
func TestCopies_KeptStatesOfOperators(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/statistics")
	store := func(t *testing.T, dir string) { storeOperatedState(t, server, dir) }
	eachKeptState(t, operatedStates, store, func(t *testing.T, state relay.Config) {
		// The answer to a dry run shows the old value. No copy has joined yet, so only the stored state says what is hidden.
		answer := startGateway(t, state)("kept/set", []byte(`{"path":"c.visitors[1]","value":{},"dry_run":true}`))
		if !bytes.Contains(answer, []byte("$hidden")) {
			t.Errorf("the state has forgotten its hidden field: %s", answer)
		}

		for name, want := range map[string]struct{ requests, name string }{
			"kept": {"20", "late"}, "early import": {"10", "early"}, "late import": {"20", "late"},
		} {
			state.Name = name
			c := server.withStateAt(state).start(t)
			c.expect(t, "requests", want.requests)
			c.expect(t, "name 7", want.name)
			c.expect(t, "views 1", "1")
		}
	})
}

func storeOperatedState(t *testing.T, server copiedServer, dir string) {
	state := openKeptState(t, dir)
	post := startGateway(t, state)
	server.sharing.Hidden = []string{"main.visitor.name"}
	copies := startJoined(t, server.withStateAt(state))
	copies[0].expect(t, "view 1", "ok")

	operate := func(phase string) {
		for i := range 10 {
			copies[i%2].expect(t, "request", "ok")
		}
		copies[0].expect(t, "vote", "ok") // its commit carries the additions
		copies[1].expect(t, "vote", "ok")
		post("kept/set", []byte(`{"path":"c.shards[7].stats.name","value":"`+phase+`"}`))
		post(url.PathEscape(phase+" import")+"/import", post("kept/export", nil))
	}
	operate("early")
	causeSnapshot(t, state.Hub)
	operate("late")

	for _, c := range copies {
		c.kill(t)
	}
}
