package runtime

// This file keeps a tag for every object on the heap: its type, or once it is shared its index in
// the upper half's table. Go itself only knows where an object has pointers.

import (
	"internal/abi"
	"internal/runtime/atomic"
	"internal/runtime/gc"
	"internal/runtime/maps"
	"unsafe"
)

// dgGranule is the least size of an object. It turns off the allocator that packs tiny objects
// into one, and gives each object a tag of its own.
const dgGranule = 16

// dgSpanTags is a part of mspan, and stays with it when the span is freed. No tag of a free slot
// says shared.
type dgSpanTags struct {
	first uintptr // the address of the first tag
	class int8    // the size class for whose objects there is room

	exposed bool // see distgear_addresses.go
	lazy    bool // the span is a lazy array
}

// dgSpareTags has a list of unused arrays of tags for each size class, linked by their first words.
var dgSpareTags struct {
	lock  mutex
	lists [len(gc.SizeClassToSize)]uintptr
}

const (
	dgTagBytes   = 0       // no pointers, and no known type
	dgTagUnknown = 1       // of a type made by package reflect
	dgTagType    = 2       // plus the offset of the type in the image
	dgTagMap     = 1 << 30 // with a type: the object is the header of a map of this type
	dgTagShared  = 1 << 31 // with an index
	dgTagNoCards = 1 << 30 // with an index: the object is a map or a channel
)

// dgSharedStatics has a bit for each byte of the image, which is set within shared variables.
var dgSharedStatics unsafe.Pointer

// dgInitTags gives a new span a tag for each of its objects.
func dgInitTags(span *mspan, kind spanClass, pages uintptr) {
	class := kind.sizeclass()
	tags, spare := &span.dgTags, &dgSpareTags
	tags.exposed = false
	if tags.first != 0 && tags.class == class {
		return // the array from the span's last use fits
	}

	// Memory from persistentalloc cannot be freed, so the old array goes into a list.
	lock(&spare.lock)
	if tags.first != 0 {
		*(*uintptr)(add(nil, tags.first)), spare.lists[tags.class] = spare.lists[tags.class], tags.first
	}
	first := spare.lists[class]
	if first != 0 {
		link := (*uintptr)(add(nil, first))
		spare.lists[class], *link = *link, 0
	}
	unlock(&spare.lock)

	if first == 0 {
		count := uintptr(2) // room for the link
		if class != 0 {
			count = max(count, pages*pageSize/uintptr(gc.SizeClassToSize[class]))
		}
		first = uintptr(persistentalloc(4*count, 8, &memstats.other_sys))
	}
	*tags = dgSpanTags{first: first, class: class}
}

func (span *mspan) dgTagAt(address uintptr) *uint32 {
	return (*uint32)(unsafe.Pointer(span.dgTags.first + 4*span.objIndex(address)))
}

func dgTagAt(object uintptr) *uint32 { return dgSpanOf(object).dgTagAt(object) }

// dgSpanOf is spanOfUnchecked without its two checks for nil. Those read pages that nothing else
// touches, and take longer than all the rest of tagging an object.
func dgSpanOf(object uintptr) *mspan {
	i := arenaIndex(object)
	arena := *(*unsafe.Pointer)(add(unsafe.Pointer(mheap_.arenas[i.l1()]), 8*uintptr(i.l2())))
	return *(**mspan)(add(arena, unsafe.Offsetof(heapArena{}.spans)+object/pageSize%pagesPerArena*8))
}

// dgSpanOfHeap is spanOfHeap without those checks. The address may be any number.
//
//go:nosplit
func dgSpanOfHeap(address uintptr) *mspan {
	const _ uint = -arenaL1Bits // the table of arenas has one level

	i, arenas := arenaIndex(address), unsafe.Pointer(mheap_.arenas[0])
	if i >= 1<<arenaBits || arenas == nil {
		return nil
	}
	arena := *(*unsafe.Pointer)(add(arenas, 8*uintptr(i)))
	if arena == nil {
		return nil
	}

	span := *(**mspan)(add(arena, unsafe.Offsetof(heapArena{}.spans)+address/pageSize%pagesPerArena*8))
	if span == nil || span.state.get() != mSpanInUse || address < span.base() || address >= span.limit {
		return nil
	}
	return span
}

// DGTagsOnCard returns the tags of the slots on a card with shared memory, and none in the image.
func DGTagsOnCard(address uintptr) []uint32 {
	span := dgSpanOfHeap(address)
	if span == nil {
		return nil
	}
	last := min(address+DGCardSize, span.limit) - 1
	return unsafe.Slice(span.dgTagAt(address), span.objIndex(last)-span.objIndex(address)+1)
}

// DGIndexOnCards returns the index in the tag of a shared object with cards, and otherwise 0.
func DGIndexOnCards(tag uint32) uint32 {
	if tag&(dgTagShared|dgTagNoCards) != dgTagShared {
		return 0
	}
	return tag &^ dgTagShared
}

// dgTagFor returns the tag of a private object with elements of a type.
func dgTagFor(t *_type) uint32 {
	if offset := uintptr(unsafe.Pointer(t)) - firstmoduledata.types; offset < firstmoduledata.etypes-firstmoduledata.types {
		return dgTagType + uint32(offset)
	}
	return dgTagForOther(t)
}

// dgTagForOther is dgTagFor for nil and for the types that are not in the image.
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

// mallocgc wraps Go's allocator, and tags each new object with its type.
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

	*dgSpanOf(uintptr(p)).dgTagAt(uintptr(p)) = dgTagFor(typ)

	// Another processor that gets a pointer to the object must see the tag.
	if GOARCH != "amd64" {
		publicationBarrier()
	}
	return p
}

// growslice restores the type of elements without pointers, which Go does not pass to mallocgc.
func growslice(oldPtr unsafe.Pointer, newLen, oldCap, num int, et *_type) slice {
	grown := growsliceNative(oldPtr, newLen, oldCap, num, et)
	if (et.Size_ > 1 || et.Size_ == 1 && DGIsCopy) && !et.Pointers() {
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
	span := dgSpanOfHeap(uintptr(p))
	if span == nil {
		return object
	}

	start := span.base() + span.objIndex(uintptr(p))*span.elemsize
	object.Start, object.Size = add(p, start-uintptr(p)), min(span.elemsize, span.limit-start)

	// An object of middle size with pointers lies behind a header of the allocator.
	if !span.spanclass.noscan() && !heapBitsInSpan(span.elemsize) && span.spanclass.sizeclass() != 0 {
		object.Start, object.Size = add(object.Start, gc.MallocHeaderSize), object.Size-gc.MallocHeaderSize
	}

	tag := atomic.Load(span.dgTagAt(start))
	if tag&dgTagShared != 0 {
		object.Index = tag &^ (dgTagShared | dgTagNoCards)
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
	return dgCards[DGCard(p)] != dgPrivate && dgIsSharedAddress(uintptr(p))
}

// dgIsSharedAddress is DGIsShared for any number.
func dgIsSharedAddress(address uintptr) bool {
	return dgHoldsShared(address) && dgIsMarkedShared(address)
}

// dgIsMarkedShared reports whether DGShare has marked an address. Some object must be shared already.
func dgIsMarkedShared(address uintptr) bool {
	if address < firstmoduledata.end {
		return *(*byte)(add(dgSharedStatics, address/8))>>(address%8)&1 != 0
	}
	span := dgSpanOfHeap(address)
	return span != nil && DGIndexOnCards(*span.dgTagAt(address)) != 0
}

// DGShare marks an object or a variable as shared. The size of a map or a channel is 0.
func DGShare(start unsafe.Pointer, size uintptr, index uint32) {
	if dgSharedStatics == nil {
		dgSharedStatics = persistentalloc(firstmoduledata.end/8+1, 8, &memstats.other_sys)
	}
	if size == 0 {
		index |= dgTagNoCards
	}
	if !DGInImage(start) {
		atomic.Store(dgTagAt(uintptr(start)), dgTagShared|index)
		dgForgetPrivateWords()
		return
	}

	// A variable has no tag, but a bit for each of its bytes.
	for address, end := uintptr(start), uintptr(start)+size; address < end; {
		n := min(8-address%8, end-address)
		*(*byte)(add(dgSharedStatics, address/8)) |= (1<<n - 1) << (address % 8)
		address += n
	}
	dgForgetPrivateWords()
}

// DGUnshare makes an object on the heap private again.
func DGUnshare(start unsafe.Pointer, t *abi.Type) { *dgTagAt(uintptr(start)) = dgTagFor(t) }

// DGUnshareMap makes a map private again. t is nil if nothing was ever assigned.
func DGUnshareMap(t *DGMapType, m *maps.Map) {
	m.DG.Shared, m.DG.Tagged = false, false
	DGUnshare(unsafe.Pointer(m), abi.TypeFor[maps.Map]())
	if t != nil {
		DGTagMap(t, m)
	}
}

// DGRunsFinalizer reports whether the calling goroutine, and whether any, is in a finalizer or a cleanup.
func DGRunsFinalizer() (this, any bool) {
	return getg() == fing || getg().runningCleanups.Load(), fingStatus.Load()&fingRunningFinalizer != 0 || gcCleanups.running.Load() > 0
}

// DGHasFinalizer reports whether a finalizer or a cleanup waits for an object.
func DGHasFinalizer(start unsafe.Pointer) (found bool) {
	span := dgSpanOfHeap(uintptr(start))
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
