package shared

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/match"
	"github.com/distgear/distgear/internal/node/objects"
)

// A jsonStep is a step of CommitJSON. A member that was not given is nil.
type jsonStep struct {
	Do      *string `json:"do"`
	Map     *string `json:"map"`
	Counter *string `json:"counter"`
	Queue   *string `json:"queue"`
	Space   *string `json:"space"`

	Key      json.RawMessage `json:"key"`
	Verbatim *bool           `json:"verbatim"`
	Value    json.RawMessage `json:"value"`
	Unread   *bool           `json:"unread"`
	Base64   *bool           `json:"base64"`
	Revision *uint64         `json:"revision"`
	TTL      json.RawMessage `json:"ttl"`
	Length   *uint64         `json:"length"`
	Digest   *string         `json:"digest"`
	Capacity *uint64         `json:"capacity"`
	Match    json.RawMessage `json:"match"`
	Count    *uint64         `json:"count"`
	Limit    *uint64         `json:"limit"`
	ID       *uint64         `json:"id"`

	named objects.NamedStep
}

// A stepForm is one kind of step, with the members that it has besides "do" and the name of its object.
type stepForm struct {
	list, do           string
	verb               proto.Verb
	required, optional string
}

var stepForms = []stepForm{
	{"if", "", proto.IfMapRevision, "key revision", "verbatim"},
	{"if", "", proto.IfCounterIs, "value", ""},
	{"if", "", proto.IfQueueLen, "length", ""},
	{"if", "", proto.IfQueueItem, "digest", ""},
	{"if", "", proto.IfSpaceAnswers, "count", "match"},

	{"read", "", proto.VerbMapLoad, "key", "verbatim base64"},
	{"read", "", proto.VerbCounterLoad, "", ""},
	{"read", "", proto.VerbQueuePeek, "", "base64"},
	{"read", "", proto.VerbSpaceFind, "", "match limit"},

	{"then", "store", proto.VerbMapStore, "key value", "ttl verbatim"},
	{"then", "delete", proto.VerbMapDelete, "key", "verbatim"},
	{"then", "add", proto.VerbCounterAdd, "value", ""},
	{"then", "set", proto.VerbCounterStore, "value", ""},
	{"then", "put", proto.VerbQueuePut, "value", "capacity"},
	{"then", "take", proto.VerbQueueTake, "", "base64 unread"},
	{"then", "write", proto.VerbSpaceWrite, "value", "ttl"},
	{"then", "remove", proto.VerbSpaceRemove, "id revision", ""},
	{"then", "replace", proto.VerbSpaceReplace, "id revision value", ""},
}

// members returns the names of the members that a step of this form must have.
func (f *stepForm) members() []string {
	names := append([]string{f.verb.Kind().String()}, strings.Fields(f.required)...)
	if f.do != "" {
		names = append(names, "do")
	}
	return names
}

// fits reports whether a step with the given members has this form.
func (f *stepForm) fits(given []string) bool {
	required, optional := f.members(), strings.Fields(f.optional)
	isMissing := func(name string) bool { return !slices.Contains(given, name) }
	isForeign := func(name string) bool { return !slices.Contains(required, name) && !slices.Contains(optional, name) }
	return !slices.ContainsFunc(required, isMissing) && !slices.ContainsFunc(given, isForeign)
}

// String returns the form as a person would write it.
func (f *stepForm) String() string {
	var members []string
	if f.do != "" {
		members = append(members, `"do": "`+f.do+`"`)
	}
	for _, name := range f.members() {
		if name != "do" {
			members = append(members, `"`+name+`": …`)
		}
	}

	text := "{" + strings.Join(members, ", ") + "}"
	if f.optional != "" {
		text += " (optional: " + strings.ReplaceAll(f.optional, " ", ", ") + ")"
	}
	return text
}

// given returns the names of the members that the step has.
func (st *jsonStep) given() (names []string) {
	for f, v := range reflect.ValueOf(st).Elem().Fields() {
		if f.IsExported() && !v.IsNil() {
			names = append(names, f.Tag.Get("json"))
		}
	}
	return names
}

// form finds the form of a step in a list. Its error shows the forms that come closest.
func (st *jsonStep) form(list string) (*stepForm, error) {
	given, do := st.given(), strings.ToLower(orZero(st.Do))
	var ofKind, ofVerb []string
	for i := range stepForms {
		f := &stepForms[i]
		switch {
		case f.list != list || !slices.Contains(given, f.verb.Kind().String()):
		case f.do == do && f.fits(given):
			return f, nil
		case f.do == do:
			ofVerb = append(ofVerb, f.String())
		default:
			ofKind = append(ofKind, f.String())
		}
	}

	switch {
	case ofVerb != nil:
		return nil, fmt.Errorf("the step has the members %s; want %s", strings.Join(given, ", "), strings.Join(ofVerb, " or "))
	case ofKind != nil:
		return nil, fmt.Errorf(`"do" is %q; want %s`, do, strings.Join(ofKind, " or "))
	}
	return nil, errors.New(`a step names its object by one of "map", "counter", "queue" and "space"`)
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// compile checks a step of a list, and sets st.named.
func (st *jsonStep) compile(list string) error {
	f, err := st.form(list)
	if err != nil {
		return err
	}

	// The form allows only one of the names, and only one of the numbers.
	st.named = objects.NamedStep{
		Verb: f.verb, Name: orZero(st.Map) + orZero(st.Counter) + orZero(st.Queue) + orZero(st.Space),
		Key: compact(st.Key), Verbatim: orZero(st.Verbatim), Value: compact(st.Value),
		Num: orZero(st.Revision) + orZero(st.Length) + orZero(st.Count) + orZero(st.Limit),
		ID:  orZero(st.ID), Capacity: orZero(st.Capacity),
	}

	if st.named.Pattern, err = (match.Reader{}).FromJSON(st.Match); err != nil {
		return fmt.Errorf("match: %w", err)
	}
	return errors.Join(st.checkName(list), st.compileTTL(), st.compileOperands())
}

func compact(text json.RawMessage) []byte {
	var b bytes.Buffer
	_ = json.Compact(&b, text) // it was parsed before, or is empty
	return b.Bytes()
}

func (st *jsonStep) checkName(list string) error {
	switch name := st.named.Name; {
	case name == "" || len(name) > objects.MaxName || strings.Contains(name, "\x00"):
		return fmt.Errorf("the name of a shared object has 1 to %d bytes, none of them zero", objects.MaxName)
	case list == "then" && (strings.HasPrefix(name, "distgear:") || strings.HasPrefix(name, "distgear.")): // the audit, for one
		return fmt.Errorf("%q belongs to DistGear itself, and can only be read", name)
	}
	return nil
}

// compileTTL reads a duration such as "5m", a number of seconds, or "never".
func (st *jsonStep) compileTTL() error {
	switch string(st.TTL) {
	case "", "null":
		if st.named.Verb == proto.VerbMapStore {
			st.named.TTL = machine.KeepTTL
		}
		return nil
	case `"never"`:
		return nil
	}

	d, err := durations.Parse(strings.Trim(string(st.TTL), `"`))
	switch {
	case err != nil:
		return fmt.Errorf("ttl: %w", err)
	case d <= 0:
		return fmt.Errorf(`ttl is %s, and must be positive; write "never" for an entry that never expires`, st.TTL)
	}
	st.named.TTL = int64((d-1)/time.Millisecond) + 1 // rounded up
	return nil
}

// compileOperands checks the members whose meaning depends on the verb.
func (st *jsonStep) compileOperands() (err error) {
	const defaultLimit, maxLimit = 100, 10_000

	switch named := &st.named; {
	case string(st.Key) == "null":
		return errors.New("the key is null")
	case st.Counter != nil && st.Value != nil:
		var v int64
		if userjson.Decode(st.Value, &v) != nil || string(st.Value) == "null" {
			return fmt.Errorf("the value of a counter is an integer of 64 bits, not %.40s", st.Value)
		}
		named.Num = uint64(v)
	case st.Digest != nil:
		if named.Digest, err = hex.DecodeString(*st.Digest); err != nil || len(named.Digest) != sha256.Size {
			return errors.New("the digest is not one that a read of a queue has returned")
		}
	case named.Capacity > MaxItems:
		return fmt.Errorf("the capacity of a queue is 0 to %d", MaxItems)
	case st.Space != nil && len(named.Value) > tuples.MaxEntrySize:
		return fmt.Errorf("the entry has %d bytes, and may have %d KiB", len(named.Value), tuples.MaxEntrySize>>10)
	case st.Limit != nil && (*st.Limit < 1 || *st.Limit > maxLimit):
		return fmt.Errorf("the limit is 1 to %d", maxLimit)
	case st.Limit == nil && named.Verb == proto.VerbSpaceFind:
		named.Num = defaultLimit
	}
	return nil
}
