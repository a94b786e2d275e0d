package stateview

// This file shows the shape of a state: its fields, their types, and the lengths of collections. It has no way into a
// collection and calls nothing that writes a value, so neither a result nor an error depends on a key.

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

// Shape answers a request with the verb status.ShowShape.
func Shape(in *coordinator.Inspection, q status.StateRequest) (result *status.StateValue, err *status.StateError) {
	if q.Path == status.InheritedWork { // it has only sites and times
		return Show(in, q)
	}

	err = read(in, func(r *reader) {
		if q.After != "" {
			giveUp(status.BadRequest, "the shape of a state has no pages, and its entries need the right look")
		}
		r.onlyFields, r.usesNewNames = true, q.NewNames

		e := &encoder{reader: r, levels: min(cmp.Or(q.Depth, mostLevels), mostLevels), shown: map[identity]*location{}}
		p, path := r.find(q.Path)
		result = &status.StateValue{Path: path, IsShape: true, Parked: Parked(r.heap.Roots())}
		if top := (&location{step: path}); p.value.exists() {
			result.Type, result.Value = p.value.Type.Name, []byte(e.encodeShape(p.value, top))
		} else {
			result.Value = []byte(e.encodeShapes(p.members, top))
		}
		result.Omitted, result.Renamed = e.listOmissions(), e.renamed
	})
	return result, err
}

// hasFields reports whether a shape goes on into a resolved value.
func (v value) hasFields() bool {
	return v.kind() == catalogue.Struct && !v.isList() && v.asLibraryValue() == nil
}

// refuseForShape ends a path that leaves the fields of structs.
func (v value) refuseForShape(path string) {
	if v.exists() && v.onlyFields && !v.hasFields() {
		giveUp(status.Forbidden, "the parts of %s need the right look: with observe, a path names only roots and fields", path)
	}
}

func (e *encoder) encodeShape(declared value, at *location) string {
	v, _ := declared.resolve()
	switch {
	case !v.exists():
		return e.mark("$opaque", "")
	case declared.isHidden():
		return e.mark("$hidden", declared.Type.Name)
	case v.hasFields():
		if v == declared { // as in encode
			delete(e.shown, v.identity())
		}
		return e.once(v, at, func() string {
			return e.encodeShapes(slices.DeleteFunc(v.fields(), func(f member) bool { return f.value.onlySynchronizes() }), at)
		})
	}

	members := []string{e.named("$type", e.marshal(declared.Type.Name))}
	if length, ok := v.lengthForShape(); ok {
		members = append(members, e.named("$length", e.marshal(length)))
	}
	return e.object(members...)
}

func (e *encoder) encodeShapes(members []member, at *location) string {
	var encoded []string
	for _, m := range members {
		name := e.shownName(m, members)
		if e.size > overfullSize {
			return e.object(append(encoded, e.omit(at.field(name), "the fields from "+name+" on", ""))...)
		}
		encoded = append(encoded, e.named(name, e.encodeShape(m.value, at.field(name))))
	}
	return e.object(encoded...)
}

// lengthForShape returns the length of a collection. Texts and bytes have none, since that of a password tells too much.
func (v value) lengthForShape() (length uint64, ok bool) {
	switch kind := v.kind(); {
	case kind == catalogue.Map:
		o, isStored := v.asObject()
		return o.Length, isStored || v.leaf().IsNil()
	case v.isList():
		return v.field("len").unsigned(), true
	case kind == catalogue.Chan || (kind == catalogue.Slice || kind == catalogue.Array) && v.Type.Elem != "uint8":
		s, isStored := v.sequence()
		return s.length, isStored || v.leaf().IsNil()
	}
	return 0, false
}
