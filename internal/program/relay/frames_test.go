package relay

import (
	"bytes"
	"slices"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestFrameWriter_LocksExactlyWithinFrames(t *testing.T) {
	var stream []byte
	ends := map[int]bool{}
	for _, size := range []int{0, 300, 1, 7} {
		stream = (&protocol.Message{Kind: protocol.Commit, Body: make([]byte, size)}).Append(stream)
		ends[len(stream)] = true
	}

	for size := range len(stream) {
		var written bytes.Buffer
		w := frameWriter{to: &written, lock: new(sync.Mutex)}
		for piece := range slices.Chunk(stream, size+1) {
			if w.write(piece); w.locked == ends[written.Len()] {
				t.Fatalf("pieces of %d: after %d bytes locked is %t", size+1, written.Len(), w.locked)
			}
		}
		if !bytes.Equal(written.Bytes(), stream) {
			t.Fatalf("pieces of %d: the stream has changed", size+1)
		}
	}
}
