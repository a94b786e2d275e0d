//go:build linux && (amd64 || arm64)

package conformance

// This file opens the states that earlier releases have stored. Package compat keeps them; the builds are here.

import (
	"flag"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/compat"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

const keptStates = "../../compat/testdata/copies"

var fillState = flag.String("fill", "", "store a state with the present code, and pack it into this `file` of "+keptStates)

func openKeptState(t *testing.T, dir string) relay.Config {
	h, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: dir, TTL: testkit.TTL, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(h.Close)
	return relay.Config{Hub: h.URL(), Name: "kept", Build: "any"}
}

func keptStatesAreRead(t *testing.T, b builds) {
	// The hub stops with the subtest, so its files do not change while they are packed.
	if dir := t.TempDir(); *fillState != "" && t.Run("fill", func(t *testing.T) { storeStateToKeep(t, b.first, dir) }) {
		compat.Pack(t, dir, filepath.Join(keptStates, *fillState))
	}

	files, err := filepath.Glob(filepath.Join(keptStates, "*.tgz"))
	if len(files) == 0 {
		t.Fatalf("no kept states: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			dir := t.TempDir()
			compat.Unpack(t, file, dir)
			state := openKeptState(t, dir)
			imported := copyThroughGateway(t, state, "imported")
			checkKeptState(t, b, state)
			checkKeptState(t, b, imported)
		})
	}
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

	// Another program writes so much that the hub takes a snapshot.
	filler, conn := protocoltest.Pipe(t)
	run, err := relay.Attach(t.Context(), relay.Config{Hub: state.Hub, Name: "filler", Build: "any", Durable: true}, conn)
	must(t, err)
	defer run.Close()
	filler.Expect(protocol.Welcome)
	for range 1100 {
		filler.Send(protocol.Message{Kind: protocol.Commit, Body: make([]byte, 64<<10)})
		filler.Sync()
	}

	late := server.withStateAt(state).start(t)
	late.expect(t, "mutate 100", "ok")
	early.expect(t, "buy ann", "2")
	early.kill(t)
	late.kill(t)
}
