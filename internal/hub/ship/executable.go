package ship

import (
	"debug/elf"
	"encoding/binary"
	"io"
	"math"
	"os"
)

// LoadedPart returns an executable without the symbols and debug information at its end. It is the
// same for a file that is such a part itself, and empty for one that is no executable.
func LoadedPart(file *os.File) *io.SectionReader {
	// Package elf refuses a file whose sections are cut off, so only the segments are read.
	var header elf.Header64
	var end uint64
	if binary.Read(io.NewSectionReader(file, 0, math.MaxInt64), binary.LittleEndian, &header) == nil {
		segments := make([]elf.Prog64, header.Phnum)
		if binary.Read(io.NewSectionReader(file, int64(header.Phoff), math.MaxInt32), binary.LittleEndian, segments) == nil {
			for _, segment := range segments {
				end = max(end, segment.Off+segment.Filesz)
			}
		}
	}
	return io.NewSectionReader(file, 0, int64(end))
}
