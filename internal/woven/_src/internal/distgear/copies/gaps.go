package copies

// This file finds the fields of this build that stored values lack, and records what later builds need to find theirs.
// catalogue/gaps.go has the verdicts.
//
// A new field of the spine is no gap, since it gets its start-up value. But the type alone does not show that: a program
// may also keep values of that type in its data. So copies note the types of which they store such values.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"runtime"
)

// A gap is a catalogue.Gap in a struct of this build.
type gap struct {
	catalogue.Gap
	owner     *abi.Type
	isForeign bool // the state and this build agree that another module declares the struct
}

// gaps returns the fields of the amendment's structs that stored values may lack.
func (a *amendment) gaps() (all []gap) {
	for i, d := range a.definitions {
		if d.Kind == catalogue.Struct {
			all = append(all, gapsOf(a.types[i], d)...)
		}
	}
	return all
}

func gapsOf(t *abi.Type, d *catalogue.Definition) (all []gap) {
	eachStoredField(t, func(name string, f *abi.StructField, isOwn bool) {
		field := catalogue.Field{Name: name}
		if !isOwn {
			field.Type = storedName(f.Typ)
		}
		found, isGap := names.FindGap(d.Name, field)

		// Values outside the spine also keep the fields that are each copy's own within it: see late_fields.go.
		if !isGap || isOwn && (!found.IsNew || names.Type(d.Name).Shares(name) || !mayBeLate(t, typeinfo.FieldAt(t, f.Offset))) {
			return
		}

		g := gap{found, t, d.Foreign && names.Type(d.Name).Foreign && !isOwn}
		g.IsForeign = g.isForeign || d.IsReleased && !isOwn
		g.findNils(f.Typ, "")
		if isOwn && g.Reference == "" {
			g.Map, g.Reference = "", g.Map // only a stored map can be made empty
		}
		all = append(all, g)
	})
	return all
}

var nilNouns = map[abi.Kind]string{
	abi.Map: "map", abi.Pointer: "pointer", abi.UnsafePointer: "pointer", abi.Chan: "channel", abi.Func: "function", abi.Interface: "interface",
}

// findNils sets Map and Reference for a value at a path within the field. A nil slice works like an empty one.
func (g *gap) findNils(t *abi.Type, path string) {
	t = elementOf(t)
	noun, first := nilNouns[t.Kind()], &g.Reference
	switch name := typeinfo.QualifiedName(t); {
	case t.Kind() == abi.Map:
		first = &g.Map
	case name == "sync/atomic.Pointer", name == "sync/atomic.Value":
		noun = "atomic value"
	case t.Kind() == abi.Struct:
		for i, f := range t.StructType().Fields {
			if f.Typ.Size() > 0 && !f.Name.IsBlank() && !isPrivateToLibrary(t, f.Name.Name()) && !isOwnField(t, i) {
				g.findNils(f.Typ, path+"."+f.Name.Name())
			}
		}
	}

	if noun != "" && *first == "" {
		*first = "a nil " + noun
		if path != "" {
			*first += " (" + path[len("."):] + ")"
		}
	}
}

// isPrivateToLibrary reports whether a field is an unexported one of the standard library. The structs that programs hold by
// value, such as time.Time, sync.Map and list.List, work with nil there.
func isPrivateToLibrary(owner *abi.Type, field string) bool {
	return spineType(owner).Origin == spine.Library && (field[0] < 'A' || field[0] > 'Z')
}

// occursOnlyInSpine reports whether all stored values of a struct get the start-up values of new fields.
func occursOnlyInSpine(t *abi.Type) bool {
	if _, noted := names.Noted(catalogue.OfData, storedName(t)); noted != 0 || ownership.plan.IsData(spineType(t)) {
		return false
	}

	// A comparison does not run the start-up, and so cannot follow the spine through its interfaces.
	_, noted := names.Noted(catalogue.OfSpine, storedName(t))
	return isOfSpine(t) || admission.onlyCompares && noted != 0
}

// matters reports whether the user must know of the gap. A copy that serves is not ended for the values that other builds
// have made meanwhile: see warnOfGap.
func (g *gap) matters() bool {
	if !g.IsNew {
		return !admission.isGranted
	}
	return g.isForeign || !occursOnlyInSpine(g.owner)
}

func (a *amendment) conflictsOfGaps() (reasons []string) {
	for _, g := range a.gaps() {
		if g.matters() {
			reasons = append(reasons, g.conflictUnlessForwarding())
		}
		if g.Map != "" && upgradeRules.Empties(g.Name) && !admission.isGranted {
			reasons = append(reasons, conflictOfEmptyMaps(g.Name, g.owner))
		}
	}
	return reasons
}

// conflictUnlessForwarding spares a standby that is ready, if its only conflict is a zero in a dropped field. It has clients
// in the middle of an upgrade, and reads no values before it takes over, when it is judged again.
func (g gap) conflictUnlessForwarding() string {
	reason := g.Conflict(&upgradeRules)
	g.IsDropped = false
	if reason == "" || standby.phase != protocol.StandsBy || g.Conflict(&upgradeRules) != "" {
		return reason
	}

	warnOnce("this standby keeps forwarding its clients, but exits if it is to take over, because " + reason)
	return ""
}

func (a *amendment) warnOfGaps() {
	for _, g := range a.gaps() {
		if warning := g.Warning(&upgradeRules); warning != "" && g.matters() {
			warnOnce(warning)
		}
	}
}

// notesOfEmptyMaps makes the state remember the gaps that the list empty fills, so that no later build loses an entry.
func (a *amendment) notesOfEmptyMaps() (entries []string) {
	for _, g := range a.gaps() {
		if g.Map != "" && upgradeRules.Empties(g.Name) && g.matters() {
			entries = append(entries, catalogue.OfGap.Note(g.Name, "").Entry())
		}
	}
	return entries
}

// warnOfGap tells a copy that serves of a gap that another build has just made.
func warnOfGap(f catalogue.Fact) {
	name, isGap := f.FieldOfGap()
	if !isGap || !admission.isGranted {
		return
	}

	var a amendment
	a.addStoredTypes()
	for _, g := range a.gaps() {
		if g.Name != name {
			continue
		}
		if reason := g.Conflict(&upgradeRules); reason != "" {
			warnOnce("stop either this copy or those of the other build, because " + reason)
		} else if warning := g.Warning(&upgradeRules); warning != "" {
			warnOnce(warning)
		}
	}
}

// addNotesOfSpine records which structs the spine has, and those that lie in it without getting start-up values.
func (a *amendment) addNotesOfSpine() {
	for t, s := range ownership.types {
		if ownership.plan.IsSpine(s) && s.Origin == spine.Program {
			a.facts = append(a.facts, catalogue.OfSpine.Note(storedName(t), ""))
		}
	}
	for _, s := range ownSpine.objects {
		for _, f := range s.fields {
			if t := elementOf(f.typ); isOfSpine(t) { // a long array
				a.facts = append(a.facts, catalogue.OfData.Note(storedName(t), ""))
			}
		}
	}
}

// noteNewData precedes the storing of a value that this copy has made outside the spine.
func (f *form) noteNewData() {
	if f.hasStoredData {
		return
	}
	f.hasStoredData = true

	entries := f.notesOfData()
	f.eachLacking(f.Top, func(field *catalogue.Node) {
		owner := field.Parent.Type.Name
		if runtime.DGClosedFormOf(owner) == nil && !names.HasLateField(owner, catalogue.Field{Name: field.Name, Type: field.Declared.Name}) {
			entries = append(entries, catalogue.OfGap.Note(field.FullName(), "").Entry())
		}
	})
	publish(entries...)
}

// notesOfData returns a note for each struct of the spine that lies within the form's values.
func (f *form) notesOfData() (entries []string) {
	for _, p := range f.parts {
		if p != nil && p.kind == catalogue.Struct && isOfSpine(p.typ) {
			entries = append(entries, catalogue.OfData.Note(p.Type.Name, "").Entry())
		}
	}
	return entries
}

// reviewArrivals follows the fetch of a join. The copies of earlier releases have noted no data, so only the objects
// themselves show whether the admission was right to expect start-up values for some gaps.
func reviewArrivals(ofSpine []gap) {
	publish(notesOfArrivals()...)

	var reasons, notes []string
	for _, g := range ofSpine {
		if reason := g.Conflict(&upgradeRules); reason != "" && !occursOnlyInSpine(g.owner) {
			reasons, notes = append(reasons, reason), append(notes, catalogue.OfGap.Note(g.Name, "").Entry())
		}
	}

	// The active copy has ended by now, and all standbys of this build would follow this one.
	if runtime.DGHasOneActive {
		for _, reason := range reasons {
			warnOnce(reason)
		}
		return
	}

	publish(notes...) // the fields are new no longer, and the next attempt must fail too
	refuseState(reasons)
}

func notesOfArrivals() (entries []string) {
	hasPath := map[uint64]bool{}
	for _, root := range joining.stored {
		hasPath[root.Object] = true
	}

	var last *layout
	ofData := map[*layout]bool{}
	member.EachObject(func(o *member.Object) {
		if m, isMemory := memoryOf(o); isMemory && m.layout != last && !hasPath[o.ID()] {
			ofData[m.layout], last = true, m.layout
		} else if o.Class() == protocol.Map && o.Type() != nil {
			ofData[layoutOf(o.Type().Elem())] = true
		}
	})

	for l := range ofData {
		if l.size > 0 && elementOf(l.typ).Kind() == abi.Struct {
			entries = append(entries, formOf(l).notesOfData()...)
		}
	}
	return entries
}
