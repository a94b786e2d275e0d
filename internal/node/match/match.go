// Package match reads patterns for tuple spaces that people or scripts have written.
//
//	p, err := match.Parse(`kind=render frame>=3 name^=ab`)
//	p, err := match.Parse(`{"kind": "render", "frame>=": 3, "name^=": "ab"}`)
//	p, err := match.Parse(`["fork", null]`)
//
// The type of the entries is not known here, except through Reader.IsFloat. So names match in any case, and
// a missing field matches its zero value, as they do when Go decodes a struct. The comment of space.Parse
// describes the syntax.
package match

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// A Reader reads patterns. With the zero value, all their numbers are exact.
type Reader struct {
	// IsFloat reports whether the numbers of a field are rounded in any case. Nil means that none are.
	IsFloat func(path string) bool
}

// Parse is Reader.Parse with exact numbers.
func Parse(text string) (tuples.Pattern, error) { return Reader{}.Parse(text) }

// Parse reads a pattern in the syntax for people, or as a JSON object or list. A blank text matches all.
func (r Reader) Parse(text string) (tuples.Pattern, error) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") {
		return r.FromJSON([]byte(text))
	}

	if !utf8.ValidString(text) { // JSON would make the same letter of all such bytes
		return tuples.Pattern{}, fmt.Errorf("%.80q is not valid UTF-8, as the text of entries is: check the encoding of the terminal or file", text)
	}

	b := builder{Reader: r}
	for text != "" {
		var err error
		if text, err = b.addText(text); err != nil {
			return tuples.Pattern{}, err
		}
	}
	return b.pattern()
}

// FromJSON reads a pattern that is a JSON object, a list, or a string for Parse. Null and empty data match all.
func (r Reader) FromJSON(data []byte) (p tuples.Pattern, err error) {
	if len(data) == 0 {
		return p, nil
	}
	if data, err = userjson.Text(data); err != nil {
		return p, err
	}

	b := builder{Reader: r}
	switch text := string(data); text[0] {
	case 'n':
	case '"':
		return r.Parse(unquote(text))
	case '{':
		tuples.EachChild(text, func(name, value string) { err = errors.Join(err, b.addMember(name, value)) })
	case '[':
		err = b.addTuple(text)
	default:
		err = fmt.Errorf(`%s is not a pattern: want an object such as {"kind": "render"}, a list or a string`, text)
	}
	if err != nil {
		return p, err
	}
	return b.pattern()
}

// An operand is what a field is compared with.
type operand struct {
	json   string
	isTime bool // json is a string in the form of RFC 3339, and stands for its instant
}

const (
	operators = `\^=|>=|<=|==|!=|<>|=>|=<|=|>|<` // with some that are refused, so that the error can name them
	termHead  = `("(?:[^"\\]|\\.)*"|[^\s=<>^!"]+)\s*(` + operators + `)`
)

var (
	firstTerm    = regexp.MustCompile(`^` + termHead)
	nextTerm     = regexp.MustCompile(`\s` + termHead)
	memberName   = regexp.MustCompile(`(?s)^(.*?)\s*(` + operators + `)\s*$`)
	dateAndClock = regexp.MustCompile(`^\d{4}-\d\d-\d\d[Tt ]\d\d?:\d\d`)
	numberLike   = regexp.MustCompile(`^[+-]?(\d+[.,]?\d*|\.\d+)$`)
)

// addText adds the first term of a text, and returns the others.
func (b *builder) addText(text string) (rest string, err error) {
	head := firstTerm.FindStringSubmatch(text)
	if head == nil {
		return "", fmt.Errorf("%q is not a comparison: want FIELD=VALUE, or one of > >= < <= ^= for the =; in a shell, put it in quotes", text)
	}
	field, operator := head[1], head[2]
	if field[0] == '"' {
		field = unquote(field)
	}

	v, rest, err := cutOperand(text[len(head[0]):], operator)
	if err != nil {
		return "", fmt.Errorf("%s: %w", head[0], err)
	}
	return strings.TrimSpace(rest), b.compare(field, operator, v)
}

// cutOperand reads the operand at the beginning of a text. One without quotes or brackets ends where the
// next term begins.
func cutOperand(text, operator string) (v operand, rest string, err error) {
	switch trimmed := strings.TrimSpace(text); {
	case trimmed == "":
	case trimmed[0] == '\'':
		quoted, rest, closed := strings.Cut(trimmed[1:], "'")
		if !closed {
			return v, "", errors.New("the closing ' is missing")
		}
		return operand{json: quote(quoted)}, rest, nil
	case strings.ContainsAny(trimmed[:1], `"{[`):
		var value json.RawMessage
		if err := json.NewDecoder(strings.NewReader(trimmed)).Decode(&value); err != nil {
			return v, "", fmt.Errorf("the value is not valid JSON (%w); if it is a string, put it in quotes", err)
		}
		return operand{json: string(value)}, trimmed[len(value):], nil
	}

	if next := nextTerm.FindStringIndex(text); next != nil {
		text, rest = text[:next[0]], text[next[0]:]
	}
	v, err = bareOperand(strings.TrimSpace(text), operator)
	return v, rest, err
}

// bareOperand finds the type of an operand without quotes. It refuses one that could be meant in two ways.
func bareOperand(word, operator string) (operand, error) {
	switch {
	case word == "":
		return operand{}, errors.New(`the value is missing; the empty string is ""`)
	case operator == "^=":
	case json.Valid([]byte(word)):
		return operand{json: word}, nil
	case dateAndClock.MatchString(word):
		return timeOperand(word)
	case numberLike.MatchString(word):
		return operand{}, fmt.Errorf(`%s may be a number or a string: write a number as in JSON, such as 7 or 0.5, and a string as "%[1]s"`, word)
	}
	return operand{json: quote(word)}, nil
}

func timeOperand(text string) (operand, error) {
	var t time.Time
	if userjson.Decode([]byte(quote(text)), &t) != nil {
		return operand{}, fmt.Errorf(`%s is not a time with seconds and a zone, such as 2026-03-04T05:06:07+02:00 (in a URL, + is %%2B); to compare it as text, write FIELD>="%[1]s"`, text)
	}
	return operand{quote(t.Format(time.RFC3339Nano)), true}, nil
}

// addMember adds a member of a JSON object. Its name may end with an operator.
func (b *builder) addMember(name, value string) (err error) {
	field, operator := name, "="
	if parts := memberName.FindStringSubmatch(name); parts != nil {
		field, operator = parts[1], parts[2]
	}

	v := jsonOperand(value)
	switch isString := value[0] == '"'; {
	case operator == "^=":
		v.isTime = false
	case isString && operator != "=" && operator != "==" && dateAndClock.MatchString(unquote(value)):
		if v, err = timeOperand(unquote(value)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return b.compare(field, operator, v)
}

func jsonOperand(value string) operand {
	return operand{value, value[0] == '"' && new(time.Time).UnmarshalJSON([]byte(value)) == nil}
}

// addTuple adds the terms for a JSON list, in which null leaves a position open.
func (b *builder) addTuple(list string) (err error) {
	length := 0
	tuples.EachChild(list, func(position, value string) {
		if length++; value != "null" {
			err = errors.Join(err, b.addEqual(position, jsonOperand(value), false))
		}
	})
	b.addLength("", length, false)
	return err
}

// A builder collects the terms of a pattern.
type builder struct {
	Reader

	terms []tuples.Term
}

var errTooManyTerms = fmt.Errorf("a pattern compares at most %d values", tuples.MaxTerms)

func (b *builder) pattern() (tuples.Pattern, error) {
	if len(b.terms) > tuples.MaxTerms {
		return tuples.Pattern{}, errTooManyTerms
	}
	p := tuples.Pattern{Terms: b.terms}
	p.Normalize()
	return p, nil
}

// compare adds the terms for one comparison.
func (b *builder) compare(field, operator string, v operand) (err error) {
	names := strings.Split(field, ".")
	if slices.Contains(names, "") || strings.Contains(field, tuples.PathSeparator) {
		return fmt.Errorf("%q is not the name of a field", field)
	}
	if len(b.terms) > tuples.MaxTerms {
		return nil // pattern reports it
	}

	if path := strings.Join(names, tuples.PathSeparator); operator == "=" || operator == "==" {
		err = b.addEqual(path, v, true)
	} else {
		err = b.addRange(path, operator, v)
	}
	if err != nil {
		return fmt.Errorf("%s%s: %w", field, operator, err)
	}
	return nil
}

func (b *builder) addLength(path string, n int, orZero bool) {
	f := tuples.Field{Path: path, Type: tuples.Length, FoldCase: true}
	b.terms = append(b.terms, tuples.Term{Field: f, Equal: true, From: tuples.LengthKey(n), OrZero: orZero})
}

// addEqual adds a term for a single value, or one for each part of an object or list.
func (b *builder) addEqual(path string, v operand, orZero bool) error {
	if len(b.terms) > tuples.MaxTerms || strings.Count(path, tuples.PathSeparator) > tuples.MaxTerms {
		return errTooManyTerms
	}
	if v.json[0] != '{' && v.json[0] != '[' {
		f, key, err := b.fieldAndKey(path, v)
		b.terms = append(b.terms, tuples.Term{Field: f, Equal: true, From: key, OrZero: orZero})
		return err
	}

	var err error
	length := 0
	tuples.EachChild(v.json, func(name, value string) {
		if length++; err == nil {
			err = b.addEqual(path+tuples.PathSeparator+name, jsonOperand(value), false)
		}
	})
	b.addLength(path, length, orZero)
	return err
}

func (b *builder) addRange(path, operator string, v operand) error {
	const (
		next      = "\x00" // makes the lowest key that is higher
		aboveText = "\xff" // is higher than any UTF-8
	)
	if strings.ContainsAny(v.json[:1], "{[n") {
		return errors.New("only numbers, strings, times and booleans have an order")
	}
	f, key, err := b.fieldAndKey(path, v)

	t := tuples.Term{Field: f, OrZero: true}
	switch operator {
	case ">=":
		if t.From = key; key == "" { // without a limit, the range would not order its matches
			t.To = aboveText
		}
	case ">":
		t.From = key + next
	case "<=":
		t.To = key + next
	case "<":
		if t.To = key; key == "" { // nothing is less
			t.From, t.To = next, next
		}
	case "^=":
		if t.From, t.To = key, key+aboveText; f.Type != tuples.String {
			return errors.New("a prefix is a string")
		}
	default:
		return errors.New("the operators are =, >, >=, <, <= and ^=")
	}

	b.terms = append(b.terms, t)
	return err
}

// fieldAndKey returns how a field is read for a comparison with a single value, and the key of that value.
func (b *builder) fieldAndKey(path string, v operand) (tuples.Field, string, error) {
	typ, key, err := v.key()
	f := tuples.Field{Path: path, Type: typ, FoldCase: true, Exact: typ == tuples.Number}
	if err != nil || !f.Exact {
		return f, key, err
	}

	if b.IsFloat != nil && b.IsFloat(path) {
		if rounded, inRange := tuples.AppendKey(nil, typ, v.json); inRange {
			f.Exact, key = false, string(rounded)
		}
	}
	return f, key, nil
}

// key returns the type and the key of a single value.
func (v operand) key() (t tuples.Type, key string, err error) {
	switch first := v.json[0]; {
	case v.isTime:
		t = tuples.Time
	case first == 'n':
		return tuples.Null, "", nil
	case first == '"':
		t = tuples.String
	case first == 't' || first == 'f':
		t = tuples.Bool
	default:
		if key, err = tuples.NumberKey(v.json); err != nil {
			err = fmt.Errorf("%w; if it is a string, put it in double quotes", err)
		}
		return tuples.Number, key, err
	}

	b, ok := tuples.AppendKey(nil, t, v.json)
	if !ok {
		return t, "", fmt.Errorf("%s cannot be compared", v.json)
	}
	return t, string(b), nil
}

func quote(text string) string {
	b, _ := json.Marshal(text) // a string always has JSON
	return string(b)
}

// unquote returns the text of a JSON string, or "" if it is none.
func unquote(literal string) (text string) {
	_ = json.Unmarshal([]byte(literal), &text)
	return text
}
