package witness

import (
	"internal/abi"
	"internal/distgear/copies"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

const wordSize = 8

// longestChunk bounds the pieces of a group's list, so that a large one is never copied to grow.
const longestChunk = 4096

// notes describes the private memory at the first look. One goroutine uses them.
type notes struct {
	places places
	groups []*group
	stacks stacks

	objects, bytes uint64

	// The rest serves the walk only.
	byKey    map[groupKey]*group
	recent   [61]*group
	literals map[unsafe.Pointer]string

	// An object that the walk has passed through may still turn out to be the data of a place.
	passed, noted lite.AddressSet

	// These have members that are not walked yet. Those with a place go first, so that the shortest name wins.
	urgent, pending []*group
}

type groupKey struct {
	typ   *abi.Type // of the elements; nil for bytes
	place *place
	count uintptr        // the elements of each member; 0 means as many as fit into its object
	code  unsafe.Pointer // of a closure
}

// A group is the values of one type that one place leads to.
type group struct {
	groupKey
	layout

	chunks      [][]unsafe.Pointer // the members
	chunk, next int                // the first member that is not walked yet
	isQueued    bool
}

func takeNotes() *notes {
	n := &notes{places: places{}, byKey: map[groupKey]*group{}, literals: textsByAddress(runtime.DGReferenceFunction)}

	// An object is named after the first place that leads to it, so the best names for a root come first.
	n.addVariables(spine.Program)
	for _, f := range copies.OwnFields() {
		step := stepOfField(f.Owner, f.Name)
		step.Kind = protocol.PlaceOwnField
		n.add(n.groupOf(groupKey{typ: f.Type, place: n.places.below(nil, step), count: 1}), f.Address)
	}
	n.walk()
	n.addVariables(spine.Dependency)
	n.walk()

	n.addMachinery()
	n.walk()
	n.addStacks()

	n.byKey, n.literals, n.passed, n.noted = nil, nil, lite.AddressSet{}, lite.AddressSet{}
	return n
}

func (n *notes) addVariables(origin spine.Origin) {
	for _, v := range image.Variables() {
		pkg := image.PackageOf(v.Name)
		if v.Index != 0 || !v.HasName() || !holdsState(pkg) || copies.OriginOf(pkg) != origin {
			continue
		}
		n.addVariable(v, n.places.below(nil, protocol.PlaceStep{Kind: protocol.PlaceVariable, Scope: pkg, Name: lite.AfterLastDot(v.Name)}))
	}
}

// addMachinery adds the variables that hold no state, but may lead to handlers. It must not take every pointer in the
// image: those of the upper half lead to its scratch values, which have the types of the state.
func (n *notes) addMachinery() {
	if router := (*abi.EmptyInterface)(unsafe.Pointer(&DefaultRouter)); router.Type != nil {
		n.add(n.groupOf(groupKey{typ: router.Type.Elem(), count: 1}), router.Data)
	}
	for address := range textsByAddress(runtime.DGReferencePointer) {
		n.follow(*(*unsafe.Pointer)(address), nil)
	}
	for _, v := range image.Variables() {
		if v.Index == 0 && v.HasName() && !holdsState(image.PackageOf(v.Name)) {
			n.addVariable(v, nil)
		}
	}
}

func (n *notes) addVariable(v *image.Variable, at *place) {
	key := groupKey{typ: v.Type, place: at, count: v.Size}
	if v.Type != nil {
		key.count /= v.Type.Size()
	}
	n.add(n.groupOf(key), v.Address)
}

// follow adds the object that p points into, unless it is shared or known.
func (n *notes) follow(p unsafe.Pointer, at *place) {
	if p == nil {
		return
	}

	object := runtime.DGFind(p)
	if object.Start == nil {
		// The compiler lays the initial values of variables out in the image.
		if v := image.VariableAt(p); v != nil && !v.HasName() && v.Index == 0 && n.isNew(v.Address, v.Type, at) {
			n.addVariable(v, at)
		}
		return
	}
	if object.Index != 0 || object.Unknown {
		return
	}

	if at == nil {
		at = n.placeOfNamedValue(object.Type)
	}
	key := groupKey{typ: object.Type, place: at}
	switch {
	case object.IsMap:
		key.typ, key.count = abi.TypeFor[maps.Map](), 1
	case key.typ == runtime.DGChannelType():
		key.count = 1
	case key.typ != nil && typeinfo.IsClosure(key.typ):
		key.place, key.count, key.code = nil, 1, *(*unsafe.Pointer)(object.Start)
	}
	if n.isNew(object.Start, key.typ, key.place) {
		n.add(n.groupOf(key), object.Start)
		n.objects++
		n.bytes += uint64(object.Size)
	}
}

// placeOfNamedValue returns a place for a map or a number whose type the program has declared, such as a handler that only
// a router keeps. It returns nil for other types, which may be nil. A struct has the places of its fields.
func (n *notes) placeOfNamedValue(t *abi.Type) *place {
	if t == nil || t.Kind() == abi.Struct || !t.HasName() {
		return nil
	}
	if _, pkg := runtime.DGTypeName(t); !holdsState(pkg) {
		return nil
	}
	return n.places.below(nil, protocol.PlaceStep{Kind: protocol.PlaceField, Scope: typeinfo.QualifiedName(t)})
}

// isNew marks an object, and reports whether the walk has yet to take it in that way.
func (n *notes) isNew(start unsafe.Pointer, t *abi.Type, at *place) bool {
	if at != nil {
		return n.noted.Add(uintptr(start))
	}
	if t == nil || n.noted.Has(uintptr(start)) {
		return false
	}
	if t.Kind() == abi.Struct && holdsState(packageOfStruct(t)) { // its fields are places however it is reached
		return n.noted.Add(uintptr(start))
	}
	return t.Pointers() && n.passed.Add(uintptr(start))
}

func (n *notes) groupOf(key groupKey) *group {
	// A walk through a large collection asks for the same few groups in turn.
	recent := &n.recent[(uintptr(unsafe.Pointer(key.place))^uintptr(unsafe.Pointer(key.typ)))/16%uintptr(len(n.recent))]
	if g := *recent; g != nil && g.groupKey == key {
		return g
	}
	if g := n.byKey[key]; g != nil {
		*recent = g
		return g
	}

	g := &group{groupKey: key}
	n.byKey[key], n.groups = g, append(n.groups, g)

	switch {
	case key.code != nil:
		n.layClosure(&g.layout, key.typ, key.code)
	case g.isPlain():
		if key.place != nil {
			g.compared = []comparedPart{{place: key.place}}
		}
	default:
		n.lay(&g.layout, key.typ, 0, key.place)
	}
	return g
}

// isPlain reports whether each member is hashed as a whole.
func (g *group) isPlain() bool {
	return g.typ == nil || !g.typ.Pointers() && g.typ.Kind() != abi.Struct
}

func (n *notes) add(g *group, member unsafe.Pointer) {
	last := len(g.chunks) - 1
	if last < 0 || len(g.chunks[last]) == longestChunk {
		g.chunks, last = append(g.chunks, nil), last+1
	}
	if last > 0 && g.chunks[last] == nil {
		g.chunks[last] = make([]unsafe.Pointer, 0, longestChunk)
	}
	g.chunks[last] = append(g.chunks[last], member)

	switch {
	case g.isQueued:
	case len(g.compared) > 0:
		n.urgent = append(n.urgent, g)
	default:
		n.pending = append(n.pending, g)
	}
	g.isQueued = true
}

// walk goes on until all members of all groups are walked.
func (n *notes) walk() {
	for len(n.urgent)+len(n.pending) > 0 {
		queue := &n.urgent
		if len(n.urgent) == 0 {
			queue = &n.pending
		}
		g := (*queue)[0]
		*queue = (*queue)[1:]

		for g.chunk < len(g.chunks) && g.next < len(g.chunks[g.chunk]) {
			member := g.chunks[g.chunk][g.next]
			if g.next++; g.next == longestChunk {
				g.chunk, g.next = g.chunk+1, 0
			}
			n.walkMember(g, member)
		}
		g.isQueued = false
		if len(g.compared) == 0 {
			g.chunks, g.chunk, g.next = nil, 0, 0
		}
	}
}

func (n *notes) walkMember(g *group, member unsafe.Pointer) {
	size := g.sizeOf(member)
	for i := range g.compared {
		g.compared[i].sum += g.hashOfPart(member, size, &g.compared[i])
	}
	if len(g.pointers)+len(g.arrays) == 0 {
		return
	}

	for offset := uintptr(0); offset < size; offset += g.typ.Size() {
		for _, part := range g.pointers {
			n.follow(*(*unsafe.Pointer)(unsafe.Add(member, offset+part.offset)), part.place)
		}
		for _, part := range g.arrays {
			n.add(part.group, unsafe.Add(member, offset+part.offset))
		}
	}
}

// sizeOf returns the bytes of a member's whole elements.
func (g *group) sizeOf(member unsafe.Pointer) uintptr {
	element := uintptr(1)
	if g.typ != nil {
		element = max(g.typ.Size(), 1)
	}
	if g.count != 0 {
		return g.count * element
	}
	return runtime.DGFind(member).Size / element * element
}

func (g *group) hashOfPart(member unsafe.Pointer, size uintptr, part *comparedPart) (sum uint64) {
	if g.isPlain() {
		return hashOf(member, size)
	}
	for offset := uintptr(0); offset < size; offset += g.typ.Size() {
		sum += hashOf(unsafe.Add(member, offset+part.offset), part.size)
	}
	return sum
}

// compare returns the paths to the places that differ from the notes, but for those behind another such place.
func (n *notes) compare() (paths [][]protocol.PlaceStep) {
	var changed []*place
	isChanged := map[*place]bool{}
	note := func(p *place) {
		if !isChanged[p] {
			changed, isChanged[p] = append(changed, p), true
		}
	}

	for _, g := range n.groups {
		for i, sum := range g.sums() {
			if sum != g.compared[i].sum {
				note(g.compared[i].place)
			}
		}
	}
	n.stacks.compare(note)

	for _, p := range changed {
		above := p.parent
		for above != nil && !isChanged[above] {
			above = above.parent
		}
		if above == nil {
			paths = append(paths, p.path())
		}
	}
	return paths
}

func (g *group) sums() []uint64 {
	sums := make([]uint64, len(g.compared))
	for _, chunk := range g.chunks {
		for _, member := range chunk {
			size := g.sizeOf(member)
			for i := range sums {
				sums[i] += g.hashOfPart(member, size, &g.compared[i])
			}
		}
	}
	return sums
}
