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
		entry, d := im.readKey(keys, m.rawName), im.newDraft(elements.count)
		im.value(d, elements.start(), m.value)
		im.addEntry(object, s, entry, d, seen)
		im.leave()
	}
}

func (im *importer) typesOfEntries(s shape) (keys, elements *storedType) {
	if s.typ == nil {
		fail("this map has never had an entry, so its type is not known; add entries with distgear state set after the import")
	}
	return im.defined(s.typ.Key), im.defined(s.typ.Elem)
}

// readPair takes the members of an entry.
func (im *importer) readPair(object uint64, s shape, pair object, seen map[uint64]uint32) {
	keys, elements := im.typesOfEntries(s)
	key := pair.require("key")

	im.enter("key")
	var entry protocol.Entry
	if given := pair.take("identity"); given != nil {
		entry = im.readKeyWithIdentity(keys, key, given)
	} else {
		entry = im.readKey(keys, key)
	}
	im.leave()

	if again := pair.take("again"); again != nil && len(entry.Identity) > 0 {
		entry.Identity = append(entry.Identity, make([]byte, min(parseUint(again), mostAgain))...)
	}
	if im.dutyTables[object] {
		var m memory
		m.reset(keys, keys.count, entry.Key)
		(*protocol.Writer)(&entry.Identity).DutyIdentity(m.numberAt(0, wordSize))
	}

	d := im.newDraft(elements.count)
	im.member(pair, "value", d, elements.start(), true)
	im.addEntry(object, s, entry, d, seen)
}

// readKey returns an entry without its element.
func (im *importer) readKey(keys *storedType, raw []byte) protocol.Entry {
	if keys.Kind == catalogue.String {
		if text := parseText(raw); len(text) < storedform.LongString {
			return protocol.Entry{Key: storedform.ShortStringKey(text)}
		}
	}

	m, boxes := im.decodeKey(keys, raw)
	if storedform.IsOwnIdentity(keys.Type) {
		return protocol.Entry{Key: storedform.NumbersKey(m.appendNumbers(nil, 0, keys.count*keys.element.Size))}
	}

	id := identifier{Identity: storedform.NewIdentity(), types: &im.types}
	id.nextUnequal = func() uint64 {
		im.unequalKeys++
		return protocol.ID(im.process, im.unequalKeys)
	}
	id.open = func(object uint64) (*memory, shape) {
		b, isInPlace := boxes[object]
		if !isInPlace {
			fail(`a key has its strings and the values of its interfaces in place, and not as "$ref"`)
		}
		return b.memory, b.shape
	}
	if id.add(m, keys.start()); id.isIncomplete {
		fail(`this key has a value that only copies know, so it needs the "identity" that the export has written`)
	}
	return protocol.Entry{Key: m.whole.changes, Identity: id.Identity}
}

func (im *importer) readKeyWithIdentity(keys *storedType, raw, given []byte) protocol.Entry {
	identity, err := hex.AppendDecode(nil, parseText(given))
	if err != nil || len(identity) == 0 || hasNames(keys) {
		fail(`the "identity" is not as the export has written it`)
	}
	m, _ := im.decodeKey(keys, raw)
	return protocol.Entry{Key: m.whole.changes, Identity: identity}
}

func (im *importer) decodeKey(keys *storedType, raw []byte) (key *memory, boxes map[uint64]box) {
	outer := im.boxes // a pointer in a key may lead to a map
	boxes = map[uint64]box{}
	im.boxes = boxes

	d := im.newDraft(keys.count)
	im.value(d, keys.start(), raw)
	im.boxes = outer

	key = new(memory)
	key.reset(keys, keys.count, d.asValue())
	im.release(d)
	return key, boxes
}

// addEntry completes an entry with its element, and releases that.
func (im *importer) addEntry(object uint64, s shape, entry protocol.Entry, element *draft, seen map[uint64]uint32) {
	hash := maphash.Comparable(im.seed, [2]uint64{object, maphash.Bytes(im.seed, entry.ID())})
	if line, isSeen := seen[hash]; isSeen {
		fail("the map has this key already, from line %d", line)
	}
	seen[hash] = uint32(im.line)

	entry.Element = element.asValue()
	entries := protocol.Writer(im.number[:0])
	entries.Entry(entry)
	im.addEntries(object, s, entries)
	im.number = entries
	im.release(element)
}

func (im *importer) addEntries(object uint64, s shape, entries []byte) {
	mapType := make(protocol.Writer, 0, wordSize)
	mapType.Uint(s.typ.Number)

	im.records.Record(protocol.RecordEntries, object)
	im.records.Bytes(mapType)
	im.records.Bytes(entries)
	im.endRecord()
}
