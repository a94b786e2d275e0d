package copies

// This file shares a value whole that has a type of the spine and is made after the join, such as a container that is
// made at its first use.
//
// No start-up fills the own fields of such a value in the other copies. So the catalogue gets those fields as shared ones,
// with a note by which all builds know why, and the objects of the spine hide them: see hidden.go. To do that for all
// types from the beginning would make each change of an own field's type an upgrade.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/spine"
	"runtime"
	"unsafe"
)

// keepOwnFields precedes the content of new shared memory.
func (m memory) keepOwnFields() {
	if t := m.layout.typ; t.Kind() == abi.Struct && !m.layout.isWhole && ownSpine.byStart[m.Address()] == nil {
		if runtime.DGHasOneActive {
			addLateFieldsWithin(t)
			m.layout.isWhole = true
		} else if isOfSpine(t) && losesFields(t, m.Address()) {
			addLateFields(t)
		}
	}
}

// losesFields reports whether a value has something in a field that is not stored. Where all copies serve, a resource
// of one would not work in the others, and ends the copy.
func losesFields(t *abi.Type, p unsafe.Pointer) (loses bool) {
	for i, f := range t.StructType().Fields {
		v := ownership.plan.Verdict(spineType(t), i)
		if !v.Unstored || v.Listed || diff.IsZero(unsafe.Add(p, f.Offset), min(f.Typ.Size(), diff.ZeroRun)) || isLateField(t, i) {
			continue
		}

		if loses = true; !mayBeLate(t, i) {
			fail(image.DescribeCaller() + " stores a new value whose field " + v.Name + " would be zero in all other copies, since it is " +
				v.Reason + "; if other copies use that field, list " + v.Name + " in shared: in distgear.yaml; if they never do, list " + v.Name + " in own:")
		}
	}
	return loses
}

// mayBeLate reports whether this copy would add a field to the catalogue. A wait group or a Once within the struct counts
// goroutines that a successor lacks, and is right as zero.
func mayBeLate(t *abi.Type, field int) bool {
	typ := t.StructType().Fields[field].Typ
	isOfOneCopy := spineType(typ).IsResource() && (!runtime.DGHasOneActive || spineType(typ).Package == "sync")
	return isOwnByDefault(t, field) && !isOfOneCopy
}

func isOwnByDefault(t *abi.Type, field int) bool {
	if ownership.plan == nil || !isOfSpine(t) {
		return false
	}
	v := ownership.plan.Verdict(spineType(t), field)
	return v.Unstored && !v.Listed && v.Setting != spine.ListedSetting && !upgradeRules.Drops(storedName(t)+"."+storedNameOfField(t, field))
}

func asStoredField(t *abi.Type, field int) catalogue.Field {
	return catalogue.Field{Name: storedNameOfField(t, field), Type: storedName(t.StructType().Fields[field].Typ)}
}

// isLateField reports whether some copy has added an own field to the catalogue.
func isLateField(t *abi.Type, field int) bool {
	return isOwnByDefault(t, field) && names.HasLateField(storedName(t), asStoredField(t, field))
}

func addLateFields(t *abi.Type) {
	var notes []string
	for i, f := range t.StructType().Fields {
		if f.Typ.Size() > 0 && !f.Name.IsBlank() && mayBeLate(t, i) && !isLateField(t, i) {
			notes = append(notes, catalogue.LateFieldNote(storedName(t), asStoredField(t, i)).Entry())
		}
	}
	if len(notes) == 0 {
		return
	}

	publish(notes...)
	var a amendment
	a.addType(t)
	a.enact()
}

func addLateFieldsWithin(t *abi.Type) {
	if t = elementOf(t); t.Kind() != abi.Struct || spineType(t).Origin == spine.Library {
		return
	}
	if isOfSpine(t) {
		addLateFields(t)
	}
	for _, f := range t.StructType().Fields {
		addLateFieldsWithin(f.Typ)
	}
}
