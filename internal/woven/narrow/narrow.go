// Package narrow writes memory without the upper bytes of its words, where those are zero.
//
// The scratch space of a goroutine is mostly slices of indices and counts, or still empty. Its checkpoints shrink to a
// quarter or less, at about the speed of a copy. Memory of any other kind grows by one byte in 256.
//
// The package imports nothing, because it is also compiled into woven programs, below package sync.
package narrow

// Memory is written in blocks. Each begins with the number of bytes that it has for each word: 0, 1, 2, 4 or 8. What is
// left behind the last whole block is written as it is.
const (
	wordSize  = 8
	blockSize = 32 * wordSize
)

var emptyBlock [blockSize]byte // never written

func wordAt(b []byte) uint64 {
	_ = b[7]
	return uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
		uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
}

func widthOf(block *[blockSize]byte) (width int) {
	// This comparison is several times as fast as the loop, and a large buffer is often still empty.
	if string(block[:]) == string(emptyBlock[:]) {
		return 0
	}

	var all uint64
	for i := 0; i < blockSize && all>>32 == 0; i += wordSize {
		all |= wordAt(block[i:])
	}

	for all>>(8*width) != 0 {
		width = max(2*width, 1)
	}
	return width
}

// Append appends the encoding of some memory.
func Append(to, memory []byte) []byte {
	for ; len(memory) >= blockSize; memory = memory[blockSize:] {
		block := (*[blockSize]byte)(memory)
		width := widthOf(block)
		to = append(to, byte(width))
		if width == wordSize {
			to = append(to, block[:]...)
			continue
		}

		// Each word overwrites the zeroes of the one before.
		var packed [blockSize]byte
		for i := 0; i < blockSize/wordSize && width > 0; i++ {
			*(*[4]byte)(packed[i*width:]) = [4]byte(block[i*wordSize:])
		}
		to = append(to, packed[:blockSize/wordSize*width]...)
	}
	return append(to, memory...)
}

// Read fills memory that is all zeroes from what Append has written for as many bytes, and returns what follows that.
func Read(memory, from []byte) (rest []byte) {
	for ; len(memory) >= blockSize; memory = memory[blockSize:] {
		width := int(from[0])
		from = from[1:]
		for i := 0; i < blockSize && width > 0; i += wordSize {
			from = from[copy(memory[i:], from[:width]):]
		}
	}
	return from[copy(memory, from):]
}
