package copies

// This file relates the memory of a copy to its stored form: an offset here to a place or an address there.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
)

// A form is the stored form of a type, with the fields that this build has of it.
type form struct {
	*catalogue.Form
	top    *part
	parts  []*part // by the index of their nodes; nil for those that this build lacks
	growth int     // of the catalogue, when the form was made

	emptyMaps     []*part // see empty_maps.go
	hasStoredData bool    // see noteNewData
}

// A part is a node of the stored form as this build has it. Its values are counted as the node's are.
type part struct {
	*catalogue.Node
	kind   catalogue.Kind // 0 for a field that each copy has for itself
	typ    *abi.Type      // of one value
	target *abi.Type      // what a pointer or slice leads to, without arrays; nil if the type does not say
	offset uintptr        // of its first value, within one of its parent
	size   uintptr        // of one value

	// storedTarget is set if this build has widened the numbers behind a pointer or slice, or those in a map. It is
	// the stored type of the numbers, or of the map.
	storedTarget *catalogue.Type

	parent *part
	fields []*part // in the stored order

	lacks    bool // the state has a field within it that this build has not
	hasLock  bool // within it, so that programs never move it
	isWider  bool // it is a number with more bytes than the stored one
	isHandle bool // it is the pointer in a unique.Handle

	mayBeForHeir, isValueOfContext bool // see request_contexts.go
	isMadeEmpty                    bool // see empty_maps.go
}

// elementOf looks through arrays.
func elementOf(t *abi.Type) *abi.Type {
	for t != nil && t.Kind() == abi.Array {
		t = t.Elem()
	}
	return t
}

// formOf returns the form of a layout's elements. It makes that anew whenever any type of the catalogue has got a field.
func formOf(l *layout) *form {
	if l.form == nil || l.form.growth != names.Growth {
		t := elementOf(l.typ)
		if l.stored == nil { // a view has another from the start
			l.stored = storedType(l.typ)
		}

		stored := l.stored.Form()
		f := &form{Form: stored, parts: make([]*part, len(stored.Nodes)), growth: names.Growth}
		f.top = f.addPart(stored.Top, t, nil, 0)
		f.eachLacking(f.Top, warnOfLack)
		l.form = f
	}
	return l.form
}

func warnOfLack(field *catalogue.Node) {
	if !upgradeRules.Drops(field.FullName()) && runtime.DGClosedFormOf(field.Parent.Type.Name) == nil {
		warnOnce("this build lacks " + field.FullName() + ", which another has added. It stays as it is where this copy changes a struct in place, " +
			"and is zero in the elements of slices, maps and channels that this copy writes")
	}
}

func (f *form) addPart(node *catalogue.Node, t *abi.Type, parent *part, offset uintptr) *part {
	if node.Type != nil {
		t = elementOf(t)
	}
	p := &part{Node: node, typ: t, offset: offset, size: t.Size(), parent: parent}
	f.parts[node.Index] = p
	if node.Type == nil {
		return p
	}

	if dependsOnProcessor(t) {
		relyOnType(catalogue.Pinned, t)
	}
	p.kind, p.mayBeForHeir, p.isValueOfContext = node.Type.Kind, p.mayHoldContextForHeir(), p.holdsValueOfContext()
	p.isMadeEmpty = (p.kind == catalogue.Map || p.kind == catalogue.Struct) && isMadeEmpty(p)
	switch p.kind {
	case catalogue.Pointer, catalogue.Slice:
		p.findTarget()
		p.findNarrowerTarget()
	case catalogue.Map:
		p.findNarrowerTarget()
		if p.isMadeEmpty {
			f.emptyMaps = append(f.emptyMaps, p)
		}
	case catalogue.Int, catalogue.Uint, catalogue.Float:
		p.isWider = uint64(p.size) > node.Size
	case catalogue.Lock, catalogue.Counter, catalogue.Tickets:
		p.hasLock = true
	case catalogue.Struct:
		f.addFields(p)
	}
	return p
}

func (f *form) addFields(p *part) {
	eachStoredField(p.typ, func(name string, field *abi.StructField, isOwn bool) {
		for _, node := range p.Fields {
			if node.Name == name && (node.Type == nil) == isOwn {
				if !isOwn && names.HasLateField(p.Type.Name, catalogue.Field{Name: name, Type: node.Type.Name}) {
					storedType(field.Typ) // this build's admission may have preceded the note
				}
				f.addPart(node, field.Typ, p, field.Offset)
			}
		}
	})

	p.hasLock = stringslite.HasPrefix(typeinfo.QualifiedName(p.typ), "sync/atomic.")
	for _, node := range p.Fields {
		if field := f.parts[node.Index]; field == nil {
			p.lacks = p.lacks || node.Type != nil
		} else {
			p.fields = append(p.fields, field)
			p.lacks, p.hasLock = p.lacks || field.lacks, p.hasLock || field.hasLock
		}
	}
}

func (p *part) findTarget() {
	t := p.typ
	if p.parent != nil {
		switch typeinfo.QualifiedName(p.parent.typ) {
		case "sync/atomic.Pointer":
			t = p.parent.typ.StructType().Fields[0].Typ.Elem() // [0]*T
		case "unique.Handle":
			p.isHandle = true
		}
	}

	// Generic code has one shape for all pointers.
	if text, _ := runtime.DGTypeName(t); text != "go.shape.*uint8" {
		p.target = elementOf(t.Elem())
	}
}

// offsetOf returns where a value of the part lies in its object.
func (p *part) offsetOf(value uint64) (offset uintptr) {
	for ; p.parent != nil; p = p.parent {
		offset += p.offset
		if p.Len > 1 {
			offset, value = offset+uintptr(value%p.Len)*p.size, value/p.Len
		}
	}
	return offset + uintptr(value)*p.size
}

// A spot is a byte within a value of a part.
type spot struct {
	*part
	value  uint64
	within uintptr
}

// outermost returns the spot of an offset within its element.
func (f *form) outermost(offset uintptr) spot {
	return spot{f.top, uint64(offset / f.top.size), offset % f.top.size}
}

// descend moves to the field that has the byte, and reports whether there is one.
func (s *spot) descend() bool {
	for _, field := range s.fields {
		if at := s.within - field.offset; at < field.size*uintptr(field.Len) {
			*s = spot{field, s.value*field.Len + uint64(at/field.size), at % field.size}
			return true
		}
	}
	return false
}

func (m memory) innermost(offset uintptr) spot {
	s := formOf(m.layout).outermost(offset)
	for s.descend() {
	}
	return s
}

func (m memory) addressOfSpot(s spot) uint64 {
	if uint64(s.within) >= s.Span() {
		fail(image.DescribeCaller() + " shares a pointer into the middle of " + s.FullName() +
			", where there is no shared field; list " + s.FullName() + " in shared: in distgear.yaml, and not in own:; or point to the whole of it")
	}
	return s.Address(m.elements, s.value, uint64(s.within))
}

// offsetOfAddress undoes AddressOf and addressOfValue. It reports false if this build lacks the field.
func offsetOfAddress(o *member.Object, address uint64) (offset uintptr, exists bool) {
	m, isMemory := memoryOf(o)
	if !isMemory {
		_, isUnknown := o.Stored.(unknownObject)
		return uintptr(address), !isUnknown
	}
	if address == 0 {
		return 0, true
	}

	f := formOf(m.layout)
	node, value, within := f.AtAddress(m.elements, address)
	member.Require(node != nil, "a record has an address that the catalogue lacks")
	if p := f.parts[node.Index]; p != nil {
		return p.offsetOf(value) + uintptr(within), true
	}
	return 0, false
}
