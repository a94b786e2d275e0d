package coordinator

// This file counts how often the tokens of copies move. The counts are for operators, and are not stored.

import (
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostCounted bounds both tables of a moveCounter.
const mostCounted = 1024

// Moves is the number of Grants of one token. With the Object 0, it is that of the tokens at one offset in many
// objects of one shape. With the zero Shape too, it is that of tokens of which nothing is known any more.
type Moves struct {
	protocol.Key
	Shape         heap.Shape
	Reads, Writes uint64
}

type placeInShape struct {
	shape  heap.Shape
	offset uint64
}

// A moveCounter counts by key the tokens that move most, and the others by shape. So the locks of a million
// sessions take one entry, and no move is left out.
type moveCounter struct {
	byKey   map[protocol.Key]*Moves
	byShape map[placeInShape]Moves
}

func (c *moveCounter) count(key protocol.Key, write bool, shapeOf func(id uint64) heap.Shape) {
	moves := c.byKey[key]
	if moves == nil {
		c.makeRoom()
		moves = &Moves{Key: key, Shape: shapeOf(key.Object)}
		c.byKey[key] = moves
	}

	if write {
		moves.Writes++
	} else {
		moves.Reads++
	}
}

// makeRoom adds the quieter half of a full table to the counts by shape.
func (c *moveCounter) makeRoom() {
	if c.byKey == nil {
		c.byKey, c.byShape = map[protocol.Key]*Moves{}, map[placeInShape]Moves{}
	}
	if len(c.byKey) < mostCounted {
		return
	}

	totals := make([]uint64, 0, mostCounted)
	for _, moves := range c.byKey {
		totals = append(totals, moves.Reads+moves.Writes)
	}
	slices.Sort(totals)

	for key, moves := range c.byKey {
		if moves.Reads+moves.Writes > totals[mostCounted/2] {
			continue
		}
		delete(c.byKey, key)

		place := placeInShape{moves.Shape, key.Offset}
		if _, known := c.byShape[place]; !known && len(c.byShape) >= mostCounted {
			place = placeInShape{}
		}
		sum := c.byShape[place]
		c.byShape[place] = Moves{protocol.Key{Offset: place.offset}, place.shape, sum.Reads + moves.Reads, sum.Writes + moves.Writes}
	}
}

func (c *moveCounter) all() []Moves {
	all := slices.Collect(maps.Values(c.byShape))
	for _, moves := range c.byKey {
		all = append(all, *moves)
	}
	return all
}

// Inspection is what operators may read of the state of copies. It is valid until the next call of the Machine.
type Inspection struct {
	Heap      *heap.View
	Catalogue []byte
	Moves     []Moves // since New or Restore, in any order
}

// Inspect returns the state of a run of copies, or nil while a commit is half applied. It changes nothing.
func (m *Machine) Inspect() *Inspection {
	view := m.heap.View()
	if view == nil {
		return nil
	}
	return &Inspection{Heap: view, Catalogue: m.Catalogue(), Moves: m.moves.all()}
}
