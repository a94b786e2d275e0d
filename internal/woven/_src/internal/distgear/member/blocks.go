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

// A blockPool implements protocol.Memory. It keeps at most mostSpareBlocks, all of the usual size. Its zero value is
// in use before any package is initialised.
type blockPool struct {
	inUse int
	spare [][]byte
}

var blocks blockPool

func (p *blockPool) Take(size int) []byte {
	p.inUse++
	if last := len(p.spare) - 1; last >= 0 && size <= runtime.DGBlockSize {
		block := p.spare[last]
		p.spare = p.spare[:last]
		return block
	}

	rounded := (uintptr(size) + runtime.DGBlockSize - 1) &^ (runtime.DGBlockSize - 1)
	return lite.BytesAt(runtime.DGMapBlock(rounded, p.inUse > smallBlocks || size > runtime.DGBlockSize), rounded)[:0]
}

func (p *blockPool) Give(block []byte) {
	p.inUse--
	if cap(block) == runtime.DGBlockSize && len(p.spare) < mostSpareBlocks {
		p.spare = append(p.spare, block[:0])
	} else {
		unmapBlock(block)
	}
}

func (p *blockPool) dropSpare() {
	for _, block := range p.spare {
		unmapBlock(block)
	}
	p.spare = nil
}

func unmapBlock(block []byte) {
	runtime.DGUnmapBlock(unsafe.Pointer(unsafe.SliceData(block)), uintptr(cap(block)))
}
