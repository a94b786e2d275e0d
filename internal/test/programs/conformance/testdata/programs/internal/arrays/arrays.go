// Package arrays makes arrays that are large enough to be lazy in a member.
package arrays

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"corpus/internal/steps"
)

// Chunk is the unit in which a process holds a lazy array.
const Chunk = 256 << 10

// Size ends amid a chunk, a page and a word.
const Size = 5*Chunk + 12345

// New returns bytes in which no word repeats.
func New(size int) []byte {
	b := make([]byte, size)
	for i := 0; i+8 <= size; i += 8 {
		binary.LittleEndian.PutUint64(b[i:], uint64(i+1)*0x9e3779b97f4a7c15)
	}
	return b
}

// Sum returns a checksum.
func Sum(b []byte) uint32 { return crc32.ChecksumIEEE(b) }

// Seam returns 200 bytes around the start of a chunk.
func Seam(b []byte, chunk int) []byte { return b[chunk*Chunk-100 : chunk*Chunk+100] }

// Try gives a new array to each of two goroutines, of which at most one is dealt out to home. It
// prints what they return, and the checksums that the caller then finds.
func Try(name string, use func(b []byte) any) {
	fmt.Print(name, ":")
	for range 2 {
		var result any
		b := New(Size)
		steps.InTurn(func() { result = use(b) })
		fmt.Printf(" %v %08x", result, Sum(b))
	}
	fmt.Println()
}
