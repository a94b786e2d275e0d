package member

// The files paged*.go keep the entries of large maps on the hub's disk. This one takes the program's
// operations on them.
//
// Home owns every paged map. An entry is resident there or evicted, and a resident one overrides
// what the store has. Its value is ordinary memory, private until another process asks for it. So
// identity and aliasing need no work: an object is evicted only when nothing but paged maps leads
// to it. Members ask home, and keep the answers until home recalls them.
//
// In a program without races no change of a map overlaps another use of it, in any process. Lookups
// and ranges overlap each other, and they do change what is resident.
//
// The obvious design, stand-ins in the slots of Go's own map, keeps every key in every process.

import (
	"internal/runtime/atomic"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A pagedMap has no pointer to its header, which may lie on a stack.
type pagedMap struct {
	maps.DGPaged
	keyCodec
	typ *runtime.DGMapType

	buckets    atomic.UnsafePointer // a *buckets, or nil
	resident   *residentMap         // nil while that is hidden, or empty in a member
	rangeStart string

	// At home only.
	prefix  string // of its keys in the store
	evicted uint64
	filter  keyFilter
	deleted map[string]bool // keys that the store still has
	ahead   readAhead
	guests  int // lookups and listings under way for members
	news    mapNews
}

// pager receives the calls of package runtime.
type pager struct{}

func pagedOf(header *maps.Map) *pagedMap { return (*pagedMap)(header.DGState()) }

func beginPaging(t *runtime.DGMapType, header *maps.Map) {
	m := &pagedMap{typ: t, keyCodec: newKeyCodec(t.Key)}
	if isHome() {
		m.prefix = nextPrefix()
		m.becomeResident()
		beginEvictions()
	}

	eachEntry(t, header, func(key, element unsafe.Pointer) {
		if isHome() {
			m.add(m.encodeKey(key), *(*unsafe.Pointer)(element))
		}
		*(*unsafe.Pointer)(element) = nil
	})
	header.DGPage(&m.DGPaged, new(maps.Map))
}

// lookUp takes no lock if the entry is resident.
func lookUp(header *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	m := pagedOf(header)
	var e *entry
	switch m.keyKind {
	case numberKey:
		e = m.findNumber(m.hashNumber(m.number(key)))
	case stringKey:
		e = m.findText(*(*string)(key))
	case bytesKey:
		e = m.findText(unsafe.String((*byte)(key), m.keySize))
	default:
		e = m.findFields(key)
	}

	if e == nil {
		if e = fetchEntry(header, m.encodeKey(key)); e == nil {
			return nil
		}
	}
	if e.uses < hotUses {
		e.uses++ // a lost count is harmless
	}
	return unsafe.Pointer(&e.value)
}

func fetchEntry(header *maps.Map, key string) *entry {
	lock()
	defer unlock()
	if isHome() {
		return pagedOf(header).get(key)
	}
	if entries := askHome(&request{operation: requestGet, object: unsafe.Pointer(header), key: key}); len(entries) > 0 {
		return entries[0]
	}
	return nil
}

// pagedAssignment is the one under way in a member. Compiled code stores its value.
var pagedAssignment *request

func (pager) Assign(header *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	encoded := pagedOf(header).encodeKey(key)
	if isHome() {
		return unsafe.Pointer(&assignEntry(header, encoded).value)
	}
	pagedAssignment = &request{operation: requestAssign, object: unsafe.Pointer(header), key: encoded}
	return unsafe.Pointer(&pagedAssignment.value)
}

func endPagedAssignment() {
	if q := pagedAssignment; q != nil {
		pagedAssignment = nil
		askHome(q)
	}
}

func (pager) Delete(header *maps.Map, key unsafe.Pointer) {
	if encoded := pagedOf(header).encodeKey(key); isHome() {
		deleteEntry(header, encoded)
	} else {
		askHome(&request{operation: requestDelete, object: unsafe.Pointer(header), key: encoded})
	}
}

func (pager) Clear(header *maps.Map) {
	if isHome() {
		clearEntries(header)
	} else {
		askHome(&request{operation: requestClear, object: unsafe.Pointer(header)})
	}
}

func (pager) Clone(header *maps.Map) *maps.Map {
	t, clone := pagedOf(header).typ, maps.NewEmptyMap()
	runtime.DGTagMap(t, clone)
	if !isHome() {
		AtHome(func() { copyEntries(clone, header) })
	} else {
		copyEntries(clone, header)
	}
	return clone
}

func copyEntries(empty, from *maps.Map) {
	lock()
	beginPaging(pagedOf(from).typ, empty)
	noteNews(empty)
	unlock()

	for c := new(cursor); ; {
		e := c.next(from)
		if e == nil {
			return
		}
		lock()
		assignEntry(empty, e.key).value = e.value
		unlock()
	}
}

func (pager) Fill(p unsafe.Pointer) {
	lock()
	defer unlock()
	if start := runtime.DGFind(p).Start; isHome() {
		fillHollow(start)
	} else {
		askHome(&request{operation: requestFill, object: start})
	}
}
