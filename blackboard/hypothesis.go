package blackboard

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/codec"
)

const (
	maxHypothesisBytes = 16 << 10 // as JSON
	maxHypothesisKey   = 256      // bytes
	maxSupport         = 100      // hypotheses that one rests on
	maxDimensions      = 4
	maxCoordinate      = 1e60 // so that the width classes fit into 64 bits

	// maxStepChanges is the number of changes in a step. IDs are made with it, so it
	// cannot change.
	maxStepChanges = 1000

	// maxStepBytes limits the hypotheses of those changes, as JSON. A transaction has each
	// twice, for the board and for the controller, and its reads besides.
	maxStepBytes = 200 << 10
)

// An ID identifies a hypothesis on its board. As text it names the step that posted
// the hypothesis, and which of its posts it was: "17.2". The zero ID stands for none.
type ID uint64

// newID returns the ID of a step's post. Steps and posts count from 1.
func newID(step uint64, post int) ID { return ID(step*maxStepChanges + uint64(post-1)) }

// String returns the ID as text.
func (id ID) String() string { return fmt.Sprintf("%d.%d", id/maxStepChanges, id%maxStepChanges+1) }

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error {
	before, after, _ := strings.Cut(string(text), ".")
	step, stepErr := strconv.ParseUint(before, 10, 54)
	post, postErr := strconv.Atoi(after)
	if stepErr != nil || postErr != nil || post < 1 || post > maxStepChanges {
		return invalidf("%q is not a hypothesis ID, such as 17.2", text)
	}

	*id = newID(step, post)
	return nil
}

// A Hypothesis is a value on the board, with what is known about it. As JSON it has
// at most 16 KiB. A value that would come back empty or cut is refused, as in a
// shared.Map.
type Hypothesis[T any] struct {
	// The board sets these three, and ignores changes of Level and Source.
	ID     ID     `json:"id"`
	Level  string `json:"level"`
	Source string `json:"source,omitempty"` // that posted it; empty for Board.Update

	Value  T       `json:"value"`  // stored as JSON, also in a process that is alone
	Belief float64 `json:"belief"` // from 0 to 1

	// Key says what the hypothesis is about, in up to 256 bytes. It need not be unique:
	// rivals have the same key. Empty means none.
	Key string `json:"key,omitempty"`

	// Place says where the hypothesis is, in time or space. Nil means nowhere.
	Place Place `json:"place,omitempty"`

	// Support lists up to 100 hypotheses, of any levels, that this one rests on. When
	// one of them is retracted, the controller removes it here, with the event Undermined.
	Support []ID `json:"support,omitempty"`
}

type rawHypothesis = Hypothesis[json.RawMessage]

// withValue returns a copy of h with another value. The copy shares no slices with h.
func withValue[T, U any](h *Hypothesis[T], value U) Hypothesis[U] {
	return Hypothesis[U]{
		ID: h.ID, Level: h.Level, Source: h.Source, Value: value, Belief: h.Belief,
		Key: h.Key, Place: slices.Clone(h.Place), Support: slices.Clone(h.Support),
	}
}

func decodeHypothesis[T any](h *rawHypothesis) (Hypothesis[T], error) {
	value, change := codec.For[T]().FromJSON(h.Value)
	if err := change.RefusalIfKept(); err != nil {
		return Hypothesis[T]{}, invalidf("hypothesis %v at level %q is not a %T: %w", h.ID, h.Level, value, err)
	}
	return withValue(h, value), nil
}

// encodeHypothesis checks h, and returns it as the board keeps it. The fields of the earlier value
// that T lacks stay in it; earlier is nil for a new hypothesis.
func encodeHypothesis[T any](h *Hypothesis[T], earlier json.RawMessage) (*rawHypothesis, error) {
	if err := checkName("level", h.Level); err != nil {
		return nil, err
	}

	values := codec.ForRoundTrip[T]()
	value, err := values.MarkedJSON(h.Value)
	if err == nil {
		value, err = values.Keep(value, earlier)
	}
	if err != nil {
		return nil, invalidf("a hypothesis at level %q: %w", h.Level, err)
	}

	raw := withValue(h, json.RawMessage(value))
	slices.Sort(raw.Support)
	raw.Support = slices.Compact(raw.Support)
	if faults := faultsOf(&raw); len(faults) > 0 {
		return nil, invalidf("a hypothesis at level %q: %s", h.Level, strings.Join(faults, "; "))
	}
	return markOmitted[T](&raw), nil
}

// markOmitted returns h with the marks by which another version of the program tells an added field of the value from
// a renamed one. If there is no room for them, that version refuses both.
func markOmitted[T any](h *rawHypothesis) *rawHypothesis {
	marked := *h
	marked.Value = codec.For[T]().MarkOmitted(h.Value)
	if len(marked.Value) > len(h.Value) && encodedSize(&marked) > maxHypothesisBytes {
		return h
	}
	return &marked
}

func faultsOf(h *rawHypothesis) (faults []string) {
	require := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Sprintf(format, args...))
		}
	}

	require(h.Belief >= 0 && h.Belief <= 1, "its belief %v is not from 0 to 1", h.Belief)
	require(len(h.Key) <= maxHypothesisKey && utf8.ValidString(h.Key), "its key is not UTF-8 of at most %d bytes", maxHypothesisKey)
	require(len(h.Support) <= maxSupport, "it rests on %d hypotheses: at most %d", len(h.Support), maxSupport)
	require(!slices.Contains(h.Support, h.ID), "it rests on itself")
	require(len(h.Place) <= maxDimensions, "its place has %d dimensions: at most %d", len(h.Place), maxDimensions)
	for _, in := range h.Place {
		require(-maxCoordinate <= in.From && in.From <= in.To && in.To <= maxCoordinate, "its place from %v to %v is not an interval within ±%v", in.From, in.To, maxCoordinate)
	}

	size := encodedSize(h)
	require(size <= maxHypothesisBytes, "it has %d bytes: at most %d", size, maxHypothesisBytes)

	if h.Level == string(Strategies) {
		s, err := decodeHypothesis[Strategy](h)
		require(err == nil && s.Value.Weight >= 0, "it is not a Strategy with a weight of 0 or more")
	}
	return faults
}

// encodedSize returns the length of v's JSON, or 0 if it has none.
func encodedSize(v any) int {
	data, _ := json.Marshal(v) // callers check the values that may fail
	return len(data)
}

// An Interval has the numbers from From to To, both included.
type Interval struct {
	From float64 `json:"from"`
	To   float64 `json:"to"`
}

// A Place is an interval in each of up to four dimensions. The board has an index for
// the first dimension, so that should be the one that tells places apart best.
type Place []Interval

// Span returns a place of one dimension, such as a stretch of time or of a text.
func Span(from, to float64) Place { return Place{{from, to}} }

// Point returns a place without extent.
func Point(coordinates ...float64) Place {
	p := make(Place, len(coordinates))
	for i, c := range coordinates {
		p[i] = Interval{c, c}
	}
	return p
}

// overlaps reports whether p has a point in common with region, in each dimension
// that region has.
func (p Place) overlaps(region Place) bool {
	for i, in := range region {
		if i >= len(p) || p[i].To < in.From || p[i].From > in.To {
			return false
		}
	}
	return true
}

// A Level is a part of a board whose hypotheses have values of type T. It is just a
// name of 1 to 128 bytes:
//
//	const Words = blackboard.Level[Word]("word")
type Level[T any] string

// Post adds a hypothesis to the level, and returns its ID. All of h.Support must be
// on the board.
func (l Level[T]) Post(tx *Tx, h Hypothesis[T]) ID {
	tx.posts++
	h.ID, h.Level, h.Source = newID(tx.step, tx.posts), string(l), tx.source

	raw, err := encodeHypothesis(&h, nil)
	if tx.fail(err) != nil {
		return 0
	}

	tx.slots[h.ID] = &slot{}
	tx.put(Posted, raw)
	return h.ID
}

// Change replaces the hypothesis h.ID of the level with h. If they are equal, there
// is not an event. The transaction fails if the level has no such hypothesis. Fields of
// the value that T lacks, because another version of the program wrote them, stay.
func (l Level[T]) Change(tx *Tx, h Hypothesis[T]) {
	old, err := tx.load(h.ID)
	if err == nil && (old == nil || old.Level != string(l)) {
		err = invalidf("level %q has no hypothesis %v to change", string(l), h.ID)
	}
	if tx.fail(err) != nil {
		return
	}

	h.Level, h.Source = old.Level, old.Source
	raw, err := encodeHypothesis(&h, old.Value)
	if tx.fail(err) == nil && !sameJSON(markOmitted[T](old), raw) {
		tx.put(Changed, raw)
	}
}

// sameJSON reports whether two values have the same JSON, with the members of objects in
// any order: that of a struct's fields may differ between versions of a program.
func sameJSON(a, b any) bool {
	first, firstErr := json.Marshal(a)
	second, secondErr := json.Marshal(b)
	if firstErr != nil || secondErr != nil {
		return false
	}
	return bytes.Equal(first, second) || reflect.DeepEqual(parseJSON(first), parseJSON(second))
}

// parseJSON decodes valid JSON, and keeps its numbers exact.
func parseJSON(data []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	_ = d.Decode(&v) // it was just encoded
	return v
}

// Get returns a hypothesis, and reports whether the level has it.
func (l Level[T]) Get(tx *Tx, id ID) (Hypothesis[T], bool, error) {
	raw, err := tx.load(id)
	if err != nil || raw == nil || raw.Level != string(l) {
		return Hypothesis[T]{}, false, err
	}

	h, err := decodeHypothesis[T](raw)
	return h, err == nil, tx.fail(err)
}

// Find returns the hypotheses of the level that pass all filters, by falling belief
// and then by ID. They may have about 690 KiB together, counted before [Where].
func (l Level[T]) Find(tx *Tx, filters ...Filter) ([]Hypothesis[T], error) {
	return l.find(tx, filters, false)
}

// Best returns the first hypothesis that Find would return, and reports whether there
// is one. With no filters but [WithKey] and [MinBelief], it does not read the others.
func (l Level[T]) Best(tx *Tx, filters ...Filter) (Hypothesis[T], bool, error) {
	found, err := l.find(tx, filters, true)
	if len(found) == 0 {
		return Hypothesis[T]{}, false, err
	}
	return found[0], true, nil
}

func (l Level[T]) find(tx *Tx, filters []Filter, onlyBest bool) ([]Hypothesis[T], error) {
	q, predicates, err := newQuery[T](string(l), filters)
	if err != nil {
		return nil, tx.fail(err)
	}

	candidates, err := tx.search(q, onlyBest && len(predicates) == 0)
	if err != nil {
		return nil, err
	}

	var found []Hypothesis[T]
	for _, raw := range candidates {
		h, err := decodeHypothesis[T](raw)
		if err != nil {
			return nil, tx.fail(err)
		}
		if !slices.ContainsFunc(predicates, func(holds func(Hypothesis[T]) bool) bool { return !holds(h) }) {
			found = append(found, h)
		}
	}
	return found, nil
}

// On returns triggers for events at the level: Posted, Changed, Retracted or
// Undermined. Without kinds it returns all four.
func (l Level[T]) On(kinds ...Kind) []Trigger {
	if len(kinds) == 0 {
		kinds = []Kind{Posted, Changed, Retracted, Undermined}
	}

	triggers := make([]Trigger, len(kinds))
	for i, kind := range kinds {
		triggers[i] = Trigger{string(l), kind}
	}
	return triggers
}

// describe returns a hypothesis for an error message.
func describe(h *rawHypothesis) string {
	data, _ := json.Marshal(h) // it was encoded before
	return shorten(string(data))
}
