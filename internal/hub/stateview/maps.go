package stateview

// This file reads the entries of maps, and names them.

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// longestName is the length in bytes of the longest key that names its entry. Each path into the entry repeats it.
const longestName = 512

// A storedMap is a map that is not nil.
type storedMap struct {
	*reader
	heap.Object
	keyType, elementType *storedform.Type
}

type entry struct {
	protocol.Entry
	position uint64
}

// asMap reports false for nil, and for a map whose entries the catalogue does not describe.
func (v value) asMap() (storedMap, bool) {
	o, ok := v.asObject()
	m := storedMap{v.reader, o, v.Type.KeyType(), v.Type.ElemType()}
	if stored := v.catalogue.ShapeOf(o).Type; ok && stored != nil && storedform.IsWidened(stored.Elem, v.Type.Elem) {
		m.elementType = stored.ElemType()
	}
	if o.Length == 0 {
		m.keyType = cmp.Or(m.keyType, &storedform.Type{Definition: catalogue.Definition{Kind: catalogue.String}})
		return m, ok
	}
	return m, ok && m.keyType != nil && m.elementType != nil
}

func (m storedMap) key(e entry) value     { return m.valueOf(m.keyType, e.Key) }
func (m storedMap) element(e entry) value { return m.valueOf(m.elementType, e.Element) }

func (m storedMap) pair(e entry) []member {
	return []member{{"key", m.key(e)}, {"value", m.element(e)}}
}

// scan visits the entries from a position on, until visit refuses one or the work is used up. It returns the position
// of the rest, if there may be one.
func (m storedMap) scan(from uint64, visit func(entry) bool) (rest uint64, hasRest bool) {
	changed := m.draft.changedMap(m.ID)
	if changed != nil {
		if hasTakenAll := changed.visit(m.heap, visit); !hasTakenAll || changed.isNew || changed.isCleared {
			return 0, !hasTakenAll
		}
	}

	for m.Length > 0 {
		bucket, next := m.heap.Bucket(m.Object, from)
		m.catalogue.Work += 1 + len(bucket)

		entries := make([]entry, len(bucket))
		for i, e := range bucket {
			entries[i] = entry{e, m.heap.Position(e)}
		}
		slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.position, b.position) })
		for _, e := range entries {
			if e.position >= from && !changed.hides(e.Entry) && !visit(e) {
				return e.position, true
			}
		}

		if from = next; next == 0 || m.isExhausted() {
			return next, next != 0
		}
	}
	return 0, false
}

// hasNames reports whether the keys of the map are usually names.
func (m storedMap) hasNames() bool {
	k := m.keyType.Kind
	return m.keyType.IsIntegerOrBool() || k == catalogue.String || k == catalogue.Interface
}

// nameOf returns a key as a name in JSON and as a step of a path, and reports whether it can be written so.
func nameOf(key value) (name, inPath string, ok bool) {
	if key.isHidden() {
		return "", "", false
	}

	isInInterface := key.kind() == catalogue.Interface
	if isInInterface {
		key = key.elem()
	}

	if key.exists() && key.Type.IsIntegerOrBool() {
		if name = key.formatInteger(); isInInterface {
			return "$" + key.Type.Name + "(" + name + ")", key.Type.Name + "(" + name + ")", !strings.Contains(key.Type.Name, "]")
		}
		return name, name, true
	}

	s, ok := key.sequence()
	if !ok || key.kind() != catalogue.String || s.length > longestName || isInInterface && key.Type.Name != "string" {
		return "", "", false
	}
	name = string(s.bytes(0, s.length))
	if inPath = strconv.Quote(name); !utf8.ValidString(name) || strings.HasPrefix(name, "$") {
		name = "$" + inPath
	}
	return name, inPath, true
}

// lookUp returns the entry whose key a step of a path names.
func (m storedMap) lookUp(s step) (entry, bool) {
	if m.Length == 0 {
		return entry{}, false
	}

	type candidate struct {
		typ  *storedform.Type
		text string
	}

	candidates := []candidate{{m.keyType, s.text}}
	if m.keyType.Kind == catalogue.Interface {
		candidates[0].typ = m.catalogue.Defined("string")
		if name, inner, _ := strings.Cut(strings.TrimSuffix(s.text, ")"), "("); !s.isQuoted {
			candidates = []candidate{{m.catalogue.Defined(name), inner}, {m.catalogue.Defined("int"), s.text}, candidates[0]}
		}
	}

	for _, c := range candidates {
		if id := m.idOf(c.typ, c.text); id != nil {
			if e, ok := m.heap.Entry(m.Object, id); ok {
				return entry{Entry: e}, true
			}
		}
	}
	return entry{}, false
}

// parseInteger returns the stored bytes of an integer or a bool, or nil.
func parseInteger(t *storedform.Type, text string) []byte {
	n, err := strconv.ParseUint(text, 10, int(8*t.Size))
	switch t.Kind {
	case catalogue.Bool:
		return map[string][]byte{"false": {0}, "true": {1}}[text]
	case catalogue.Int:
		var signed int64
		signed, err = strconv.ParseInt(text, 10, int(8*t.Size))
		n = uint64(signed)
	default:
	}

	if err != nil || !t.IsIntegerOrBool() {
		return nil
	}
	return binary.LittleEndian.AppendUint64(nil, n)[:t.Size]
}

// idOf returns the ID of the entry whose key has a type and a text, or nil unless that is a string, an integer or a bool.
func (m storedMap) idOf(t *storedform.Type, text string) []byte {
	if t == nil || m.hidesType(t) {
		return nil
	}
	if t.Kind == catalogue.String {
		return storedform.ScalarID(m.keyType, t, []byte(text))
	}
	if number := parseInteger(t, text); number != nil {
		return storedform.ScalarID(m.keyType, t, number)
	}
	return nil
}
