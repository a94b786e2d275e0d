package member

// This file finds shared objects: by ID, by the index in their tags, and by card.

import (
	"internal/abi"
	"internal/distgear/wire"
	"runtime"
	"unsafe"
)

// objectTable holds every pointer to shared objects that must not keep them alive: a survey hides it.
type objectTable struct {
	byMaker     [][]*object // each in the order of IDs
	byIndex     []*object   // nil at 0
	freeIndices []uint32
	cardBlocks  [runtime.DGCardCount / cardsPerBlock]*[cardsPerBlock]*part

	wordTokens map[unsafe.Pointer]*token
	unbuffered []*channel
	lastWrites map[uintptr]*[wordSize]*access // in the race mode, at home: to each byte, by words
}

// A part is the piece of an object that lies on one card.
type part struct {
	object *object
	offset uintptr
	next   *part
}

const (
	cardsPerBlock = 1 << 10

	// smallTwin is the size up to which Go's allocator would put a twin next to other objects.
	smallTwin = 32 << 10
)

var (
	table *objectTable

	spareTwins = map[uintptr][]unsafe.Pointer{} // outside the heap, by size
)

func newTable() *objectTable {
	return &objectTable{byIndex: []*object{nil}, wordTokens: map[unsafe.Pointer]*token{}, lastWrites: map[uintptr]*[wordSize]*access{}}
}

// add enters the latest object of its maker, and sets its index.
func (t *objectTable) add(o *object) {
	maker := wire.Maker(o.id)
	for len(t.byMaker) <= int(maker) {
		t.byMaker = append(t.byMaker, nil)
	}
	t.byMaker[maker] = append(t.byMaker[maker], o)

	if last := len(t.freeIndices) - 1; last >= 0 {
		o.index, t.freeIndices = t.freeIndices[last], t.freeIndices[:last]
		t.byIndex[o.index] = o
	} else {
		o.index, t.byIndex = uint32(len(t.byIndex)), append(t.byIndex, o)
	}
}

// find returns nil for an object that was freed.
func (t *objectTable) find(id uint64) *object {
	list := t.byMaker[wire.Maker(id)]
	if len(list) == 0 {
		return nil
	}

	// The first guess is right unless a later object was freed.
	high := len(list) - 1
	low := high - int(min(list[high].id-id, uint64(high)))
	for guess := low; low <= high; guess = (low + high) / 2 {
		switch o := list[guess]; {
		case o.id == id:
			return o
		case o.id < id:
			low = guess + 1
		default:
			high = guess - 1
		}
	}
	return nil
}

// each visits the objects in the order of their IDs.
func (t *objectTable) each(visit func(*object)) {
	for _, list := range t.byMaker {
		for _, o := range list {
			visit(o)
		}
	}
}

// free makes objects private that no process reaches.
func (t *objectTable) free(garbage []*object) {
	forgetWrites(garbage)
	runFinalizers(garbage)
	for _, o := range garbage {
		t.byIndex[o.index], t.freeIndices = nil, append(t.freeIndices, o.index)
		o.index = 0

		// Only memory can come back to life, through its finalizer.
		var typ *abi.Type
		if o.kind == memoryObject {
			typ = o.layout.typ
			t.takeOffCards(o)
			o.dropTwin()
		}
		runtime.DGUnshare(o.address, typ)
	}

	for maker, list := range t.byMaker {
		t.byMaker[maker] = filter(list, func(o *object) bool { return o.index != 0 })
	}
	t.unbuffered = filter(t.unbuffered, func(c *channel) bool { return c.index != 0 })
	for word, token := range t.wordTokens {
		if token.object.index == 0 {
			runtime.DGUncacheToken(word)
			delete(t.wordTokens, word)
		}
	}
}

func (t *objectTable) partsOn(card uint32) **part {
	block := &t.cardBlocks[card/cardsPerBlock]
	if *block == nil {
		*block = new([cardsPerBlock]*part)
	}
	return &(*block)[card%cardsPerBlock]
}

// end returns the offset at which the part's card ends.
func (p *part) end() uintptr {
	return p.offset + runtime.DGCardSize - (uintptr(p.object.address)+p.offset)%runtime.DGCardSize
}

func (t *objectTable) putOnCards(o *object) {
	for offset := uintptr(0); offset < o.size; {
		card := runtime.DGCard(unsafe.Add(o.address, offset))
		p := &part{object: o, offset: offset, next: *t.partsOn(card)}
		*t.partsOn(card), offset = p, p.end()

		// Other goroutines may be writing to an object while it becomes shared.
		runtime.DGArm(card)
		if o.madeHere() {
			runtime.DGHeat(card)
		}
	}
}

func (t *objectTable) takeOffCards(o *object) {
	for offset := uintptr(0); offset < o.size; {
		card := runtime.DGCard(unsafe.Add(o.address, offset))
		link := t.partsOn(card)
		for (*link).object != o || (*link).offset != offset {
			link = &(*link).next
		}
		offset = (*link).end()
		if *link = (*link).next; *t.partsOn(card) == nil {
			runtime.DGDisarm(card)
		}
	}
}

// twinIsApart reports whether the twin lies outside the heap. Between the rows of a matrix, twins
// would double the pages that a loop touches.
func (o *object) twinIsApart() bool { return !o.layout.typ.Pointers() && o.size <= smallTwin }

func (o *object) makeTwin() {
	if !o.twinIsApart() {
		o.twin = runtime.DGNew(o.layout.typ, o.size)
	} else if spare := spareTwins[o.size]; len(spare) > 0 {
		o.twin, spareTwins[o.size] = spare[len(spare)-1], spare[:len(spare)-1]
		clear(bytesAt(o.twin, o.size))
	} else {
		o.twin = runtime.DGNewForever(o.size)
	}
}

func (o *object) dropTwin() {
	if o.twinIsApart() {
		spareTwins[o.size] = append(spareTwins[o.size], o.twin)
	}
	o.twin = nil
}
