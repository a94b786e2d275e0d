package member

// This file lists the tokens of one kind for a pass over them: see together/sweep.go. A kind is one place in all
// elements of one type. If that place lies in an array, the kind has all elements of the array.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/together"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

const (
	// mostHabits bounds kinBook.habits. A recursive function can have any number of stacks.
	mostHabits = 1024

	// sampleSize is the number of tokens from which a copy estimates how many of their kind it lacks.
	sampleSize = 1024

	// mostLooks bounds how many tokens and objects one batch of a pass looks at, and so how long it has the lock.
	mostLooks = 16 * together.AtOnce
)

// A kinBook has lists only for the types that a goroutine has begun to sweep over. Other types cost nothing.
type kinBook struct {
	lists  map[*layout]*kinList
	habits map[habitKey]*together.Habit
}

var kindred kinBook

type habitKey struct {
	kind  together.Kind
	stack [12]uintptr // of which about half is in this package and in the lock
}

// A kinList has the objects of one type that the copy holds, in the order of their arrival. Their elements are numbered
// in that order, and no number is used again.
type kinList struct {
	objects  []relative
	elements uint64 // of these objects
	end      uint64 // the next number
}

type relative struct {
	id, first, end uint64
	before         uint64 // the elements of the objects before it in the list
}

// listOf looks at all objects when it is first called for a layout.
func (b *kinBook) listOf(l *layout) *kinList {
	if b.lists[l] == nil {
		if b.lists == nil {
			b.lists = map[*layout]*kinList{}
		}

		list := new(kinList)
		b.lists[l] = list
		table.each(func(o *object) {
			if o.layout == l {
				list.add(o)
			}
		})
	}
	return b.lists[l]
}

// noteArrival follows the addition of an object to the table.
func (b *kinBook) noteArrival(o *object) {
	if list := b.lists[o.layout]; list != nil {
		list.add(o)
	}
}

func (list *kinList) add(o *object) {
	if size := o.bytesOnCards(); size > 0 {
		elements := uint64(size / o.layout.size)
		list.objects = append(list.objects, relative{o.id, list.end, list.end + elements, list.elements})
		list.elements += elements
		list.end += elements
	}
}

// prune follows the removal of objects from the table.
func (b *kinBook) prune() {
	for _, list := range b.lists {
		list.objects = lite.Filter(list.objects, func(r relative) bool { return table.find(r.id) != nil })
		list.elements = 0
		for i, r := range list.objects {
			list.objects[i].before = list.elements
			list.elements += r.end - r.first
		}
	}
}

// behind returns the objects from the first one on that is not too early.
func (list *kinList) behind(isTooEarly func(relative) bool) []relative {
	low, high := 0, len(list.objects)
	for low < high {
		if middle := (low + high) / 2; isTooEarly(list.objects[middle]) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return list.objects[low:]
}

// A kinOfMiss describes the kind of the token that a goroutine is about to use. Each element of the layout has count
// such tokens, stride bytes apart, from kind.Offset on.
type kinOfMiss struct {
	kind          together.Kind
	object        uint64 // its ID
	layout        *layout
	count, stride uintptr

	isLock bool
	access runtime.DGAccess // of an atomic word
}

func (k *kinOfMiss) describe(t *token, needed right, access runtime.DGAccess) {
	l := t.object.layout
	place := uintptr(t.object.offsetOf(t.word)) % l.size
	*k = kinOfMiss{object: t.object.id, layout: l, count: 1, isLock: t.lock != typeinfo.NoLock, access: access}
	k.kind = together.Kind{Type: uintptr(unsafe.Pointer(l)), Offset: place, Writes: needed == mayWrite}

	// Of arrays within each other, the longest is most likely the one that is swept.
	for typ, offset := l.typ, place; ; {
		if typ.Kind() == abi.Array {
			stride := typ.Elem().Size()
			if count := uintptr(typ.Len()); count > k.count {
				k.count, k.stride, k.kind.Offset = count, stride, place-offset/stride*stride
			}
			typ, offset = typ.Elem(), offset%stride
			continue
		}

		if typ.Kind() != abi.Struct || typeinfo.FieldAt(typ, offset) < 0 {
			return
		}
		f := typ.StructType().Fields[typeinfo.FieldAt(typ, offset)]
		typ, offset = f.Typ, offset-f.Offset
	}
}

// A passOfTrail is a trail as a together.Kin, for the kind that it has last described.
type passOfTrail trail

// End implements together.Kin.
func (p *passOfTrail) End() uint64 { return kindred.listOf(p.kin.layout).end * uint64(p.kin.count) }

// Lacking implements together.Kin.
func (p *passOfTrail) Lacking() uint64 {
	k, count := &p.kin, uint64(p.kin.count)
	list := kindred.listOf(k.layout)
	tokens := list.elements * count
	looks := min(tokens, sampleSize)
	if looks == 0 {
		return 0
	}

	// A sample without a find says only that there are few.
	lacking := uint64(1)
	for i := range looks {
		// Even steps could keep in step with a pattern, such as that of three copies which take turns.
		const scatter = 0x9e3779b97f4a7c15
		at := i*tokens/looks + (i*scatter>>32)%(tokens/looks)

		r := list.behind(func(r relative) bool { return r.before+r.end-r.first <= at/count })[0]
		if o := table.find(r.id); k.includes(o) && k.lackedWord(o, at-r.before*count) != nil {
			lacking++
		}
	}
	return min(lacking*tokens/looks, tokens)
}

// Guess implements together.Kin.
func (p *passOfTrail) Guess(from uint64, most int) (next uint64, guesses int) {
	k, count := &p.kin, uint64(p.kin.count)
	list, looks := kindred.listOf(k.layout), 0

	for _, r := range list.behind(func(r relative) bool { return r.end <= from/count }) {
		o := table.find(r.id)
		for at := max(from, r.first*count); at < r.end*count; at++ {
			if looks++; looks > mostLooks || guesses == most {
				return at, guesses
			}
			if !k.includes(o) {
				break
			}

			if word := k.lackedWord(o, at-r.first*count); word != nil {
				if t := tokenOfWord(word); (*trail)(p).guess(t, k.rightFor(t), true) {
					guesses++
				}
			}
		}
	}
	return list.end * count, guesses
}

// lackedWord returns the word of an object's token with an index, or nil unless the copy lacks that. It makes no token.
func (k *kinOfMiss) lackedWord(o *object, index uint64) unsafe.Pointer {
	element, place := uintptr(index)/k.count, uintptr(index)%k.count*k.stride+k.kind.Offset
	if element >= o.size/k.layout.size {
		return nil // the object has been grafted onto a shorter variable
	}

	word := unsafe.Add(o.address, element*k.layout.size+place)
	if uintptr(word)%4 != 0 {
		return nil // package unsafe has made the missed word of several bytes
	}
	if t := table.wordTokens[uintptr(word)].get(); t == nil && o.isOriginal() || t != nil && t.held >= k.rightFor(t) {
		return nil
	}
	return word
}

// includes reports whether an object of the list may get tokens. It may have been widened since its arrival. A row of bare
// numbers that no goroutine has seen may yet be, and must have no token then.
func (k *kinOfMiss) includes(o *object) bool {
	kind := k.layout.typ.Kind()
	return o.layout == k.layout && (kind == abi.Struct || kind == abi.Array || o.id == k.object)
}

func (k *kinOfMiss) rightFor(t *token) right {
	if k.isLock {
		return rightOf(together.Use{Writes: k.kind.Writes})
	}
	r, _ := t.rightFor(k.access)
	return r
}

// Habit implements together.Kin.
func (p *passOfTrail) Habit() *together.Habit {
	key := habitKey{kind: p.kin.kind}
	runtime.DGReturnAddresses(key.stack[:])

	if kindred.habits[key] == nil {
		if kindred.habits == nil || len(kindred.habits) == mostHabits {
			kindred.habits = map[habitKey]*together.Habit{}
		}
		kindred.habits[key] = new(together.Habit)
	}
	return kindred.habits[key]
}
