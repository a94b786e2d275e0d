package userjson_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/distgear/distgear/internal/base/userjson"
)

type rollout struct {
	Version string            `json:"version"`
	Servers []string          // as Go writes it
	Count   int               `json:"count,omitempty"`
	Small   int8              `json:"small,omitempty"`
	Port    uint16            `json:"port,omitempty"`
	Load    float32           `json:"load,omitempty"`
	Quoted  int               `json:"quoted,string,omitempty"`
	At      time.Time         `json:"at,omitzero"`
	Every   time.Duration     `json:"every,omitempty"`
	Any     any               `json:"any,omitempty"`
	Pair    [2]int            `json:"pair,omitzero"`
	Bytes   []byte            `json:"bytes,omitempty"`
	Parts   []part            `json:"parts,omitempty"`
	ByName  map[string]*part  `json:"by_name,omitempty"`
	Codes   map[int]string    `json:"codes,omitempty"`
	Err     error             `json:"err,omitempty"`
	Labels  map[string]string `json:"labels,omitempty"`
	common
}

type part struct{ Size int64 }

type common struct {
	Reason string `json:"reason,omitempty"`
}

// saved returns text as other programs save it.
func saved(text string, order binary.ByteOrder, mark bool) []byte {
	units := utf16.Encode([]rune(text))
	if mark {
		units = append([]uint16{0xfeff}, units...)
	}
	b := new(bytes.Buffer)
	_ = binary.Write(b, order, units) // into memory
	return b.Bytes()
}

// Files are read however editors and shells save them.
func TestEncodings(t *testing.T) {
	const text = "{\r\n  \"version\": \"9 – ü 😀\"\r\n}\r\n"
	want := rollout{Version: "9 – ü 😀"}
	for name, data := range map[string][]byte{
		"UTF-8": []byte(text), "UTF-8 with a mark": []byte("\ufeff" + text),
		"UTF-16, little": saved(text, binary.LittleEndian, true), "UTF-16, big": saved(text, binary.BigEndian, true),
		"UTF-16, little, no mark": saved(text, binary.LittleEndian, false), "UTF-16, big, no mark": saved(text, binary.BigEndian, false),
	} {
		var got rollout
		if err := userjson.Decode(data, &got); err != nil || !equal(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
		if plain, err := userjson.Text(data); err != nil || string(plain) != strings.TrimSpace(text) {
			t.Errorf("%s: Text: %q, %v", name, plain, err)
		}
	}
}

// Integers may be written as other programs and spreadsheets do.
func TestIntegers(t *testing.T) {
	for _, text := range []string{"3", "3.0", "3e0", "30e-1", "0.3E1", "3.000", "0.00003e+5"} {
		var got struct {
			N    int8
			List []uint64
			Sub  map[string]*int
		}
		err := userjson.Decode([]byte(`{"N": `+text+`, "List": [`+text+`, 4], "Sub": {"x": `+text+`}}`), &got)
		if err != nil || got.N != 3 || got.List[0] != 3 || got.List[1] != 4 || *got.Sub["x"] != 3 {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
	for text, want := range map[string]int64{"-0": 0, "-0.0e7": 0, "9007199254740993.0": 9007199254740993, "1e18": 1e18, "-9223372036854775808": -9223372036854775808} {
		var got int64
		if err := userjson.Decode([]byte(text), &got); err != nil || got != want {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}
}

// What does not fit is refused with its place, and the target is as it was.
func TestFaults(t *testing.T) {
	for text, want := range map[string]string{
		// content
		`{"count": 3.5}`:                       `line 1, column 11: count: 3.5 is not an integer`,
		"{\n  \"small\": 300}":                 `line 2, column 12: small: 300 is not from -128 to 127`,
		`{"port": -1}`:                         `port: -1 is not from 0 to 65535`,
		`{"port": 1e999999999999999999999}`:    `is not from 0 to 65535`,
		`{"count": 1e-999999999999999999999}`:  `is not an integer`,
		`{"count": 9223372036854775807e9}`:     `is not from -9223372036854775808 to 9223372036854775807`,
		`{"load": 1e39}`:                       `load: 1e39 is out of the range of float32`,
		`{"count": "3"}`:                       `count: want a number, found a string`,
		`{"Servers": "a"}`:                     `Servers: want a list, found a string`,
		`{"Servers": ["a", 5]}`:                `column 19: Servers[1]: want a string, found a number`,
		`{"parts": [{}, {"Size": 1.5}]}`:       `parts[1].Size: 1.5 is not an integer`,
		`{"by_name": {"a b": {"Size": true}}}`: `by_name.a b.Size: want a number, found true or false`,
		`{"pair": [1, 2, 3]}`:                  `pair: 3 elements, at most 2 fit`,
		`{"at": "today"}`:                      `column 8: at: want a date, a time and a zone`,
		`{"every": "5s"}`:                      `every: want a number, found a string`,
		`{"bytes": "%"}`:                       `bytes: illegal base64`,
		`{"quoted": 5}`:                        `quoted: want a string, found a number`,
		`{"quoted": "x"}`:                      `quoted: `,
		`{"codes": {"x": "y"}}`:                `codes.x: `,
		`{"err": "x"}`:                         `err: error cannot be read from JSON`,
		`[]`:                                   `line 1, column 1: want an object, found a list`,
		`{"Sevrers": ["node-1"]}`:              `column 2: Sevrers: unknown field: did you mean "Servers"?`,
		`{"parts": [{"Sice": 1}]}`:             `parts[0].Sice: unknown field: did you mean "Size"?`,
		`{"parts": [{"weight": 1}]}`:           `parts[0].weight: unknown field: there are Size`,
		`{"resaon": ""}`:                       `did you mean "reason"?`,
		`{"colour": 1}`:                        `unknown field: there are version, Servers, count, small, port, load, quoted, at, …`,
		`{"version": "a", "Version": "b"}`:     `Version: "version" means the same field: remove one`,
		`{"cuont": 1, "count": 1.5}`:           `did you mean "count"?; line 1, column 23: count: 1.5 is not an integer`,
		// syntax
		"{\n \"version\": \"a\",\n \"version\": \"b\"}": `line 3, column 2: the name "version" is given twice`,
		`{"version": "a"} {"version": "b"}`:             `column 18: a second value begins here`,
		`{"version": "a"}}`:                             `column 17: '}' follows the end`,
		`{"version": "a",}`:                             `column 16: a comma too many before '}'`,
		`{"Servers": ["a",]}`:                           `column 17: a comma too many before ']'`,
		`{"version": "a" "count": 1}`:                   `column 17: want a comma or '}' after the value of "version", found '"'`,
		`{"Servers": ["a" "b"]}`:                        `want a comma or ']' after the element`,
		`{"version" "a"}`:                               `want a colon after the name "version"`,
		`{version: "a"}`:                                `column 2: want a name in double quotes, found 'v'`,
		`{"version": 'a'}`:                              `strings must be in double quotes`,
		`{"version": “a”}`:                              `strings must be in double quotes`,
		`{"version": v9}`:                               `strings must be in double quotes`,
		`{"version": "a`:                                `column 13: the string has no closing quote`,
		"{\"version\": \"a\nb\"}":                       `the string has no closing quote on its line`,
		"{\"version\": \"a\tb\"}":                       `a control character in a string: write it as \u0009`,
		`{"version": "C:\windows"}`:                     `column 13: the string has a wrong escape`,
		`{"count": True}`:                               `True is written true`,
		`{"count": None}`:                               `None is written null`,
		`{"load": NaN}`:                                 `JSON has no number NaN`,
		`{"count": 01}`:                                 `01 is not how JSON writes a number`,
		`{"count": .5}`:                                 `found '.'`,
		"{\"count\": 1} // one":                         `'/' follows the end`,
		"{\n// one\n}":                                  `line 2, column 1: want a name`,
		`{"count": /* one */ 1}`:                        `JSON has no comments`,
		`{"count":`:                                     `want a value, found the end`,
		"{\"version\": \"\xfcber\"}":                    `column 14: byte 0xfc is not UTF-8: save the file as UTF-8`,
		strings.Repeat("[", 20_000):                     `deeper than 10000 levels`,
	} {
		got := rollout{Version: "before"}
		err := userjson.Decode([]byte(text), &got)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v\nwant …%s…", text, err, want)
		}
		if _, ok := errors.AsType[*userjson.Error](err); !ok {
			t.Errorf("%.60q: %T is no *Error", text, err)
		}
		if !equal(got, rollout{Version: "before"}) {
			t.Errorf("%.60q: the target became %+v", text, got)
		}
	}
}

func TestEmpty(t *testing.T) {
	for _, text := range []string{"", " \r\n", "\ufeff", "\xff\xfe"} {
		if err := userjson.Decode([]byte(text), new(rollout)); !errors.Is(err, userjson.ErrEmpty) {
			t.Errorf("Decode(%q) = %v", text, err)
		}
		if _, err := userjson.Text([]byte(text)); !errors.Is(err, userjson.ErrEmpty) {
			t.Errorf("Text(%q) = %v", text, err)
		}
	}
	if err := userjson.Decode([]byte("null"), new(rollout)); err != nil {
		t.Errorf("null: %v", err)
	}
}

func TestLenient(t *testing.T) {
	var got rollout
	if err := userjson.DecodeLenient([]byte(`{"version": "a", "later": {"x": 1}, "count": 2.0}`), &got); err != nil || got.Version != "a" || got.Count != 2 {
		t.Errorf("%+v, %v", got, err)
	}
	if err := userjson.DecodeLenient([]byte(`{"count": 2.5}`), &got); err == nil {
		t.Error("lenient about unknown names only")
	}
}

// An input is checked where its type is known, and is JSON for those who do not know of that.
func TestInput(t *testing.T) {
	decode := func(data string, lenient bool, v any) error {
		t.Helper()
		in, err := userjson.Input([]byte(data), lenient)
		if err != nil || !json.Valid(in) || !userjson.IsInput(in) {
			t.Fatalf("Input(%q) = %q, %v", data, in, err)
		}
		return userjson.DecodeInput(in, v)
	}
	var got rollout
	if err := decode("\n{\"version\": \"a\", \"count\": 2.0}", false, &got); err != nil || got.Version != "a" || got.Count != 2 {
		t.Errorf("%+v, %v", got, err)
	}
	if err := decode("\n{\"virsion\": \"a\"}\n", false, &got); err == nil || !strings.Contains(err.Error(), "line 2, column 2: virsion") {
		t.Error(err)
	}
	if err := decode(`{"virsion": "a", "count": 4.0}`, true, &got); err != nil || got.Count != 4 {
		t.Errorf("%+v, %v", got, err)
	}
	if err := decode("", false, &got); err == nil || !strings.Contains(err.Error(), `no input was given: want {"version": …, "Servers": …,`) {
		t.Error(err)
	}
	if err := decode("", false, new(int)); err == nil {
		t.Error("an int needs an input")
	}
	if err := decode("null", false, &got); err != nil {
		t.Errorf("null is an input: %v", err)
	}
	for _, v := range []any{new(struct{}), new(*rollout), new(any), new(json.RawMessage), new(common)} {
		if err := decode(" ", false, v); err != nil {
			t.Errorf("%T takes nothing: %v", v, err)
		}
	}
	if in, err := userjson.Input([]byte("{"), false); err == nil {
		t.Errorf("a syntax error became %q", in)
	}
	if got := userjson.Unmarked([]byte("\r\t\r\n {}")); string(got) != "{}" {
		t.Errorf("Unmarked = %q", got)
	}
}

// equal is reflect.DeepEqual for values of a type that has errors among its fields, where what they say counts.
func equal(a, b any) bool { return reflect.DeepEqual(a, b) }

// FuzzDecode holds that what is accepted means what encoding/json makes of it, and that nothing panics.
func FuzzDecode(f *testing.F) {
	for _, text := range []string{`{"version":"a","count":3}`, `{"pair":[1],"any":{"x":[1,"\ud800"]},"Parts":[{"size":5}]}`, "[", `{"a":1,"a":2}`, `{"codes":{"1":"x"}}`, "\xff\xfe{\x00}\x00"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var ours, theirs rollout
		theirErr := json.Unmarshal(data, &theirs)
		if err := userjson.Decode(data, &ours); err == nil && theirErr == nil && !equal(ours, theirs) {
			t.Errorf("%q: ours %+v, encoding/json's %+v", data, ours, theirs)
		}
		if text, err := userjson.Text(data); err == nil && !json.Valid(text) {
			t.Errorf("%q became %q, which is not JSON", data, text)
		} else if err != nil && json.Valid(data) && !strings.Contains(err.Error(), "twice") && !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("%q is valid: %v", data, err)
		}
	})
}
