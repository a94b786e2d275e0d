package copies

// This file gives each type a name by which other builds know it, and finds this build's type for such a name.
//
// Go's own names do not suffice. A struct without one would change it with each field, so it is called after a
// root or field that has it. A local type is called after its function. Types whose names are still equal get a
// digest of their content, and what cannot be told apart even so is bound to its build.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

type printedName struct{ text, pkg string }

func printedNameOf(t *abi.Type) (name printedName) {
	name.text = typeIndex.locals[t]
	if name.text == "" {
		name.text, name.pkg = runtime.DGTypeName(t)
	}
	return name
}

// lastingName turns the names within a text into those that the state has.
func lastingName(text string) string {
	if stringslite.Index(text, "·") >= 0 {
		text = typeIndex.renumbering.StoredName(text)
	}
	return upgradeRules.StoredName(text)
}

// A typeUse is a root, a field, or with neither a named type, that leads to a struct without a name.
type typeUse struct {
	root   *root
	owner  *abi.Type
	field  int
	suffix string
}

// A typeTable has the types of this build, and is empty before the join. A type keeps the first name that it gets, and
// byName has the first type with each.
type typeTable struct {
	all       []*abi.Type       // first those that the roots lead to
	position  map[*abi.Type]int // in all
	ofRoots   int               // the number of those
	namesakes map[printedName][]*abi.Type
	uses      map[*abi.Type][]typeUse

	locals      map[*abi.Type]string
	renumbering catalogue.Rules // from Go's names of local types to the lasting ones

	names    map[*abi.Type]string
	byName   map[string]*abi.Type
	named    int                  // so many of all have their names
	byNumber map[uint64]*abi.Type // nil for a stored type that this build lacks
	mapTypes map[uint64]*abi.Type // see mapTypeByNumber

	constants   []string                   // what the compiler says about the constants of each package
	notedTables map[[2]unsafe.Pointer]bool // those for which noteMethods has nothing left to do
	digests     map[*abi.Type]*structDigest
}

var typeIndex typeTable

// fill lists the types of the image. All roots must exist.
func (x *typeTable) fill() {
	x.position, x.namesakes, x.uses = map[*abi.Type]int{}, map[printedName][]*abi.Type{}, map[*abi.Type][]typeUse{}
	x.names, x.byName, x.byNumber = map[*abi.Type]string{}, map[string]*abi.Type{}, map[uint64]*abi.Type{}
	x.locals, x.mapTypes = map[*abi.Type]string{}, map[uint64]*abi.Type{}
	x.notedTables, x.digests = map[[2]unsafe.Pointer]bool{}, map[*abi.Type]*structDigest{}
	eachNamedReference(runtime.DGReferenceType, func(name string, r runtime.DGReference) {
		if numbered, lasting, isLocal := stringslite.Cut(name, "="); isLocal {
			x.locals[(*abi.Type)(r.Address)] = lasting
			x.renumbering.Renamed = append(x.renumbering.Renamed, catalogue.Renaming{Old: lasting, New: numbered})
		}
	})

	for _, r := range thisCopy.roots {
		x.noteUse(r.typ, typeUse{root: r})
		x.add(r.typ)
	}
	x.ofRoots = len(x.all)

	runtime.DGEachLinkedType(x.add)
	eachNamedReference(runtime.DGReferenceType, func(_ string, r runtime.DGReference) { x.add((*abi.Type)(r.Address)) })
	for _, t := range numberTypes {
		x.add(t)
	}
	x.names[funcValueType], x.byName[catalogue.FuncValue] = catalogue.FuncValue, funcValueType

	x.followMovedTypes()
	eachNamedReference(runtime.DGReferenceConstants, func(text string, _ runtime.DGReference) { x.constants = append(x.constants, text) })
}

func (x *typeTable) add(t *abi.Type) {
	if _, listed := x.position[t]; t == nil || listed {
		return
	}
	x.position[t], x.all = len(x.all), append(x.all, t)

	if t.HasName() || t.Elem() == nil {
		name := printedNameOf(t)
		x.namesakes[name] = append(x.namesakes[name], t)
	}
	if t.HasName() {
		x.noteUse(t.Key(), typeUse{owner: t, field: -1, suffix: ".key"})
		x.noteUse(t.Elem(), typeUse{owner: t, field: -1, suffix: ".element"})
	}

	x.add(t.Key())
	x.add(t.Elem())
	if t.Kind() == abi.Struct {
		for i, f := range t.StructType().Fields {
			if !typeinfo.IsClosure(t) {
				x.noteUse(f.Typ, typeUse{owner: t, field: i})
			}
			x.add(f.Typ)
		}
	}
}

func (x *typeTable) noteUse(t *abi.Type, use typeUse) {
	switch {
	case t == nil || t.HasName():
	case t.Kind() == abi.Struct && t.Size() > 0:
		x.uses[t] = append(x.uses[t], use)
	default:
		x.noteUse(t.Elem(), use)
		use.suffix += ".key"
		x.noteUse(t.Key(), use)
	}
}

func (u typeUse) name() string {
	switch {
	case u.root != nil:
		return u.root.storedName() + u.suffix
	case u.field < 0:
		return storedName(u.owner) + u.suffix
	}
	return storedName(u.owner) + "." + storedNameOfField(u.owner, u.field) + u.suffix
}

// storedName returns the name that a type has in the catalogue.
func storedName(t *abi.Type) string {
	x := &typeIndex
	if name, known := x.names[t]; known {
		return name
	}

	// The compiler and package reflect make some array, slice, pointer and closure types a second time.
	name := typeIndex.chooseName(t)
	if x.byName[name] != nil && (t.HasName() || !typeinfo.IsDerivable(t.Kind()) && !typeinfo.IsClosure(t)) {
		name = bindToBuild(name, unsafe.Pointer(t))
	}
	x.names[t] = name
	if x.byName[name] == nil {
		x.byName[name] = t
	}
	return name
}

var channelNames = [...]string{abi.RecvDir: "<-chan ", abi.SendDir: "chan<- ", abi.BothDir: "chan "}

func (x *typeTable) chooseName(t *abi.Type) string {
	requireThatItTravels(t)
	switch kind := t.Kind(); {
	case t.HasName():
	case kind == abi.Pointer:
		return "*" + storedName(t.Elem())
	case kind == abi.Slice:
		return "[]" + storedName(t.Elem())
	case kind == abi.Array:
		return "[" + lite.Decimal(t.Len()) + "]" + storedName(t.Elem())
	case kind == abi.Chan:
		return channelNames[t.ChanDir()] + storedName(t.Elem())
	case kind == abi.Map:
		return "map[" + storedName(t.Key()) + "]" + storedName(t.Elem())
	case typeinfo.IsClosure(t):
		// Without a lasting name for its code, another copy could not find the type.
		if _, listed := x.position[t]; !listed {
			return bindToBuild("closure", unsafe.Pointer(t))
		}

		var fields string
		for _, f := range t.StructType().Fields[1:] {
			fields += "; " + f.Name.Name() + " " + storedName(f.Typ)
		}
		return "closure{F" + fields + "}"
	}

	uses := x.uses[t]
	for _, use := range uses {
		if names.Type(use.name()) != nil {
			return use.name()
		}
	}
	if len(uses) > 0 {
		return uses[0].name()
	}
	return x.nameAmongNamesakes(t)
}

// plainName returns the name of a type whether or not another has it too.
func plainName(t *abi.Type) string { return lastingName(nameInBuild(t)) }

func nameInBuild(t *abi.Type) string {
	name := printedNameOf(t)
	if _, short, _ := stringslite.Cut(name.text, "."); name.pkg != "" {
		return name.pkg + "." + short
	}
	return name.text
}

func (x *typeTable) nameAmongNamesakes(t *abi.Type) string {
	namesakes, plain, content := x.namesakes[printedNameOf(t)], plainName(t), digestOfContent(t)

	hasTwin, isOnlyOfRoots := false, x.position[t] < x.ofRoots
	for _, other := range namesakes {
		if other != t {
			hasTwin = hasTwin || digestOfContent(other) == content
			isOnlyOfRoots = isOnlyOfRoots && x.position[other] >= x.ofRoots
		}
	}

	switch marked := plain + "#" + hexadecimal(content>>32); {
	case !lite.Contains(namesakes, t):
	case !hasTwin && names.Type(marked) != nil:
		return marked
	case len(namesakes) == 1 || isOnlyOfRoots:
		return plain
	case !hasTwin:
		return marked
	}
	return bindToBuild(plain, unsafe.Pointer(t))
}

func digestOfContent(t *abi.Type) uint64 {
	digest := uint64(t.Kind()) << 32
	if t.Kind() == abi.Struct {
		for _, f := range t.StructType().Fields {
			text, _ := runtime.DGTypeName(f.Typ)
			digest += digestOfText(f.Name.Name()) * (digestOfText(text) | 1)
		}
	}
	return digest
}

func signatureOf(t *abi.FuncType) (signature string) {
	for _, types := range [...][]*abi.Type{t.InSlice(), t.OutSlice()} {
		var list string
		for _, t := range types {
			list += ", " + plainName(t)
		}
		signature += "(" + stringslite.TrimPrefix(list, ", ") + ")"
	}
	return signature
}

// typeByName returns this build's type with a stored name, or nil.
func typeByName(name string) *abi.Type {
	x := &typeIndex
	if upgradeRules.Drops(name) {
		return nil
	}
	for ; x.byName[name] == nil && x.named < len(x.all); x.named++ {
		storedName(x.all[x.named])
	}
	if t := x.byName[name]; t != nil {
		return t
	}

	stored := names.Type(name)
	if name[0] != '*' && name[0] != '[' || stored == nil {
		if t := (*abi.Type)(boundAddress(name)); t != nil && storedName(t) == name {
			return t
		}
		return nil
	}

	element := typeByName(stored.Elem)
	if element == nil {
		return nil
	}
	kinds := map[catalogue.Kind]abi.Kind{catalogue.Pointer: abi.Pointer, catalogue.Slice: abi.Slice, catalogue.Array: abi.Array}
	return typeinfo.Derive(kinds[stored.Kind], element, int(stored.Size))
}

// typeByNumber is typeByName for a number in a record.
func typeByNumber(number uint64) *abi.Type {
	t, known := typeIndex.byNumber[number]
	if !known {
		stored := names.TypeAt(number)
		member.Require(stored != nil, "a record names a type that the catalogue lacks")
		t = typeByName(stored.Name)
		if t != nil {
			storedType(t) // it must not contradict the stored one
		}
		typeIndex.byNumber[number] = t
	}
	return t
}

// mapTypeByNumber is typeByNumber for a map, which may have been filled under any name for its keys and elements.
// It returns nil only if no variable of this build can have the map.
func (x *typeTable) mapTypeByNumber(number uint64) *abi.Type {
	if t := typeByNumber(number); t != nil {
		return t
	}
	if t, known := x.mapTypes[number]; known {
		return t
	}

	stored := names.TypeAt(number)
	key, element := typeByName(stored.Key), typeByName(stored.Elem)
	x.mapTypes[number] = nil
	if isNameOfShape(stored.Name) {
		refuseState([]string{"generic code has stored a " + stored.Name + ", which this build lacks"})
	}
	for _, t := range x.all {
		if t.Kind() == abi.Map && t.Key() == key && t.Elem() == element {
			x.mapTypes[number] = t
		}
	}
	return x.mapTypes[number]
}

// isNameOfShape reports whether a type is one of those that generic code uses for all with the same layout.
func isNameOfShape(name string) bool { return stringslite.Index(name, "go.shape.") >= 0 }
