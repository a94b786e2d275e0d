package member

// This file makes lazy arrays, of which the process holds only the chunks that it has touched.
// runtime/distgear_lazy.go fetches a chunk whenever any code touches it, so what merely looks for
// changes must skip the memory for which runtime.DGIsAbsent holds.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// Package runtime cannot import package protocol.
var (
	_ [protocol.ChunkSize]struct{}  = [runtime.DGChunkSize]struct{}{}
	_ [protocol.MostChunks]struct{} = [runtime.DGMostChunks]struct{}{}
)

var (
	canFetchChunks bool
	lazyGeneration uint32 // of the arrays that are declared now: see protocol/chunks.go
)

// openChunks takes over the second socket, before the process sends its first message.
func openChunks() {
	if fd := runtime.DGNumberSetting(protocol.EnvChunks); fd != 0 {
		canFetchChunks = runtime.DGUseChunks(int32(fd))
	}
}

// canBeLazy reports whether there is a second socket, and the kernel allows what lazy arrays need.
func canBeLazy() bool { return canFetchChunks }

// newLazyArray allocates the copy of a large object that has only numbers. The hub must be ready to
// answer for it: a process that cannot afford absent chunks fetches them at once.
func newLazyArray(id uint64, s *shape) unsafe.Pointer {
	p, mustFetch := runtime.DGNewLazy(id, lazyGeneration, s.layout.typ, s.size)
	if mustFetch {
		fetchArray(p, s.size)
	}
	return p
}

// isLazy reports whether newLazyArray has made the object, even if all its chunks have arrived.
func (o *object) isLazy() bool {
	return o.size > largestClass && o.kind == memoryObject && runtime.DGIsLazy(o.address)
}

// fetchWhole makes all chunks present.
func (o *object) fetchWhole() { fetchArray(o.address, o.size) }

// fetchArray fetches in steps, because the world cannot be stopped during one.
func fetchArray(p unsafe.Pointer, size uintptr) {
	const step = protocol.MostChunks * protocol.ChunkSize
	for offset := uintptr(0); offset < size; offset += step {
		runtime.DGFetchRange(uintptr(p)+offset, step)
	}
	runtime.KeepAlive(p)
}

// endLaziness precedes unshare. The chunks that are absent read as zeroes afterwards.
func (o *object) endLaziness() {
	if o.isLazy() {
		runtime.DGEndLazy(o.address)
	}
}
