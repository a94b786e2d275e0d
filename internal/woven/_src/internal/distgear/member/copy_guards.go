package member

// This file ends a copy that does what is right in one process and would be wrong in several. The step that
// did it is never committed.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// hasSynchronised is set once this copy has used a lock, a word or a channel of all copies.
var hasSynchronised bool

// needsLock reports whether a change of the object without a shared lock must be a fault. Data may have been
// handed to the goroutine that changes it, but only by way of something that all copies share.
func needsLock(o *object) bool {
	s := ownSpine.byStart[o.address]
	return (!hasSynchronised || s != nil && s.needsLock) && runtime.DGSetting(protocol.EnvUnlocked) != "allow"
}

func refuseUnlockedChange(o *object, offset, pc uintptr) {
	what := o.describe(offset)
	if s := ownSpine.byStart[o.address]; s != nil {
		what = s.name
		for _, f := range s.fields {
			if offset-uintptr(o.offsetOf(f.address)) < f.typ.Size() {
				what = f.name
			}
		}
	}

	where := describeCode(pc)
	if !isOfProgram(pc) {
		where = "code before " + describeCode(callerInProgram())
	}
	fail(where + " changes " + what + ", and holds no lock of all copies for writing. The change has reached nobody.\n" +
		"\tIf a lock guards it, add that to roots: in distgear.yaml. If it is each copy's own, list it in own:.\n" +
		"\tIf this is still the start-up, name a later moment with join:. State that one goroutine owns needs a lock,\n" +
		"\tbecause each copy has that goroutine. If something else orders the changes, set unlocked: allow.")
}

// refuseLostFields is called for new shared memory. If that has a type of the spine, the other copies get it
// without its own fields, which only their start-up could have filled.
func (o *object) refuseLostFields() {
	t := o.layout.typ
	if t.Kind() != abi.Struct || !isOfSpine(t) || ownSpine.byStart[o.address] != nil {
		return
	}

	for i, f := range t.StructType().Fields {
		v := ownership.plan.Verdict(spineType(t), i)
		if v.Own && !v.Listed && !isZero(unsafe.Add(o.address, f.Offset), min(f.Typ.Size(), zeroRun)) {
			fail(describeCode(callerInProgram()) + " stores a new value whose field " + v.Name + " would be zero in all other copies, since it is " +
				v.Reason + "; list the field in shared: in distgear.yaml, or in own: if that is right")
		}
	}
}
