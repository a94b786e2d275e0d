package hub_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
	"github.com/distgear/distgear/shared"
)

func attachHome(t testing.TB, cfg relay.Config) relayed {
	t.Helper()
	home := attachProcess(t, cfg)
	home.Expect(protocol.Welcome)
	return home
}

// exerciseStore changes the store, and checks it before and after each call of disturb.
func exerciseStore(home relayed, disturbances int, disturb func()) {
	model, random := map[string]string{}, rand.New(rand.NewPCG(1, 2))
	for round := range disturbances + 1 {
		if round > 0 {
			disturb()
		}
		home.ExpectStore(model)
		home.ChangeStore(model, random, 50)
		home.ExpectStore(model)
	}
}

func TestProgramStore_EndsWithItsRun(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		first := attachHome(t, h.run)
		exerciseStore(first, 1, first.Sync)
		first.End(0, "")

		second := attachHome(t, h.run)
		second.ExpectStore(nil)
		protocoltest.Load{Records: testkit.Sized(500, 5000), Size: 10}.Write(second.Peer)
		second.Ask(protocoltest.Request([]byte{protocol.StoreWrite, protocol.StoreDrop}, "map:"), protocol.StoreDone)
		second.ExpectStore(nil)

		first.Close()
		second.Close()
		awaitNoPrograms(t, h)
	})
}

func TestProgramStore_OutlivesReconnects(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	link := testnats.NewLink(t, h.cfg.Listen)
	h.run.Hub = link.Addr()
	exerciseStore(attachHome(t, h.run), testkit.Sized(1, 3), func() { link.Cut(); link.Heal() })
}

// At full length the restart follows enough writes for a snapshot of the ledger.
func TestProgramStore_DurableOutlivesRestarts(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	home := attachHome(t, h.run)
	exerciseStore(home, 1, func() {
		protocoltest.Load{Records: testkit.Sized(1, 900), Size: 100_000}.Write(home.Peer)
		h.Close()
		h.start(t)
		home.Ask(protocoltest.Request([]byte{protocol.StoreWrite, protocol.StoreDrop}, "map:"), protocol.StoreDone)
	})
}

func TestPrograms_AreListedWithTheirUsage(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		home := attachHome(t, h.run)
		home.Ask(protocoltest.Request([]byte{protocol.StoreWrite, protocol.StorePut}, "k", strings.Repeat("v", 1<<20)), protocol.StoreDone)
		node, err := distgear.Join(t.Context(), distgear.Config{Hub: h.URL(), Token: h.cfg.Token, Logger: quiet()})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Leave(t.Context())

		usage := protocol.Usage{Evicted: 7}
		var listed shared.ObjectInfo
		testkit.Eventually(t, "the listing has a rate of faults", func() bool {
			usage.Faults++
			home.Send(protocol.Message{Kind: protocol.Report, Body: usage.Append(nil)})
			for listed, err = range shared.Objects(t.Context(), node, "distgear.program/render") {
				break
			}
			return err == nil && listed.Program != nil && listed.Program.FaultsPerSecond > 0
		})
		if listed.Program.Evicted != 7 || listed.OnDisk < 1<<20 || listed.Entries != 1 {
			t.Errorf("listed %+v with %+v", listed, listed.Program)
		}
	})
}

var storeMiB = flag.Int("store", 477, "MiB of records in BenchmarkProgramStore; 477 are half a million records")

func BenchmarkProgramStore(b *testing.B) {
	for _, durable := range []bool{false, true} {
		b.Run(fmt.Sprint("durable=", durable), func(b *testing.B) {
			home := attachHome(b, newProgramHub(b, durable).run)
			protocoltest.Load{Records: *storeMiB << 20 / 1000, Size: 1000}.Measure(b, home.Peer, nil)
		})
	}
}
