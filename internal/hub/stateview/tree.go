package stateview

// This file shows a state one level at a time. Each node has its path, so that no client has to spell one.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

// The bytes that are shown.
const (
	ofChildText   = 200
	ofSummary     = 120
	ofSummaryText = 40
)

// Tree answers a request with the verb status.ShowTree.
func Tree(in *coordinator.Inspection, q status.StateRequest) (result *status.StateTree, err *status.StateError) {
	err = read(in, func(r *reader) {
		from, err := strconv.ParseUint(cmp.Or(q.After, "0"), 10, 64)
		if err != nil {
			giveUp(status.BadRequest, "%.50q is not the cursor of an earlier response", q.After)
		}

		r.onlyFields = q.OnlyShape
		p, path := r.find(q.Path)
		tree := &status.StateTree{Node: r.describeNode(p, path, ofOutermostText), Children: []status.StateNode{}, IsShape: q.OnlyShape}
		if tree.Node.Name, tree.Node.IsEntry = path, r.endsInEntry(path); tree.Node.HasChildren {
			r.listChildren(tree, p.resolved(), from, q.Limit)
		}
		result = tree
	})
	return result, err
}

// endsInEntry reports whether the last step of a path that find has returned leads into a collection.
func (r *reader) endsInEntry(path string) bool {
	if path == "" {
		return false
	}

	root, _, rest := cutRoot(r.roots(), path)
	p, isEntry := part{value: root.value}, false
	for rest != "" {
		var s step
		s, rest = mustCutStep(rest)
		p, isEntry = p.enter(s, path), p.resolved().value.hasEntries()
	}
	return isEntry
}

// hasEntries reports whether an edit can delete the children of a resolved value.
func (v value) hasEntries() bool { return v.exists() && v.kind() != catalogue.Array && !v.hasFields() }

func (r *reader) listChildren(tree *status.StateTree, p part, from uint64, limit int) {
	size, areEntries := 0, p.value.hasEntries()
	rest, hasRest := p.eachChild(from, func(c child) bool {
		if shown := len(tree.Children); shown >= limit || shown > 0 && (size > fullSize || r.isExhausted()) {
			return false
		}

		n := r.describeNode(c.part, strings.TrimPrefix(tree.Node.Path+c.step, "."), ofChildText)
		n.Name, n.IsEntry = strings.TrimPrefix(c.step, "."), areEntries
		encoded, _ := json.Marshal(n) // its Value is JSON
		tree.Children, size = append(tree.Children, n), size+len(encoded)
		return true
	})
	if hasRest {
		tree.Next = strconv.FormatUint(rest, 10)
	}
}

func (r *reader) describeNode(declared part, path string, mostBytes uint64) status.StateNode {
	r.catalogue.Work++
	n := status.StateNode{Path: path, Type: declared.value.shortTypeName(), IsHidden: declared.value.isHidden()}
	if n.IsHidden {
		return n
	}

	p := declared.resolved()
	v := p.value
	length, isCollection := v.collectionLength()
	if isCollection {
		n.Length = &length
	}

	switch {
	case r.onlyFields:
		n.HasChildren = len(p.shownMembers()) > 0
	case p.isContainer() && isCollection:
		n.HasChildren = length > 0
	case p.isContainer():
		n.HasChildren, n.Summary = len(p.shownMembers()) > 0, summarize(p, true)
		if declared.value.kind() == catalogue.Interface {
			n.Type = v.shortTypeName()
		}
	case path != "": // or the state has no roots yet
		n.Length = nil // of a collection that is nil
		if n.Value, n.IsCut = r.encodeSingle(v, mostBytes); n.IsCut {
			s, _ := v.text()
			n.Length = &s.length
		}
	}
	return n
}

// collectionLength is lengthForShape, also for a value that does not exist.
func (v value) collectionLength() (uint64, bool) {
	if !v.exists() {
		return 0, false
	}
	return v.lengthForShape()
}

// encodeSingle returns the JSON of a resolved value that is no container, and reports whether it has cut a text.
func (r *reader) encodeSingle(v value, mostBytes uint64) (encoded []byte, isCut bool) {
	e := &encoder{reader: r, shown: map[identity]*location{}}
	s, isText := v.text()
	if !isText || s.length <= mostBytes {
		return []byte(e.encode(v, new(location))), false
	}

	s.length = mostBytes
	for s.length > mostBytes-utf8.UTFMax && !utf8.RuneStart(s.bytes(s.length, 1)[0]) {
		s.length--
	}
	return []byte(e.encodeText(s, new(location))), true
}

// summarize describes a part in one short line. Only the outermost struct shows its fields, or the key and the value of an entry.
func summarize(declared part, showsFields bool) string {
	if declared.value.isHidden() {
		return "hidden"
	}

	p := declared.resolved()
	v := p.value
	length, isCollection := v.collectionLength()
	switch {
	case !p.isContainer():
		return summarizeSingle(v)
	case isCollection && length == 1:
		return "[1 entry]"
	case isCollection:
		return fmt.Sprintf("[%d entries]", length)
	case !showsFields:
		return "{…}"
	}

	var fields []string
	size := 0
	if _, hasRest := p.eachChild(0, func(c child) bool {
		if size > ofSummary {
			return false
		}
		fields = append(fields, c.step[1:]+": "+summarize(c.part, !v.exists()))
		size += len(fields[len(fields)-1])
		return true
	}); hasRest {
		fields = append(fields, "…")
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

func summarizeSingle(v value) string {
	if !v.exists() {
		return "opaque"
	}
	if s, isText := v.text(); isText && v.asLibraryValue() == nil {
		if v.kind() != catalogue.String {
			return fmt.Sprintf("%d bytes", s.length)
		}
		return strconv.Quote(shorten(string(s.bytes(0, min(s.length, ofSummaryText+1))), ofSummaryText))
	}

	encoded, _ := v.encodeSingle(v, ofSummaryText)
	return shorten(string(encoded), ofSummaryText)
}
