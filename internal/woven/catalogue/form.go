package catalogue

// This file gives each field of an object a place for its value, and an address for pointers to it.

const wordSize = 8

// A Form is the stored layout of objects whose elements have one type.
//
// It has a layer for each entry that has added fields, at any depth. An object has the first layer of all its
// elements, then the second of all, and so on. So new fields lie behind all that is stored, and no object is rewritten.
type Form struct {
	Top    *Node
	Nodes  []*Node // by ascending address
	Layers int

	layers []*layer
}

type layer struct {
	base, size uint64  // for one element: the bytes of the layers before, and of this one
	leaves     []*Node // by ascending offset
}

// A Node is an element, or a field within it at any depth.
//
// Its values are counted through the whole object. Those of the top are the elements. Within the value i of a
// struct, a field has the values from i*Len on.
type Node struct {
	Name     string // empty at the top
	Declared *Type  // with its arrays; nil for a field that each copy has for itself
	Type     *Type  // without them; nil likewise
	Len      uint64 // the product of their lengths
	Count    uint64 // of its values in one element
	Size     uint64 // the stored bytes of one value; 0 for a struct, a lock and an own field

	Parent *Node
	Fields []*Node
	Index  int // in Nodes
	Layer  int

	birth           uint64
	layer           *layer
	offset, address uint64 // of its first value, for an object with one element
}

// Form lays out the fields that the catalogue has so far.
func (t *Type) Form() *Form {
	t, _ = t.Elements()
	f := &Form{Top: &Node{Declared: t, Type: t, Len: 1, Count: 1, birth: t.Number}}

	var base, address uint64
	for rest := f.Top.expand(nil); len(rest) > 0; f.Layers++ {
		var born []*Node
		born, rest = splitOldest(rest)

		l := &layer{base: base}
		for _, n := range born {
			n.Index, n.Layer, n.layer, n.address = len(f.Nodes), f.Layers, l, address
			f.Nodes, address = append(f.Nodes, n), address+n.Count*n.Span()
			if n.Size*n.Count > 0 {
				n.offset = roundUp(l.size, min(n.Size, wordSize))
				l.leaves, l.size = append(l.leaves, n), n.offset+n.Size*n.Count
			}
		}

		// The hub wants pointers at multiples of a word, and a later layer may have one.
		if t.Kind == Struct {
			l.size = roundUp(l.size, wordSize)
		}
		f.layers, base = append(f.layers, l), base+l.size
	}
	return f
}

func roundUp(n, unit uint64) uint64 { return (n + unit - 1) / unit * unit }

func splitOldest(nodes []*Node) (oldest, rest []*Node) {
	birth := nodes[0].birth
	for _, n := range nodes {
		birth = min(birth, n.birth)
	}
	for _, n := range nodes {
		if n.birth == birth {
			oldest = append(oldest, n)
		} else {
			rest = append(rest, n)
		}
	}
	return oldest, rest
}

// expand makes the fields of the node, and appends it and them to all.
func (n *Node) expand(all []*Node) []*Node {
	all = append(all, n)
	t := n.Type
	if t == nil {
		return all
	}

	n.Size = t.storedSize()
	for i, f := range t.Fields {
		field := &Node{Name: f.Name, Declared: t.catalogue.Type(f.Type), Len: 1, Parent: n, birth: max(n.birth, t.births[i])}
		if field.Declared != nil {
			field.Type, field.Len = field.Declared.Elements()
		}

		// One build may have A within B, and another B within A. None has A within A.
		if field.Count = n.Count * field.Len; !n.liesWithin(field.Type) {
			n.Fields, all = append(n.Fields, field), field.expand(all)
		}
	}
	return all
}

func (n *Node) liesWithin(t *Type) bool { return n != nil && (n.Type == t || n.Parent.liesWithin(t)) }

func (t *Type) storedSize() uint64 {
	switch {
	case t.Kind.IsNumber():
		return t.Size
	case t.Kind == Slice:
		return 3 * wordSize
	case t.Kind >= Lock:
		return 0
	}
	return wordSize
}

// Size returns the bytes of one element, in all layers.
func (f *Form) Size() uint64 {
	last := f.layers[len(f.layers)-1]
	return last.base + last.size
}

// Place returns the offset at which a value is stored, in an object with some elements.
func (n *Node) Place(elements, value uint64) uint64 {
	return elements*n.layer.base + value/n.Count*n.layer.size + n.offset + value%n.Count*n.Size
}

// AtPlace returns the value that has a stored byte, and which of its bytes that is. For padding the node is nil.
func (f *Form) AtPlace(elements, place uint64) (n *Node, value, within uint64) {
	for _, l := range f.layers {
		if place >= elements*l.size {
			place -= elements * l.size
			continue
		}

		element, offset := place/l.size, place%l.size
		n = lastFrom(l.leaves, func(n *Node) bool { return n.offset <= offset })
		if offset -= n.offset; offset < n.Count*n.Size {
			return n, element*n.Count + offset/n.Size, offset % n.Size
		}
		break
	}
	return nil, 0, 0
}

// Span returns the number of addresses that one value has. Package unsafe can point into a number or a header.
func (n *Node) Span() uint64 {
	switch {
	case n.Size == 0:
		return 1
	case n.Type.Kind.IsNumber():
		return n.Size
	}
	return 3 * wordSize
}

// Address returns what a pointer to a byte of a value says. A struct and its first field have different
// addresses, since another build may order the fields differently. The first element has 0.
func (n *Node) Address(elements, value, within uint64) uint64 {
	return (n.address+value%n.Count*n.Span()+within)*elements + value/n.Count
}

// AtAddress undoes Address. The node is nil if the form has no such address.
func (f *Form) AtAddress(elements, address uint64) (n *Node, value, within uint64) {
	element, address := address%elements, address/elements
	n = lastFrom(f.Nodes, func(n *Node) bool { return n.address <= address })
	if address -= n.address; address >= n.Count*n.Span() {
		return nil, 0, 0
	}
	return n, element*n.Count + address/n.Span(), address % n.Span()
}

// lastFrom returns the last of the nodes at the beginning of a list for which a condition holds. It does for the first.
func lastFrom(nodes []*Node, holds func(*Node) bool) *Node {
	for len(nodes) > 1 {
		if middle := len(nodes) / 2; holds(nodes[middle]) {
			nodes = nodes[middle:]
		} else {
			nodes = nodes[:middle]
		}
	}
	return nodes[0]
}

// FullName returns the name of a field as the user would list it, and at the top that of the type.
func (n *Node) FullName() string {
	if n.Parent == nil {
		return n.Type.Name
	}
	return fieldName(n.Parent.Type.Name, n.Name)
}
