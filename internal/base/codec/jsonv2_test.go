package codec_test

import (
	"encoding/json"
	"encoding/json/jsontext"
	"reflect"
	"strings"
	"testing"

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
