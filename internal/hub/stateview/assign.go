package stateview

// This file assigns JSON to a value: the walk, structs, pointers, and what must stay as it is.

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A mode says what the walk of an editor is for. All but the first are trials.
type mode int

const (
	asChange mode = iota
	asGuard       // the JSON may leave out fields
	asWhole       // it must have all that Show prints
	asProof       // and it must tell the value from every other, so it has nothing hidden or opaque
)

// A difference ends a trial.
type difference struct{}

// matches reports whether an assignment would change nothing. Only a guard gives up for JSON that does not fit the type.
func (e *editor) matches(v value, l *literal, m mode) (isEqual bool) {
	defer func(at site, outer mode) {
		e.at, e.mode = at, outer
		switch cause := recover().(type) {
		case nil, difference:
		case *status.StateError:
			if m == asGuard || cause == errTooLarge {
				panic(cause)
			}
		default:
			panic(cause)
		}
	}(e.at, e.mode)

	e.mode = m
	e.set(v, l)
	return true
}

// differ precedes each change, and what only a change needs.
func (e *editor) differ() {
	if e.mode != asChange {
		panic(difference{})
	}
}

// setWithin assigns to a part of the present value.
func (e *editor) setWithin(at *location, v value, l *literal) {
	outer := e.at
	e.at.location = at
	e.set(v, l)
	e.at = outer
}

// set makes a value what a literal says.
func (e *editor) set(v value, l *literal) {
	e.spend()
	if e.isInHidden || v.isHidden() {
		e.setHidden(v, l)
		return
	}
	if l.member("$hidden") != nil {
		e.differ()
		e.refuse(status.BadRequest, `would get the mark "$hidden" in place of a value; give the value`)
	}
	e.setVisible(v, l)
}

func (e *editor) setVisible(v value, l *literal) {
	defer func(outer site) { e.at = outer }(e.at)
	if e.at.depth++; e.at.depth > mostIndirections*mostLiteralLevels {
		e.refuse(status.BadRequest, "is a cycle of pointers")
	}
	e.addOwner(v)

	if l.isNull() && !l.isOutermost && v.looksNil() {
		return // it may be a nil pointer within an interface
	}
	if l.ref != nil && l.ref.isAt(v) {
		return
	}
	if isDone := e.setLibraryValue(v, l); isDone {
		return
	}

	switch kind := v.kind(); {
	case l.member("$name") != nil || l.member("$opaque") != nil || l.member("$capacity") != nil:
		e.keep(v, l)
	case l.isNull():
		e.setNil(v)
	case kind == catalogue.Interface:
		e.setInterface(v, l)
	case l.ref != nil:
		e.setReference(v, l.ref)
	case kind.IsNumber():
		e.setNumber(v, l)
	case kind == catalogue.String:
		e.setString(v, l)
	case kind == catalogue.Pointer:
		e.setPointer(v, l)
	case kind == catalogue.Struct || kind == catalogue.Lock:
		e.setStruct(v, l)
	case kind == catalogue.Array:
		e.setArray(v, l)
	case kind == catalogue.Slice:
		e.setSlice(v, l)
	case kind == catalogue.Map:
		e.setMap(v, l)
	default:
		e.keep(v, l)
	}
}

// setHidden makes no trial that could succeed, since that would tell an operator whether a guess is right.
func (e *editor) setHidden(v value, l *literal) {
	switch isMark := l.member("$hidden") != nil; {
	case isMark && e.mode == asProof:
		e.differ()
	case isMark && e.isInHidden: // the next case would tell whether a hidden map has a key
		e.refuse(status.BadRequest, `is inside a hidden value, and "$hidden" can only stand for all of that; give its value`)
	case isMark && v.isFresh:
		e.refuse(status.BadRequest, `is hidden, and is part of a new value, so "$hidden" cannot stand for what it has; give its value, or change the other fields one by one`)
	case isMark:
		return
	case e.mode == asGuard:
		e.refuse(status.Forbidden, "is hidden, so a condition cannot test it")
	}

	e.differ()
	defer func(outer bool) { e.isInHidden = outer }(e.isInHidden)
	e.isInHidden, e.hasSetHidden = true, true
	e.setVisible(v, l)
}

func canBeNil(k catalogue.Kind) bool { return catalogue.Slice <= k && k <= catalogue.Weak }

// looksNil reports whether Show prints null.
func (v value) looksNil() bool {
	v, _ = v.resolve()
	return canBeNil(v.kind()) && v.leaf().IsNil()
}

func (e *editor) setNil(v value) {
	switch {
	case !canBeNil(v.kind()):
		e.differ()
		e.refuse(status.BadRequest, "is a %s, which cannot be null", v.Type.Name)
	case v.kind() == catalogue.Slice:
		e.putSlice(v, storedform.Pointer{}, 0, 0)
	default:
		e.putLeaf(v, storedform.Leaf{})
	}
}

// keep accepts only what Show prints, for a value that JSON cannot make.
func (e *editor) keep(v value, l *literal) {
	if e.mode == asProof && l.member("$opaque") != nil {
		e.differ()
	}
	if shown := string(e.report(v)); !e.isInHidden && !v.isFresh && !strings.Contains(shown, `"$omitted"`) && parseLiteral(shown).equals(l) {
		return
	}

	e.differ()
	remedy := "omit it"
	if v.kind() == catalogue.Chan {
		remedy = "name a value in its buffer by its index"
	}
	e.refuse(status.BadRequest, `is a %s, and only a copy can make a function, a channel, or what is shown as "$name" or "$opaque"; `+
		`%s, or write null or {"$ref": PATH}`, v.Type.Name, remedy)
}

// knownType returns a type that a new value needs.
func (e *editor) knownType(name string) *storedform.Type {
	t := e.catalogue.Named(name)
	if t == nil {
		e.refuse(status.Conflict, "needs a value of the type %s, which the state does not know, since no copy has stored one yet", name)
	}
	return t
}

// newValue returns a zero value that is no part of the state yet.
func (e *editor) newValue(t *storedform.Type) value {
	v := e.valueOf(t, nil)
	v.isFresh = true
	return v
}

// isEmpty reports whether the type of a value has no size in Go. A lock has one.
func (v value) isEmpty() bool {
	element := v.Type.Element
	return v.Type.Count == 0 || element.Kind == catalogue.Struct && len(element.Fields) == 0
}

// pointTo makes an object of a new value.
func (e *editor) pointTo(v value, isRow bool) storedform.Pointer {
	if !v.isEmpty() {
		return v.store(isRow)
	}

	// Without that fact, a later build could give the type a field, and would write it to where all such values lie.
	if element := v.Type.Element; element.Name != "struct {}" && e.catalogue.Fact(catalogue.Needed, element.Name) == "" {
		e.refuse(status.Conflict, "needs a pointer to a %s, which has no size, and no copy has stored one yet", element.Name)
	}
	return storedform.ToNothing()
}

func (e *editor) setPointer(v value, l *literal) {
	if target := v.elem(); target.exists() {
		e.setVisible(target, l)
		return
	}

	e.differ()
	if v.Type.Elem == "" || v.leaf().To == protocol.ToObject {
		e.refuse(status.BadRequest, "is a %s whose target only a copy can read; write null", v.Type.Name)
	}
	if v.Type.Elem == "container/list.Element" || v.Type.Elem == "time.Location" {
		e.refuse(status.BadRequest, `needs a new %s, which only a copy can make; write {"$ref": PATH} for one that the state has`, v.Type.Elem)
	}

	target := e.newValue(e.knownType(v.Type.Elem))
	e.setVisible(target, l)
	e.putLeaf(v, storedform.Leaf{Pointer: e.pointTo(target, target.kind() == catalogue.Array)})
}

// isFirstVisit reports false for a struct or a map that the value has named before, in which case both must agree.
func (e *editor) isFirstVisit(v value, l *literal) bool {
	id := v.identity()
	if e.mode != asChange || id.object == 0 {
		return true
	}
	if e.assigned[id] && !e.matches(v, l, asGuard) {
		e.refuse(status.BadRequest, `is the same as another part of the value, which gives it other content; write {"$ref": PATH} for one of them`)
	}

	isFirst := !e.assigned[id]
	e.assigned[id] = true
	return isFirst
}

func (e *editor) setStruct(v value, l *literal) {
	if !l.isObject() && v.kind() == catalogue.Lock {
		e.refuse(status.BadRequest, "is a %s, which only a copy can lock or unlock; to free a lock, kill the copy that `distgear state locks` lists as its holder", v.Type.Name)
	}
	if !l.isObject() {
		e.refuse(status.BadRequest, `is a %s: write an object with some of its fields, which are %s`, v.Type.Name, joinNames(v.fields()))
	}
	if isFirst := e.isFirstVisit(v, l); !isFirst {
		return
	}

	fields, given, outer := v.fields(), map[*catalogue.Node]bool{}, e.at
	for _, m := range l.members {
		field := v.findField(fields, step{text: m.name}, e.at.String)
		if given[field.Node] {
			e.refuse(status.BadRequest, "has its field %s twice, under the old name and the new one", m.name)
		}
		given[field.Node], e.at.owners = true, []string{field.Node.FullName()}
		e.setWithin(e.at.field(m.name), field, m.literal)
		e.at = outer
	}

	for _, f := range fields {
		switch {
		case given[f.value.Node]:
		case !f.value.onlySynchronizes() && e.mode >= asWhole:
			e.differ()
		case f.value.onlySynchronizes() && f.value.Node.Type.Kind != catalogue.Lock && v.isFresh:
			e.refuse(status.BadRequest, `would be new, and its field %s, a %s, would be nil; give that as {} for a new lock, as {"$ref": PATH}, or as null`,
				f.name, f.value.Type.Name)
		}
	}
}

// hasLock reports whether goroutines synchronize at the value itself, so that it must stay where it is.
func (v value) hasLock() bool {
	var within func(n *catalogue.Node) bool
	within = func(n *catalogue.Node) bool {
		if v.catalogue.Work++; n.Type == nil {
			return false
		}
		kind := n.Type.Kind
		isAtomic := strings.HasPrefix(n.Type.Name, "sync/atomic.")
		return isAtomic || kind == catalogue.Lock || kind == catalogue.Counter || kind == catalogue.Tickets || slices.ContainsFunc(n.Fields, within)
	}
	return within(v.Node)
}

// copyValue assigns a value to another of its type, as Go would. It checks and compares nothing.
func (e *editor) copyValue(to, from value) {
	switch e.spend(); {
	case to.kind() == catalogue.Struct:
		sources := from.fields()
		for i, f := range to.fields() {
			e.copyValue(f.value, sources[i].value)
		}
	case to.kind() == catalogue.Array:
		targets, _ := to.sequence()
		sources, _ := from.sequence()
		e.copyElements(targets, 0, sources, 0, sources.length)
	case to.kind().IsNumber():
		to.writeNumber(from.bytesFrom(0, from.Type.Size), from.wide())
	case to.kind() == catalogue.Slice:
		to.writeNumbers(to.place()+wordSize, from.bytesFrom(wordSize, 2*wordSize))
		to.writeLeaf(from.leaf())
	case to.kind() != catalogue.Lock:
		to.writeLeaf(from.leaf())
	}
}

func (e *editor) copyElements(to sequence, first uint64, from sequence, start, end uint64) {
	for i := start; i < end; i++ {
		e.copyValue(to.at(first+i-start), from.at(i))
	}
}

// putLeaf changes a leaf if it differs.
func (e *editor) putLeaf(v value, l storedform.Leaf) {
	if old := v.leaf(); old.Pointer != l.Pointer || old.Number != l.Number || string(old.Text) != string(l.Text) {
		e.differ()
		e.checkWritable(v)
		e.checkReplaceable(v)
		v.writeLeaf(l)
	}
}

func (e *editor) putSlice(v value, first storedform.Pointer, length, capacity uint64) {
	e.putLeaf(v, storedform.Leaf{Pointer: first})
	if header := append(word(length), word(capacity)...); string(header) != string(v.bytesFrom(wordSize, 2*wordSize)) {
		e.differ()
		e.checkWritable(v)
		v.writeNumbers(v.place()+wordSize, header)
	}
}

// A reference is what {"$ref": PATH} names, as it was before the edit.
type reference struct {
	path     string
	identity identity
	dynamic  *storedform.Type // the type in the interface at the path, or else that of the path

	values  []value            // copies of the pointers on the way that have a type of their own
	address storedform.Pointer // of the value at the end of the way, if that is a whole element of an object
	target  *storedform.Type
}

// resolveReferences precedes all changes, so that a path means what it meant to Show.
func (e *editor) resolveReferences(l *literal) {
	for _, inner := range l.elements {
		e.resolveReferences(inner)
	}
	for _, inner := range l.members {
		e.resolveReferences(inner.literal)
	}

	path := l.member("$ref")
	if path == nil || l.ref != nil {
		return
	}
	p, found := e.find(path.text())
	if e.spend(); len(l.members) > 1 || !p.value.exists() {
		giveUp(status.BadRequest, `write a reference as {"$ref": PATH}, with the path of a value and nothing else`)
	}

	r := &reference{path: found, dynamic: p.value.Type}
	if l.ref = r; p.value.isHidden() {
		giveUp(status.BadRequest, "%s is hidden, so nothing can be made to refer to it", found)
	}
	end, dynamic := p.value.resolve()
	if r.identity = end.identity(); dynamic != nil {
		r.dynamic = dynamic
	}

	for _, v := range []value{p.value, p.value.unwrapAll(), end} {
		if canBeNil(v.kind()) {
			r.values = append(r.values, e.valueOf(v.Type, nil))
			e.copyValue(r.values[len(r.values)-1], v)
		}
	}

	// The value in an interface never changes, so no pointer may lead to it.
	if end.object.ID != 0 && end.Node.Parent == nil && end.Type == end.Element && end.Type != dynamic {
		r.address, r.target = end.address(), end.Type
	}
}

// isAt reports whether a value leads to the same struct or collection already.
func (r *reference) isAt(v value) bool {
	end, _ := v.resolve()
	return r.identity.object != 0 && end.identity() == r.identity
}

func (e *editor) setReference(v value, r *reference) {
	i := slices.IndexFunc(r.values, func(from value) bool { return from.Type.Name == v.Type.Name })
	switch {
	case i >= 0 && v.kind() == catalogue.Slice:
		from := r.values[i]
		length, capacity := from.Bounds(from.Spot)
		e.putSlice(v, from.leaf().Pointer, length, capacity)
	case i >= 0:
		e.putLeaf(v, r.values[i].leaf())
	case v.kind() == catalogue.Pointer && r.target != nil && r.target.Name == v.Type.Elem:
		e.putLeaf(v, storedform.Leaf{Pointer: r.address})
	default:
		e.differ()
		e.refuse(status.BadRequest, "is a %s, and cannot refer to %.1000s, which is a %s", v.Type.Name, r.path, r.dynamic.Name)
	}
}
