package stateview

// This file reads the JSON of an edit into a tree. Single values stay as they were written, since only the stored type
// says what they mean.

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
)

// mostLiteralLevels leaves room for all that Show writes: an entry with a key and a value takes two levels.
const mostLiteralLevels = 2*mostLevels + 4

// A literal is one value of JSON.
type literal struct {
	raw      []byte
	members  []namedLiteral
	elements []*literal

	isOutermost bool
	ref         *reference // of {"$ref": …}, once resolveReferences has run
}

type namedLiteral struct {
	name string
	*literal
}

// parseLiteral gives up unless text is one value of JSON without gaps.
func parseLiteral(text string) *literal {
	if !json.Valid([]byte(text)) {
		giveUp(status.BadRequest, "the value is not valid JSON; write it as `distgear state show` prints it")
	}
	l := readLiteral([]byte(strings.TrimSpace(text)), 0)
	l.isOutermost = true
	return l
}

func readLiteral(raw []byte, level int) *literal {
	l := &literal{raw: raw}
	if !l.isObject() && !l.isArray() {
		return l
	}
	if level == mostLiteralLevels {
		giveUp(status.BadRequest, "the value has more than %d nested levels; set it in parts", mostLiteralLevels)
	}

	// The text is valid, so the decoder cannot fail.
	d, names := json.NewDecoder(bytes.NewReader(raw)), map[string]bool{}
	next := func() *literal {
		var inner json.RawMessage
		_ = d.Decode(&inner)
		return readLiteral(inner, level+1)
	}
	for _, _ = d.Token(); d.More(); {
		if l.isArray() {
			l.elements = append(l.elements, next())
			continue
		}

		token, _ := d.Token()
		name, _ := token.(string)
		if name == "$omitted" {
			giveUp(status.BadRequest, `the value has a gap that `+"`distgear state show`"+` has marked with "$omitted"; `+
				"take that field out, and it keeps its value, or name a smaller part")
		}
		if names[name] {
			giveUp(status.BadRequest, "an object in the value has the member %.300q twice", name)
		}
		names[name], l.members = true, append(l.members, namedLiteral{name, next()})
	}
	return l
}

// quotedLiteral returns the literal for some bytes, which need not be UTF-8.
func quotedLiteral(text string) *literal {
	raw, _ := json.Marshal(text)
	if strings.ToValidUTF8(text, "") != text {
		raw, _ = json.Marshal(map[string][]byte{"$base64": []byte(text)})
	}
	return readLiteral(raw, 0)
}

func (l *literal) isObject() bool { return l.raw[0] == '{' }
func (l *literal) isArray() bool  { return l.raw[0] == '[' }
func (l *literal) isString() bool { return l.raw[0] == '"' }
func (l *literal) isNull() bool   { return l.raw[0] == 'n' }
func (l *literal) isBool() bool   { return l.raw[0] == 't' || l.raw[0] == 'f' }

// member returns nil unless l is an object with such a member.
func (l *literal) member(name string) *literal {
	if i := slices.IndexFunc(l.members, func(m namedLiteral) bool { return m.name == name }); i >= 0 {
		return l.members[i].literal
	}
	return nil
}

// without returns an object that lacks a member.
func (l *literal) without(name string) *literal {
	rest := *l
	rest.members = slices.DeleteFunc(slices.Clone(l.members), func(m namedLiteral) bool { return m.name == name })
	return &rest
}

// text returns the content of a string, and "" for all else.
func (l *literal) text() string {
	text, _ := storedform.ParseText(l.raw)
	return string(text)
}

func (l *literal) equals(other *literal) bool {
	switch {
	case l.raw[0] != other.raw[0] || len(l.members) != len(other.members):
		return false
	case l.isString():
		return l.text() == other.text()
	case l.isArray():
		return slices.EqualFunc(l.elements, other.elements, (*literal).equals)
	case l.isObject():
		return !slices.ContainsFunc(l.members, func(m namedLiteral) bool {
			namesake := other.member(m.name)
			return namesake == nil || !m.equals(namesake)
		})
	}
	return bytes.Equal(l.raw, other.raw)
}
