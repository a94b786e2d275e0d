package hub_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
	"github.com/distgear/distgear/shared"
)

// transferSize is larger than all buffers on the way to a process, so the transfer to one that does not
// read stops half way.
const transferSize = 8 << 20

// exerciseHeap sends the member a lazy array and a whole one. It calls disturb in the middle of the
// second transfer, between two fetches from the first.
func exerciseHeap(t *testing.T, home, member relayed, lazySize int, disturb func()) {
	t.Helper()
	chunks, conn := protocoltest.Pipe(t)
	member.ServeChunks(conn)
	member.Send(*heaptest.Records{}.Lazy(transferSize + 1).Commit())
	member.Sync()

	lazy, whole := heaptest.NewArray(1, lazySize), heaptest.NewArray(2, transferSize)
	lazy.Make(home.Peer)
	home.Send(lazy.Give(member.Number()))
	lazy.Receive(t, member.Peer, nil)

	whole.Make(home.Peer)
	home.Send(whole.Give(member.Number()))
	whole.Expect(t, member.Peer, func() {
		before := lazy.Fetch(t, chunks.Conn, 0, 1)
		disturb()
		if !before || !lazy.Fetch(t, chunks.Conn, 1, protocol.MostChunks) {
			t.Error("a fetch was refused")
		}
	})

	// The hub still knows which chunks the member has.
	home.Send(*heaptest.Records{}.Change(lazy.ID, heaptest.Numbers(0, []byte("fetched"))).Change(lazy.ID, heaptest.Numbers(transferSize, []byte("absent"))).Commit())
	if update := string(member.Expect(protocol.Update).Body); !strings.Contains(update, "fetched") || strings.Contains(update, "absent") {
		t.Errorf("the update is %q", update)
	}
}

func TestProgramHeap_GoesToDisk(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		h.Close()
		h.cfg.ProgramMemory = 1 << 20
		h.start(t)
		link, remote := testnats.NewLink(t, h.cfg.Listen), h.run
		remote.Hub = link.Addr()
		home, member := attachPair(t, h.run, remote)
		exerciseHeap(t, home, member, 9<<20, func() { link.Cut(); link.Heal() })

		listed := 0
		for o, err := range shared.Objects(t.Context(), joinAsOperator(t, h.run), proto.ProgramPrefix) {
			if listed++; err != nil || o.Program.Objects != 2 || o.Program.Bytes != 17<<20 || o.InMemory > 1<<20 || o.OnDisk < 16<<20 {
				t.Errorf("operators see %+v with %+v, %v", o, o.Program, err)
			}
		}
		if listed != 1 {
			t.Errorf("%d programs are listed", listed)
		}
	})
}

// At full length the ledger takes a snapshot in the middle of the first commit.
func TestProgramHeap_OutlivesARestart(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	t.Parallel()
	h := newProgramHub(t, true)
	home, member := attachPair(t, h.run, h.run)
	exerciseHeap(t, home, member, testkit.Sized(9, 72)<<20, func() { h.Close(); h.start(t) })
}

func TestProgramHeap_OutlivesATakeOver(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	hubs := threeHubs(t)
	run := relay.Config{Hub: hubs[0].URL() + "," + hubs[1].URL() + "," + hubs[2].URL(), Name: "render", Build: "one", Durable: true, TTL: 3 * testkit.TTL}
	home, member := attachPair(t, run, run)
	exerciseHeap(t, home, member, 9<<20, func() { hubs[max(slices.IndexFunc(hubs, (*hub.Hub).Writer), 0)].Close() })
}

// A session that knows more than the backup would end, so the processes are cut off before it.
func TestProgramHeap_IsInABackup(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	t.Parallel()
	h := newProgramHub(t, true)
	link := testnats.NewLink(t, h.cfg.Listen)
	h.run.Hub = link.Addr()
	home, member := attachPair(t, h.run, h.run)

	exerciseHeap(t, home, member, 9<<20, func() {
		link.Cut()
		defer link.Heal()
		backup := filepath.Join(t.TempDir(), "backup")
		if err := hub.Backup(within(t), backup, hub.BackupConfig{URLs: h.cfg.Listen, Token: h.cfg.Token, Logger: quiet()}); err != nil {
			t.Fatal(err)
		}
		h.Close()
		h.cfg.Dir = backup
		h.start(t)
		t.Cleanup(h.Close) // before the folder is removed
	})
	home.Close()
	member.Close()
}
