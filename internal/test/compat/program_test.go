package compat

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
	"github.com/distgear/distgear/shared"
)

func startHub(t *testing.T, dir string) *hub.Hub {
	h, err := hub.Start(t.Context(), hub.Config{Listen: "127.0.0.1:0", Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func attach(t *testing.T, h *hub.Hub, name string) (*protocoltest.Peer, *relay.Process) {
	peer, conn := protocoltest.Pipe(t)
	p, err := relay.Attach(t.Context(), relay.Config{Hub: h.URL(), Name: name, Build: "build", Durable: true, TTL: time.Hour}, conn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return peer, p
}

// fillProgram stores a woven program with two processes, a goroutine, a wanted token and a store.
// The hub stops before the processes do.
func fillProgram(t *testing.T, dir, name string) {
	h := startHub(t, dir)
	defer h.Close()
	home, _ := attach(t, h, name)
	member, _ := attach(t, h, name)
	home.Expect(protocol.Welcome)
	home.Admit(member)

	home.Send(protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{{ID: 1, To: 2, Name: "main.worker", Body: []byte("closure")}}})
	member.Expect(protocol.Start)
	member.Send(protocol.Message{Kind: protocol.Want, Key: protocol.Key{Object: protocol.ID(protocol.Home, 1)}})
	home.Expect(protocol.Recall)
	protocoltest.Load{Records: storeRecords, Size: storeRecordSize}.Write(home)
}

const storeRecords, storeRecordSize = 10, 10_000

// checkStores counts the stores that fillProgram has written. Only their homes could read them.
func checkStores(t *testing.T, n *distgear.Node, want int) {
	whole := 0
	for o, err := range shared.Objects(t.Context(), n, "") {
		if err != nil {
			t.Fatal(err)
		}
		if o.Kind == "program" && o.OnDisk/storeRecordSize == storeRecords {
			whole++
		}
	}
	if whole != want {
		t.Errorf("%d programs have their stores, want %d", whole, want)
	}
}

// checkStoredPrograms checks the woven programs of a directory with the given format. The checks share one hub,
// because each start reads the whole log.
func checkStoredPrograms(t *testing.T, dir string, format int) {
	h := startHub(t, dir)
	defer h.Close()

	checkPrograms(t, h, "in the snapshot", "in the log")
	if format >= 7 {
		checkHeaps(t, h, "heap in the snapshot", "heap in the log")
	}
	if format >= 8 {
		checkCheckpoints(t, h, dir, "checkpoint in the snapshot", "checkpoint in the log")
	}
}

// checkPrograms joins the programs that fillProgram has stored.
func checkPrograms(t *testing.T, h *hub.Hub, names ...string) {
	for _, name := range names {
		_, p := attach(t, h, name)
		if p.Number() != 3 {
			t.Errorf("the third process of the program %q has the number %d", name, p.Number())
		}
		p.Close()
	}
}

func storedArray() heaptest.Array {
	return heaptest.Array{ID: protocol.ID(protocol.Home, 1), Numbers: bytes.Repeat([]byte("numbers!"), protocol.ChunkSize/4)}
}

// fillHeap stores a woven program whose heap has an array.
func fillHeap(t *testing.T, dir, name string) {
	h := startHub(t, dir)
	defer h.Close()
	home, _ := attach(t, h, name)
	home.Expect(protocol.Welcome)
	storedArray().Make(home)
	home.Sync()
}

// checkHeaps reads the arrays that fillHeap has stored. No home greets new members, so their links stay
// silent. But one can name the array to another, which fetches it.
func checkHeaps(t *testing.T, h *hub.Hub, names ...string) {
	for _, name := range names {
		commit := func(records heaptest.Records) *relay.Process {
			peer, p := attach(t, h, name)
			peer.Send(*records.Commit())
			peer.Conn.Close()
			<-p.Drained()
			return p
		}
		array := storedArray()
		reader := commit(heaptest.Records{}.Lazy(protocol.ChunkSize))
		giver := commit(heaptest.Records{}.Name(reader.Number(), array.ID))

		chunks, conn := protocoltest.Pipe(t)
		if reader.ServeChunks(conn); !array.Fetch(t, chunks.Conn, 0, 2) {
			t.Errorf("the program %q has ended", name)
		}
		reader.Close()
		giver.Close()
	}
}

// fillCheckpoint stores a woven program whose member has had an effect, and has then taken a checkpoint.
// A file beside the hub's has the member's session.
func fillCheckpoint(t *testing.T, dir, name string) {
	h := startHub(t, dir)
	defer h.Close()
	home, _ := attach(t, h, name)
	member, p := attach(t, h, name)
	home.Expect(protocol.Welcome)
	home.Admit(member)

	worker := []protocol.Goroutine{{ID: 1, Name: "main.worker", Body: []byte("frames")}}
	member.Send(protocol.Message{Kind: protocol.Commit, Seen: worker})
	member.Send(protocol.Message{Kind: protocol.Commit, Checkpoints: worker})
	member.Sync()

	will, _ := json.Marshal(relay.Will{Prefix: p.Will().Prefix, Session: p.Will().Session}) // strings and numbers
	if err := os.WriteFile(filepath.Join(dir, name), will, 0o600); err != nil {
		t.Fatal(err)
	}
}

// checkCheckpoints loses the members that fillCheckpoint has stored. Their programs must go on.
func checkCheckpoints(t *testing.T, h *hub.Hub, dir string, names ...string) {
	for _, name := range names {
		var will relay.Will
		if stored, err := os.ReadFile(filepath.Join(dir, name)); err != nil || json.Unmarshal(stored, &will) != nil {
			t.Fatalf("cannot read the session of %q: %v", name, err)
		}
		will.Hub = h.URL()
		if err := will.Execute(t.Context()); err != nil {
			t.Fatal(err)
		}

		_, p := attach(t, h, name)
		if p.Number() != 3 {
			t.Errorf("the program %q has ended with its member", name)
		}
		p.Close()
	}
}
