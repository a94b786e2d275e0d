package copies

// This file finds where this build has wider numbers than the state, and ends the builds that would cut one.
// catalogue/widths.go has the rules, wide_numbers.go the values, wide_objects.go the slices, and
// wide_maps.go the maps.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/image"
)

// A wideningSet has the places in which this build has wider numbers than the state. It only grows. Its maps are nil
// while all is empty, and a build without widenings pays for them with a test of that.
type wideningSet struct {
	all     []catalogue.Widening
	owners  map[string]bool // the types whose definitions have one
	scanned int             // so many of the catalogue's types were looked at

	targets  map[string][]*abi.Type // by the name of a stored number: what slices and pointers may have in its place
	hasMaps  bool
	outgrown map[catalogue.Number]bool // the catalogue has ended all builds that lack a widening to such a number
}

var widenings wideningSet

// numberTypes has all that a slice or a pointer can be widened from or to, whether or not the program uses them.
var numberTypes = [...]*abi.Type{
	abi.TypeOf(int8(0)), abi.TypeOf(int16(0)), abi.TypeOf(int32(0)), abi.TypeOf(int64(0)), abi.TypeOf(int(0)), abi.TypeOf(uint16(0)),
	abi.TypeOf(uint32(0)), abi.TypeOf(uint64(0)), abi.TypeOf(uint(0)), abi.TypeOf(float32(0)), abi.TypeOf(float64(0)),
}

func hasWidenings() bool { return len(widenings.all) > 0 }

// widenings returns where the amendment has wider numbers than the state.
func (a *amendment) widenings() (all []catalogue.Widening) {
	for _, d := range a.definitions {
		all = append(all, names.Widenings(d)...)
	}
	for _, f := range a.facts {
		if f.Subject != catalogue.Root {
			continue
		}
		if w, isWider := catalogue.Widen(names.FactAt(names.Number(f.Subject, f.Name)).Value, f.Value); isWider {
			w.Name = f.Name
			all = append(all, w)
		}
	}
	return all
}

func (x *wideningSet) note(w catalogue.Widening) {
	for _, known := range x.all {
		if known.Name == w.Name && known.Owner == w.Owner {
			return
		}
	}
	x.all = append(x.all, w)
	if x.owners == nil {
		x.owners, x.targets, x.outgrown = map[string]bool{}, map[string][]*abi.Type{}, map[catalogue.Number]bool{}
	}

	x.owners[w.Owner], x.hasMaps = true, x.hasMaps || w.IsInMap
	delete(x.outgrown, w.Number()) // no fact has ended the builds that lack this one
	if w.IsIndirect {
		x.targets[w.Stored] = append(x.targets[w.Stored], typeByName(w.Own))
	}
}

// noteNewTypes precedes the first value of a type that another build has added. The maps and slices in that
// may arrive before the value itself.
func (x *wideningSet) noteNewTypes() {
	var a amendment
	for ; x.scanned < len(names.Types); x.scanned++ {
		if t := typeByName(names.Types[x.scanned].Name); t != nil {
			a.addType(t)
		}
	}
	for _, w := range a.widenings() {
		x.note(w)
	}
}

// conflictsOfWidenings notes those of the amendment, and returns the reasons against them.
func (a *amendment) conflictsOfWidenings() (reasons []string) {
	for _, w := range a.widenings() {
		widenings.note(w)
	}

	for _, t := range a.types {
		if t.Kind() == abi.Map {
			reasons = append(reasons, widenings.conflictOfKey(t.Key()))
		} else if names.Number(catalogue.KeyType, storedName(t)) != 0 {
			reasons = append(reasons, widenings.conflictOfKey(t))
		}
	}
	return append(reasons, counters.conflictsOfWidenings(a.types)...)
}

// conflictOfKey returns a reason if a key has a widened number. The hub tells keys apart by their bytes.
func (x *wideningSet) conflictOfKey(t *abi.Type) string {
	if !hasWidenings() {
		return ""
	}
	if x.owners[storedName(t)] {
		return storedName(t) + " is the key, or part of the key, of a stored map, and has wider numbers in this build; leave it as it was, and store new values under another name"
	}

	switch t.Kind() {
	case abi.Array:
		return x.conflictOfKey(t.Elem())
	case abi.Struct:
		for _, f := range t.StructType().Fields {
			if reason := x.conflictOfKey(f.Typ); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// refuseWidenedKey is for the type in an interface, which shows only with a value.
func refuseWidenedKey(t *abi.Type) {
	if hasWidenings() {
		refuseState([]string{widenings.conflictOfKey(t)})
	}
}

// conflictOfOutgrown returns a reason if this build would cut a number that another has stored.
func (x *wideningSet) conflictOfOutgrown(f catalogue.Fact) string {
	if owner := f.Value; owner != "" && typeByName(owner) == nil {
		return ""
	}
	return f.ConflictOfOutgrown(x.all, &upgradeRules)
}

func numberOf(t *abi.Type) catalogue.Number {
	return catalogue.Number{Kind: storedKind(t), Size: uint64(t.Size())}
}

// outgrow precedes the store of a number that narrower builds would misread. A slice does not know the field that
// leads to it, so this counts for all that were widened to such numbers.
func (x *wideningSet) outgrow(number catalogue.Number) {
	if x.outgrown[number] {
		return
	}
	x.outgrown[number] = true

	var entries []string
	for _, w := range x.all {
		if w.Number() == number && w.CanOutgrow() {
			entries = append(entries, w.Outgrown().Entry())
			if !names.Has(w.Outgrown().Entry()) {
				warnOnce(image.DescribeCaller() + " stores a number that builds with a narrower " + w.Name + " would cut. Their copies end now, and cannot join again")
			}
		}
	}
	publish(entries...)
}

// warningsOfWidenings returns what the user should know before a build first joins.
func (a *amendment) warningsOfWidenings() (warnings []string) {
	for _, w := range a.widenings() {
		if w.CanOutgrow() && !names.Has(w.Outgrown().Entry()) {
			warnings = append(warnings, "this build widens "+w.Name+" from "+w.Stored+" to "+w.Own+
				". Narrower builds can run beside it, and be rolled back to, until it stores a number that they would cut")
		}
	}
	return warnings
}
