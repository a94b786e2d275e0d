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

// A lazyArrayState says whether arrays arrive lazily. from is 0 unless canFetch is set, and is set once.
type lazyArrayState struct {
	canFetch   bool    // there is a second socket, and the kernel allows what lazy arrays need
	from       uintptr // the size that this process has told the hub, or 0
	generation uint32  // of the arrays that are declared now: see protocol/chunks.go
}

var lazyArrays lazyArrayState

// open takes over the second socket, before the process sends its first message.
func (a *lazyArrayState) open() {
	if fd := runtime.DGNumberSetting(protocol.EnvChunks); fd != 0 {
		a.canFetch = runtime.DGUseChunks(int32(fd))
	}
}

// A member gets arrays lazily from lazyInMember bytes on. What reaches home is mostly a result that it is
// going to read whole, so there only a much larger one is worth the wait at its first use.
const lazyInMember, lazyAtHome = 1 << 20, 32 << 20

// lazyResult is the size from which an array may be a protocol.ResultArray. To send it takes about as long as the round trip
// to fetch it.
const lazyResult = 64 << 10

// noteIfResult precedes the declaration of an object.
func (o *object) noteIfResult() {
	if draft.isStoring && o.size >= lazyResult && o.kind == memoryObject && o.layout.plain && !runtime.DGIsCopy {
		o.isResult = true
	}
}

// askFor precedes the first object that the hub sends this process.
func (a *lazyArrayState) askFor(from uintptr) {
	if a.canFetch {
		a.from = from
		w := protocol.Writer{protocol.RecordLazy}
		w.Uint(uint64(from))
		commitRecordsOnly(w)
	}
}

// allocate allocates the copy of a large object that has only numbers. The hub must be ready to
// answer for it: a process that cannot afford absent chunks fetches them at once.
func (a *lazyArrayState) allocate(id uint64, s *shape) unsafe.Pointer {
	p, mustFetch := runtime.DGNewLazy(id, a.generation, s.layout.typ, s.size)
	if mustFetch {
		fetchArray(p, s.size)
	}
	return p
}

// isLazy reports whether lazyArrays.allocate has made the object, even if all its chunks have arrived.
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
