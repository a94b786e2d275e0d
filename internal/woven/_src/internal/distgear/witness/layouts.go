package witness

import (
	"internal/abi"
	"internal/distgear/copies"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/resources"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// shapes is the package of the types that stand for type arguments within generic code.
const shapes = "go.shape"

// A layout says what to do with each value of a group.
type layout struct {
	compared []comparedPart
	pointers []pointerPart
	arrays   []arrayPart
}

type comparedPart struct {
	offset, size uintptr
	place        *place
	sum          uint64 // of the first look
}

type pointerPart struct {
	offset uintptr
	place  *place
}

// An arrayPart joins a group of its own, so that a layout does not grow with the length of an array.
type arrayPart struct {
	offset uintptr
	group  *group
}

// lay adds a value at an offset to a layout.
func (n *notes) lay(l *layout, t *abi.Type, offset uintptr, at *place) {
	// An empty array, such as that of an atomic.Pointer, must not join a group: a count of 0 means all that fits.
	if t.Size() == 0 {
		return
	}
	compare := func() {
		if at != nil {
			l.compared = append(l.compared, comparedPart{offset: offset, size: t.Size(), place: at})
		}
	}

	switch t.Kind() {
	case abi.Struct:
		n.layStruct(l, t, offset, at)
	case abi.Array:
		if element := t.Elem(); element.Pointers() || element.Kind() == abi.Struct {
			l.arrays = append(l.arrays, arrayPart{offset, n.groupOf(groupKey{typ: element, place: at, count: uintptr(t.Len())})})
		} else {
			compare()
		}
	case abi.Interface:
		compare()
		l.pointers = append(l.pointers, pointerPart{offset + wordSize, at})
	case abi.String: // its bytes never change
		compare()
	default:
		compare()
		if t.Pointers() {
			l.pointers = append(l.pointers, pointerPart{offset, at})
		}
	}
}

func (n *notes) layStruct(l *layout, t *abi.Type, offset uintptr, at *place) {
	name, fields := typeinfo.QualifiedName(t), t.StructType().Fields
	pkg := packageOfStruct(t)

	switch {
	case t == runtime.DGChannelType():
		n.lay(l, fields[0].Typ, offset, at) // the number of waiting values
		return
	case name == "internal/runtime/maps.Map":
		fields = fields[:4] // a range sets a flag after these
	case leadsToNoState(name, pkg):
		return
	case holdsState(pkg):
		n.layFields(l, t, offset, at)
		return
	case !isContainer(t, name, pkg):
		at = nil
	}
	for _, f := range fields {
		n.lay(l, f.Typ, offset+f.Offset, at)
	}
}

// layFields gives each field a place of its own.
func (n *notes) layFields(l *layout, t *abi.Type, offset uintptr, at *place) {
	fields := t.StructType().Fields
	isMessage := len(fields) > 0 && typeinfo.QualifiedName(fields[0].Typ) == "google.golang.org/protobuf/internal/impl.MessageState"
	for _, f := range fields {
		if name := f.Name.Name(); !f.Name.IsBlank() && !(isMessage && name == "sizeCache") {
			n.lay(l, f.Typ, offset+f.Offset, n.places.below(at, stepOfField(t, name)))
		}
	}
}

func stepOfField(owner *abi.Type, field string) protocol.PlaceStep {
	scope := typeinfo.QualifiedName(owner)
	if scope == "" || stringslite.HasPrefix(scope, shapes+".") {
		scope = packageOfStruct(owner) + "."
	}
	return protocol.PlaceStep{Kind: protocol.PlaceField, Scope: scope, Name: field}
}

// packageOfStruct returns "" for an unnamed struct that has only exported fields, and for one of the compiler's.
func packageOfStruct(t *abi.Type) string {
	if _, pkg := runtime.DGTypeName(t); pkg != "" && pkg != shapes {
		return pkg
	}
	if pkg := t.StructType().PkgPath.Name(); holdsState(pkg) && !isPartOfMap(t) {
		return pkg
	}
	return ""
}

// isPartOfMap reports whether t is a group of a map's slots, or a slot.
func isPartOfMap(t *abi.Type) bool {
	fields := t.StructType().Fields
	if len(fields) < 2 {
		return false
	}
	first, second := fields[0].Name.Name(), fields[1].Name.Name()
	return first == "ctrl" && (second == "slots" || second == "keys") || first == "key" && second == "elem"
}

// leadsToNoState reports whether a walk ends at a struct. Locks change with each use, and behind connections, pools,
// loggers and metrics lies what belongs to one process or to one request.
func leadsToNoState(name, pkg string) bool {
	row := resources.OfType(name)
	switch {
	case row.Client, row.Service != "", row.Anchor != "":
		return true
	case copies.OriginOf(pkg) == spine.Dependency:
		return resources.IsInstrument(pkg)
	case pkg == "sync":
		return name != "sync.Map" && name != "sync.dgMap"
	}
	return pkg == "runtime" || pkg == "reflect" || isOfDistGear(pkg) || name == "internal/sync.Mutex" || name == "net/http.conn"
}

// isContainer reports whether a struct that declares no state of its own is plain data of the place that leads to it.
func isContainer(t *abi.Type, name, pkg string) bool {
	switch {
	case pkg == "", pkg == "sync", pkg == "internal/sync", pkg == "internal/runtime/maps":
		return true
	case resources.OfType(name).Field == resources.Value, resources.OfPackage(pkg).Field == resources.Value:
		return true
	case resources.IsFramework(pkg):
		return false
	}

	// A struct of the standard library that hides nothing, such as a url.URL, is no machinery.
	for _, f := range t.StructType().Fields {
		if !f.Name.IsExported() {
			return false
		}
	}
	return true
}

// layClosure names the variables of a function literal. The text of its reference has its name and signature, and then
// the name and type of each variable, separated by "; ".
func (n *notes) layClosure(l *layout, t *abi.Type, code unsafe.Pointer) {
	head, variables, _ := stringslite.Cut(n.literals[code], "; ")
	function, _, _ := stringslite.Cut(head, " ")
	isNamed := variables != "" && holdsState(image.PackageOf(function))

	for _, f := range t.StructType().Fields[1:] {
		var at *place
		if isNamed && !isDictionary(f.Typ) {
			var name string
			name, variables = cutVariable(variables)
			at = n.places.below(nil, protocol.PlaceStep{Kind: protocol.PlaceCaptured, Scope: function, Name: name})
		}
		n.lay(l, f.Typ, f.Offset, at)
	}
}

// cutVariable returns the first name in a list of variables. The type of a struct or interface has semicolons of its own.
func cutVariable(list string) (name, rest string) {
	name, _, _ = stringslite.Cut(list, " ")
	depth := 0
	for i := range len(list) {
		switch {
		case list[i] == '{':
			depth++
		case list[i] == '}':
			depth--
		case depth == 0 && stringslite.HasPrefix(list[i:], "; "):
			return name, list[i+2:]
		}
	}
	return name, ""
}

// isDictionary reports whether t is that of the type arguments which a literal in generic code captures.
func isDictionary(t *abi.Type) bool {
	return t.Kind() == abi.Pointer && t.Elem().Kind() == abi.Array && t.Elem().Elem().Kind() == abi.Uintptr
}

func hashOf(p unsafe.Pointer, size uintptr) uint64 {
	return runtime.DGHashBytes(lite.BytesAt(p, size), uint64(uintptr(p)))
}
