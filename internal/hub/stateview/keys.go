package stateview

// This file finds and makes the keys of maps from JSON.

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A keyFault says why JSON cannot make a key that copies take for equal to their own.
type keyFault string

const (
	isNaN         keyFault = "NaN, which equals nothing"
	hasTime       keyFault = "a time, and Go also compares its zone and its clock, which JSON does not record"
	hasOwnField   keyFault = "a field that the state does not have"
	hasNewPart    keyFault = `a pointer to something new, which no key of the program equals; write {"$ref": PATH} for the pointer`
	hasNoEquality keyFault = "a slice, a map or a function, which Go cannot compare"
	isUnknown     keyFault = "a struct that no copy has used as a key yet"
)

// unusedID is where the objects begin that only a lookup makes. They are never stored.
const unusedID = 1 << 63

func (s step) isHandle() bool {
	_, ok := s.asHandle()
	return ok
}

// keyOfStep returns the JSON of the key that a step names. It follows lookUp.
func (m storedMap) keyOfStep(s step) *literal {
	typed := func(name string, value *literal) *literal {
		return readLiteral([]byte(`{"$type":`+string(quotedLiteral(name).raw)+`,"$value":`+string(value.raw)+`}`), 0)
	}

	name, inner, hasType := strings.Cut(strings.TrimSuffix(s.text, ")"), "(")
	_, errOfInt := strconv.ParseInt(s.text, 10, 64)
	switch isInterface := m.keyType.Kind == catalogue.Interface; {
	case s.isQuoted || m.keyType.Kind == catalogue.String:
	case strings.IndexAny(s.text, "{[") == 0 && json.Valid([]byte(s.text)):
		return readLiteral([]byte(s.text), 0)
	case isInterface && hasType && m.catalogue.Defined(name) != nil:
		return typed(name, quotedLiteral(inner))
	case isInterface && errOfInt == nil:
		return typed("int", quotedLiteral(s.text))
	}
	return quotedLiteral(s.text)
}

// findEntry returns the entry that a step names by its key or its position. path names the map.
func (m storedMap) findEntry(s step, path func() string) (found entry, ok bool) {
	if found, ok = m.lookUp(s); ok || m.Length == 0 {
		return found, ok
	}

	if position, isHandle := s.asHandle(); isHandle {
		m.scan(position, func(e entry) bool {
			if ok = e.position == position; ok {
				found = e
			}
			return false
		})
		return found, ok
	}

	key := m.keyOfStep(s)
	if m.hasNames() && (m.keyType.Kind != catalogue.Interface || strings.IndexAny(s.text, "{") != 0 || s.isQuoted) && !m.hidesType(m.keyType) {
		return entry{}, false // lookUp knows all such keys
	}
	e := m.newEditor(unusedID)
	e.at.location = &location{step: path()}
	e.resolveReferences(key)
	return e.findKey(m, key)
}

// findKey returns the entry with a key. It leaves no trace in the draft.
func (e *editor) findKey(m storedMap, key *literal) (found entry, ok bool) {
	if m.Length == 0 {
		return entry{}, false
	}

	edit := e.draft
	e.draft = &draft{nextID: unusedID, changedMaps: map[uint64]*changedMap{}}
	made, fault := e.makeKey(m, key)
	if e.draft = edit; fault == "" {
		found.Entry, ok = e.heap.Entry(m.Object, made.ID())
		return found, ok
	}

	// The hub has the key under an identity that JSON does not tell, so it compares the keys as Show prints them.
	_, hasRest := m.scan(0, func(one entry) bool {
		if e.matches(m.key(one), key, asWhole) {
			if ok {
				giveUp(status.BadRequest, "%s has several keys that look like this one", e.at)
			}
			found, ok = one, true
		}
		return true
	})
	if hasRest {
		giveUp(status.BadRequest, "%s is too large to be searched for a key with %s", e.at, fault)
	}
	return found, ok
}

// newKey returns an entry without an element.
func (e *editor) newKey(m storedMap, key *literal) protocol.Entry {
	e.resolveReferences(key)
	made, fault := e.makeKey(m, key)
	if fault != "" {
		e.refuse(status.BadRequest, "cannot get this key, because it has %s", fault)
	}
	return made
}

func (e *editor) makeKey(m storedMap, l *literal) (protocol.Entry, keyFault) {
	defer func(at site, outer mode) { e.at, e.mode = at, outer }(e.at, e.mode)
	e.at, e.mode = site{location: &location{step: "a key of " + e.at.String()}}, asChange

	key := e.newValue(m.keyType)
	e.set(key, l)

	// Whether the map has such a key would tell whether a guess is right.
	if !e.isInHidden && key.hasHiddenPart() {
		e.refuse(status.Forbidden, "cannot be given by a hidden value; name its entry by the [#NUMBER] that `distgear state show` prints")
	}
	if key.kind() == catalogue.Struct && l.isObject() && len(l.members) < len(key.fields()) {
		e.refuse(status.BadRequest, "needs all of its fields: %s", joinNames(key.fields()))
	}
	return e.identify(key)
}

// identify returns the fields Key and Identity of an entry.
func (e *editor) identify(v value) (protocol.Entry, keyFault) {
	var fault keyFault
	id := storedform.Identifier{
		Follow: func(p storedform.Pointer, t *storedform.Type) *storedform.Memory {
			if target := e.follow(p, t); target.exists() {
				return &target.Memory
			}
			return nil
		},
		Visit: func(m *storedform.Memory, s storedform.Spot) {
			e.spend()
			fault = cmp.Or(fault, e.faultOfPart(m, s))
		},
	}

	key := id.Identify(&v.Memory, v.Type)
	switch {
	case key.Own != nil:
		return protocol.Entry{Key: key.Own}, ""
	case key.HasNaN:
		fault = isNaN // it alone also rules out a change of an entry that exists
	case key.Incomparable != nil:
		fault = hasNoEquality
	case key.IsIncomplete:
		fault = cmp.Or(fault, hasOwnField)
	}
	return protocol.Entry{Key: v.AppendValue(nil), Identity: key.Identity}, fault
}

// faultOfPart returns "" if JSON tells all that copies compare of one part of a key.
func (e *editor) faultOfPart(m *storedform.Memory, s storedform.Spot) keyFault {
	switch s.Type.Kind {
	case catalogue.Pointer, catalogue.Chan:
		if p := m.Leaf(s); p.To == protocol.ToObject && e.objects[p.Target] != nil && e.objects[p.Target].isFresh {
			return hasNewPart
		}
	case catalogue.Struct:
		switch {
		case s.Type.Name == "time.Time":
			return hasTime
		case slices.ContainsFunc(s.Node.Fields, func(n *catalogue.Node) bool { return n.Type == nil }):
			return hasOwnField
		case e.catalogue.Number(catalogue.KeyType, s.Type.Name) == 0:
			return isUnknown // a later build could give it other fields
		}
	default:
	}
	return ""
}
