package coordinator

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// noticesToHome returns a stream of frames that home sends to itself.
func noticesToHome(count int, size func() int) (stream []byte) {
	for i := range count {
		stream = (&protocol.Message{Kind: protocol.Notice, Process: protocol.Home, Body: bytes.Repeat([]byte{byte(i)}, size())}).Append(stream)
	}
	return stream
}

func TestFeed_TakesFramesThatAreCutAnywhere(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	stream := noticesToHome(2000, func() int { return random.IntN(40) })

	for _, longest := range []int{1, 3, 50, 500} {
		var got []byte
		m := New(func(_ uint32, frame []byte, _ bool) { got = append(got, frame...) })
		home := m.Join()

		got = nil
		for rest := stream; len(rest) > 0; {
			n := min(random.IntN(longest+1), len(rest))
			m.Feed(home, rest[:n])
			rest = rest[n:]
		}
		if !bytes.Equal(got, stream) {
			t.Errorf("with up to %d bytes at a time, other frames have come back than were sent", longest)
		}
	}
}

// A large commit comes in pieces of 96 KiB, and a launcher reads 256 KiB at a time. New memory is what costs most for a byte.
func TestFeed_AllocatesNothingForEachRead(t *testing.T) {
	stream, passed := noticesToHome(200, func() int { return 96 << 10 }), 0
	m := New(func(_ uint32, frame []byte, _ bool) { passed += len(frame) })
	home := m.Join()

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for read := range slices.Chunk(stream, 256<<10) {
		m.Feed(home, read)
	}
	runtime.ReadMemStats(&after)

	if allocated := int(after.TotalAlloc - before.TotalAlloc); passed < len(stream) || allocated > len(stream)/20 {
		t.Errorf("%d of %d bytes have passed, and %d were allocated", passed, len(stream), allocated)
	}
}
