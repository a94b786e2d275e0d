package copies

// This file finds the counters that distgear.yaml lists as statistics. member/statistics.go operates on them.
//
// A counter is an integer of four or eight bytes, plain or of package sync/atomic. An entry means all that a field, a
// struct or a root holds by value. Package check has the same rule for the source.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A counterRun is a row of adjacent counters.
type counterRun struct {
	byteRange
	width uint8
}

// A counterSet has the counters of each element of an object. The runs are in ascending order.
type counterSet struct {
	runs   []counterRun
	stride uintptr
}

// A counterIndex has the counters of the types that the copy has met. It is filled from the join on, and never loses one.
type counterIndex struct {
	entries  []string
	byLayout map[*layout]*counterSet
	byRoot   map[unsafe.Pointer]*counterSet // by the variable; only those that an entry names

	// A loop over counters stays within one type.
	latestLayout *layout
	latestSet    *counterSet
}

var counters counterIndex

// readList needs the roots, and the ownership of fields.
func (x *counterIndex) readList() {
	x.entries = lite.SplitList(runtime.DGSetting(protocol.EnvStatistics))
	x.byLayout, x.byRoot = map[*layout]*counterSet{}, map[unsafe.Pointer]*counterSet{}
	for _, r := range thisCopy.roots {
		for _, entry := range x.entries {
			if stringslite.HasPrefix(entry+".", r.source+".") && r.address != nil && r.typ.Size() > 0 {
				x.byRoot[r.address] = &counterSet{x.runsOf(r.typ, r.source, lite.Contains(x.entries, r.source)), r.typ.Size()}
			}
		}
	}
}

// list is a part of the join, and precedes the request for the turn.
func (x *counterIndex) list() {
	if x.readList(); len(x.entries) == 0 {
		return
	}

	// Two builds mean the same stored counters if they list the same names, and rename the same.
	lite.SortBy(x.entries, func(a, b string) bool { return a < b })
	text := runtime.DGSetting(protocol.EnvRenamed)
	for _, entry := range x.entries {
		text += " " + entry
	}
	member.ListStatistics(x.find, digestOfText(text)|1)
}

// find implements member.CounterFinder.
func (x *counterIndex) find(o *member.Object, from uintptr) (offset uintptr, width uint8) {
	m, isMemory := memoryOf(o)
	if !isMemory {
		return 0, 0
	}

	set := x.byRoot[o.Address()]
	if set == nil {
		set = x.setOf(m.layout)
	}
	for len(set.runs) > 0 {
		if offset, width = set.next(from); offset+uintptr(width) > o.Size() {
			break
		}
		if !hiddenPartsOf(o).contain(offset) {
			// A type that another build has added meanwhile was not compared at the join.
			if hasWidenings() && m.innermost(offset).isWider {
				refuseState([]string{conflictOfWiderCounter(m.innermost(offset).FullName())})
			}
			return offset, width
		}
		from = offset + uintptr(width)
	}
	return 0, 0
}

// next returns the first counter that ends behind an offset, in an endless row of elements.
func (s *counterSet) next(from uintptr) (offset uintptr, width uint8) {
	within := from % s.stride
	first, end := 0, len(s.runs)
	for first < end {
		if middle := (first + end) / 2; s.runs[middle].high <= within {
			first = middle + 1
		} else {
			end = middle
		}
	}

	start := from - within
	if first == len(s.runs) {
		return start + s.stride + s.runs[0].low, s.runs[0].width
	}
	run := s.runs[first]
	return start + max(run.low, within&^uintptr(run.width-1)), run.width
}

func (x *counterIndex) setOf(l *layout) *counterSet {
	if l != x.latestLayout {
		if x.byLayout[l] == nil {
			x.byLayout[l] = &counterSet{x.runsOf(l.typ, "", false), l.size}
		}
		x.latestLayout, x.latestSet = l, x.byLayout[l]
	}
	return x.latestSet
}

// runsOf returns the counters within a value. path leads to it from a root through structs without a name, or is empty.
// isListed says that an entry names the value, or one around it.
func (x *counterIndex) runsOf(t *abi.Type, path string, isListed bool) (runs []counterRun) {
	switch width := widthOfCounter(t); {
	case width != 0 && isListed:
		runs = []counterRun{{byteRange{0, uintptr(width)}, width}}
	case t.Kind() == abi.Array:
		ofElement := x.runsOf(t.Elem(), path, isListed)
		for i := 0; i < t.Len() && len(ofElement) > 0; i++ {
			runs = appendRuns(runs, ofElement, uintptr(i)*t.Elem().Size())
		}
	case t.Kind() == abi.Struct && spineType(t).Origin != spine.Library:
		isListed = isListed || x.names(t, "")
		for i, f := range t.StructType().Fields {
			field, inner := "."+f.Name.Name(), ""
			if path != "" && !t.HasName() {
				inner = path + field
			}
			if !isOwnField(t, i) {
				runs = appendRuns(runs, x.runsOf(f.Typ, inner, isListed || x.names(t, field) || lite.Contains(x.entries, inner)), f.Offset)
			}
		}
	}
	return runs
}

// names reports whether an entry is the name of a struct with an ending, by its package's name or the end of its import path.
func (x *counterIndex) names(t *abi.Type, ending string) bool {
	s := spineType(t)
	for _, entry := range x.entries {
		name := "." + s.Name + ending
		if s.Name != "" && (entry == s.PackageName+name || stringslite.HasSuffix("/"+s.Package+name, "/"+entry)) {
			return true
		}
	}
	return false
}

func appendRuns(runs, more []counterRun, offset uintptr) []counterRun {
	for _, run := range more {
		run.low, run.high = run.low+offset, run.high+offset
		if last := len(runs) - 1; last >= 0 && runs[last].high == run.low && runs[last].width == run.width {
			runs[last].high = run.high
		} else {
			runs = append(runs, run)
		}
	}
	return runs
}

// widthOfCounter returns 0 unless a value of the type can be a counter.
func widthOfCounter(t *abi.Type) uint8 {
	isInteger := abi.Int <= t.Kind() && t.Kind() <= abi.Uintptr
	switch typeinfo.QualifiedName(t) {
	case "sync/atomic.Int32", "sync/atomic.Int64", "sync/atomic.Uint32", "sync/atomic.Uint64", "sync/atomic.Uintptr":
		isInteger = true
	}

	if isInteger && t.Size() >= 4 {
		return uint8(t.Size())
	}
	return 0
}

// conflictsOfWidenings returns a reason for each counter among some types and the roots that is wider than the stored one. Its
// sum would overflow at the hub.
func (x *counterIndex) conflictsOfWidenings(types []*abi.Type) (reasons []string) {
	if len(x.entries) == 0 || !hasWidenings() {
		return nil
	}

	check := func(t *abi.Type, runs []counterRun, rootName string) {
		for _, run := range runs {
			for offset := run.low; offset < run.high; offset += uintptr(run.width) {
				if name := wideningAt(t, offset, "", rootName); name != "" && !lite.Contains(reasons, conflictOfWiderCounter(name)) {
					reasons = append(reasons, conflictOfWiderCounter(name))
				}
			}
		}
	}
	for _, t := range types {
		if t.Kind() == abi.Struct {
			check(t, x.runsOf(t, "", false), "")
		}
	}
	for _, r := range thisCopy.roots {
		if set := x.byRoot[r.address]; set != nil {
			check(r.typ, set.runs, r.storedName())
		}
	}
	return reasons
}

// wideningAt returns the name of the widening of a counter within a value, or "". The value is a field of an owner, or a root if
// that is empty. All names are the stored ones.
func wideningAt(t *abi.Type, offset uintptr, owner, field string) string {
	switch {
	case t.Kind() == abi.Array:
		return wideningAt(t.Elem(), offset%t.Elem().Size(), owner, field)
	case widthOfCounter(t) == 0:
		i := typeinfo.FieldAt(t, offset)
		f := t.StructType().Fields[i]
		return wideningAt(f.Typ, offset-f.Offset, storedName(t), "."+storedNameOfField(t, i))
	}

	for _, w := range widenings.all {
		isOfPlace := w.Owner == owner && (w.Name == field || owner != "" && stringslite.HasSuffix(w.Name, field))
		if (isOfPlace || w.Owner == storedName(t)) && w.CanOutgrow() {
			return w.Name
		}
	}
	return ""
}

func conflictOfWiderCounter(name string) string {
	return name + " is listed in statistics:, and is wider than in the state; take it off that list, or give it a new name and list the old one in dropped:"
}

// coverLateAdditions precedes an orderly end, and has the next confirmation wait for the additions to statistics too.
func (g *answerGate) coverLateAdditions() {
	if member.TakeLateAdditions() {
		g.Changed()
	}
}
