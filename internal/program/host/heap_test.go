package host

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/distgear/distgear/internal/base/disk"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

func TestHeap_FetchPassesAStalledTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, home, member := startPair(t, protocoltest.Pipe)
		chunks, conn := protocoltest.Pipe(t)
		member.ServeChunks(conn)
		member.Send(*heaptest.Records{}.Lazy(10 << 20).Commit())
		member.Sync()

		lazy, whole := heaptest.NewArray(1, 10<<20), heaptest.NewArray(2, 9<<20)
		lazy.Make(home.Peer)
		home.Send(lazy.Give(2))
		lazy.Receive(t, member.Peer, nil)
		whole.Make(home.Peer)
		home.Send(whole.Give(2))
		if synctest.Wait(); h.Traffic().Out.Bytes > 3*congestedAt {
			t.Errorf("%d bytes wait for a process that does not read", h.Traffic().Out.Bytes)
		}

		if !lazy.Fetch(t, chunks.Conn, 3, protocol.MostChunks) {
			t.Error("the fetch was refused")
		}
		whole.Expect(t, member.Peer, nil)

		home.End(0, "")
		if lazy.Fetch(t, chunks.Conn, 0, 1) {
			t.Error("a run that has ended has chunks")
		}
	})
}

func TestHeap_LossOfTheReceiverEndsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, home, member := startPair(t, protocoltest.Pipe)
		array := heaptest.NewArray(1, 9<<20)
		array.Make(home.Peer)
		home.Send(array.Give(2))
		synctest.Wait()

		member.Lost()
		home.Expect(protocol.Left)
	})
}

func TestHeap_WaitsForAFullDisk(t *testing.T) {
	t.Setenv(disk.EnvTempDir, t.TempDir())
	const memory = 1 << 20
	for _, interrupted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h, home, member := startPair(t, protocoltest.Pipe)
			lines := make(chan string, 2) // the wait and its end
			h.SetNotify(func(line string) { lines <- line })
			h.SetMemory(memory)
			h.SetQuota(1)

			array := heaptest.NewArray(1, 12<<20)
			var sent atomic.Bool
			go func() {
				array.Make(home.Peer)
				home.Send(array.Give(2))
				sent.Store(true)
			}()
			line := <-lines
			if synctest.Wait(); sent.Load() || !strings.Contains(line, "waits until there is space") {
				t.Errorf("the host has taken all: %v; it says %q", sent.Load(), line)
			}

			if interrupted {
				home.End(130, "")
				member.Expect(protocol.End)
				synctest.Wait()
				return
			}
			h.SetQuota(0)
			array.Expect(t, member.Peer, nil)
			if line, u := <-lines, h.HeapUsage(); !strings.Contains(line, "continues") || u.InMemory > memory || u.Bytes != 12<<20 {
				t.Errorf("the host says %q, and has %+v", line, u)
			}
		})
	}
}
