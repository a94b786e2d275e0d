package copies

// This file names the values that each copy has made for itself, and that data may point to. Such a pointer is stored
// as an expression, "own main.main.srv.log" or "own &main.themes.dark", and each copy evaluates that in its own memory.
//
// These values have names:
//
//   - the maps and slices of settings, and what else a setting points to
//   - a package-level variable that is no root, and its parts; where all copies serve, only if it is constant
//   - with one active copy, what an own field of the spine or a package-level variable holds if that works in one process
//     only, as a logger does. So do its parts, which a logger that is derived from it points to
//   - where all copies serve and inherit work, the structs among those. A channel or function in data may be meant to
//     reach the copy that has stored it

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/resources"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

const (
	// ownPrefix tells these names from those of symbols.go. It is stored.
	ownPrefix = "own "

	// deepestName is the number of pointers that a name may pass within a value.
	deepestName = 6
)

// A place is a variable or a part of a value, with the expression that leads to it.
type place struct {
	expression string
	typ        *abi.Type
	address    unsafe.Pointer // nil if the expression passes a nil pointer
}

func (p place) field(i int) place {
	f := p.typ.StructType().Fields[i]
	return place{p.expression + "." + storedNameOfField(p.typ, i), f.Typ, unsafe.Add(p.address, f.Offset)}
}

func placeOfVariable(v *image.Variable) place { return place{lastingName(v.Name), v.Type, v.Address} }

// An ownValue is a pointer, map, channel, function or slice as the copy had it at its join.
type ownValue struct {
	expression string
	typ        *abi.Type
	target     unsafe.Pointer
	length     int // of a slice
}

// valueAt returns the zero value unless the place holds a reference.
func valueAt(p place) ownValue {
	if p.address == nil {
		return ownValue{}
	}

	t, at := unwrap(p.typ, p.address)
	switch {
	case t.Kind() == abi.Slice:
		return ownValue{p.expression, t, *(*unsafe.Pointer)(at), len(*(*[]byte)(at))}
	case isReference(t), t.Kind() == abi.Func:
		return ownValue{p.expression, t, *(*unsafe.Pointer)(at), 0}
	}
	return ownValue{}
}

// An ownValueTable is filled at the join, with the world stopped, and grows by the names that other copies have stored.
type ownValueTable struct {
	byTarget map[unsafe.Pointer]ownValue
	byNumber map[uint64]ownValue      // for the facts about references that this build has
	stored   map[typedAddress]ownName // the pointers that this copy has written
}

type ownName struct{ number, offset uint64 }

var ownValues ownValueTable

// fill follows ownSpine.list.
func (x *ownValueTable) fill() {
	*x = ownValueTable{map[unsafe.Pointer]ownValue{}, map[uint64]ownValue{}, map[typedAddress]ownName{}}
	for _, s := range ownSpine.objects {
		for _, f := range s.fields {
			if f.isSetting {
				x.add(f.place(), true, deepestName)
			}
		}
		for _, f := range s.ownFields {
			if f.isSetting || runtime.DGHasOneActive && (f.isListed || worksInOneProcess(f.place())) || isServiceForHeirs(f.place()) {
				x.add(f.place(), f.isSetting, deepestName)
			}
		}
	}

	for _, v := range image.Variables() {
		switch {
		case v.Type == nil || !v.HasName() || ownSpine.byStart[v.Address] != nil:
		case isListedVariable(v):
			x.add(placeOfVariable(v), true, deepestName)
		case runtime.DGHasOneActive && worksInOneProcess(place{"", v.Type, v.Address}), isServiceForHeirs(placeOfVariable(v)):
			x.add(placeOfVariable(v), false, deepestName)
		}
	}
}

func isListedVariable(v *image.Variable) bool {
	return len(ownership.rules.Settings) > 0 && ownership.rules.ListsAsSetting(v.Name)
}

func worksInOneProcess(p place) bool {
	t, _ := unwrap(p.typ, p.address)
	return t.Pointers() && spineType(t).IsOwnByType()
}

// isServiceForHeirs reports whether a place has a logger, a client or the like, for which an heir is to find its own.
func isServiceForHeirs(p place) bool {
	if !inheritsWhileAllServe() {
		return false
	}

	t, _ := unwrap(p.typ, p.address)
	if t.Kind() == abi.Pointer {
		t = t.Elem()
	}
	pkg := spineType(t).Package
	return t.Kind() == abi.Struct && pkg != "sync" && pkg != "context" && worksInOneProcess(p)
}

// warnOfUnnamedService precedes the content of new shared memory. A logger or a pool that comes here has no name, as
// when only a local variable of main has it.
func (m memory) warnOfUnnamedService() {
	if !m.layout.isService || !runtime.DGInherits {
		return
	}

	// A handler that is derived from another has that one's lock.
	t := m.layout.typ
	for i, f := range t.StructType().Fields {
		if f.Name.Name() == "mu" && f.Typ.Kind() == abi.Pointer {
			if _, isDerived := ownValues.byTarget[valueAt(place{"", t, m.Address()}.field(i)).target]; isDerived {
				return
			}
		}
	}
	warnOnce("this copy stores " + resources.OfType(typeinfo.QualifiedName(t)).Service + ", because inherited work or data leads to it. " +
		"Its locks become shared, and a successor finds its files and connections closed; keep it in a package-level variable " +
		"or in a field of a root from the start, so that each copy uses its own")
}

// add names the references within a value, and behind its pointers. A logger or a client may point back to the program's
// state, so only a setting leads into the program's structs.
func (x *ownValueTable) add(p place, isSetting bool, depth int) {
	if origin := spineType(p.typ).Origin; p.typ.Kind() == abi.Struct && p.typ != zones.typ {
		for i := 0; i < len(p.typ.StructType().Fields) && (isSetting || origin != spine.Program); i++ {
			if f := p.typ.StructType().Fields[i]; f.Typ.Pointers() && !f.Name.IsBlank() {
				x.add(p.field(i), isSetting, depth)
			}
		}
		return
	}

	v := valueAt(p)
	start := startOfObject(v.target)
	if _, isKnown := x.byTarget[v.target]; isKnown || start == nil || ownSpine.byStart[start] != nil || symbols.variableOf[v.target] != "" {
		return
	}
	if v.typ.Kind() == abi.Pointer {
		isOfProgram := spineType(v.typ.Elem()).Origin == spine.Program && v.typ.Elem().Kind() == abi.Struct
		if v.typ.Elem() == zones.typ || isOfProgram && !isSetting && depth < deepestName {
			return
		}
	}

	x.byTarget[v.target] = v
	if v.typ.Kind() == abi.Pointer && v.typ.Elem().Kind() == abi.Struct && depth > 0 {
		x.add(place{p.expression, v.typ.Elem(), v.target}, isSetting, depth-1)
	}
}

// store writes a pointer to private memory by its name, or reports false.
func (x *ownValueTable) store(w *protocol.Writer, p unsafe.Pointer, target *abi.Type) bool {
	v, isNamed := x.byTarget[p]
	switch {
	case !isNamed, v.typ.Kind() == abi.Slice:
	case v.typ.Kind() != abi.Pointer, target == nil, target == elementOf(v.typ.Elem()):
		x.storeValue(w, v)
		return true
	}

	variable := image.VariableAt(p)
	if variable != nil && variable.HasName() {
		isOwn := variable.Type != nil && watched.mayName(variable)
		if isOwn {
			x.storeAddress(w, placeOfVariable(variable), p, target)
		}
		return isOwn
	}

	if len(x.byTarget) == 0 {
		return false
	}
	v, isNamed = x.byTarget[startOfObject(p)]
	isNamed = isNamed && v.typ.Kind() == abi.Pointer && uintptr(p)-uintptr(v.target) < v.typ.Elem().Size()
	if isNamed {
		x.storeAddress(w, place{v.expression, v.typ.Elem(), v.target}, p, target)
	}
	return isNamed
}

// storeWithinOwnField is store for a pointer into the middle of an own field of a shared object, which has no address in
// the stored form.
func (x *ownValueTable) storeWithinOwnField(w *protocol.Writer, o *member.Object, p unsafe.Pointer, target *abi.Type) bool {
	if s := ownSpine.byStart[o.Address()]; s != nil {
		for _, f := range s.ownFields {
			if offset := uintptr(p) - uintptr(f.address); offset > 0 && offset < f.typ.Size() && (runtime.DGHasOneActive || isServiceForHeirs(f.place())) {
				x.storeAddress(w, f.place(), p, target)
				return true
			}
		}
	}
	return false
}

// sliceAt returns the named slice that a header is the whole of. A part would mean other elements in the next deployment.
func (x *ownValueTable) sliceAt(element *abi.Type, data unsafe.Pointer, length uintptr) (ownValue, bool) {
	v, isNamed := x.byTarget[data]
	return v, isNamed && v.typ.Kind() == abi.Slice && v.typ.Elem() == element && uintptr(v.length) == length
}

func (x *ownValueTable) storeValue(w *protocol.Writer, v ownValue) {
	key := typedAddress{v.typ, uintptr(v.target)}
	if x.stored[key].number == 0 {
		x.stored[key] = ownName{number: relyOnOwn(v.expression, v.typ)}
	}
	x.stored[key].write(w)
}

// storeAddress names the fields down to the one that p points to, so that another build may order them differently.
// Within an array it keeps the offset.
func (x *ownValueTable) storeAddress(w *protocol.Writer, within place, p unsafe.Pointer, target *abi.Type) {
	key := typedAddress{target, uintptr(p)}
	if x.stored[key].number == 0 {
		offset := uintptr(p) - uintptr(within.address)
		for within.typ.Kind() == abi.Struct && (offset != 0 || target != nil && target != within.typ) && typeinfo.FieldAt(within.typ, offset) >= 0 {
			within = within.field(typeinfo.FieldAt(within.typ, offset))
			offset = uintptr(p) - uintptr(within.address)
		}

		if element := elementOf(within.typ); element.Kind() == abi.Struct && (offset != 0 || target != nil && target != element) {
			relyOnType(catalogue.Pinned, element)
		}
		x.stored[key] = ownName{relyOnOwn("&"+within.expression, within.typ), uint64(offset)}
	}
	x.stored[key].write(w)
}

func relyOnOwn(expression string, t *abi.Type) uint64 {
	return relyOn(catalogue.Fact{Subject: catalogue.Variable, Name: ownPrefix + expression, Value: storedName(t)})
}

func (n ownName) write(w *protocol.Writer) {
	w.Byte(protocol.ToOwn)
	w.Uint(n.number)
	w.Uint(n.offset)
}

func isOwnName(name string) bool { return stringslite.HasPrefix(name, ownPrefix) }

// lookUp returns what a stored name means in this copy. The value has no type if the expression passes a nil.
func (x *ownValueTable) lookUp(name string) (v ownValue, variable *image.Variable, exists bool) {
	expression, isAddress := stringslite.CutPrefix(name[len(ownPrefix):], "&")
	p, variable, exists := evaluate(expression)
	switch {
	case !exists || p.address == nil:
		return ownValue{}, nil, exists
	case isAddress:
		return ownValue{typ: p.typ, target: p.address}, variable, true
	}

	// A place that holds no reference has another type than the stored one.
	if v = valueAt(p); v.typ == nil && !isNilInterface(p.typ, p.address) {
		v.typ, _ = unwrap(p.typ, p.address)
	}
	return v, nil, true
}

func isNilInterface(t *abi.Type, p unsafe.Pointer) bool {
	return t.Kind() == abi.Interface && *(*unsafe.Pointer)(p) == nil
}

// stateOf is ownValueOf for a fact with such a name.
func (x *ownValueTable) stateOf(name string) (value string, exists bool) {
	v, _, exists := x.lookUp(name)
	if v.typ != nil {
		value = storedName(v.typ)
	}
	return value, exists
}

// resolve returns the target of a fact with such a name, or nil. The copy stores it by that name from then on.
func (x *ownValueTable) resolve(f catalogue.Fact, number uint64) unsafe.Pointer {
	v, variable, exists := x.lookUp(f.Name)
	if !exists || v.typ != nil && storedName(v.typ) != f.Value {
		return nil
	}

	x.byNumber[number] = v
	if _, isKnown := x.byTarget[v.target]; !isKnown && v.target != nil && v.expression != "" {
		x.byTarget[v.target] = v
	}
	if variable != nil {
		watched.watchVariable(variable)
	}
	return v.target
}

// evaluate follows an expression as Go would, and also through interfaces. It returns the variable at its beginning,
// unless that is a root.
func evaluate(expression string) (p place, variable *image.Variable, exists bool) {
	begins := func(name string) bool {
		rest, found := stringslite.CutPrefix(expression, name)
		return found && len(name) > len(p.expression) && (rest == "" || rest[0] == '.' || rest[0] == '[')
	}
	for _, v := range image.Variables() {
		if v.Type != nil && begins(lastingName(v.Name)) {
			p, variable = placeOfVariable(v), v
		}
	}
	for _, r := range thisCopy.roots {
		if r.storedName() == p.expression || begins(r.storedName()) {
			p, variable = place{r.storedName(), r.typ, r.address}, nil
		}
	}
	if p.typ == nil {
		return p, nil, false
	}

	for len(p.expression) < len(expression) {
		p.typ, p.address = unwrap(p.typ, p.address)
		if p.typ.Kind() == abi.Pointer {
			p.typ, p.address, variable = p.typ.Elem(), *(*unsafe.Pointer)(p.address), nil
		}
		if p.address == nil || p.typ.Kind() == abi.Interface {
			return place{}, nil, true
		}
		if p, exists = p.step(expression); !exists {
			return p, nil, false
		}
	}
	return p, variable, true
}

// step returns the field or element with which a longer expression goes on.
func (p place) step(expression string) (next place, exists bool) {
	end := len(p.expression) + 1
	for end < len(expression) && expression[end] != '.' && expression[end] != '[' {
		end++
	}

	for i := 0; p.typ.Kind() == abi.Struct && i < len(p.typ.StructType().Fields); i++ {
		if next = p.field(i); next.expression == expression[:end] {
			return next, true
		}
	}
	for i := 0; p.typ.Kind() == abi.Array && i < min(p.typ.Len(), mostSpineElements); i++ {
		if p.expression+"["+lite.Decimal(i)+"]" == expression[:end] {
			return place{expression[:end], p.typ.Elem(), unsafe.Add(p.address, uintptr(i)*p.typ.Elem().Size())}, true
		}
	}
	return p, false
}
