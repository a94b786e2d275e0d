package statedump

// This file finds the objects that the roots lead to, and those among them to which more than one way leads. Only such a
// shared object needs an ID in the file. Any other can stand where its one pointer is.
//
// The heap may be on disk, where neighbouring IDs share a page. So a pointer only sets a bit, and all reached objects of a
// neighbourhood are visited together.

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const neighbours = 32

// A neighbourhood has a bit for each of some consecutive IDs.
type neighbourhood struct {
	first           uint64
	reached, shared uint32

	// The strings and the values of interfaces in a key are written in place even if they are shared, since the identity
	// of the key consists of them. So each object that such a value points to counts as shared.
	inKey uint32

	toVisit, toVisitInKey uint32

	sharedBefore uint32 // the last ID in the file before those of these objects
	shapes       [neighbours]uint32
}

// A census is the result of the walk.
type census struct {
	*source
	byNumber map[uint64]*neighbourhood
	all      []*neighbourhood // by ascending IDs once the walk has ended
	pending  []*neighbourhood
	shared   uint32 // the last ID in the file that a shared object has

	shapes       []shape
	shapeIndexes map[storedShape]uint32
}

type storedShape struct {
	heap.Shape
	mapType string
}

// takeCensus numbers the shared objects from idOffset+1 on.
func takeCensus(s *source, roots []protocol.Root, idOffset uint32) *census {
	c := &census{source: s, shared: idOffset, byNumber: map[uint64]*neighbourhood{}, shapeIndexes: map[storedShape]uint32{}}
	for _, root := range roots {
		if root.IsVariable {
			c.reach(root.Object)
		}
	}
	for len(c.pending) > 0 {
		n := c.pending[len(c.pending)-1]
		c.pending = c.pending[:len(c.pending)-1]
		c.visitNeighbours(n)
	}

	// The other roots keep nothing alive.
	for _, root := range roots {
		if n, bit := c.locate(root.Object); n.reached&bit != 0 {
			n.shared |= bit
		}
	}

	slices.SortFunc(c.all, func(a, b *neighbourhood) int {
		c.spend(1)
		return cmp.Compare(a.first, b.first)
	})
	for _, n := range c.all {
		n.sharedBefore = c.shared
		c.shared += uint32(bits.OnesCount32(n.shared))
	}
	return c
}

func (c *census) locate(id uint64) (n *neighbourhood, bit uint32) {
	if n = c.byNumber[id/neighbours]; n == nil {
		n = &neighbourhood{first: id - id%neighbours}
		c.byNumber[id/neighbours], c.all = n, append(c.all, n)
	}
	return n, 1 << (id % neighbours)
}

func (c *census) schedule(n *neighbourhood, visits *uint32, bit uint32) {
	if n.toVisit|n.toVisitInKey == 0 {
		c.pending = append(c.pending, n)
	}
	*visits |= bit
}

func (c *census) reach(id uint64) {
	if n, bit := c.locate(id); n.reached&bit != 0 {
		n.shared |= bit
	} else {
		n.reached |= bit
		c.schedule(n, &n.toVisit, bit)
	}
}

func (c *census) reachInKey(id uint64) {
	if n, bit := c.locate(id); n.inKey&bit == 0 {
		n.inKey |= bit
		c.schedule(n, &n.toVisitInKey, bit)
	}
}

func (c *census) visitNeighbours(n *neighbourhood) {
	plain, inKey := n.toVisit, n.toVisitInKey
	n.toVisit, n.toVisitInKey = 0, 0

	for rest := plain | inKey; rest != 0; rest &= rest - 1 {
		i := bits.TrailingZeros32(rest)
		id := n.first + uint64(i)
		_, o := c.find(id)
		n.shapes[i] = c.internShape(&o)

		s := c.shapes[n.shapes[i]]
		blocks := (o.Size + protocol.BlockSize - 1) / protocol.BlockSize
		if o.Class == protocol.Array {
			blocks = 0
		}
		if plain>>i&1 != 0 {
			c.visit(id, s, blocks)
		}
		for number := uint64(0); inKey>>i&1 != 0 && number < blocks; number++ {
			view, o := c.find(id)
			c.visitKey(s.Type, s.Count, view.Block(o, number))
		}
	}
}

func (c *census) internShape(o *heap.Object) uint32 {
	key := storedShape{o.Shape, string(o.MapType)}
	index, isKnown := c.shapeIndexes[key]
	if !isKnown {
		index = uint32(len(c.shapes))
		c.shapes, c.shapeIndexes[key] = append(c.shapes, c.types.shapeOf(o)), index
	}
	return index
}

func (c *census) visit(id uint64, s shape, blocks uint64) {
	switch {
	case s.Class == storedform.OfMap && s.Type != nil:
		keys := s.Type.KeyType()
		c.eachBucket(id, func(entries []protocol.Entry) {
			for _, e := range entries {
				if firstNamed(e.Key) != 0 {
					c.visitKey(keys, keys.Count, e.Key)
				}
				c.visitChanges(e.Element)
			}
		})
	case s.Class == storedform.OfChannel:
		for i := range c.bufferOf(id).Length {
			c.visitChanges(c.buffered(id, i))
		}
	default:
		for number := range blocks {
			view, o := c.find(id)
			c.visitChanges(view.Block(o, number))
		}
	}
}

func (c *census) visitChanges(changes []byte) {
	var change protocol.Change
	for r := (protocol.Reader{Rest: changes}); r.Change(&change); {
		if change.IsLeaf() && change.Number != 0 {
			c.reach(change.Number)
		}
	}
}

func (c *census) visitKey(t *storedform.Type, elements uint64, changes []byte) {
	var change protocol.Change
	for r := (protocol.Reader{Rest: changes}); r.Change(&change); changes = r.Rest {
		if !change.IsLeaf() || change.Number == 0 {
			continue
		}

		n, _, _ := t.Form().AtPlace(elements, change.Offset)
		if kind := n.Type.Kind; kind == catalogue.String || kind == catalogue.Interface && !c.numbered(storedform.ReadLeaf(changes).Number).IsPointerShaped {
			c.reachInKey(change.Number)
		} else {
			c.reach(change.Number)
			c.reach(change.Number)
		}
	}
}

// firstNamed returns the first object that a list of changes names, or 0.
func firstNamed(changes []byte) uint64 {
	var c protocol.Change
	for r := (protocol.Reader{Rest: changes}); r.Change(&c); {
		if c.IsLeaf() && c.Number != 0 {
			return c.Number
		}
	}
	return 0
}

// describe returns the shape of a reached object, and its ID in the file if it is shared.
func (c *census) describe(id uint64) (s shape, sharedAs uint32) {
	n, bit := c.locate(id)
	if n.shared&bit != 0 {
		sharedAs = n.sharedBefore + uint32(bits.OnesCount32(n.shared&(bit-1))) + 1
	}
	return c.shapes[n.shapes[id%neighbours]], sharedAs
}
