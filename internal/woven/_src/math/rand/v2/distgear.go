package rand

// This file lets a copy of a server report a generator that repeats the sequence of another: see copies/generators.go.

import (
	"internal/distgear/copies"
	"runtime"
	"unsafe"
)

// NewPCG returns a new PCG seeded with the given values.
func NewPCG(seed1, seed2 uint64) *PCG {
	if runtime.DGIsCopy && runtime.DGAwaitsJoin.Load() {
		return dgWatch(*NewPCGNative(seed1, seed2))
	}
	return NewPCGNative(seed1, seed2)
}

// NewChaCha8 returns a new ChaCha8 seeded with the given seed.
func NewChaCha8(seed [32]byte) *ChaCha8 {
	if runtime.DGIsCopy && runtime.DGAwaitsJoin.Load() {
		return dgWatch(*NewChaCha8Native(seed))
	}
	return NewChaCha8Native(seed)
}

// dgWatch takes a value, so that the generators of other processes can stay on their stacks.
func dgWatch[G PCG | ChaCha8](generator G) *G {
	start, size := unsafe.Pointer(&generator), unsafe.Sizeof(generator)
	copies.NoteSeed(start, size, string(unsafe.Slice((*byte)(start), size)))
	return &generator
}
