package statedump

// This file reads the entries of maps, and gives each key the bytes under which copies look for it.

import (
	"encoding/hex"
	"hash/maphash"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostAgain bounds the entries with equal times in one zone.
const mostAgain = 1 << 10

// smallMap reads a map that is an object, or a list of pairs.
func (im *importer) smallMap(object uint64, s shape, raw []byte) {
	seen := map[uint64]uint32{}
	if raw[0] == '[' {
		for i, pair := range elementsOf(raw) {
			im.enterElement(i)
			o := im.membersOf(pair)
			im.readPair(object, s, o, seen)
			o.finish("an entry")
			im.leave()
		}
		return
	}

	for i, m := range im.membersOf(raw) {
		keys, elements := im.typesOfEntries(s)
		if !hasNames(keys) {
			fail(`write a map with these keys as a list of {"key": …, "value": …}`)
		}

		im.enterElement(uint64(i)) // the key may be a secret
		entry, element := im.readKey(keys, m.rawName, false), im.newMemory(elements, elements.Count)
		im.value(element, elements.Start(), m.value)
		im.addEntry(object, s, entry, element, seen)
		im.leave()
	}
}

func (im *importer) typesOfEntries(s shape) (keys, elements *storedform.Type) {
	if s.Type == nil {
		fail("this map has never had an entry, so its type is not known; add entries with distgear state set after the import")
	}
	return entryTypes(s.Type)
}

// readPair takes the members of an entry.
func (im *importer) readPair(object uint64, s shape, pair object, seen map[uint64]uint32) {
	keys, elements := im.typesOfEntries(s)
	key := pair.require("key")

	im.enter("key")
	var entry protocol.Entry
	given, again := pair.take("identity"), pair.take("again")
	if given != nil {
		entry = im.readKeyWithIdentity(keys, key, given)
	} else {
		entry = im.readKey(keys, key, again != nil)
	}
	im.leave()

	if again != nil && len(entry.Identity) > 0 {
		entry.Identity = append(entry.Identity, make([]byte, min(parseUint(again), mostAgain))...)
	}
	if im.dutyTables[object] {
		m := im.newMemory(keys, keys.Count)
		failIf(m.Decode(entry.Key))
		(*protocol.Writer)(&entry.Identity).DutyIdentity(m.Uint(0, wordSize))
		im.release(m)
	}

	m := im.newMemory(elements, elements.Count)
	im.member(pair, "value", m, elements.Start(), true)
	im.addEntry(object, s, entry, m, seen)
}

// readKey returns an entry without its element. hasAgain is set if the caller adds zeroes to the identity.
func (im *importer) readKey(keys *storedform.Type, raw []byte, hasAgain bool) protocol.Entry {
	if keys.Kind == catalogue.String {
		if text := parseText(raw); len(text) < storedform.LongString {
			return protocol.Entry{Key: storedform.ShortStringKey(text)}
		}
	}

	m, boxes := im.decodeKey(keys, raw)
	defer im.release(m)
	key := identify(m, keys, im.nextUnequal, func(object uint64) *storedform.Memory {
		if boxes[object] == nil {
			fail(`a key has its strings and the values of its interfaces in place, and not as "$ref"`)
		}
		return boxes[object]
	})

	// An export writes "again" for a last field of each copy that was zero.
	lacksOwnField := key.HasOwnField && !key.HasNaN && !hasAgain
	if key.IsIncomplete || lacksOwnField {
		fail(`this key has a value that only copies know, so it needs the "identity" that the export has written`)
	}
	if key.Own != nil {
		return protocol.Entry{Key: key.Own}
	}
	return protocol.Entry{Key: m.AppendValue(nil), Identity: key.Identity}
}

func (im *importer) nextUnequal() uint64 {
	im.unequalKeys++
	return protocol.ID(im.process, im.unequalKeys)
}

// identify derives the identity of a key as an import does. An export compares the result with what copies have stored, so
// an import never makes an entry that they could not find.
func identify(m *storedform.Memory, keys *storedform.Type, nextUnequal func() uint64, open func(object uint64) *storedform.Memory) storedform.Key {
	follow := func(p storedform.Pointer, held *storedform.Type) *storedform.Memory {
		if p.To != protocol.ToObject {
			return nil
		}
		if held == nil {
			return open(p.Target)
		}

		// A file has the value of an interface in place only if that is a whole object. Package reflect also makes others.
		if p.Address != 0 {
			return nil
		}
		if box := open(p.Target); box.Element == held.Element {
			return box
		}
		return nil
	}

	key := storedform.Identifier{Follow: follow, NextUnequal: nextUnequal}.Identify(m, keys)
	if key.Incomparable != nil {
		fail("a %.200s cannot be a key, or a part of one", key.Incomparable.Name)
	}
	return key
}

func (im *importer) readKeyWithIdentity(keys *storedform.Type, raw, given []byte) protocol.Entry {
	identity, err := hex.AppendDecode(nil, parseText(given))
	if err != nil || len(identity) == 0 || hasNames(keys) {
		fail(`the "identity" is not as the export has written it`)
	}
	m, _ := im.decodeKey(keys, raw)
	defer im.release(m)
	return protocol.Entry{Key: m.AppendValue(nil), Identity: identity}
}

func (im *importer) decodeKey(keys *storedform.Type, raw []byte) (m *storedform.Memory, boxes map[uint64]*storedform.Memory) {
	outer := im.boxes // a pointer in a key may lead to a map
	boxes = map[uint64]*storedform.Memory{}
	im.boxes = boxes

	m = im.newMemory(keys, keys.Count)
	im.value(m, keys.Start(), raw)
	im.boxes = outer
	return m, boxes
}

// addEntry completes an entry with its element, and releases that.
func (im *importer) addEntry(object uint64, s shape, entry protocol.Entry, element *storedform.Memory, seen map[uint64]uint32) {
	hash := maphash.Comparable(im.seed, [2]uint64{object, maphash.Bytes(im.seed, entry.ID())})
	if line, isSeen := seen[hash]; isSeen {
		fail("the map has this key already, from line %d", line)
	}
	seen[hash] = uint32(im.line)

	im.element = element.AppendValue(im.element[:0])
	entry.Element = im.element
	entries := protocol.Writer(im.number[:0])
	entries.Entry(entry)
	im.addEntries(object, s, entries)
	im.number = entries
	im.release(element)
}

func (im *importer) addEntries(object uint64, s shape, entries []byte) {
	mapType := make(protocol.Writer, 0, wordSize)
	mapType.Uint(s.Type.Number)

	im.records.Record(protocol.RecordEntries, object)
	im.records.Bytes(mapType)
	im.records.Bytes(entries)
	im.endRecord()
}
