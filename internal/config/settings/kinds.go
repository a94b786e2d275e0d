package settings

// This file has the kinds of values, and what binds a kind to a field of Settings.

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v4"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/membership"
)

// A kind says how a value of type T is written. The zero T means that the setting is not set, so a
// list that is set but empty is not nil.
type kind[T any] struct {
	name  string // stands for the value in the help of a flag
	parse func(text string) (T, error)

	sequence bool                        // the file may give a sequence, whose items are joined with commas
	decode   func(*yaml.Node) (T, error) // optional: reads the file's value instead of parse

	// A lazy value is checked only if it is used, that is, neither blank nor overridden. Deployments
	// start with such values, so checking them always would stop those after an upgrade.
	lazy bool
}

// boolType is the name of the kinds whose flags need no value.
const boolType = "bool"

// The kinds that several settings have. The others are in the files of their subjects.
var (
	verbatim    = kind[string]{name: "string", parse: infallible(func(text string) string { return text })}
	trimmed     = kind[string]{name: "string", parse: infallible(strings.TrimSpace)}
	boolean     = kind[bool]{name: boolType, parse: parseBool, lazy: true}
	size        = kind[int64]{name: "size", parse: bytesize.Parse, lazy: true}
	duration    = kind[time.Duration]{name: "duration", parse: durations.Parse, lazy: true}
	labels      = kind[map[string]string]{name: "list", parse: parseLabels, decode: readLabels}
	names       = listOf(infallible(SplitList))
	directories = listOf(infallible(splitDirectories))
)

func infallible[T any](parse func(string) T) func(string) (T, error) {
	return func(text string) (T, error) { return parse(text), nil }
}

func listOf(parse func(string) ([]string, error)) kind[[]string] {
	return kind[[]string]{name: "list", parse: parse, sequence: true}
}

// oneOf returns the kind whose value is empty or one of the given words, in any case.
func oneOf(words ...string) kind[string] {
	return kind[string]{name: "word", parse: func(text string) (string, error) { return parseChoice(text, words...) }}
}

func (k kind[T]) as(name string) kind[T] {
	k.name = name
	return k
}

func (k kind[T]) orSequence() kind[T] {
	k.sequence = true
	return k
}

func (k kind[T]) in(field func(*Settings) *T) binding { return fieldBinding[T]{k, field} }

// A binding is a kind and a field of Settings, with their type erased so that one table can hold all.
type binding interface {
	typeName() string
	isLazy() bool
	isSet(s *Settings) bool
	isEmptyList(s *Settings) bool
	format(s *Settings) string

	// These replace the field's value, and leave it unchanged after an error.
	setText(s *Settings, text string) error
	setNode(s *Settings, n *yaml.Node) error
	setFlag(s *Settings, text string) error // appends to a list

	copyField(to, from *Settings)
}

type fieldBinding[T any] struct {
	kind[T]
	field func(*Settings) *T
}

func (b fieldBinding[T]) typeName() string { return b.name }
func (b fieldBinding[T]) isLazy() bool     { return b.lazy }

func (b fieldBinding[T]) isSet(s *Settings) bool { return !reflect.ValueOf(*b.field(s)).IsZero() }

func (b fieldBinding[T]) isEmptyList(s *Settings) bool {
	list, isList := any(*b.field(s)).([]string)
	return isList && len(list) == 0
}

func (b fieldBinding[T]) format(s *Settings) string {
	if !b.isSet(s) {
		return ""
	}
	if list, isList := any(*b.field(s)).([]string); isList {
		return strings.Join(list, ",")
	}
	return fmt.Sprint(*b.field(s))
}

func (b fieldBinding[T]) copyField(to, from *Settings) { *b.field(to) = *b.field(from) }

func (b fieldBinding[T]) setText(s *Settings, text string) error {
	if b.lazy && strings.TrimSpace(text) == "" {
		return nil
	}
	value, err := b.parse(text)
	if err == nil {
		*b.field(s) = value
	}
	return err
}

func (b fieldBinding[T]) setNode(s *Settings, n *yaml.Node) error {
	if b.decode != nil {
		value, err := b.decode(n)
		if err == nil {
			*b.field(s) = value
		}
		return err
	}

	text, err := readValue(n, b.sequence)
	if err != nil {
		return err
	}
	return b.setText(s, text)
}

func (b fieldBinding[T]) setFlag(s *Settings, text string) error {
	value, err := b.parse(text)
	if err != nil {
		return err
	}

	// A flag that is given empty still overrides the other sources, so the list must not be nil.
	if list, isList := any(b.field(s)).(*[]string); isList {
		*list = append(append([]string{}, *list...), any(value).([]string)...)
		return nil
	}
	*b.field(s) = value
	return nil
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("want true or false, not %q", text)
}

// parseChoice returns one of some words in lower case, or "" for a blank text.
func parseChoice(text string, words ...string) (string, error) {
	text = strings.TrimSpace(text)
	if word := strings.ToLower(text); word == "" || slices.Contains(words, word) {
		return word, nil
	}
	return "", fmt.Errorf("want %s, not %.40q", strings.Join(words, " or "), text)
}

// parseLabels parses a list such as "zone=a, ssd=yes".
func parseLabels(s string) (map[string]string, error) {
	var pairs []string
	for pair := range strings.SplitSeq(s, ",") {
		if pair = strings.TrimSpace(pair); pair != "" {
			pairs = append(pairs, pair)
		}
	}

	labels, err := membership.ParseLabels(pairs)
	if err == nil && len(labels) < len(pairs) {
		err = fmt.Errorf("a label appears twice in %q", s)
	}
	return labels, err
}

// SplitList splits a list of names at commas, semicolons and white space.
func SplitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// splitDirectories splits a list of directories at commas, semicolons, colons and the ends of lines. A name
// may contain spaces. It replaces a leading ~ by the user's home, and the word all by the root.
func splitDirectories(s string) []string {
	dirs := []string{}
	for dir := range strings.FieldsFuncSeq(s, func(r rune) bool { return strings.ContainsRune(",;:\n", r) }) {
		dir = strings.TrimSpace(dir)
		if home, err := os.UserHomeDir(); err == nil && (dir == "~" || strings.HasPrefix(dir, "~/")) {
			dir = home + dir[1:]
		}

		if dir == "all" {
			dir = "/"
		}
		if dir != "" {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}
