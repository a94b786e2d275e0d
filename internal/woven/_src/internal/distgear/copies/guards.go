package copies

// This file ends a copy that does what is right in one process and would be wrong in several. The step that
// did it is never committed.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// CheckUnlocked ends the copy if the change must be a fault. Data may have been handed to the goroutine that changes
// it, but only by way of something that all copies share.
func (*answerGate) CheckUnlocked(o *member.Object, offset, pc uintptr, hasSynchronised bool) {
	noteUnlockedChange(pc)

	// The one active copy is the only process that has the state, and a copy that has retired has one of its own.
	if runtime.DGHasOneActive || answers.hasRetired || runtime.DGShutsDown() {
		return
	}

	s := ownSpine.byStart[o.Address()]
	mayBeHandedOver := hasSynchronised && (s == nil || !s.needsLock)

	// A goroutine needs no lock for its own variables, which the closure of a duty has made shared.
	mayBeCaptured := duties.hasStoredAny && s == nil
	if mayBeHandedOver || mayBeCaptured || runtime.DGSetting(protocol.EnvUnlocked) == "allow" {
		return
	}

	if pc == 0 {
		pc = image.Caller()
	}
	reportLateStartNow()
	refuseUnlockedChange(o, offset, pc)
}

// refuseUnlockedChange does not advise unlocked: allow. Most servers that come here leave their state to one
// goroutine, and with that setting their copies would overwrite each other's changes without a word.
func refuseUnlockedChange(o *member.Object, offset, pc uintptr) {
	what, mayBeStatistic := o.Describe(offset), false
	if s := ownSpine.byStart[o.Address()]; s != nil {
		what = s.name
		for _, f := range s.fields {
			if offset-offsetIn(o, f.address) < f.typ.Size() {
				what, mayBeStatistic = f.name, typeinfo.IsNumberOrBool(f.typ.Kind()) && !thisCopy.isNameOfRoot(f.name)
			}
		}
	}

	where := image.Describe(pc)
	if !image.IsOfProgram(pc) {
		where = "code before " + image.DescribeCaller()
	}

	advice := "\tMake the change under a lock in the roots. If it has a lock already, `distgear check` says how to share that.\n" +
		"\tIf this is still the start-up, name a later moment with join: in distgear.yaml, and begin a new state\n" +
		"\tif the first copy has stored its values that early.\n"
	if mayBeStatistic {
		// The copy has joined, so the state has the field, and would refuse a build that merely lists it in own.
		advice += "\tIf clients may get another value from each copy, as with a statistic, list " + what + " in own: and in dropped:.\n"
	}
	fail(where + " changes " + what + ", and holds no lock of all copies for writing. The change has not reached any other copy or client.\n" + advice +
		"\tIf one goroutine owns the state without a lock, set active: one in distgear.yaml, because otherwise each copy has that goroutine.")
}

func (c *copyState) isNameOfRoot(name string) bool {
	for _, r := range c.roots {
		if r.source == name {
			return true
		}
	}
	return false
}

// discardSeeds precedes a graft, and marks the locks in the elements of the object's maps and slices. A route or a
// goroutine that has kept a pointer to one would go on with a value that no other copy has.
func (s *spineObject) discardSeeds() {
	for _, f := range s.fields {
		switch element := f.typ.Elem(); {
		case f.isNew, f.isSetting:
		case f.typ.Kind() == abi.Map && element.Kind() == abi.Pointer:
			lite.EachEntry((*runtime.DGMapType)(unsafe.Pointer(f.typ)), *(**maps.Map)(f.address), func(_, p unsafe.Pointer) { discardSeed(element, p) })
		case f.typ.Kind() == abi.Slice && !typeinfo.IsNumberOrBool(element.Kind()):
			for i := range uintptr(len(*(*[]byte)(f.address))) {
				discardSeed(element, unsafe.Add(*(*unsafe.Pointer)(f.address), i*element.Size()))
			}
		}
	}
}

func discardSeed(t *abi.Type, p unsafe.Pointer) {
	if t.Kind() == abi.Pointer {
		t, p = t.Elem(), *(*unsafe.Pointer)(p)
	}
	if p == nil || spineType(t).Origin == spine.Library {
		return
	}

	if t.Kind() == abi.Struct && t.Size() > 0 {
		joining.discarded[startOfObject(p)] = t
	}
	if ownSpine.byStart[startOfObject(p)] == nil {
		eachLockIn(t, p, func(lock unsafe.Pointer, _ typeinfo.LockKind) { runtime.DGDiscardLock(lock) })
	}
}

// judgeNewData precedes the sharing of an object that a pointer leads to.
func judgeNewData(p unsafe.Pointer) {
	refuseMemoryOfC(p)
	symbols.warnIfOfVariable(p)
	watched.warnIfOfSetting(p)
	if joining.discarded != nil {
		joining.refuseDiscarded(p)
	}
}

func (j *joinState) refuseDiscarded(p unsafe.Pointer) {
	if t := j.discarded[startOfObject(p)]; t != nil {
		refuseState([]string{"a " + storedName(t) + " of this copy's start-up is reachable from a new root or field, but the stored objects replace it; " +
			"leave the new one empty at the start, and fill it later under its lock"})
	}
}

// UsesDiscarded advises a new state with the root, since refuseDiscarded keeps such a root out of this one.
func (copyHalf) UsesDiscarded() {
	member.Lock()
	fail(image.DescribeCaller() + " locks a value that this copy has made at its start, and that the first copy's has " +
		"replaced in a map or slice; look the value up there at each use; or add the variable that points to it to roots: in " +
		"distgear.yaml, and begin a new state")
}
