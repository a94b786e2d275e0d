package member

// This file provides the blocks of the queues in which messages wait. They lie outside the heap: as
// garbage they would pile up to the size of all live memory before the collector ran.

import (
	"internal/distgear/lite"
	"runtime"
	"unsafe"
)

const (
	// smallBlocks is the number of blocks that a process has in use before it asks for huge pages. The
	// first ones are rarely filled.
	smallBlocks = 3

	mostSpareBlocks = 2
)

// blockMemory implements protocol.Memory.
type blockMemory struct{}

var blocks struct {
	inUse int
	spare [][]byte
}

func (blockMemory) Take(size int) []byte {
	blocks.inUse++
	if last := len(blocks.spare) - 1; last >= 0 && size <= runtime.DGBlockSize {
		block := blocks.spare[last]
		blocks.spare = blocks.spare[:last]
		return block
	}

	rounded := (uintptr(size) + runtime.DGBlockSize - 1) &^ (runtime.DGBlockSize - 1)
	return lite.BytesAt(runtime.DGMapBlock(rounded, blocks.inUse > smallBlocks || size > runtime.DGBlockSize), rounded)[:0]
}

func (blockMemory) Give(block []byte) {
	blocks.inUse--
	if cap(block) == runtime.DGBlockSize && len(blocks.spare) < mostSpareBlocks {
		blocks.spare = append(blocks.spare, block[:0])
	} else {
		unmapBlock(block)
	}
}

func dropSpareBlocks() {
	for _, block := range blocks.spare {
		unmapBlock(block)
	}
	blocks.spare = nil
}

func unmapBlock(block []byte) {
	runtime.DGUnmapBlock(unsafe.Pointer(unsafe.SliceData(block)), uintptr(cap(block)))
}
