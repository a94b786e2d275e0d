package coordinator

import (
	"runtime"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// silentMachine returns a machine with home and two members that discards what it sends.
func silentMachine(t testing.TB) *Machine {
	m := newFixture(t, 3).Machine
	m.output = func(uint32, []byte, bool) {}
	return m
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestTokens_Memory(t *testing.T) {
	for name, write := range map[string]bool{"a writer and a request": true, "three readers": false} {
		for _, count := range []int{12_500, 15_500} { // before and after the map doubles
			m := silentMachine(t)
			before := liveHeap()
			for i := range count {
				key := protocol.Key{Object: protocol.ID(protocol.Home, uint64(i))}
				m.want(2, &protocol.Message{Key: key, Write: write, Needs: protocol.Always})
				m.release(protocol.Home, protocol.Release{Key: key, KeepRead: !write})
				m.want(3, &protocol.Message{Key: key, Write: write, Needs: protocol.Always})
			}

			each := (liveHeap() - before) / int64(count)
			t.Logf("%d tokens with %s: %d B each", count, name, each)
			if m.tokens.count != count || each > 100 {
				t.Errorf("got %d tokens of %d B, want %d of at most 100 B", m.tokens.count, each, count)
			}
		}
	}
}

func BenchmarkTokens_HandOver(b *testing.B) {
	m, key := silentMachine(b), protocol.Key{Object: protocol.ID(2, 1)}
	for holder, next := uint32(2), uint32(3); b.Loop(); holder, next = next, holder {
		m.want(next, &protocol.Message{Key: key, Write: true, Needs: protocol.Always})
		m.release(holder, protocol.Release{Key: key})
	}
}
