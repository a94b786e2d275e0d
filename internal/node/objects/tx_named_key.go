package objects

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/net/fault"
)

// encodeKeys encodes the keys of the steps on one map as Go programs do.
//
// The hub compares keys by their bytes. These depend on the type: on the order of a struct's fields, and on
// whether a string is a Go string or the JSON of a time. A key in another form would be a second entry that
// programs cannot find. So the form comes from the type if this node has the map, or else from a key that the
// map has. Only for an empty map is it taken from the step.
func encodeKeys(tx *Tx, steps []*NamedStep) error {
	name := steps[0].Name
	if m, ok := tx.owner.Node.Existing(ID{Kind: proto.KindMap, Name: name}).(*MapCore); ok {
		for _, st := range steps {
			if err := m.encodeKey(tx.ctx, st); err != nil {
				return err
			}
		}
		return nil
	}

	sample, err := sampleKey(tx, name)
	if err != nil {
		return err
	}
	for _, st := range steps {
		if st.encodedKey, err = keyLike(st, sample); err != nil {
			return st.fail(ErrInvalid, "key %.200s does not fit %s, which has keys such as %s: %v", st.Key, st.describe(), showKey(sample), err)
		}
		if sample == nil {
			sample = st.encodedKey
		}
	}
	return nil
}

func (m *MapCore) encodeKey(ctx context.Context, st *NamedStep) error {
	if _, err := m.decodeKey(st); err != nil {
		return err
	}
	if err := m.CheckKey(ctx, st.encodedKey); err != nil {
		return &NamedError{st, err}
	}
	return nil
}

// decodeKey returns the key of a step as a key pointer, and sets st.encodedKey.
func (m *MapCore) decodeKey(st *NamedStep) (key any, err error) {
	if m.Err != nil {
		return nil, &NamedError{st, m.Err}
	}

	payload, err := writtenPayload(st.Key)
	if err == nil {
		key, st.encodedKey, err = m.keys.recode(payload)
	}
	switch {
	case key == nil:
		return nil, st.fail(ErrInvalid, "key %.200s does not fit %s, which is a %v: %v", st.Key, st.describe(), m, err)
	case err != nil:
		return nil, &NamedError{st, err}
	}
	return key, nil
}

// sampleKey returns one encoded key of a map, or nil if there is none that could serve as a model.
func sampleKey(tx *Tx, name string) ([]byte, error) {
	const mostPages = 16 // a page may be empty although it is not the last

	q := proto.Query{What: proto.QueryValues, ID: name, Limit: 1}
	for range mostPages {
		in, err := tx.owner.Node.Inspect(tx.ctx, q)
		if err != nil {
			return nil, fmt.Errorf("%w: nothing was changed, for the keys of map %q cannot be read: %v", fault.ErrNoNode, name, err) //nolint:errorlint // it must not read as an unknown outcome
		}
		if values := in.Page.Values; len(values) > 0 && len(values[0].Key) > 0 && len(values[0].Key) <= proto.MaxShownBytes {
			return values[0].Key, nil
		}
		if q.After = in.Page.Next; q.After == "" {
			break
		}
	}
	return nil, nil
}

// keyLike encodes the key of a step in the form of another encoded key, which may be nil.
func keyLike(st *NamedStep, sample []byte) ([]byte, error) {
	key := string(st.Key)
	switch {
	case st.Verbatim:
		return append([]byte{codec.TagJSON}, key...), nil
	case sample == nil && key[0] != '"':
		return appendLike([]byte{codec.TagJSON}, key, key)
	case sample != nil && sample[0] == codec.TagJSON:
		return appendLike([]byte{codec.TagJSON}, key, string(sample[1:]))
	case sample != nil && sample[0] == codec.TagBinary:
		var data []byte
		err := userjson.Decode(st.Key, &data)
		return append([]byte{codec.TagBinary}, data...), err
	}

	var text string
	err := userjson.Decode(st.Key, &text)
	return append([]byte{codec.TagRaw}, text...), err
}

// appendLike appends a JSON value as encoding/json writes it, with the members of objects named and ordered as
// in a sample.
func appendLike(b []byte, value, sample string) ([]byte, error) {
	if jsonKind(value) != jsonKind(sample) {
		return nil, fmt.Errorf("want %s, found %s", jsonKind(sample), jsonKind(value))
	}
	if value[0] == '{' || value[0] == '[' {
		return appendChildrenLike(b, value, sample)
	}

	// The first of these types that fits has the exact value, so 7.0 becomes 7.
	for _, v := range []any{new(int64), new(uint64), new(any)} {
		if value != "null" && userjson.Decode([]byte(value), v) == nil {
			text, err := json.Marshal(v)
			return append(b, text...), err
		}
	}
	return append(b, value...), nil
}

var errOtherMembers = errors.New(`it has other members; if the program leaves some out, write the key exactly as Go does, and add "verbatim": true`)

func appendChildrenLike(b []byte, value, sample string) ([]byte, error) {
	given, wanted := childrenOf(value), childrenOf(sample)
	if len(given) != len(wanted) {
		return nil, errOtherMembers
	}

	b = append(b, value[0])
	for n, want := range wanted {
		i := slices.IndexFunc(given, func(c child) bool { return c.name == want.name })
		if i < 0 {
			i = slices.IndexFunc(given, func(c child) bool { return strings.EqualFold(c.name, want.name) })
		}
		if i < 0 {
			return nil, errOtherMembers
		}

		if n > 0 {
			b = append(b, ',')
		}
		if value[0] == '{' {
			name, _ := json.Marshal(want.name) // a string always has JSON
			b = append(append(b, name...), ':')
		}
		var err error
		if b, err = appendLike(b, given[i].value, want.value); err != nil {
			return nil, fmt.Errorf("%s: %w", want.name, err)
		}
		given = given[:i+copy(given[i:], given[i+1:])]
	}
	return append(b, value[len(value)-1]), nil
}

// A child is a member of an object, or an element of a list with its position as its name.
type child struct{ name, value string }

func childrenOf(value string) (all []child) {
	tuples.EachChild(value, func(name, value string) { all = append(all, child{name, value}) })
	return all
}

func jsonKind(value string) string {
	switch value[:min(1, len(value))] {
	case "{":
		return "an object"
	case "[":
		return "a list"
	case `"`:
		return "a string"
	case "t", "f":
		return "true or false"
	case "n", "":
		return "null"
	}
	return "a number"
}
