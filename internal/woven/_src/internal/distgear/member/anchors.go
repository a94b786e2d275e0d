package member

// This file finds what keeps a goroutine in its process: a file, a ticker or the like that its
// closure leads to, or a variable that its code names. The search may miss something. A file then
// works by calls to its process, and for the rest see misplaced.

import (
	"internal/abi"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// An anchorSearch walks all that a goroutine leads to. It remembers what it has found harmless, for the
// next goroutine, and is of no further use once it has found an anchor. It never releases the lock,
// but the program's goroutines may change what it reads.
type anchorSearch struct {
	visited  map[unsafe.Pointer]bool // starts of objects, variables and functions
	pending  []lead
	thorough bool
	through  string // the variable that has led to the object at hand, or ""
	anchor   string // what it has found, or ""
}

// A lead is a pointer that the search has yet to follow.
type lead struct {
	pointer unsafe.Pointer
	through string
}

// find returns what anchors a goroutine, or "". Only a thorough search follows code, variables and
// shared objects; the other costs no more than sharing the closure does.
func (s *anchorSearch) find(run func(), thorough bool) string {
	if s.visited == nil {
		s.visited = map[unsafe.Pointer]bool{}
	}
	s.thorough, s.through = thorough, ""
	s.follow(closureOf(run))

	for len(s.pending) > 0 && s.anchor == "" {
		next := s.pending[len(s.pending)-1]
		s.pending = s.pending[:len(s.pending)-1]
		s.through = next.through
		if runtime.DGInImage(next.pointer) {
			s.visitImage(next.pointer)
		} else {
			s.visitHeap(next.pointer)
		}
	}

	if s.anchor != "" && s.through != "" {
		return s.anchor + ", through the variable " + s.through
	}
	return s.anchor
}

func (s *anchorSearch) follow(p unsafe.Pointer) {
	if p != nil && (s.thorough || !runtime.DGInImage(p)) {
		s.pending = append(s.pending, lead{p, s.through})
	}
}

// followCode follows a function, unless it belongs to the standard library.
func (s *anchorSearch) followCode(entry uintptr) {
	if _, ofProgram := referencesOf(entry); ofProgram {
		s.follow(fromImage(uint64(entry)))
	}
}

// firstVisit marks p as visited, and reports whether it was not before.
func (s *anchorSearch) firstVisit(p unsafe.Pointer) bool {
	before := len(s.visited)
	s.visited[p] = true
	return len(s.visited) > before
}

// visitImage follows what a variable holds, or what the code of a function names.
func (s *anchorSearch) visitImage(p unsafe.Pointer) {
	if v := variableAt(p); v != nil {
		if v.hasName() {
			s.through = v.Name
		}
		if s.firstVisit(v.Address) {
			s.visitMemory(layoutOf(v.Type), v.Address, v.Size)
		}
		return
	}
	if !s.firstVisit(p) {
		return
	}

	references, isFunction := referencesOf(uintptr(p))
	for _, r := range references {
		s.follow(r.Address)
	}
	if !isFunction && uintptr(p)%wordSize == 0 && runtime.DGImageRest(p) > wordSize {
		s.followCode(*(*uintptr)(p)) // if p is a function value
	}
}

// visitHeap looks at the object that p points into, which may also be a stand-in or foreign memory.
func (s *anchorSearch) visitHeap(p unsafe.Pointer) {
	found := runtime.DGFind(p)
	if _, own := image.ownByObject[found.Start]; own || derivedTypeAt(found) != nil {
		return // every process has such an object of its own
	}
	if found.Start != nil && !s.firstVisit(found.Start) {
		return
	}

	o := knownObject(p, found)
	private := o == nil
	if private {
		described := describePrivate(p, found)
		o = &described
	}

	switch {
	case o.kind == immovableObject:
		// Staying here would not help a goroutine that uses an object of another process.
		if private || o.madeHere() {
			s.anchor = o.detail.(string)
		}
	case !private && !s.thorough:
		// Sharing the closure would stop here too.
	case o.kind == mapObject && private:
		s.visitMap(settledMapType(o.address), o.address)
	case o.kind == mapObject:
		s.visitMap(o.detail.(*sharedMap).typ, o.address)
	case o.kind == memoryObject:
		s.visitMemory(o.layout, o.address, o.size)
		if s.anchor == "" && private && runtime.DGHasFinalizer(o.address) && qualifiedName(o.layout.typ) != "os.File" {
			s.anchor = "an object with a finalizer or cleanup"
		}
	}
}

// visitMap visits the keys and elements of a map. It skips a paged one, whose entries may be on disk.
func (s *anchorSearch) visitMap(t *runtime.DGMapType, m unsafe.Pointer) {
	if t == nil || (*maps.Map)(m).DGIsPaged() || !t.Key.Pointers() && !t.Elem.Pointers() {
		return
	}
	keys, elements := layoutOf(t.Key), layoutOf(t.Elem)
	eachEntry(t, (*maps.Map)(m), func(key, element unsafe.Pointer) {
		s.visitMemory(keys, key, keys.size)
		s.visitMemory(elements, element, elements.size)
	})
}

// visitMemory follows the pointers in a row of elements, unless their type is an anchor itself.
func (s *anchorSearch) visitMemory(l *layout, start unsafe.Pointer, size uintptr) {
	if l.anchor != "" {
		s.anchor = l.anchor
		return
	}
	if l.isClosure {
		s.followCode(*(*uintptr)(start))
	}
	if l.plain {
		return
	}

	l.eachLeaf(0, 0, size, func(leaf *layout, offset, _ uintptr) {
		switch p := unsafe.Add(start, offset); leaf.kind {
		case kindPointer:
			s.follow(*(*unsafe.Pointer)(p))
		case kindWeak:
			s.anchor = weakAnchor
		case kindMethods:
			// The goroutine may call any method of the interface.
			if table := *(**abi.ITab)(p); table != nil && s.thorough {
				for _, method := range unsafe.Slice(&table.Fun[0], len(table.Inter.Methods)) {
					s.followCode(method)
				}
			}
		}
	})
}
