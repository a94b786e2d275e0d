package stateview

// This file searches the keys and the values below a path for a text.

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

// These are bytes.
const (
	searchedAtOnce = 64 << 10
	aroundMatch    = 60 // on each side
	searchedByWork = 64
)

type search struct{ walk[*location] }

// A searcher is the visitor of one step of a search.
type searcher struct {
	*reader
	wanted   []byte // folded
	isNumber bool   // or a bool
	limit    int

	matches []status.StateMatch
	size    int
}

func (s *search) step(r *reader, q status.StateRequest, next string) (status.StateAnswer, bool) {
	if q.Text == "" || len(q.Text) > status.LongestSearch {
		giveUp(status.BadRequest, "a search needs a text of 1 to %d bytes", status.LongestSearch)
	}
	start, path := r.find(q.Path)
	start.value.refuseHidden(path)

	_, errOfNumber := strconv.ParseFloat(q.Text, 64)
	_, errOfBool := strconv.ParseBool(q.Text)
	v := &searcher{reader: r, wanted: fold([]byte(q.Text)), isNumber: errOfNumber == nil || errOfBool == nil, limit: q.Limit, matches: []status.StateMatch{}}
	hasEnded := s.proceed(r, start, &location{step: path}, v)

	found := &status.StateMatches{Matches: v.matches, Searched: s.visited, Complete: hasEnded && !s.hasGaps, HasHidden: s.hasHidden}
	if !hasEnded {
		found.Next = next
	}
	return status.StateAnswer{Matches: found}, hasEnded
}

// fold returns a text in lower case. Each character keeps its offset, so the few whose lower case is longer or shorter stay.
func fold(text []byte) []byte {
	folded := bytes.Clone(text)
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if lower := unicode.ToLower(r); lower != r && utf8.RuneLen(lower) == size {
			utf8.EncodeRune(folded[i:], lower)
		}
		i += size
	}
	return folded
}

func (s *searcher) isFull() bool { return len(s.matches) >= s.limit || s.size > fullSize/2 }

// match notes a text if it has the wanted one, and reports whether it has.
func (s *searcher) match(text []byte, in string, at *location) bool {
	s.catalogue.Work += len(text) / searchedByWork
	i := bytes.Index(fold(text), s.wanted)
	if i < 0 {
		return false
	}

	from, to := max(i-aroundMatch, 0), min(i+len(s.wanted)+aroundMatch, len(text))
	excerpt := strings.ToValidUTF8(string(text[from:to]), "")
	if from > 0 {
		excerpt = "…" + excerpt
	}
	if to < len(text) {
		excerpt += "…"
	}

	// An entry is listed once, also if both its key and its value match.
	path := at.String()
	if n := len(s.matches); n == 0 || s.matches[n-1].Path != path {
		s.matches = append(s.matches, status.StateMatch{Path: path, In: in, Text: excerpt})
		s.size += 2 * (len(path) + len(excerpt)) // JSON has up to six bytes for one
	}
	return true
}

func (s *searcher) labelOf(outer *location, c child, isNew bool) *location {
	at := &location{parent: outer, step: c.step}
	if isNew && c.key.exists() {
		s.match([]byte(c.keyName), status.InKey, at)
	}
	return at
}

func (s *searcher) deferredLabel(own, _ *location) (*location, int, bool) {
	path := own.String()
	return &location{step: path}, len(path), len(path) < longestPath/2
}

func (s *searcher) visitHidden(*location) {}

func (s *searcher) visit(_, v value, at *location) bool {
	if !v.exists() {
		return true // it may be an entry's pair
	}
	if known := v.asLibraryValue(); known != nil {
		s.match(fmt.Append(nil, known), status.InValue, at)
		return false
	}

	// A number must be the whole text: 42 would be in too many others.
	if s.isNumber && v.kind().IsNumber() && v.kind() != catalogue.Complex {
		if number, _ := s.encodeSingle(v, 0); bytes.EqualFold(bytes.Trim(number, `"`), s.wanted) {
			s.match(number, status.InValue, at)
		}
	}
	_, isText := v.text()
	return isText || s.isNumber || !v.hasOnlyNumbers()
}

func (s *searcher) readText(text sequence, from uint64, at *location) (rest uint64, hasRest bool) {
	for from < text.length {
		// The pieces overlap, so that a match may lie across their border.
		if s.match(text.bytes(from, min(text.length-from, searchedAtOnce+uint64(len(s.wanted)))), status.InValue, at) {
			break
		}
		if from += searchedAtOnce; from < text.length && s.isExhausted() {
			return from, true
		}
	}
	return 0, false
}
