package copies

// This file has the goroutines and timers that listed statements begin before the join. Every copy begins its own, so they
// are no duties as a rule. But the start-up may make a room, start its goroutine and put it into a map. The first copy's
// room then becomes the state, and replaces that of each later copy. Its goroutine must be inherited like any other.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// deepestCapture is the number of pointers that are followed from a closure: a wrapper has a method value, which has its
// receiver.
const deepestCapture = 3

// noteSeed keeps a duty until the join.
func (b *dutyBook) noteSeed(d *duty) {
	// A standby or a slow start may have many that end.
	if len(b.seeds) == cap(b.seeds) {
		b.seeds = lite.Filter(b.seeds, func(d *duty) bool { return !d.hasEnded })
	}
	if !d.isSeed {
		d.isSeed = true
		b.seeds = append(b.seeds, d)
	}
}

// commitJoin makes the commit of the join, with the duties of the data that it stores. A room that was stored without its
// goroutine would never get one.
func (b *dutyBook) commitJoin() {
	if len(b.seeds) > 0 {
		member.ShareReachable()
		b.recordSeeds()
	}
	member.CommitJoin()

	// Only the commit itself shares what a new field of a stored struct leads to.
	b.recordSeeds()
	b.seeds = nil
}

// recordSeeds records the duties that work on data of the state.
func (b *dutyBook) recordSeeds() {
	isData := func(p unsafe.Pointer) bool {
		return runtime.DGIsShared(p) && ownSpine.byStart[startOfObject(p)] == nil
	}
	for _, d := range b.seeds {
		// The state has replaced the setting of a top-level timer, unless this is the first copy.
		isOfState := d.captures(isData)
		if d.Timer != nil && runtime.DGIsShared(unsafe.Pointer(d.Timer)) {
			isOfState = d.Timer.Setting == d.id
		}

		if isOfState && d.table == nil && !d.hasEnded && !d.HasBegun && b.urgent != nil {
			d.moveTo(b.tableFor(d))
			answers.Changed()
			member.CommitNow()
		}
	}
}

// continuesStartUp reports whether the caller is the function of a timer that has stayed in this copy, and sets the next
// one with the same statement. Each restart would otherwise add another such chain to the state.
func continuesStartUp(site string) bool {
	j := (*job)(runtime.DGDebtsOfCaller().Job)
	return j != nil && j.duties[0].table == nil && j.duties[0].Site == site
}

// captures reports whether the duty's closure, or a pointer in its variables, is wanted.
func (d *duty) captures(isWanted func(unsafe.Pointer) bool) bool {
	f := d.Run
	if d.Timer != nil {
		f = d.Timer.Run
	}
	return leadsTo(abi.TypeOf(f), unsafe.Pointer(&f), isWanted, deepestCapture)
}

// leadsTo follows only closures, and the private variables that they capture by reference.
func leadsTo(t *abi.Type, p unsafe.Pointer, isWanted func(unsafe.Pointer) bool, depth int) bool {
	t, p = unwrap(t, p)
	if t.Kind() == abi.Struct {
		for _, f := range t.StructType().Fields {
			if leadsTo(f.Typ, unsafe.Add(p, f.Offset), isWanted, depth) {
				return true
			}
		}
		return false
	}
	if !isReference(t) && t.Kind() != abi.Func {
		return false
	}

	target := *(*unsafe.Pointer)(p)
	if target == nil || member.IsStandIn(target) {
		return false
	}
	if isWanted(target) {
		return true
	}

	isFollowed := t.Kind() == abi.Func || t.Kind() == abi.Pointer && t.Elem().Kind() != abi.Struct && !runtime.DGIsShared(target)
	if !isFollowed || depth == 0 || runtime.DGFind(target).Start != target || typeOfObject(target) == nil {
		return false
	}
	return leadsTo(typeOfObject(target), target, isWanted, depth-1)
}
