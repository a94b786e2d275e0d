package stateview

// This file adds up the bytes of a state by its fields, and counts them exactly. samples.go estimates them.

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

const (
	// Further fields count for the field around them. The outermost two levels may take twice the number.
	mostSizedFields = 300
	mostSizedLevels = 8

	roundedTo = 1 << 10 // bytes
)

// A sizeTable has a row for each field that has been met.
type sizeTable struct {
	top  *sizeRow
	rows int
}

type sizeRow struct {
	status.FieldSize // without its numbers

	bytes, entries float64 // without those of the fields within
	within         []*sizeRow
}

// A sizeLabel is a row, and the number of collections that have been entered since its field.
type sizeLabel struct {
	*sizeRow
	collections int
	isBeyond    bool // the field has no row of its own
}

func (t *sizeTable) begin(start part, path string) sizeLabel {
	start.value.refuseHidden(path)
	if t.top == nil {
		t.top = &sizeRow{FieldSize: status.FieldSize{Path: path, Name: path, Type: start.value.shortTypeName()}}
	}
	return sizeLabel{sizeRow: t.top}
}

// rowOf never uses the step to an entry, which has its key.
func (t *sizeTable) rowOf(outer sizeLabel, c child) sizeLabel {
	if !c.isField || outer.isBeyond {
		if c.step[0] == '[' {
			outer.collections++
		}
		return outer
	}

	name := strings.Repeat("[*]", outer.collections) + c.step
	if outer.Path == "" {
		name = name[1:]
	}
	if i := slices.IndexFunc(outer.within, func(row *sizeRow) bool { return row.Name == name }); i >= 0 {
		return sizeLabel{sizeRow: outer.within[i]}
	}

	if t.rows >= 2*mostSizedFields || t.rows >= mostSizedFields && outer.Level >= 2 || outer.Level >= mostSizedLevels {
		outer.isBeyond = true
		return outer
	}
	row := &sizeRow{FieldSize: status.FieldSize{Path: outer.Path + name, Name: name, Level: outer.Level + 1, Type: c.value.shortTypeName()}}
	outer.within, t.rows = append(outer.within, row), t.rows+1
	return sizeLabel{sizeRow: row}
}

// isField reports whether the label is that of its row's own field, and not of something within.
func (l sizeLabel) isField() bool { return l.collections == 0 && !l.isBeyond }

// entriesOf returns what a resolved value adds to the entries of its row.
func (l sizeLabel) entriesOf(v value) uint64 {
	if length, ok := v.collectionLength(); ok && l.isField() {
		return length
	}
	return 0
}

// bytesInPlace returns the bytes of a value itself. Those of a container are in its children.
func (v value) bytesInPlace() uint64 {
	switch kind := v.kind(); {
	case kind.IsNumber():
		return v.Type.Size
	case kind == catalogue.Array && v.hasOnlyNumbers():
		s, _ := v.sequence()
		return s.length * s.at(0).Type.Size
	case kind == catalogue.Struct && v.asLibraryValue() != nil:
		return 3 * wordSize // as a time
	case kind == catalogue.String:
		return v.Node.Size + uint64(len(v.leaf().Text))
	case kind == 0 || kind == catalogue.Array:
		return 0
	}
	return v.Node.Size
}

// bytesOf returns the bytes of a value and of what it resolves to, without children and without its buffer.
func bytesOf(declared, resolved value) uint64 {
	if declared == resolved {
		return declared.bytesInPlace()
	}
	return declared.bytesInPlace() + resolved.bytesInPlace()
}

// buffer returns the object with the bytes of a long string or the numbers of a slice, and the size of all of it. The
// object is 0 if there is none, or if the numbers lie in a struct.
func (v value) buffer() (object, size uint64) {
	if v.kind() != catalogue.String && v.kind() != catalogue.Slice {
		return 0, 0
	}
	first := v.follow(v.leaf().Pointer, nil)
	if !first.kind().IsNumber() || first.object.ID == 0 || first.Node != first.Element.Form().Top {
		return 0, 0
	}
	return first.object.ID, first.Elements * first.Element.Form().Size()
}

// list returns the largest fields.
func (t *sizeTable) list(q status.StateRequest) *status.StateSizes {
	sizes := &status.StateSizes{IsRounded: q.OnlyShape}
	t.top.addUp(q.OnlyShape)

	// No field is larger than the one around it, so the largest ones form a tree.
	all := t.top.appendTo(nil)
	bySize := slices.Clone(all)
	slices.SortStableFunc(bySize, compareRows)
	largest := bySize[:min(len(bySize), q.Limit)]

	size := 0
	for _, row := range all {
		if size < fullSize && slices.Contains(largest, row) {
			sizes.Fields, size = append(sizes.Fields, row.FieldSize), size+len(row.Path)+len(row.Name)+len(row.Type)
		}
	}
	sizes.More = len(sizes.Fields) < len(all)
	return sizes
}

// compareRows goes by the rounded sizes, since an order would tell more.
func compareRows(a, b *sizeRow) int { return cmp.Compare(b.Bytes, a.Bytes) }

// addUp sets the numbers and marks of a row and of those within.
func (row *sizeRow) addUp(isRounded bool) (bytes float64) {
	bytes = row.bytes
	for _, inner := range row.within {
		bytes += inner.addUp(isRounded)
		row.IsSampled = row.IsSampled || inner.IsSampled
		row.IsPartial = row.IsPartial || inner.IsPartial
		row.MayOverlap = row.MayOverlap || inner.MayOverlap
	}

	row.Bytes, row.Entries = uint64(math.Round(bytes)), uint64(math.Round(row.entries))
	if isRounded {
		row.Bytes = (row.Bytes + roundedTo - 1) / roundedTo * roundedTo
	}
	slices.SortStableFunc(row.within, compareRows)
	return bytes
}

func (row *sizeRow) appendTo(rows []*sizeRow) []*sizeRow {
	rows = append(rows, row)
	for _, inner := range row.within {
		rows = inner.appendTo(rows)
	}
	return rows
}

// A count is a walk that adds up sizes. It is its own visitor.
type count struct {
	walk[sizeLabel]
	sizeTable

	buffers objectSet
}

func (c *count) step(r *reader, q status.StateRequest, next string) (status.StateAnswer, bool) {
	if c.buffers == nil {
		c.buffers = objectSet{}
	}
	r.onlyFields = q.OnlyShape
	start, path := r.find(q.Path)
	if !c.proceed(r, start, c.begin(start, path), c) {
		return status.StateAnswer{Sizes: &status.StateSizes{Fields: []status.FieldSize{}, Counted: c.visited, Next: next}}, false
	}

	c.top.IsPartial = c.hasGaps
	sizes := c.list(q)
	sizes.Counted, sizes.HasHidden = c.visited, c.hasHidden
	return status.StateAnswer{Sizes: sizes}, true
}

func (c *count) labelOf(outer sizeLabel, one child, isNew bool) sizeLabel {
	if isNew {
		outer.bytes += float64(one.key.bytesInPlace())
	}
	return c.rowOf(outer, one)
}

func (c *count) visitHidden(at sizeLabel)                            { at.IsHidden = at.IsHidden || at.isField() }
func (c *count) readText(sequence, uint64, sizeLabel) (uint64, bool) { return 0, false }
func (c *count) isFull() bool                                        { return false }

// deferredLabel lets all nodes of a chain or a tree count for the same fields.
func (c *count) deferredLabel(_, alike sizeLabel) (sizeLabel, int, bool) { return alike, 0, true }

func (c *count) visit(declared, v value, at sizeLabel) bool {
	at.bytes += float64(bytesOf(declared, v))
	at.entries += float64(at.entriesOf(v))
	if object, size := v.buffer(); object != 0 && !c.buffers.has(object) {
		c.buffers.add(object)
		at.bytes += float64(size)
	}
	return !v.hasOnlyNumbers()
}
