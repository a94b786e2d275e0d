package codec_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

type (
	inCents struct{ Cents int }
	noted   struct {
		ID   int
		Note string `json:",omitempty"`
	}
	limited struct {
		Limit *int `json:",omitempty"`
	}
	wasAmount struct {
		Cents int `distgear:"was=Amount,was=sum"`
	}
	dropsAmount struct {
		_     struct{} `distgear:"dropped=Amount"`
		Cents int
	}
	centsTree struct {
		Cents int
		Next  *centsTree
	}
	dropsAll struct {
		_     struct{} `distgear:"dropped=*"`
		Cents int
	}
	readsItself struct {
		Cents int
		Tax   inCents
	}
	showsEuros struct{ Cents int }
)

func (s showsEuros) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]int{"Cents": s.Cents, "Euros": s.Cents / 100})
}

// UnmarshalJSON also reads an earlier format.
func (r *readsItself) UnmarshalJSON(data []byte) error {
	var all struct {
		Cents, Euros int
		Tax          inCents
	}
	err := json.Unmarshal(data, &all)
	r.Cents, r.Tax = all.Cents+100*all.Euros, all.Tax
	return err
}

func TestRead_Rule(t *testing.T) {
	for _, c := range []struct {
		name, stored string
		into         any
		lost         string // paths
		misfit       string // a part of the error
	}{
		{"unchanged", `j{"Cents":1}`, new(inCents), "", ""},
		{"other spelling", `j { "c\u0065nts" : 1 } `, new(inCents), "", ""},
		{"added", `j{"Cents":1}`, new(struct{ Cents, Tax int }), "", ""},
		{"added to struct{}", ``, new(inCents), "", ""},
		{"read into struct{}", `j{"Cents":1}`, new(struct{}), "", ""},
		{"removed", `j{"Tax":"a\\\"}","Cents":1}`, new(inCents), "Tax", "which the type lacks"},
		{"renamed", `j{"Amount":1}`, new(inCents), "Amount", `codec_test.inCents: the value has Amount, and the type has Cents instead: tag a renamed field ` + "`distgear:\"was=Amount\"`"},
		{"renamed and retyped", `j{"Amount":"1"}`, new(*inCents), "Amount", "Cents instead"},
		{"renamed zeros", `j{"A":0,"B":"","C":null,"D":[],"E":{"F":false},"G":"0001-01-01T00:00:00Z"}`, new(inCents), "", ""},
		{"renamed list of zeros", `j{"A":[0]}`, new(inCents), "A", "Cents instead"},
		{"retyped", `j{"Cents":"1"}`, new(inCents), "", "Cents wants int, and string is stored"},
		{"raw", `rtext`, new(inCents), "", "raw data"},
		{"binary", `b123`, new(inCents), "", "binary data"},
		{"nested", `j{"P":{"Amount":1}}`, new(struct{ P *inCents }), "P.Amount", "P.Cents instead"},
		{"embedded", `j{"Amount":1}`, new(struct{ inCents }), "Amount", "Cents instead"},
		{"in a slice", `j[{"Amount":0},{"Amount":1}]`, new([]inCents), "[].Amount", "[].Cents instead"},
		{"in an array of maps", `j[{"a":{"Amount":1}}]`, new([1]map[string]inCents), "[][].Amount", "[][].Cents instead"},
		{"recursive", `j{"Cents":1,"Next":{"Amount":1,"Next":null}}`, new(*centsTree), "Next.Amount", "Next.Cents instead"},
		{"removed here, added there", `j{"Tax":1,"P":{}}`, new(struct{ P inCents }), "Tax", "which the type lacks"},
		{"moved", `j{"Cents":1,"P":{}}`, new(struct{ P inCents }), "Cents", "P.Cents instead"},
		{"renamed with omitempty", `j{"ID":1,"Text":"a"}`, new(noted), "Text", "Note instead"},
		{"removed beside omitempty", `j{"ID":1,"Tax":1}`, new(noted), "Tax", "the value has Tax"},
		{"omitempty in another element", `j[{"ID":1,"Text":"a"},{"ID":2,"Note":"b"}]`, new([]noted), "[].Text", "which the type lacks"},
		{"former name", `j{"Amount":1}`, new(wasAmount), "", ""},
		{"both names", `j{"Amount":1,"Cents":2}`, new(wasAmount), "Amount", "which the type lacks"},
		{"dropped", `j{"Amount":1}`, new(dropsAmount), "", ""},
		{"all dropped", `j{"Amount":1,"Tax":2}`, new(dropsAll), "", ""},
		{"renamed and retyped with omitempty", `j{"ID":1,"Price":12.5}`, new(noted), "Price", "Note instead"},
		{"two spellings", `j{"Cents":1,"CENTS":0}`, new(inCents), "", "Cents and CENTS would be read into one field"},
		{"shorter array", `j[1,2,3]`, new([2]int), "", "more than the 2 elements"},
		{"shorter array, pointer to zero", `j[1,2,0]`, new([2]*int), "", "more than the 2 elements"},
		{"shorter array, nil", `j[1,2,null]`, new([2]*int), "", ""},
		{"rounded in an any", `j{"P":[9007199254740993]}`, new(struct{ P any }), "", "P has the number 9007199254740993"},
		{"rounded to a float64", `j{"P":-9007199254740993}`, new(struct{ P float64 }), "", "a float64 would round"},
		{"rounded to a float32", `j0.123456789`, new(float32), "", "a float32 would round"},
		{"long and exact", `j[100000000000000000000,1152921504606846976,0.30000000000000004,"9007199254740993"]`, new(any), "", ""},
		{"derived by a method", `j{"Cents":100,"Euros":1}`, new(showsEuros), "", ""},
		{"map", `j{"Amount":1}`, new(map[string]int), "", ""},
		{"any", `j{"P":{"Amount":1}}`, new(struct{ P any }), "", ""},
		{"read by a method", `j{"Euros":1}`, new(readsItself), "", ""},
		{"ignored by a method", `j[{"Euros":1,"Amount":1}]`, new([]*readsItself), "[].Amount", "[].Cents, [].Tax instead"},
		{"ignored within a method's field", `j{"Euros":1,"Tax":{"Amount":1}}`, new(readsItself), "Tax.Amount", "Tax.Cents instead"},
		{"unmarked zero, renamed pointer", `j{"Max":0}`, new(struct{ Limit *int }), "Max", "Limit instead"},
		{"unmarked zero, renamed struct", `j{"A":{"Max":0}}`, new(struct{ B struct{ Max *int } }), "A", "B instead"},
		{"zero beside an omitted pointer", `j{"Tax":0}`, new(limited), "", ""},
	} {
		change, err := codec.ReadAny([]byte(c.stored), c.into)
		if err != nil {
			t.Fatal(err)
		}
		if lost := strings.Join(change.Lost(), " "); lost != c.lost {
			t.Errorf("%s: lost %q, want %q", c.name, lost, c.lost)
		}

		err = change.Misfit(nil)
		if c.misfit == "" && err != nil || c.misfit != "" && (!errors.Is(err, codec.ErrMisfit) || !strings.Contains(err.Error(), c.misfit)) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.misfit)
		}
		if err := change.Misfit(codec.Differences(reflect.TypeOf(c.into).Elem(), []byte(c.stored))); err != nil && change.Err == nil {
			t.Errorf("%s: once it was accepted: %v", c.name, err)
		}
	}
}

// What a caller has left out or added from the start is no sign of a rename.
func TestRead_AfterAnEarlierReader(t *testing.T) {
	stored := []byte(`j{"Amount":1,"Tax":2,"trace":"x"}`)
	accepted := codec.Differences(reflect.TypeFor[struct{ Amount, Tax, Tip int }](), stored)

	if _, c := codec.For[struct{ Amount, Tax, Fee int }]().Read(stored); c.Misfit(accepted) != nil {
		t.Errorf("added: %v", c.Misfit(accepted))
	}
	_, c := codec.For[struct{ Cents, Tax, Tip int }]().Read(stored)
	if err := c.Misfit(accepted); err == nil || !strings.Contains(err.Error(), "has Amount, and the type has Cents instead") {
		t.Errorf("renamed: %v", err)
	}
}

func TestFromJSON_RenamedZeroMayBeSet(t *testing.T) {
	_, c := codec.For[struct{ Limits struct{ Most *int } }]().FromJSON([]byte(`{"Bounds":{"Most":0}}`))
	if err := c.RefusalIfKept(); !errors.Is(err, codec.ErrMisfit) {
		t.Errorf("got %v", err)
	}
}

func TestMarkedJSON_KeepsItsMarksWithinOtherJSON(t *testing.T) {
	type before struct {
		Max *int `json:"Übermaß,omitempty"`
	}
	data, err := codec.For[before]().MarkedJSON(before{new(0)})
	must.OK(t, err)
	data, err = json.Marshal(json.RawMessage(data))
	must.OK(t, err)

	if same, c := codec.For[before]().FromJSON(data); c != nil || same.Max == nil {
		t.Errorf("%s is read as %v, %v", data, same, c)
	}
	_, c := codec.For[limited]().FromJSON(data)
	must.Fail(t, c.RefusalIfKept(), codec.ErrMisfit, "Limit instead")
}

func TestRead_FirstReaderOfACaller(t *testing.T) {
	type order struct {
		Cents int
		Note  string `json:",omitempty"`
		Limit *int   `json:",omitempty"`
	}
	for text, misfit := range map[string]string{
		`{"cents":1,"trace":"x","count":7}`: "",
		`{"trace":"x"}`:                     "",
		`{"cnets":"x"}`:                     "has cnets, and the type has Cents",
		`{"amount":1}`:                      "has amount, and the type has Cents",
		`{"cents":1,"nte":"a"}`:             "has nte, and the type has Note",
		`{"cents":1,"limti":0}`:             "has limti, and the type has Limit",
	} {
		lenient, _ := userjson.Input([]byte(text), true)
		waived, _ := userjson.WaivedInput([]byte(text))
		must.OK(t, codec.Decode(append([]byte("j"), waived...), new(order)))

		for _, payload := range []string{"j" + string(lenient), string(codec.AsCallers([]byte("j" + text)))} {
			if err := codec.Decode([]byte(payload), new(order)); misfit == "" {
				must.OK(t, err)
			} else {
				must.Fail(t, err, codec.ErrMisfit, misfit)
			}
		}
	}
}

func TestRead_FirstReaderOfACallerNoticesARenamedPointer(t *testing.T) {
	err := codec.Decode(codec.AsCallers([]byte(`j{"limit":7}`)), new(struct{ Ceiling *int }))
	must.Fail(t, err, codec.ErrMisfit, "has limit, and the type has Ceiling")
}

// selfDecoding reads only its own field.
type selfDecoding struct{ Cents int }

func (s *selfDecoding) UnmarshalJSON(data []byte) error {
	type plain selfDecoding
	return json.Unmarshal(data, (*plain)(s))
}

func TestRead_ASetFieldAfterManyZerosIsNotLost(t *testing.T) {
	payload := []byte(`j{"Cents":1`)
	for i := range 100 {
		payload = fmt.Appendf(payload, `,"Zero%d":0`, i)
	}
	must.Fail(t, codec.Decode(append(payload, `,"Tax":5}`...), new(selfDecoding)), codec.ErrMisfit, "Tax")
}

func TestForEntries_TellsAddedFromRenamed(t *testing.T) {
	type added struct {
		ID   int
		Note string `json:",omitempty"`
		Text string
	}
	type renamed struct {
		ID   int
		Tags []string `json:",omitempty"`
	}
	data, err := codec.ForEntries[[]added]().Append(nil, []added{{ID: 1, Text: "a"}})
	must.OK(t, err)

	older := codec.ForEntries[[]noted]()
	_, c := older.Read(data)
	must.OK(t, c.RefusalIfKept())
	_, c = codec.ForEntries[[]renamed]().Read(data)
	must.Fail(t, c.RefusalIfKept(), codec.ErrMisfit, "[].Tags instead")

	kept, err := older.Keep([]byte(`[{"ID":1}]`), data[1:])
	must.OK(t, err)
	_, c = older.Read(append([]byte("j"), kept...))
	must.OK(t, c.RefusalIfKept())
}

func TestUnknownFields_KeepTheirMarksAndPlaces(t *testing.T) {
	type unknown struct{ fields codec.UnknownFields }
	type carrier struct {
		unknown

		Sum inCents `json:",omitzero"`
	}
	v, err := codec.For[carrier]().New([]byte("j{\"Sum\":{\"Cents\":0,\"Tax\":1},\"Limit\":\t0}"))
	must.OK(t, err)
	data, err := codec.Append(nil, v)
	must.OK(t, err)

	_, c := codec.For[struct{ Sum inCents }]().Read(data)
	must.Equal(t, "the set fields in "+string(v.fields), strings.Join(c.Lost(), " "), "Limit Sum.Tax")
}

func TestRead_OtherKind(t *testing.T) {
	for stored, want := range map[string]bool{`rtext`: true, `j7`: true, `j[1]`: true, `j {"Cents":"1"}`: false} {
		if _, c := codec.For[inCents]().Read([]byte(stored)); c.Err == nil || c.OtherKind != want {
			t.Errorf("%s: %+v", stored, c)
		}
	}
}

func TestFormerNames(t *testing.T) {
	type order struct {
		wasAmount
		Items map[string][]*wasAmount `json:"items" distgear:"was=lines"`
	}
	const stored = `{"amount": 3, "lines": {"a": [{"sum": 1}, null, {"Cents": 2}]}}`
	want := order{wasAmount{3}, map[string][]*wasAmount{"a": {{1}, nil, {2}}}}

	got, err := codec.For[order]().New([]byte("j" + stored))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("New: %+v, %v", got, err)
	}
	if got, change := codec.For[order]().FromJSON([]byte(stored)); change != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("FromJSON: %+v, %v", got, change)
	}

	strict, _ := userjson.Input([]byte(`{"Amount":3}`), false)
	if got, err := codec.For[wasAmount]().New(append([]byte("j"), strict...)); err != nil || got.Cents != 3 {
		t.Errorf("strict input: %+v, %v", got, err)
	}
}

func TestFormerNames_BadTags(t *testing.T) {
	for want, err := range map[string]error{
		"is not understood": codec.For[struct {
			A int `distgear:"formerly=B"`
		}]().DecodeFault(),
		"has already": codec.For[[]struct {
			A int `distgear:"was=b"`
			B int
		}]().DecodeFault(),
		"not stored under a name": codec.For[struct {
			A int
			_ int `distgear:"was=B"`
		}]().DecodeFault(),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The mark of a caller's JSON changes nothing about its value.
func TestMarkUntyped(t *testing.T) {
	const text = "\n {\"Cents\": 1}\n"
	plain, _ := codec.Append(nil, json.RawMessage(text))
	marked := codec.MarkUntyped(plain, json.RawMessage(text), 100)
	raw, _ := codec.For[json.RawMessage]().New(marked)
	typed, _ := codec.For[inCents]().New(marked)
	if !codec.IsCallers(marked) || string(raw) != text || typed.Cents != 1 {
		t.Errorf("%q gives %q and %v", marked, raw, typed)
	}

	if codec.IsCallers(codec.MarkUntyped(plain, typed, 100)) || codec.IsCallers(codec.MarkUntyped(plain, raw, len(plain))) {
		t.Error("a struct was marked, or a value that has no room for the mark")
	}
}

func sameAllocations[T any](t *testing.T, v T) {
	t.Helper()
	of := codec.For[T]()
	data, _ := of.Append(nil, v)
	plain := allocations(func() { _, _ = of.New(data) })
	if read := allocations(func() { _, _ = of.Read(data) }); read > plain {
		t.Errorf("%T: Read allocates %v times, and New %v", v, read, plain)
	}
}

func TestRead_AllocatesAsNew(t *testing.T) {
	sameAllocations(t, newSimple())
	sameAllocations(t, newOrder())
	sameAllocations(t, []wasAmount{{1}})
	sameAllocations(t, struct{ At time.Time }{time.Unix(1, 0).UTC()})
}

// Former names change nothing about which JSON is accepted, and no bytes make the comparison panic or hang.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{`{"L":[{"Amount":1}],"x":{"y":"\\"}}`, `{"L":[{"`, `{"L":[,,]`, `{"L"`, `{"\`, `[[`, `{"L":{]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		_, c := codec.For[struct{ L []wasAmount }]().Read(append([]byte("j"), body...))
		if c.DecodeError() == nil && !json.Valid(body) && !userjson.IsInput(body) {
			t.Errorf("%q was accepted", body)
		}
	})
}

type Rest struct{ fields codec.UnknownFields } //nolint:unused // the codec sets it

func TestUnknown_TellsAddedFromRenamedInAnyCarrier(t *testing.T) {
	type first struct {
		Rest

		Note string `json:",omitempty"`
	}
	type added struct {
		Rest

		Note string `json:",omitempty"`
		Text string
	}
	type renamed struct {
		Rest

		Tags []string `json:",omitempty"`
	}
	data, err := codec.Append(nil, added{Text: "a"})
	must.OK(t, err)

	must.OK(t, codec.Decode(data, new(first)))
	must.Fail(t, codec.Decode(data, new(renamed)), codec.ErrMisfit, "Tags instead")
	must.OK(t, codec.Decode(codec.AsCallers([]byte(`j{"Text":"a"}`)), new(first)))
}

// The program that has the former name would find it zero, and take the new name for an added field.
func TestRenamedField_IsNotKeptAsZeroBesideItsReplacement(t *testing.T) {
	type before struct{ Amount int }
	type carrying struct {
		Rest

		Cents int `json:",omitempty"`
	}
	stored := []byte(`j{"Amount":0}`)

	kept, err := codec.ForEntries[inCents]().Keep([]byte(`{"Cents":5}`), stored[1:])
	must.OK(t, err)
	keptByOptional, err := codec.ForEntries[struct {
		Cents int `json:",omitempty"`
	}]().Keep([]byte(`{"Cents":5}`), stored[1:])
	must.OK(t, err)

	var v carrying
	must.OK(t, codec.Decode(stored, &v))
	v.Cents = 5
	carried, err := codec.Append(nil, v)
	must.OK(t, err)

	for _, data := range [][]byte{append([]byte("j"), kept...), append([]byte("j"), keptByOptional...), carried} {
		_, c := codec.ForEntries[before]().Read(data)
		must.Fail(t, c.RefusalIfKept(), codec.ErrMisfit, "Amount instead")
	}
}
