package copies

// This file digests what a field leads to, so that a copy can compare its start-up with that of the first copy.
//
// A digest is the sum over all numbers and texts that are not zero, each mixed with the names, indexes and keys
// that lead to it. So it stays the same when a build reorders fields, adds empty ones or widens a number, and nil
// equals empty. Digests are stored: a change of this file makes copies name settings that are the same.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/resources"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A digester digests one value. The world is stopped, or the value is one that no goroutine can see yet.
type digester struct {
	sum uint64

	isStored  bool // the value has come from the hub, and is not grafted yet
	onlyTexts bool // numbers and times do not count, unless they are part of a key or certificate
	isOfKey   bool // the value is a key or certificate

	// isExact is for a comparison within this copy. Times count, and what works in one process only does not, since that
	// changes by itself. meet, unless nil, is called with each address that the value leads to.
	isExact bool
	meet    func(unsafe.Pointer)

	variesByStart bool // a part is random or a reading of the clock, and counts as a constant
	isDrawn       bool // a part is random
	isPartial     bool // a part could not be read

	visited map[digestedRange]bool
	pending []digestedValue // behind pointers; a list may be too long for recursion
}

type digestedRange struct {
	typ    *abi.Type
	start  unsafe.Pointer
	length uintptr
}

type digestedValue struct {
	path    uint64
	typ     *abi.Type
	address unsafe.Pointer
}

// firstPath is the path of a whole value. It is not 0, since mix(0, 1) is 0, and true would then equal false.
const firstPath = 0x243f6a8885a308d3

// mix is stored, and so must never change.
func mix(digest, word uint64) uint64 {
	x := (digest*0x9e3779b97f4a7c15 + 1) ^ word
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func mixText(digest uint64, text string) uint64 {
	for i := range len(text) {
		digest = mix(digest, uint64(text[i]))
	}
	return mix(digest, uint64(len(text)))
}

// digest returns the digester once it has added a value, with all that this leads to.
func (d digester) digest(t *abi.Type, p unsafe.Pointer) digester {
	d.add(firstPath, t, p)
	for ; len(d.pending) > 0; d.pending = d.pending[1:] {
		d.add(d.pending[0].path, d.pending[0].typ, d.pending[0].address)
	}
	return d
}

func (d *digester) add(path uint64, t *abi.Type, p unsafe.Pointer) {
	switch kind := t.Kind(); {
	case t.Size() == 0:
	case typeinfo.IsNumberOrBool(kind):
		d.addNumber(path, t, p)
	case kind == abi.String:
		s := *(*stringHeader)(p)
		d.addText(path, unsafe.String((*byte)(s.data), d.readable(s.data, s.length)))
	case kind == abi.Array:
		d.addElements(path, t.Elem(), p, uintptr(t.Len()))
	case kind == abi.Slice:
		d.addSlice(path, t.Elem(), *(*unsafe.Pointer)(p), uintptr(len(*(*[]byte)(p))))
	case kind == abi.Map:
		d.addMap(path, (*runtime.DGMapType)(unsafe.Pointer(t)), *(**maps.Map)(p))
	case kind == abi.Pointer:
		d.addPointer(path, t.Elem(), *(*unsafe.Pointer)(p))
	case kind == abi.Struct:
		d.addStruct(path, t, p)
	case kind == abi.Interface:
		if dynamic, value := unwrap(t, p); dynamic != t && !member.IsStandIn(value) && value != nil {
			d.addWord(mix(path, 0), 1)
			d.add(path, dynamic, value)
		}
	}
}

func (d *digester) addWord(path, word uint64) {
	if word != 0 && !d.onlyTexts {
		d.sum += mix(path, word)
	}
}

func (d *digester) addVarying(path uint64) {
	d.variesByStart = true
	d.sum += mixText(path, "varies")
}

func (d *digester) addDrawn(path uint64) {
	d.isDrawn = true
	d.addVarying(path)
}

// enters reports whether the digester reads the memory at p. No digest of a setting may reach the state.
func (d *digester) enters(p unsafe.Pointer) bool {
	if d.meet != nil {
		d.meet(p)
	}
	return d.isExact || !ownSpine.isOfSetting(p)
}

func (d *digester) addNumber(path uint64, t *abi.Type, p unsafe.Pointer) {
	var words [2]uint64
	copy(lite.BytesAt(unsafe.Pointer(&words), t.Size()), lite.BytesAt(p, t.Size()))

	switch kind := t.Kind(); {
	case startUp.hasDrawnBytes(unsafe.String((*byte)(p), t.Size())):
		d.addDrawn(path)
		return
	case t.Size() == wordSize && !d.isExact && startUp.isTimestamp(int64(words[0])):
		d.addVarying(path)
		return
	case abi.Int <= kind && kind <= abi.Int32:
		unused := 64 - 8*t.Size()
		words[0] = uint64(int64(words[0]<<unused) >> unused)
	case kind == abi.Float32:
		*(*float64)(unsafe.Pointer(&words)) = float64(*(*float32)(p))
	}
	d.addWord(path, words[0])
	d.addWord(mix(path, 1), words[1])
}

func (d *digester) addText(path uint64, text string) {
	if hasOnlyZeroes(text) {
		return
	}
	if startUp.hasDrawnBytes(text) {
		d.addDrawn(path)
		return
	}

	// The text around a random word may still be a setting.
	for {
		before, after, found := startUp.cutDrawnWord(text)
		path = mixText(path, before)
		if !found {
			d.sum += path
			return
		}
		d.variesByStart, d.isDrawn, text = true, true, after
	}
}

func hasOnlyZeroes(bytes string) bool {
	for i := range len(bytes) {
		if bytes[i] != 0 {
			return false
		}
	}
	return true
}

// readable cuts a length to the memory at p. A goroutine may have been stopped between the words of a header.
func (d *digester) readable(p unsafe.Pointer, size uintptr) uintptr {
	switch found := runtime.DGFind(p); {
	case p == nil:
		return 0
	case member.IsStandIn(p):
		d.isPartial = true
		return 0
	case found.Start != nil:
		return min(size, uintptr(found.Start)+found.Size-uintptr(p))
	case runtime.DGInImage(p):
		return min(size, runtime.DGImageRest(p))
	}
	return size
}

// visit notes some memory, and reports whether the digester meets it for the first time.
func (d *digester) visit(r digestedRange) bool {
	if d.visited == nil {
		d.visited = map[digestedRange]bool{}
	}
	isNew := !d.visited[r]
	d.visited[r] = true
	return isNew
}

func (d *digester) addSlice(path uint64, element *abi.Type, start unsafe.Pointer, length uintptr) {
	d.addWord(mixText(path, "length"), uint64(length))
	if element.Size() == 0 || length == 0 || !d.enters(start) {
		return
	}

	// Only elements with pointers can lead back to their slice.
	isNew := !element.Pointers() || d.visit(digestedRange{element, start, length})
	if isNew {
		d.addElements(path, element, start, d.readable(start, length*element.Size())/element.Size())
	}
}

func (d *digester) addElements(path uint64, element *abi.Type, start unsafe.Pointer, count uintptr) {
	bytes := unsafe.String((*byte)(start), count*element.Size())
	switch {
	case element.Kind() == abi.Uint8:
		d.addText(path, bytes)
	case typeinfo.IsNumberOrBool(element.Kind()) && hasOnlyZeroes(bytes):
	case typeinfo.IsNumberOrBool(element.Kind()) && startUp.hasDrawnBytes(bytes): // as in a big.Int
		d.addDrawn(path)
	default:
		for i := range count {
			d.add(mix(path, uint64(i)), element, unsafe.Add(start, i*element.Size()))
		}
	}
}

func (d *digester) addMap(path uint64, t *runtime.DGMapType, m *maps.Map) {
	m = d.mapAt(m)
	isNew := m != nil && m.Used() > 0 && d.enters(unsafe.Pointer(m)) && d.visit(digestedRange{start: unsafe.Pointer(m)})
	if !isNew {
		return
	}
	if m.DGIsPaged() || m.DG.Changing != 0 {
		d.isPartial = true
		return
	}

	type entry struct {
		path         uint64
		key, element unsafe.Pointer
	}
	entries := make([]entry, 0, m.Used())
	lite.EachEntry(t, m, func(key, element unsafe.Pointer) {
		ofKey := digester{isStored: d.isStored, isExact: d.isExact} // it follows no pointers
		ofKey.add(firstPath, t.Key, key)
		entries = append(entries, entry{mix(path, ofKey.sum), key, element})
	})

	// What several entries lead to counts under the first, so the order must not be that of the map.
	if t.Key.Pointers() && t.Key.Kind() != abi.String || t.Elem.Pointers() && t.Elem.Kind() != abi.String {
		lite.SortBy(entries, func(a, b entry) bool { return a.path < b.path })
	}
	for _, e := range entries {
		d.addWord(mixText(e.path, "entry"), 1)
		d.add(mixText(e.path, "key"), t.Key, e.key)
		d.add(e.path, t.Elem, e.element)
	}
}

// mapAt returns the map that a pointer means. Until the graft, a stored pointer to a map of the spine leads to this
// copy's own.
func (d *digester) mapAt(m *maps.Map) *maps.Map {
	if s := ownSpine.byStart[unsafe.Pointer(m)]; d.isStored && s != nil && s.shared != nil {
		return (*maps.Map)(s.shared.Address())
	}
	if member.IsStandIn(unsafe.Pointer(m)) {
		d.isPartial = true
		return nil
	}
	return m
}

func (d *digester) addPointer(path uint64, target *abi.Type, p unsafe.Pointer) {
	if p == nil {
		return
	}
	d.addWord(mixText(path, "pointer"), 1)

	switch name := symbols.variableOf[p]; {
	case name != "":
		d.addText(path, name)
	case member.IsStandIn(p):
		d.isPartial = true
	case ownSpine.byStart[startOfObject(p)] != nil: // its fields are compared one by one
		if d.isExact {
			d.addWord(path, uint64(uintptr(p)))
		}
	case runtime.DGInImage(p) && image.VariableAt(p) == nil: // the standard library fills its tables when it needs them
	default:
		isNew := d.enters(p) && d.visit(digestedRange{target, p, 0})
		if isNew {
			d.pending = append(d.pending, digestedValue{path, target, p})
		}
	}
}

// How a struct is digested.
const (
	byFields = iota
	notAtAll
	asTime
	asZone
	asAtomicPointer
	asKey
)

// A structDigest says how the values of one type are digested.
type structDigest struct {
	way    int
	fields []digestedField // the shared ones
}

type digestedField struct {
	name   uint64
	typ    *abi.Type
	offset uintptr
}

func structDigestOf(t *abi.Type) *structDigest {
	if s := typeIndex.digests[t]; s != nil {
		return s
	}

	s := &structDigest{way: wayToDigest(t)}
	typeIndex.digests[t] = s
	for i, f := range t.StructType().Fields {
		if s.way != notAtAll && !f.Name.IsBlank() && !isOwnField(t, i) {
			s.fields = append(s.fields, digestedField{mixText(0, storedNameOfField(t, i)), f.Typ, f.Offset})
		}
	}
	return s
}

func wayToDigest(t *abi.Type) int {
	switch typeinfo.QualifiedName(t) {
	case "time.Time":
		return asTime
	case "time.Location":
		return asZone
	case "sync/atomic.Pointer":
		return asAtomicPointer
	case "sync.Map", "sync.dgMap":
		return byFields
	}

	if _, pkg := runtime.DGTypeName(t); resources.OfType(typeinfo.QualifiedName(t)).NoSettings || resources.OfPackage(pkg).NoSettings {
		return notAtAll
	}
	if isKeyOrCertificate(t) {
		return asKey
	}
	return byFields
}

func isKeyOrCertificate(t *abi.Type) bool {
	return stringslite.HasPrefix(typeinfo.QualifiedName(t), "crypto/")
}

func (d *digester) addStruct(path uint64, t *abi.Type, p unsafe.Pointer) {
	switch s := structDigestOf(t); {
	case d.isExact && (s.way == asZone || spineType(t).IsOwnByType() && typeinfo.QualifiedName(t) != "sync.dgMap"): // the content of a sync.Map
	case s.way == asTime && !d.isExact:
		d.addTime(path, (*timeWords)(p))
	case s.way == asZone:
		content := (*Zone)(p).content()
		if (*Zone)(p).isOfDatabase() {
			content.rules = 0 // an update of the database changes no setting
		}
		d.addText(mix(path, content.rules), "zone "+content.name)
	case s.way == asAtomicPointer:
		fields := t.StructType().Fields
		d.addPointer(path, fields[0].Typ.Elem().Elem(), *(*unsafe.Pointer)(unsafe.Add(p, fields[len(fields)-1].Offset)))
	case s.way == asKey && !d.isOfKey && !d.isExact:
		// All of a generated key follows from its random part.
		if key := (digester{isStored: d.isStored, isOfKey: true}).digest(t, p); key.variesByStart {
			d.isDrawn = d.isDrawn || key.isDrawn
			d.addVarying(path)
		} else if key.sum != 0 {
			d.sum, d.isPartial = d.sum+mix(path, key.sum), d.isPartial || key.isPartial
		}
	default:
		for _, f := range s.fields {
			d.add(mix(path, f.name), f.typ, unsafe.Add(p, f.offset))
		}
	}
}

// timeWords are the fields of a time.Time.
type timeWords struct {
	wall    uint64
	seconds int64 // since the year 1, unless wall has a reading of the monotonic clock
	zone    unsafe.Pointer
}

func (d *digester) addTime(path uint64, t *timeWords) {
	const hasMonotonic, nanoseconds, secondsUntil1970 = 1 << 63, 1<<30 - 1, 62135596800

	// A certificate that was issued a moment ago is still a setting.
	if t.wall&hasMonotonic != 0 || !d.isOfKey && startUp.isTimestamp(t.seconds-secondsUntil1970) {
		d.addVarying(path)
		return
	}
	d.addWord(path, uint64(t.seconds))
	d.addWord(mix(path, 1), t.wall&nanoseconds)
	d.addPointer(path, zones.typ, t.zone)
}
