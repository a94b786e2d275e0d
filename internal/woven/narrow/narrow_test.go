package narrow

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

func TestRead_UndoesAppend(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var memory []byte
		for range random.IntN(5) {
			bits := random.IntN(65)
			for range random.IntN(80) {
				memory = binary.LittleEndian.AppendUint64(memory, random.Uint64()>>(64-bits))
			}
		}
		memory = memory[:max(len(memory)-random.IntN(8), 0)]

		encoded := append(Append([]byte("before"), memory), "after"...)
		got := make([]byte, len(memory))
		if rest := Read(got, encoded[len("before"):]); !bytes.Equal(got, memory) || string(rest) != "after" {
			t.Fatalf("%x comes back as %x, and leaves %q", memory, got, rest)
		}
	}
}

func TestAppend_LeavesOutUpperBytes(t *testing.T) {
	const words, blocks = 320, 10
	for value, width := range map[uint64]int{0: 0, 255: 1, 256: 2, 1 << 16: 4, 1<<32 - 1: 4, 1 << 32: 8, 1 << 63: 8} {
		memory := bytes.Repeat(binary.LittleEndian.AppendUint64(nil, value), words)
		if got, want := len(Append(nil, memory)), words*width+blocks; got != want {
			t.Errorf("words of %d take %d bytes, want %d", value, got, want)
		}
	}
}
