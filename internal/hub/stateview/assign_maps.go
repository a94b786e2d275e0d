package stateview

// This file changes maps. A map stays the object that it is, since copies keep the maps of their start-up.

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// openMap returns a map whose keys and elements are known. It has no object if it is nil.
func (e *editor) openMap(v value) storedMap {
	m, ok := v.asMap()
	if !ok && !v.leaf().IsNil() {
		e.refuse(status.BadRequest, "is a %s that only a copy can read", v.Type.Name)
	}
	if !ok {
		m = storedMap{reader: e.reader}
	}
	m.keyType, m.elementType = e.knownType(v.Type.Key), e.knownType(v.Type.Elem)

	if t := e.catalogue.ShapeOf(m.Object).Type; t != nil && (t.Key != v.Type.Key || t.Elem != v.Type.Elem) {
		e.refuse(status.Conflict, "is a %s, and its entries are stored as those of a %s, which only a copy can convert", v.Type.Name, t.Name)
	}
	return m
}

// changeMap precedes a change of entries. It makes the map if that is nil.
func (e *editor) changeMap(v value) *changedMap {
	e.differ()
	if v.leaf().IsNil() {
		e.putLeaf(v, storedform.Leaf{Pointer: e.draft.newMap()})
	}

	o, _ := v.asObject()
	c := e.draft.changeMap(o)
	if len(c.MapType) == 0 {
		var number protocol.Writer
		number.Uint(v.Type.Number)
		c.MapType = number
	}
	return c
}

// enterMap takes a step to the element of a map, and returns the rest of the path.
func (e *editor) enterMap(v value, s step, rest string, mayBeNew bool) (destination, string) {
	t := destination{container: v, step: s}
	if m, ok := v.asMap(); ok {
		t.entry, _ = m.findEntry(s, e.at.String)
	}
	if t.isNew = len(t.entry.Key) == 0; t.isNew && (!mayBeNew || rest != "" || s.isHandle()) {
		v.findEntry(s, e.at.String()) // it says what is wrong
	}

	m := e.openMap(v)
	if t.isNew {
		t.entry.Entry, t.value = e.newKey(m, m.keyOfStep(s)), e.newValue(m.elementType)
	} else {
		t.value = m.element(t.entry)
	}

	// To Show, a position names the key and the value together.
	if _, isByName := m.lookUp(s); !t.isNew && !isByName && s.isHandle() {
		after, isValue := strings.CutPrefix(rest, ".value")
		if !isValue && (mayBeNew || rest != "") {
			e.refuse(status.BadRequest, "has a key and a value at [%s], and only the value can be changed; add .value to that step", s.text)
		}
		rest = after
	}

	e.writeBacks = append(e.writeBacks, func() {
		if t.isNew || t.value.isChanged {
			e.putEntry(v, m.writable(t.entry, e), t.value, t.isNew)
		}
	})
	return t, rest
}

func (e *editor) putEntry(v value, one protocol.Entry, element value, isNew bool) {
	c := e.changeMap(v)
	one.Element = element.AppendValue(nil)
	if c.entries[string(one.ID())] = one; isNew {
		c.Length++
	}
}

func (e *editor) deleteEntry(v value, old entry) {
	one, c := e.openMap(v).writable(old, e), e.changeMap(v)
	one.Element = nil
	c.entries[string(one.ID())] = one
	c.Length--
}

// A wantedEntry is one of a whole map in JSON.
type wantedEntry struct {
	at      *location
	old     entry // without a Key if it is new
	key     *literal
	element *literal
}

func (e *editor) setMap(v value, l *literal) {
	if !l.isObject() && !l.isArray() {
		e.refuse(status.BadRequest, `is a %s: write an object, or an array of {"key": …, "value": …}`, v.Type.Name)
	}
	if isFirst := e.isFirstVisit(v, l); !isFirst {
		return
	}

	if len(l.members)+len(l.elements) == 0 {
		if o, isStored := v.asObject(); !isStored || o.Length > 0 {
			c := e.changeMap(v)
			c.isCleared, c.Length = true, 0
		}
		return
	}

	m := e.openMap(v)
	wanted := e.listEntries(m, l)
	kept := slices.DeleteFunc(slices.Clone(wanted), func(w wantedEntry) bool { return len(w.old.Key) == 0 })

	// To find the other entries could take as long as the map is large.
	mustClear := uint64(len(kept)) < m.Length
	if mustClear {
		c := e.changeMap(v)
		c.isCleared, c.Length = true, 0
	}

	named := map[string]bool{}
	for _, w := range wanted {
		var element value
		isNew := len(w.old.Key) == 0
		if isNew {
			e.differ()
			w.old.Entry, element = e.newKey(m, w.key), e.newValue(m.elementType)
		} else {
			element = m.element(w.old)
		}
		if named[string(w.old.ID())] {
			e.refuse(status.BadRequest, "would have one key twice, the second time as %s", w.at.step)
		}
		named[string(w.old.ID())] = true

		if e.setWithin(w.at, element, w.element); isNew || mustClear || element.isChanged {
			e.putEntry(v, m.writable(w.old, e), element, isNew || mustClear)
		}
	}
}

// listEntries undoes encodeMap.
func (e *editor) listEntries(m storedMap, l *literal) (all []wantedEntry) {
	addPair := func(pair *literal, name string) {
		key, element := pair.member("key"), pair.member("value")
		if key == nil || element == nil || len(pair.members) != 2 {
			e.refuse(status.BadRequest, `is a map, and its entry %s is not {"key": …, "value": …}`, name)
		}
		old, _ := e.findKey(m, key)
		all = append(all, wantedEntry{e.at.index(name), old, key, element})
	}

	for i, pair := range l.elements {
		addPair(pair, "entry "+strconv.Itoa(i))
	}
	for _, member := range l.members {
		if strings.HasPrefix(member.name, "$#") {
			addPair(member.literal, member.name[1:])
			continue
		}

		s := step{text: member.name, isQuoted: true}
		if name, isMarked := strings.CutPrefix(member.name, "$"); isMarked {
			text, err := strconv.Unquote(name)
			if s = (step{cmp.Or(text, name), err == nil}); err != nil && (m.keyType.Kind != catalogue.Interface || !strings.HasSuffix(name, ")")) {
				e.refuse(status.BadRequest, "is a map, and %.300q is not a valid key; write a key that begins with $ as %.300q", member.name, "$"+strconv.Quote(member.name))
			}
		}
		old, _ := m.findEntry(step{s.text, s.isQuoted}, e.at.String)
		all = append(all, wantedEntry{e.at.index(strconv.Quote(s.text)), old, m.keyOfStep(s), member.literal})
	}
	return all
}

// writable returns an entry as a record must have it.
func (m storedMap) writable(one entry, e *editor) protocol.Entry {
	key := m.key(one)
	computed, fault := e.identify(key)
	switch {
	case fault == isNaN:
		e.refuse(status.BadRequest, "has NaN in its key, and Go can neither change nor delete such an entry; set the whole map")
	case len(one.Identity) <= protocol.LongIdentity:
		return one.Entry
	case fault != "" || !bytes.HasPrefix(computed.Identity, one.Identity[:protocol.LongIdentity]):
		e.refuse(status.BadRequest, "has a key of which the hub keeps only a digest")
	}
	one.Identity = computed.Identity
	return one.Entry
}
