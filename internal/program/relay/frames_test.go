package relay

import (
	"bytes"
	"slices"
	"strings"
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

func TestLastFrame_FindsOnlyAWholeFarewell(t *testing.T) {
	longest := protocol.Label(strings.Repeat("n", 999), strings.Repeat("h", 999))
	farewell := protocol.Farewell(longest).Append(nil)
	stream := (&protocol.Message{Kind: protocol.Commit, Body: bytes.Repeat(farewell, 2)}).Append(nil)
	stream = append((&protocol.Message{Kind: protocol.Sync}).Append(stream), farewell...)

	for size := range len(stream) {
		var last lastFrame
		read := 0
		for piece := range slices.Chunk(stream, size+1) {
			last.advance(piece)
			read += len(piece)
			if label, ok := protocol.ParseFarewell(last.kept); ok != (read == len(stream)) || ok && label != longest {
				t.Fatalf("pieces of %d: after %d bytes the farewell is %q, %t", size+1, read, label, ok)
			}
		}
	}
}
