package statedump

// This file reads the lines of an import.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// firstListed is where the objects with an ID in the file lie among those of the import. They keep their order there, and the
// others are numbered as they come.
const firstListed = 1 << 34

// A Destination is the new state.
type Destination interface {
	// Begin makes the state. It returns the number of the process that sends the frames, which is above lastCopy.
	Begin(lastCopy uint32) (process uint32, err error)

	// Send takes a frame, which is valid during the call.
	Send(frame []byte) error

	// Conclude precedes the frame with the roots, which completes the state. It may still refuse the file.
	Conclude(file Summary) error
}

// A Summary describes a file that was imported.
type Summary struct {
	Origin
	Objects       uint64
	Lines         uint64 // its values, with the first and the last
	ExportedLines uint64 // differs from Lines if lines were removed or added

	// IsUnchecked is set for a file whose IDs begin at 1, as in all exports of 0.4.0. A reference from another such file finds
	// a wrong object, and a long array lacks the count that would show a missing element.
	IsUnchecked bool
}

// An importer reads one file.
type importer struct {
	committer
	types
	process    uint32
	lastInline uint64
	line       int

	listed       map[uint32]listedObject
	shapes       []shape
	shapeIndexes map[shape]uint32
	undefined    int
	dutyTables   map[uint64]bool
	paths        map[uint32]uint64 // by ID: the hash of the "path" in the line of an object
	mapsByPath   map[uint64]uint32 // by such a hash: the ID of the map, or 0 if the path does not identify one

	// seen has the line of each entry of a map with an ID, by a hash of both. The seed is new for each import, so a
	// collision would not happen again.
	seen map[uint64]uint32
	seed maphash.Seed

	open openObject

	decoderState
}

// A listedObject has an ID in the file.
type listedObject struct {
	shape     uint32
	line      uint32 // that defines it, or else the first that refers to it
	isDefined bool
	isInList  bool // its first mention is within an element, which a "path" does not name
}

// An openObject is the row or the channel whose lines are being read.
type openObject struct {
	id   uint32 // 0: there is none
	next uint64 // the index of the next element
	buffer
}

// Import reads a file, and sends the frames that make a state of it. A *Fault names the line that is wrong. Any other error is
// that of r or of to.
func Import(r io.Reader, to Destination) (summary Summary, err error) {
	im := &importer{
		committer: committer{to: to}, types: newTypes(), listed: map[uint32]listedObject{}, shapeIndexes: map[shape]uint32{},
		dutyTables: map[uint64]bool{}, paths: map[uint32]uint64{}, mapsByPath: map[uint64]uint32{},
		seen: map[uint64]uint32{}, seed: maphash.MakeSeed(),
	}
	var lines *scanner
	err = catch(func() {
		lines = newScanner(r)
		summary = im.readFile(lines)
	})

	if fault, ok := errors.AsType[*Fault](err); ok && lines != nil {
		return summary, storedform.Faultf("line %d: %s%s", lines.line, im.describePath(), fault.Text)
	}
	return summary, err
}

func (im *importer) readFile(lines *scanner) Summary {
	h := readHeader(lines.next())
	im.line = lines.line
	roots := im.begin(h)
	summary := Summary{Origin: Origin{string(h.Name), h.At.In(time.UTC)}, Lines: 1}

	for summary.ExportedLines == 0 {
		raw := lines.next()
		if raw == nil {
			fail(`the file ends here, without its last line {"end": …}; it is cut off, or a filter has removed that line`)
		}
		im.line, im.members = lines.line, im.members[:0]
		summary.Lines, summary.ExportedLines = summary.Lines+1, im.readLine(raw)
	}
	if lines.next() != nil {
		fail(`this follows the last line {"end": …}; a file has one state, and new lines belong before that line`)
	}

	if id, line := im.firstUndefined(); id != 0 {
		lines.line = line
		fail(`this refers to the object %d, and no line has "id": %[1]d; keep that line, or remove all references to it. `+
			`A reference from another export needs the ID that its object has in this file`, id)
	}

	summary.Objects = im.lastInline + uint64(len(im.listed))
	summary.IsUnchecked = im.listed[1].isDefined
	im.commit()
	failIf(im.to.Conclude(summary))
	im.records = append(im.records, roots...)
	im.commit()
	return summary
}

func readHeader(raw []byte) *header {
	if raw == nil {
		fail("the file is empty")
	}

	first := object(appendMembers(nil, raw))
	refuseFailedExport(first)
	if string(first.take("distgear")) != `"`+formName+`"` {
		fail(`this is not the first line of distgear state export, {"distgear": "state", …}; a filter must keep that line`)
	}
	if version := parseUint(first.require("version")); version != Version {
		fail("the file has version %d of the form, and this hub reads version %d; upgrade the hub", version, Version)
	}

	h, decoder := new(header), json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(h); err != nil {
		fail("the first line is not as the export wrote it; a filter must not change it: %.300v", err)
	}
	return h
}

// refuseFailedExport looks for the line with which the gateway ends an export that has failed.
func refuseFailedExport(line object) {
	if raw := line.take("error"); raw != nil {
		fail("the export that wrote this file has failed: %.300q", parseText(raw))
	}
}

// begin makes the state and its catalogue, and returns the records of the roots.
func (im *importer) begin(h *header) protocol.Writer {
	var names protocol.Writer
	for i := range h.Catalogue {
		names.Text(h.Catalogue[i].encode())
	}
	switch {
	case len(names) > coordinator.MaxCatalogue:
		fail("the catalogue is larger than %d MiB", coordinator.MaxCatalogue>>20)
	case len(h.Roots) == 0:
		fail("the file has no roots")
	case h.Copies >= coordinator.MaxProcess-1:
		fail("copies have started %d times with this state, which leaves no number for another", h.Copies)
	}
	for r := (protocol.Reader{Rest: names}); len(r.Rest) > 0; {
		im.add(r.Text())
	}

	var err error
	im.clock = h.Clock
	im.process, err = im.to.Begin(h.Copies)
	failIf(err)
	im.send(&protocol.Message{Kind: protocol.Names, Body: names})

	var records protocol.Writer
	paths := map[anyText]bool{}
	for _, r := range h.Roots {
		if paths[r.Path] {
			fail("the root %.200q occurs twice", r.Path)
		}
		paths[r.Path] = true
		records.Byte(protocol.RecordRoot)
		records.Root(protocol.Root{Path: string(r.Path), Object: im.objectOfRoot(r, h.Copies), IsVariable: r.IsVariable, Fields: r.Record})
	}
	return records
}

func (im *importer) objectOfRoot(r root, lastCopy uint32) uint64 {
	if r.ID == 0 && r.IsVariable {
		fail("the root %.200q has no object", r.Path)
	}
	if r.ID == 0 {
		return im.newObject(shape{Class: storedform.OfMap}) // garbage, like the one that the root has had
	}

	s := im.parseShape(string(r.Type))
	object := im.mention(r.ID, s)
	if protocol.IsDutyRoot(string(r.Path)) {
		if owner := (&protocol.Reader{Rest: r.Record}).DutyTable().Owner; s.Class != storedform.OfMap || owner > lastCopy {
			fail("the root %.200q is not a table of a former copy's work", r.Path)
		}
		im.dutyTables[object] = true
	} else if r.IsVariable && s.Class != storedform.OfMemory {
		fail("the root %.200q is a variable, not a %.200s", r.Path, s)
	}
	return object
}

// newObject declares an object without an ID in the file.
func (im *importer) newObject(s shape) uint64 {
	if im.lastInline++; im.lastInline == firstListed {
		fail("the file has too many objects")
	}
	id := protocol.ID(im.process, im.lastInline)
	im.declare(id, s)
	return id
}

func (im *importer) objectOf(id uint32) uint64 {
	return protocol.ID(im.process, firstListed+uint64(id))
}

// mention returns the object with an ID, and declares it at its first mention. All mentions must agree on its shape.
func (im *importer) mention(id uint32, s shape) uint64 {
	if known, ok := im.listed[id]; ok {
		if other := im.shapes[known.shape]; other != s {
			fail("the object %d is a %.200s here, and a %.200s in line %d", id, s, other, known.line)
		}
		return im.objectOf(id)
	}

	index, ok := im.shapeIndexes[s]
	if !ok {
		index = uint32(len(im.shapes))
		im.shapes, im.shapeIndexes[s] = append(im.shapes, s), index
	}
	isInList := slices.ContainsFunc(im.path, func(s step) bool { return s.name == "" })
	im.listed[id] = listedObject{shape: index, line: uint32(im.line), isInList: isInList}
	im.undefined++
	im.declare(im.objectOf(id), s)
	return im.objectOf(id)
}

// firstUndefined returns the earliest reference to an object that has no line, or 0.
func (im *importer) firstUndefined() (id uint32, line int) {
	if im.undefined == 0 {
		return 0, 0
	}

	line = math.MaxInt
	for candidate, o := range im.listed {
		if !o.isDefined && (int(o.line) < line || int(o.line) == line && candidate < id) {
			id, line = candidate, int(o.line)
		}
	}
	return id, line
}

func parseID(raw []byte) uint32 {
	id := parseUint(raw)
	if id == 0 || id > math.MaxUint32 {
		fail("the ID of an object is a number from 1 to %d", uint32(math.MaxUint32))
	}
	return uint32(id)
}

func parseUint(raw []byte) uint64 {
	var word [wordSize]byte
	stored, err := storedform.AppendNumber(word[:0], &catalogue.Definition{Kind: catalogue.Uint, Size: wordSize}, raw)
	if err != nil {
		fail("%v", err)
	}
	return binary.LittleEndian.Uint64(stored)
}

// readLine reads any line but the first. For the last it returns the number of lines that the export has written.
func (im *importer) readLine(raw []byte) (exportedLines uint64) {
	line := im.membersOf(raw)
	refuseFailedExport(line)

	var path uint64
	if given := line.take("path"); given != nil && !isNull(given) {
		path = maphash.Bytes(im.seed, parseText(given))
	}

	if in := line.take("in"); in != nil {
		im.readPart(parseID(in), path, line)
		line.finish("a part of an object")
		return 0
	}

	im.closeObject()
	if id := line.take("id"); id != nil {
		if im.readObject(parseID(id), line); path != 0 {
			im.recordPath(parseID(id), path)
		}
		line.finish("the line of an object")
		return 0
	}

	if string(line.take("end")) != "true" {
		fail(`this line has none of the members "id", "in" and "end"; a filter must pass whole lines on, and keep their order`)
	}
	exportedLines = max(parseUint(line.require("lines")), 1)
	line.finish("the last line")
	return exportedLines
}

func (im *importer) recordPath(id uint32, path uint64) {
	im.paths[id] = path

	known := im.listed[id]
	if im.shapes[known.shape].Class != storedform.OfMap {
		return
	}
	if _, isTaken := im.mapsByPath[path]; isTaken || known.isInList {
		id = 0
	}
	im.mapsByPath[path] = id
}

func (im *importer) readObject(id uint32, line object) {
	if known := im.listed[id]; known.isDefined {
		fail("the object %d is defined in line %d already", id, known.line)
	}
	s := im.parseShape(string(parseText(line.require("type"))))
	object := im.mention(id, s)
	defined := im.listed[id]
	defined.line, defined.isDefined = uint32(im.line), true
	im.listed[id] = defined
	im.undefined--

	switch {
	case s.Class == storedform.OfMap && s.Type != nil:
		im.addEntries(object, s, nil) // the map keeps its type without entries too
	case s.Class == storedform.OfChannel:
		im.enter("value")
		im.open = openObject{id: id, buffer: im.readBuffer(object, s, line.require("value"))}
		im.leave()
	case s.Class != storedform.OfMemory:
	case s.Count > 1 && bytesOf(s.Type, s.Count) > longInRow:
		im.open = openObject{id: id}
	case s.isLongRow():
		m := im.newMemory(s.Type, s.Count)
		im.readRow(m, s.Type.Start(), s.Count, line, "value")
		im.finishObject(object, m)
	default:
		raw := line.require("value")
		im.enter("value")
		im.content(object, s, raw)
		im.leave()
	}
}

// readPart reads an entry of a map, a value in a channel, or some elements of a row. path is a hash, or 0 for none.
func (im *importer) readPart(id uint32, path uint64, line object) {
	// An entry from another export has an ID that means nothing here, but its path does.
	if _, isListed := im.listed[id]; !isListed && im.mapsByPath[path] != 0 {
		id = im.mapsByPath[path]
	}

	known := im.listed[id]
	if !known.isDefined {
		fail(`this is a part of the object %d, and no earlier line has "id": %[1]d`, id)
	}

	// The line was meant for another map, or comes from another export, in which the ID is that of another object.
	if path != 0 && path != im.paths[id] {
		fail(`this is "in" the object %d, whose line %d has another "path"; give both as the line of the map that you mean has them`, id, known.line)
	}

	switch s, object := im.shapes[known.shape], im.objectOf(id); {
	case s.Class == storedform.OfMap:
		im.readPair(object, s, line, im.seen)
	case id != im.open.id:
		fail("this is a part of the object %d, which has no parts, or whose parts must follow its line %d", id, known.line)
	case s.Class == storedform.OfChannel:
		im.addValue(&im.open.buffer, func(m *storedform.Memory) { im.member(line, "value", m, s.Type.Start(), true) })
	default:
		im.readElements(object, s, line)
	}
}

const keepAllParts = "a slice or an array keeps its length, so set elements to zero or null instead of removing them"

func (im *importer) readElements(object uint64, s shape, line object) {
	from, to := parseUint(line.require("from")), parseUint(line.require("to"))
	if from != im.open.next || to <= from || to > s.Count {
		fail("this has the elements from %d to %d of %d, and the next is %d; %s", from, to, s.Count, im.open.next, keepAllParts)
	}
	im.open.next = to

	m := im.newMemory(s.Type, s.Count)
	im.readRow(m, s.Type.Start().After(from), to-from, line, "values")
	im.fill(protocol.RecordMemory, object, m)
	im.release(m)
}

// readRow reads the elements in a member of a line. With the zeroes that the line leaves out, they must have a length.
func (im *importer) readRow(m *storedform.Memory, first storedform.Spot, length uint64, line object, name string) {
	raw, zeroes := line.require(name), uint64(0)
	if given := line.take("zeroes"); given != nil {
		zeroes = parseLength(given)
	}

	im.enter(name)
	if read := im.row(m, first, raw, length); read+zeroes != length {
		fail(`this has %d elements and %d "zeroes", and must have %d in all; %s`, read, zeroes, length, keepAllParts)
	}
	im.leave()
}

// closeObject follows the last part of a row or a channel.
func (im *importer) closeObject() {
	if im.open.id == 0 {
		return
	}

	if s := im.shapes[im.listed[im.open.id].shape]; s.Class == storedform.OfChannel {
		im.finishBuffer(&im.open.buffer)
	} else if im.open.next < s.Count {
		fail("the object %d lacks its elements from %d on; %s", im.open.id, im.open.next, keepAllParts)
	}
	im.open = openObject{}
}

// describePath returns where in its line a value is wrong, with a colon, or "".
func (im *importer) describePath() string {
	var path strings.Builder
	for _, s := range im.path {
		if s.name == "" {
			fmt.Fprintf(&path, "[%d]", s.index)
		} else {
			fmt.Fprintf(&path, ".%.100s", s.name)
		}
	}
	if path.Len() == 0 {
		return ""
	}
	return path.String() + ": "
}
