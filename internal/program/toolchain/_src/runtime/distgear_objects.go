package runtime

// This file keeps a tag for every object on the heap: its type, or once it is shared its index in
// the upper half's table. Go itself only knows where an object has pointers.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"internal/runtime/gc"
	"unsafe"
)

// dgGranule is the least size of an object. It turns off the allocator that packs tiny objects
// into one, and gives each object a tag of its own.
const dgGranule = 16

type dgArenaTags [heapArenaBytes / dgGranule]uint32

const (
	dgTagBytes   = 0       // no pointers, and no known type
	dgTagUnknown = 1       // of a type made by package reflect
	dgTagType    = 2       // plus the offset of the type in the image
	dgTagMap     = 1 << 30 // with a type: the object is the header of a map of this type
	dgTagShared  = 1 << 31 // with an index
)

// dgSharedStatics has a bit for each byte of the image, which is set within shared variables.
var dgSharedStatics unsafe.Pointer

func dgTagAt(object uintptr) *uint32 {
	arena := arenaIndex(object)
	return &mheap_.arenas[arena.l1()][arena.l2()].dgTags[object%heapArenaBytes/dgGranule]
}

func dgTagFor(t *_type) uint32 {
	if offset := uintptr(unsafe.Pointer(t)) - firstmoduledata.types; offset < firstmoduledata.etypes-firstmoduledata.types {
		return dgTagType + uint32(offset)
	}
	return dgTagForOther(t)
}

func dgTagForOther(t *_type) uint32 {
	if t == nil || !t.Pointers() {
		return dgTagBytes
	}

	// Another type with the same layout will do.
	switch t.Kind() {
	case abi.Array:
		return dgTagFor(t.Elem())
	case abi.Slice:
		return dgTagFor(abi.TypeFor[[]byte]())
	case abi.Pointer:
		return dgTagFor(abi.TypeFor[*byte]())
	}
	return dgTagUnknown
}

func mallocgc(size uintptr, typ *_type, needzero bool) unsafe.Pointer {
	if size == 0 {
		return unsafe.Pointer(&zerobase)
	}
	p := mallocgcNative(max(size, dgGranule), typ, needzero)

	// A shared object has as many elements as fit into its slot, of which Go clears only the part
	// that was asked for.
	if typ != nil && typ.Pointers() && (size > typ.Size_ || typ.Kind() == abi.Array) {
		if rest := roundupsize(size, false) - size; rest > 0 {
			memclrNoHeapPointers(add(p, size), rest)
		}
	}

	*dgTagAt(uintptr(p)) = dgTagFor(typ)
	if GOARCH != "amd64" {
		publicationBarrier()
	}
	return p
}

func growslice(oldPtr unsafe.Pointer, newLen, oldCap, num int, et *_type) slice {
	grown := growsliceNative(oldPtr, newLen, oldCap, num, et)
	if et.Size_ > 1 && !et.Pointers() {
		*dgTagAt(uintptr(grown.array)) = dgTagFor(et)
	}
	return grown
}

// DGObject describes an object on the heap.
type DGObject struct {
	Start unsafe.Pointer // nil if there is no such object
	Size  uintptr        // as rounded up by the allocator
	Index uint32         // not 0 if it is shared; then the fields below are not set

	Type    *abi.Type // of its elements, nil for bytes, or that of the map
	IsMap   bool      // it is a map that has been assigned to
	Unknown bool      // its type was made by package reflect
}

// DGFind returns the object on the heap that p points into.
func DGFind(p unsafe.Pointer) (object DGObject) {
	span := spanOfHeap(uintptr(p))
	if span == nil {
		return object
	}

	start := span.base() + span.objIndex(uintptr(p))*span.elemsize
	object.Start, object.Size = add(p, start-uintptr(p)), min(span.elemsize, span.limit-start)
	if !span.spanclass.noscan() && !heapBitsInSpan(span.elemsize) && span.spanclass.sizeclass() != 0 {
		object.Start, object.Size = add(object.Start, gc.MallocHeaderSize), object.Size-gc.MallocHeaderSize
	}

	tag := atomic.Load(dgTagAt(start))
	if tag&dgTagShared != 0 {
		object.Index = tag &^ dgTagShared
		return object
	}
	object.IsMap, tag = tag&dgTagMap != 0, tag&^dgTagMap
	object.Unknown = tag == dgTagUnknown
	if tag >= dgTagType {
		object.Type = (*_type)(add(nil, firstmoduledata.types+uintptr(tag-dgTagType)))
	}
	return object
}

// DGIsShared reports whether p points into a shared variable or a shared object with cards.
func DGIsShared(p unsafe.Pointer) bool {
	address := uintptr(p)
	if dgCards[DGCard(p)] == dgPrivate {
		return false
	}
	if address < firstmoduledata.end {
		return *(*byte)(add(dgSharedStatics, address/8))>>(address%8)&1 != 0
	}
	span := spanOfHeap(address)
	return span != nil && *dgTagAt(span.base() + span.objIndex(address)*span.elemsize)&dgTagShared != 0
}

// DGShare marks an object or a variable as shared.
func DGShare(start unsafe.Pointer, size uintptr, index uint32) {
	if dgSharedStatics == nil {
		dgSharedStatics = persistentalloc(firstmoduledata.end/8+1, 8, &memstats.other_sys)
	}
	if !DGInImage(start) {
		atomic.Store(dgTagAt(uintptr(start)), dgTagShared|index)
		return
	}

	for address, end := uintptr(start), uintptr(start)+size; address < end; {
		n := min(8-address%8, end-address)
		*(*byte)(add(dgSharedStatics, address/8)) |= (1<<n - 1) << (address % 8)
		address += n
	}
}

// DGUnshare makes an object on the heap private again.
func DGUnshare(start unsafe.Pointer, t *abi.Type) {
	atomic.Store(dgTagAt(uintptr(start)), dgTagFor(t))
	atomic.Storeuintptr(&dgHotObjects[DGCard(start)%uint32(len(dgHotObjects))], 0)
}

// DGHasFinalizer reports whether a finalizer or a cleanup waits for an object.
func DGHasFinalizer(start unsafe.Pointer) (found bool) {
	span := spanOfHeap(uintptr(start))
	if span.specials == nil {
		return false
	}

	mp := acquirem()
	span.ensureSwept()
	lock(&span.speciallock)
	for s := span.specials; s != nil && !found; s = s.next {
		found = (s.kind == _KindSpecialFinalizer || s.kind == _KindSpecialCleanup) &&
			uintptr(s.offset)/span.elemsize == span.objIndex(uintptr(start))
	}
	unlock(&span.speciallock)
	releasem(mp)
	return found
}

// DGNew allocates size bytes for elements of a type.
func DGNew(t *abi.Type, size uintptr) unsafe.Pointer { return mallocgc(size, t, true) }

// DGNewForever allocates zeroed memory outside the heap.
func DGNewForever(size uintptr) unsafe.Pointer { return persistentalloc(size, 8, &memstats.other_sys) }

// DGCopy copies n elements.
func DGCopy(t *abi.Type, to, from unsafe.Pointer, n int) {
	if t.Pointers() {
		typedslicecopy(t, noescape(to), n, noescape(from), n)
	} else {
		memmove(to, from, t.Size_*uintptr(n))
	}
}

// DGZero clears one element.
func DGZero(t *abi.Type, p unsafe.Pointer) { typedmemclr(t, p) }

// DGReserve returns addresses at which every access faults, or nil.
func DGReserve(size uintptr) unsafe.Pointer { return sysReserve(nil, size, "distgear") }
