package statedump

// This file writes the entries of maps.

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// mostSorted is the length up to which a map is written in the order of its keys' texts.
	mostSorted = 4096

	// batchSize is the bytes of a larger map's entries that are sorted together, by their objects. In the order of the
	// hub's hashes, each entry would cost the reading of a page from disk.
	batchSize = 16 << 20
)

// A writtenEntry is an entry whose key is JSON already.
type writtenEntry struct {
	key     []byte
	further string // members that follow the key
	element []byte // a list of changes
}

// smallMap writes a map as an object if its keys can be names, and otherwise as a list of pairs.
func (e *exporter) smallMap(object uint64, s shape) {
	if _, o := e.find(object); o.Length == 0 {
		e.put("{}")
		return
	}

	keys, elements := entryTypes(s.Type)
	entries := e.sortedEntries(object, keys)
	isNoName := func(w writtenEntry) bool {
		return w.further != "" || w.key[0] == '{' || bytes.HasPrefix(w.key, []byte(`"$`))
	}
	if !hasNames(keys) || slices.ContainsFunc(entries, isNoName) {
		e.begin("[")
		for _, entry := range entries {
			e.separate()
			e.begin("{")
			e.pair(entry, elements)
			e.end("}")
		}
		e.end("]")
		return
	}

	e.begin("{")
	for _, entry := range entries {
		if e.separate(); entry.key[0] == '"' {
			e.out = append(e.out, entry.key...)
		} else {
			e.put(`"` + string(entry.key) + `"`)
		}
		e.put(":")
		e.storedValue(elements, entry.element)
	}
	e.end("}")
}

func hasNames(keys *storedform.Type) bool {
	return keys.Kind == catalogue.String || keys.IsIntegerOrBool()
}

func (e *exporter) pair(entry writtenEntry, elements *storedform.Type) {
	e.name("key")
	e.out = append(append(e.out, entry.key...), entry.further...)
	e.storedMember("value", elements, entry.element)
}

func (e *exporter) sortedEntries(object uint64, keys *storedform.Type) (entries []writtenEntry) {
	var stored protocol.Writer
	e.eachBucket(object, func(bucket []protocol.Entry) {
		for _, entry := range bucket {
			stored.Entry(entry)
		}
	})

	for r := (protocol.Reader{Rest: stored}); len(r.Rest) > 0; {
		entries = append(entries, e.writeKey(nil, r.Entry(), keys))
	}
	slices.SortStableFunc(entries, func(a, b writtenEntry) int { return bytes.Compare(a.key, b.key) })
	return entries
}

// writeEntries writes a line for each entry of a map.
func (e *exporter) writeEntries(object uint64, id uint32, s shape) {
	_, o := e.find(object)
	if o.Length == 0 {
		return
	}

	keys, elements := entryTypes(s.Type)
	writeLine := func(entry writtenEntry) {
		e.beginLine("in", object, id)
		e.pair(entry, elements)
		e.endLine()
	}
	if o.Length <= mostSorted {
		for _, entry := range e.sortedEntries(object, keys) {
			writeLine(entry)
		}
		return
	}

	var key []byte
	e.eachByObjects(object, func(stored protocol.Entry) {
		entry := e.writeKey(key[:0], stored, keys)
		key = entry.key
		writeLine(entry)
	})
}

// eachByObjects visits the entries of a large map, batch by batch.
func (e *exporter) eachByObjects(object uint64, visit func(protocol.Entry)) {
	type located struct {
		object uint64
		offset int
	}
	var batch protocol.Writer
	var order []located

	visitBatch := func() {
		slices.SortFunc(order, func(a, b located) int {
			e.spend(1)
			return cmp.Compare(a.object, b.object)
		})
		for _, at := range order {
			visit((&protocol.Reader{Rest: batch[at.offset:]}).Entry())
		}
		batch, order = batch[:0], order[:0]
	}

	e.eachBucket(object, func(bucket []protocol.Entry) {
		for _, entry := range bucket {
			order = append(order, located{cmp.Or(firstNamed(entry.Element), firstNamed(entry.Key)), len(batch)})
			batch.Entry(entry)
		}
		if len(batch) >= batchSize {
			visitBatch()
		}
	})
	visitBatch()
}

// writeKey appends the JSON of an entry's key to b.
func (e *exporter) writeKey(b []byte, stored protocol.Entry, keys *storedform.Type) writtenEntry {
	m := e.decode(keys, keys.Count, stored.Key)
	defer e.release(m)

	line := e.out
	e.out, e.inKey = b, true
	e.value(m, keys.Start())
	key := e.out
	e.out, e.inKey = line, false

	entry := writtenEntry{key: key, element: stored.Element}
	if len(stored.Identity) > 0 {
		entry.further = e.explainIdentity(m, keys, stored.Identity)
	}
	return entry
}

// explainIdentity returns the members without which an import would give a key another identity than it has.
func (e *exporter) explainIdentity(m *storedform.Memory, keys *storedform.Type, stored []byte) string {
	key := identify(m, keys, nil, func(object uint64) *storedform.Memory {
		s, _ := e.describe(object)
		return e.open(object, s)
	})
	if key.Own != nil || key.HasNaN && !key.IsIncomplete {
		return ""
	}

	// The hub keeps only the beginning of a long identity, and the objects of an import have other IDs.
	isLong := len(stored) > protocol.LongIdentity
	canBeWritten := !isLong && !key.NamesObjects && !key.HasNaN
	rest, isPrefix := bytes.CutPrefix(stored, key.Identity[:min(len(key.Identity), protocol.LongIdentity)])
	switch {
	case key.IsIncomplete || !isPrefix:
	case key.HasFormerField && canBeWritten: // earlier releases derive another identity
	case len(rest) == 0 || isLong:
		if !key.HasOwnField {
			return ""
		}
	case slices.Max(rest) == 0:
		return `,"again":` + strconv.Itoa(len(rest)) // equal times in one zone: see zoned_keys.go of package copies
	}

	if !canBeWritten {
		fail("a map has a key of the type %.200s whose identity cannot be written; delete that entry with distgear state delete", keys.Name)
	}
	return `,"identity":"` + hex.EncodeToString(stored) + `"`
}
