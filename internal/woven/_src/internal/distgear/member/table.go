package member

// This file finds shared objects: by ID, and by the index in their tags.

import (
	"internal/distgear/lite"
	"runtime"
	"unsafe"
)

// An untraced is a pointer that Go's collector does not follow. What it points to is in a holdings.
type untraced[T any] uintptr

func untrace[T any](p *T) untraced[T] { return untraced[T](unsafe.Pointer(p)) }

func (u untraced[T]) get() *T { return *(**T)(unsafe.Pointer(&u)) }

// holdings keeps records alive, and with them the shared objects. A survey hides it from the collector.
type holdings struct {
	objects   []*object
	tokens    []*token       // of words
	residents unsafe.Pointer // of package paging, during a survey that reclaims
}

// objectTable has every reference to shared objects that does not mean that the program reaches them. All
// but holdings are untraced, so the table stays in use during a survey.
type objectTable struct {
	holdings *holdings // during a survey, only what was added since its beginning

	byID        map[uint64]*idGroup
	latestGroup *idGroup
	byIndex     []untraced[object] // 0 at 0, and at the free indices
	freeIndices []uint32
	bytes       uint64 // of memory objects and variables

	made   uint64 // the number of objects that this process has shared
	fenced uint64 // made at the last fence

	// hasVariables is set once a goroutine has travelled, or a copy has joined the others. Before that nothing is
	// shared that a collection could free.
	hasVariables bool

	// returned has the IDs of the objects that this process has made, has let go of, and was sent again.
	returned map[uint64]bool

	wordTokens map[uintptr]untraced[token]
	sums       map[uintptr][]untraced[token] // of the summed words, by cardOf, in the order of their addresses
	unbuffered []untraced[channel]
	fed        []untraced[channel]            // in a copy: those of others into whose buffers it has put pointers
	lastWrites map[uintptr]*[wordSize]*access // in the race mode, at home: to each byte, by words

	checkedTokens []untraced[token] // in the verify mode: all, of words and of channels
}

// An idGroup has the indices of the objects with consecutive IDs, which mostly arrive together.
type idGroup struct {
	number  uint64
	indices [idsPerGroup]uint32
}

const idsPerGroup = 30

// isEmptyAround reports whether the group is empty after the removal of an ID. Its neighbours mostly tell.
func (g *idGroup) isEmptyAround(id uint64) bool {
	return g.indices[(id+1)%idsPerGroup] == 0 && g.indices[(id-1)%idsPerGroup] == 0 && g.indices == [idsPerGroup]uint32{}
}

var table *objectTable // nil before Join

func newTable() *objectTable {
	return &objectTable{
		holdings:   new(holdings),
		byID:       map[uint64]*idGroup{},
		byIndex:    []untraced[object]{0},
		returned:   map[uint64]bool{},
		wordTokens: map[uintptr]untraced[token]{},
		sums:       map[uintptr][]untraced[token]{},
		lastWrites: map[uintptr]*[wordSize]*access{},
	}
}

func (t *objectTable) count() int { return len(t.byIndex) - 1 - len(t.freeIndices) }

// at returns the object with an index, or nil.
func (t *objectTable) at(index uint32) *object { return t.byIndex[index].get() }

func (t *objectTable) groupOf(id uint64) *idGroup {
	if t.latestGroup == nil || t.latestGroup.number != id/idsPerGroup {
		t.latestGroup = t.byID[id/idsPerGroup]
	}
	return t.latestGroup
}

func (t *objectTable) add(o *object) (index uint32) {
	t.holdings.objects = append(t.holdings.objects, o)
	if last := len(t.freeIndices) - 1; last >= 0 {
		index, t.freeIndices = t.freeIndices[last], t.freeIndices[:last]
		t.byIndex[index] = untrace(o)
	} else {
		index = uint32(len(t.byIndex))
		t.byIndex = append(t.byIndex, untrace(o))
	}

	g := t.groupOf(o.id)
	if g == nil {
		g = &idGroup{number: o.id / idsPerGroup}
		t.byID[g.number] = g
	}
	g.indices[o.id%idsPerGroup] = index
	t.bytes += uint64(o.bytesOnCards())
	kindred.noteArrival(o)
	return index
}

// find returns the object with an ID, or nil if this process does not hold it.
func (t *objectTable) find(id uint64) *object {
	if g := t.groupOf(id); g != nil {
		return t.at(g.indices[id%idsPerGroup])
	}
	return nil
}

func (t *objectTable) each(visit func(*object)) {
	for _, record := range t.byIndex {
		if record != 0 {
			visit(record.get())
		}
	}
}

// free makes objects private that this process no longer holds. They stay alive until prune.
func (t *objectTable) free(ids []uint64) {
	if len(ids) == 0 {
		return
	}
	for first := 0; first < len(ids); first += freeBatchSize {
		t.freeBatch(ids[first:min(first+freeBatchSize, len(ids))])
	}

	kindred.prune()
	t.unbuffered = lite.Filter(t.unbuffered, func(c untraced[channel]) bool { return !c.get().isFreed() })
	t.fed = lite.Filter(t.fed, func(c untraced[channel]) bool { return !c.get().isFreed() })
	t.checkedTokens = lite.Filter(t.checkedTokens, func(checked untraced[token]) bool { return !checked.get().object.isFreed() })
	for word, each := range t.wordTokens {
		if freed := each.get(); freed.object.isFreed() {
			freed.setSummed(0)
			runtime.DGUncacheToken(freed.word)
			delete(t.wordTokens, word)
		}
	}
}

// freeBatchSize is the number of objects that leave their cards under one use of the runtime's lock.
const freeBatchSize = 64

func (t *objectTable) freeBatch(ids []uint64) {
	objects, memory := make([]*object, 0, freeBatchSize), make([]unsafe.Pointer, 0, freeBatchSize)
	for _, id := range ids {
		o := t.remove(id)
		objects = append(objects, o)
		if o.kind == memoryObject {
			o.endLaziness()
			memory = append(memory, o.address)
		}
	}
	runtime.DGUnwatch(memory)

	for _, o := range objects {
		o.forgetWrites()
		o.unshare()
		o.id = 0
		Paging.LetGo(o)
	}
}

func (t *objectTable) remove(id uint64) *object {
	g := t.groupOf(id)
	index := g.indices[id%idsPerGroup]
	g.indices[id%idsPerGroup] = 0
	if g.isEmptyAround(id) {
		delete(t.byID, g.number)
		t.latestGroup = nil
	}

	o := t.at(index)
	t.byIndex[index] = 0
	t.freeIndices = append(t.freeIndices, index)
	t.bytes -= uint64(o.bytesOnCards())
	if len(t.returned) > 0 {
		delete(t.returned, id)
	}
	return o
}

// prune leaves the freed objects to Go's collector, and reports whether a finalizer waits for one.
func (h *holdings) prune() (hasFinalizer bool) {
	h.tokens = lite.Filter(h.tokens, func(t *token) bool { return !t.object.isFreed() })
	h.objects = lite.Filter(h.objects, func(o *object) bool {
		hasFinalizer = hasFinalizer || o.isFreed() && runtime.DGHasFinalizer(o.address)
		return !o.isFreed()
	})
	return hasFinalizer
}
