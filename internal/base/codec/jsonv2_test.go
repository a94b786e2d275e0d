package codec_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"image"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
)

// streamed keeps its data in an unexported field, beside an exported one.
type streamed struct {
	Public bool
	secret string
}

func (s streamed) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String(s.secret))
}

func (s *streamed) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	token, err := d.ReadToken()
	s.secret = token.String()
	return err
}

// readsBack checks that a value has the JSON of encoding/json, and that all readers take it whole.
func readsBack[T any](t *testing.T, value T) {
	t.Helper()
	want, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	payload, err := codec.Append(nil, value)
	if err != nil || string(payload) != "j"+string(want) {
		t.Fatalf("%T is encoded as %s, want j%s: %v", value, payload, want, err)
	}

	got, change := codec.For[T]().Read(payload)
	if err := change.Misfit(nil); err != nil || !reflect.DeepEqual(got, value) {
		t.Errorf("%s is read as %+v: %v", payload, got, err)
	}
	var typed T
	if err := userjson.Decode(want, &typed); err != nil || !reflect.DeepEqual(typed, value) {
		t.Errorf("a user's %s is read as %+v: %v", want, typed, err)
	}
}

func TestJSONv2_Methods(t *testing.T) {
	readsBack(t, streamed{secret: "s"})
	readsBack(t, struct{ All []streamed }{[]streamed{{secret: "s"}}})

	type promoted struct {
		streamed
		Lost int
	}
	if err := codec.For[promoted]().DecodeFault(); err == nil || !strings.Contains(err.Error(), "without Lost") {
		t.Errorf("a promoted MarshalJSONTo gives %v", err)
	}
}

func TestJSONv2_Tags(t *testing.T) {
	type address struct{ City string }
	readsBack(t, struct {
		Home  address `json:",embed"`
		Price int     `json:"€"`
	}{address{"Vienna"}, 3})

	readsBack(t, struct {
		ID   int
		Rest map[string]int `json:",embed"`
	}{1, map[string]int{"a": 2}})
}

// appended has AppendText, and no MarshalText.
type appended struct{ text string }

func (a appended) AppendText(b []byte) ([]byte, error) { return append(b, a.text...), nil }

func (a *appended) UnmarshalText(text []byte) error {
	a.text = string(text)
	return nil
}

// These types have AppendText, but cannot read their text.
type (
	appendedNumber int
	appendedString string
	appendedBinary struct{ b byte }
)

func (appendedNumber) AppendText(b []byte) ([]byte, error) { return append(b, "text"...), nil }
func (appendedString) AppendText(b []byte) ([]byte, error) { return append(b, "text"...), nil }
func (appendedBinary) AppendText(b []byte) ([]byte, error) { return append(b, "text"...), nil }
func (a appendedBinary) MarshalBinary() ([]byte, error)    { return []byte{a.b}, nil }

func (a *appendedBinary) UnmarshalBinary(data []byte) error {
	a.b = data[0]
	return nil
}

// shadowed has a MarshalText of its own, but encoding/json prefers the promoted AppendText.
type shadowed struct {
	appended
	Lost int
}

func (s shadowed) MarshalText() ([]byte, error) { return fmt.Append(nil, s.text, s.Lost), nil }

func TestAppendText_WritesAsEncodingJSON(t *testing.T) {
	readsBack(t, appended{"a"})
	readsBack(t, map[appended][]appended{{"key"}: {{"a"}}})

	if err := codec.For[shadowed]().DecodeFault(); err == nil || !strings.Contains(err.Error(), "without Lost on another node: the AppendText") {
		t.Errorf("a promoted AppendText gives %v", err)
	}
}

// A type that cannot read its text keeps the format that it had before encoding/json knew AppendText.
func TestAppendText_AloneKeepsTheFormat(t *testing.T) {
	check(t, appendedNumber(1), "j1")
	check(t, struct{ N appendedNumber }{1}, `j{"N":1}`)
	check(t, []appendedString{"a"}, `j["a"]`)
	check(t, appendedString("a"), "ra")
	check(t, appendedBinary{'a'}, "ba")
}

type (
	appendedBytes  []byte
	appendedFields struct{ N appendedNumber }
)

func (appendedBytes) AppendText(b []byte) ([]byte, error)   { return append(b, "text"...), nil }
func (*appendedFields) AppendText(b []byte) ([]byte, error) { return append(b, "text"...), nil }

func TestAppendText_AloneIsIgnoredWithinOtherValues(t *testing.T) {
	type outer struct {
		At     time.Time // so encoding/json writes the struct
		S      appendedString
		Quoted appendedNumber `json:",string"`
		Absent *appendedString
		Keys   map[appendedNumber]appendedBytes
		Fields []appendedFields
		Both   appended
	}
	v := outer{S: "a", Quoted: 1, Keys: map[appendedNumber]appendedBytes{2: {3}}, Fields: []appendedFields{{4}}, Both: appended{"b"}}
	check(t, v, `j{"At":"0001-01-01T00:00:00Z","S":"a","Quoted":"1","Absent":null,"Keys":{"2":"Aw=="},"Fields":[{"N":4}],"Both":"b"}`)

	if got, err := codec.JSON(appendedString("a")); string(got) != `"a"` || err != nil {
		t.Errorf("JSON gives %s, %v", got, err)
	}
}

type appendedEmbedder struct{ image.Point }

func (appendedEmbedder) AppendText(b []byte) ([]byte, error) { return append(b, "text"...), nil }

func TestAppendText_AloneIsRefusedBesideAnEmbeddedField(t *testing.T) {
	if got, err := codec.AppendAny(nil, appendedEmbedder{image.Pt(1, 2)}); err == nil || !strings.Contains(err.Error(), "no UnmarshalText") {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestAppendText_TellsValuesApart(t *testing.T) {
	a, errA := codec.AppendIdentity(nil, appended{"a"})
	b, errB := codec.AppendIdentity(nil, appended{"b"})
	if errA != nil || errB != nil || string(a) == string(b) {
		t.Errorf("the identities are %s and %s: %v, %v", a, b, errA, errB)
	}

	if err := codec.CheckExact(reflect.ValueOf(appended{"a"})); err != nil {
		t.Error(err)
	}
	for _, v := range []any{appended{"\xff"}, appendedString("\xff"), map[appendedString]int{"\xff": 1}} {
		if err := codec.CheckExact(reflect.ValueOf(v)); err == nil || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("%#v gives %v", v, err)
		}
	}
}

type strictCase struct {
	ID   int `json:"id,case:strict"`
	Name string
}

func TestCaseStrict_AnotherCaseIsAnotherName(t *testing.T) {
	const stored = `{"ID":1,"name":"a"}`
	of := codec.For[strictCase]()
	got, change := of.Read([]byte("j" + stored))
	if got != (strictCase{Name: "a"}) || !errors.Is(change.Misfit(nil), codec.ErrMisfit) {
		t.Errorf("%s is read as %+v: %v", stored, got, change.Misfit(nil))
	}

	if kept, err := of.Keep([]byte(`{"id":2}`), []byte(stored)); string(kept) != `{"id":2,"ID":1}` {
		t.Errorf("the unknown part is merged to %s, %v", kept, err)
	}

	if err := userjson.Decode([]byte(stored), &got); err == nil || !strings.Contains(err.Error(), `did you mean "id"?`) {
		t.Errorf("a user's %s gives %v", stored, err)
	}
}

func TestCaseStrict_FormerName(t *testing.T) {
	type renamed struct {
		ID int `json:"id,case:strict" distgear:"was=ID"`
	}
	if got, err := codec.For[renamed]().New([]byte(`j{"ID":1}`)); err != nil || got.ID != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestCaseStrict_UnknownPartStaysBesideAStruct(t *testing.T) {
	type outer struct {
		Inner struct{ A int } `json:"inner,case:strict"`
	}
	const stored = `{"inner":{"A":1,"B":2},"INNER":{"C":3}}`
	of := codec.For[outer]()
	if got, _ := of.Keep([]byte(`{"inner":{"A":1}}`), []byte(stored)); string(got) != stored {
		t.Errorf("got %s, want %s", got, stored)
	}
}
