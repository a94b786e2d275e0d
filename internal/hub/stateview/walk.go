package stateview

// This file walks through all that a path leads to, in as many calls as that takes.

import (
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	mostWalkedLevels = 100
	mostInnerPlaces  = 1 << 16
	mostDeferredSize = 4 << 20 // bytes
	sizeOfDeferred   = 80      // without its label
)

// A walk visits each value below a path once, also if several ways lead to it. It keeps no value between two calls, only
// numbers by which the next call finds its way back. L is the label by which the visitor knows where it is.
//
// The walk goes depth first, but defers a struct within another of its type until all else is done. It would otherwise
// follow the links between the entries of a cache, and reach each by a path as long as the cache.
//
// A cursor that has only the way back does not work: each call would forget what the others have seen, and a walk
// through a graph would never end.
type walk[L any] struct {
	stoppedAt []frame      // from the outermost; empty between two beginnings
	begunAt   *deferred[L] // nil for the path itself
	hasBegun  bool

	seen  objectSet
	inner map[place]bool // what is seen, and is not a whole object

	deferred     []deferred[L]
	deferredSize int
	owed         objectSet // there was no room to defer these, so only another way can lead to them

	visited            uint64
	hasGaps, hasHidden bool
}

// A frame is a container or a text in which a call has stopped.
type frame struct {
	place
	position uint64
}

// A place is an identity that outlasts a call.
type place struct {
	object, address, length uint64
	typeName                string
	isWhole                 bool // the object alone identifies it
}

type deferred[L any] struct {
	place
	label L
	size  int
}

// A visitor is what a walk is for.
type visitor[L any] interface {
	// labelOf returns the label of a child. isNew is false on the way back to where the last call has stopped.
	labelOf(outer L, c child, isNew bool) L

	// deferredLabel returns the label to keep for a struct, and its bytes. alike is that of the struct of its type around it.
	deferredLabel(own, alike L) (label L, size int, ok bool)

	// visit gets each value that is not hidden, before its children. It reports whether the walk should visit those.
	// resolved does not exist if another way has led to it, or if it is deferred.
	visit(declared, resolved value, at L) (wantsChildren bool)
	visitHidden(at L)

	// readText follows visit for a text, and may leave a rest for the next call.
	readText(s sequence, from uint64, at L) (rest uint64, hasRest bool)

	isFull() bool
}

// An objectSet has a bit for each object. Copies count their objects up, so the bits are dense.
type objectSet map[uint64]uint64

func (s objectSet) has(id uint64) bool { return s[id/64]>>(id%64)&1 != 0 }
func (s objectSet) add(id uint64)      { s[id/64] |= 1 << (id % 64) }

// placeOf returns the zero value for a resolved value to which only one way can lead.
func placeOf(v value) place {
	switch v.kind() {
	case 0:
		return place{}
	case catalogue.Map, catalogue.Chan:
		return place{object: v.target().object, isWhole: true}
	case catalogue.Slice, catalogue.Struct, catalogue.Array:
	default:
		if !v.isWholeObject() {
			return place{}
		}
	}

	id := v.identity()
	return place{id.object, id.address, id.length, v.Type.Name, v.kind() != catalogue.Slice && v.isWholeObject()}
}

func (v value) isWholeObject() bool {
	return v.object.ID != 0 && v.Elements == 1 && v.Node == v.Element.Form().Top && v.Skew == 0 && v.kind() != catalogue.Array
}

// valueAt returns the struct at a place, or the zero value if it has been freed.
func (r *reader) valueAt(p place) value {
	return r.follow(storedform.Pointer{To: protocol.ToObject, Target: p.object, Address: p.address}, r.catalogue.Named(p.typeName))
}

// A walker is a walk during one call.
type walker[L any] struct {
	*reader
	*walk[L]
	visitor[L]

	around        []openStruct[L]
	hasProgressed bool
}

type openStruct[L any] struct {
	typ   *storedform.Type
	label L
}

// proceed goes on until the work is used up or the visitor is full, and reports whether the walk has ended.
func (w *walk[L]) proceed(r *reader, start part, at L, v visitor[L]) (hasEnded bool) {
	k := &walker[L]{reader: r, walk: w, visitor: v}
	if !w.hasBegun {
		w.seen, w.owed, w.inner = objectSet{}, objectSet{}, map[place]bool{}
		for _, p := range r.placesOfOtherRoots(start) {
			k.markSeen(p)
		}
	}

	for {
		if w.hasBegun && len(w.stoppedAt) == 0 {
			if len(w.deferred) == 0 {
				w.hasGaps = w.hasGaps || w.owesAnything()
				return true
			}
			if k.mustStop() {
				return false
			}
			last := w.deferred[len(w.deferred)-1]
			w.begunAt, w.deferred, w.deferredSize = &last, w.deferred[:len(w.deferred)-1], w.deferredSize-last.size
			if r.catalogue.Work++; k.hasSeen(last.place) {
				continue
			}
		}

		if d := w.begunAt; d != nil {
			start, at = part{value: r.valueAt(d.place)}, d.label
		}
		w.hasBegun, w.stoppedAt = true, k.descend(start, at, w.stoppedAt, 0)
		if len(w.stoppedAt) > 0 {
			slices.Reverse(w.stoppedAt)
			return false
		}
	}
}

// placesOfOtherRoots returns where a walk from a part must not go. Entries often point back to the whole server.
func (r *reader) placesOfOtherRoots(start part) (places []place) {
	if len(start.members) > 0 && start.members[0].isRoot() {
		return nil
	}

	own := placeOf(start.resolved().value)
	for _, root := range r.roots() {
		if v, _ := root.value.resolve(); v.kind() == catalogue.Struct && placeOf(v) != own {
			places = append(places, placeOf(v))
		}
	}
	return places
}

func (w *walk[L]) owesAnything() bool {
	for word, bits := range w.owed {
		if bits&^w.seen[word] != 0 {
			return true
		}
	}
	return false
}

// mustStop lets each call take one step, however much work the way back was.
func (k *walker[L]) mustStop() bool { return k.hasProgressed && (k.isExhausted() || k.isFull()) }

func (k *walker[L]) hasSeen(p place) bool {
	if p.isWhole {
		return k.seen.has(p.object)
	}
	return k.inner[p]
}

func (k *walker[L]) markSeen(p place) {
	switch {
	case p.object == 0:
	case p.isWhole:
		k.seen.add(p.object)
	default:
		k.inner[p] = true
	}
}

// descend visits a part, or goes on in it along the frames of the last call. It returns where it has stopped, from the
// innermost frame on, or nil at the end of the part.
func (k *walker[L]) descend(declared part, at L, back []frame, level int) []frame {
	if k.catalogue.Work++; declared.value.isHidden() {
		k.hasHidden, k.hasProgressed = true, true
		k.visitHidden(at)
		return nil
	}

	p := declared.resolved()
	here := frame{place: placeOf(p.value)}
	if len(back) > 0 && back[0].place == here.place {
		here, back = back[0], back[1:]
	} else if back = nil; !k.arrive(declared.value, p.value, here.place, at, level) {
		return nil
	}

	if s, isText := p.value.text(); isText {
		var hasRest bool
		here.position, hasRest = k.readText(s, here.position, at)
		if k.hasProgressed = true; hasRest {
			return []frame{here}
		}
	}
	if !p.isContainer() {
		return nil
	}

	if p.value.kind() == catalogue.Struct {
		k.around = append(k.around, openStruct[L]{p.value.Type, at})
		defer func() { k.around = k.around[:len(k.around)-1] }()
	}

	var stopped []frame
	rest, hasRest := p.eachChild(here.position, func(c child) bool {
		if c.position != here.position {
			back = nil // the child has left
		}
		if len(back) == 0 && k.mustStop() {
			return false
		}
		stopped, back = k.descend(c.part, k.labelOf(at, c, len(back) == 0), back, level+1), nil
		return stopped == nil
	})
	if !hasRest {
		return nil
	}
	return append(stopped, frame{here.place, rest})
}

// arrive passes a value to the visitor, and reports whether the walk goes into it.
func (k *walker[L]) arrive(declared, v value, p place, at L, level int) bool {
	k.hasProgressed = true
	k.visited++

	// A second way to what lies within an object is rare, unless a pointer has led here. So pointers keep half of the room.
	isPointedTo := v.exists() && (v.memory != declared.memory || v.Node != declared.Node)
	hasRoom := p.isWhole || len(k.inner) < mostInnerPlaces/2 || isPointedTo && len(k.inner) < mostInnerPlaces

	switch alike := slices.IndexFunc(k.around, func(s openStruct[L]) bool { return s.typ == v.Type }); {
	case k.hasSeen(p):
	case isPointedTo && p.object != 0 && alike >= 0:
		k.postpone(p, at, k.around[alike].label)
	case level >= mostWalkedLevels, !hasRoom && v.kind() == catalogue.Struct && (isPointedTo || level == 0) && v.mayLeadOn():
		k.hasGaps = true
	default:
		if hasRoom {
			k.markSeen(p)
		}
		return k.visit(declared, v, at)
	}
	k.visit(declared, value{}, at)
	return false
}

// mayLeadOn reports whether the object of a struct has pointers of any kind. A walk that does not remember it may never end.
func (v value) mayLeadOn() bool {
	return v.object.ID != 0 && slices.ContainsFunc(v.Element.Form().Nodes, func(n *catalogue.Node) bool {
		return n.Type != nil && !n.Type.Kind.IsNumber() && n.Type.Kind != catalogue.String && n.Type.Kind != catalogue.Struct && n.Type.Kind != catalogue.Lock
	})
}

func (k *walker[L]) postpone(p place, own, alike L) {
	if k.deferredSize < mostDeferredSize {
		if label, size, ok := k.deferredLabel(own, alike); ok {
			k.deferred = append(k.deferred, deferred[L]{p, label, size + sizeOfDeferred})
			k.deferredSize += size + sizeOfDeferred
			k.catalogue.Work += size / bytesPerWork
			return
		}
	}

	if p.isWhole {
		k.owed.add(p.object)
	} else {
		k.hasGaps = true
	}
}
