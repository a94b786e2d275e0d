package codec_test

import (
	"context"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
)

type (
	price    struct{ cents int64 }
	upstream struct { // url.URL has a binary form, which would be taken for the whole
		url.URL
		Weight int
	}
	stamped struct { // time.Time has a JSON form
		time.Time
		Note string
	}
	cached struct {
		Name  string
		mu    sync.Mutex
		cache map[string]int
	}
	private struct {
		Secret string `json:"-"`
		at     time.Time
	}
	hooked struct {
		Name string
		Hook func()
	}
	hookedMaybe struct {
		Name  string
		Hook  func() `json:",omitzero"`
		Hooks []func()
		Local func() `json:"-"`
	}
	ownForm struct { // embeds one that encodes itself, and encodes itself
		time.Time
		Note string
	}
	generic[T any] struct {
		time.Time
		Note T
	}
	stampedCache struct {
		time.Time
		cache int
	}
	linked struct{ next *linked }
	priced struct {
		ID    string
		Price price
	}
	viaPointer struct{ *url.URL }
)

func (o ownForm) MarshalJSON() ([]byte, error) { return o.Time.MarshalJSON() }

// A type is refused if nothing of it would arrive, or exported fields would be lost that encoding/json cannot be asked for. All else travels as encoding/json has it.
func TestFault(t *testing.T) {
	for _, c := range []struct {
		fault error
		want  string // nothing: it may travel
	}{
		{codec.For[price]().EncodeFault(), "codec_test.price would arrive empty"},
		{codec.For[*price]().EncodeFault(), "codec_test.price would arrive empty"},
		{codec.For[[]price]().EncodeFault(), "codec_test.price would arrive empty"},
		{codec.For[struct{ P price }]().EncodeFault(), "would arrive empty"},
		{codec.For[linked]().EncodeFault(), "would arrive empty"},
		{codec.For[chan int]().EncodeFault(), "chan int cannot be sent"},
		{codec.For[func()]().EncodeFault(), "func() cannot be sent"},
		{codec.For[hooked]().EncodeFault(), "its field Hook is a func()"},
		{codec.For[struct{ In hooked }]().EncodeFault(), "its field In.Hook is a func()"},
		{codec.For[upstream]().EncodeFault(), "without Weight on another node: the MarshalBinary of the embedded url.URL"},
		{codec.For[*stamped]().EncodeFault(), "without Note on another node: the MarshalJSON of the embedded time.Time"},

		{codec.For[hooked]().DecodeFault(), ""}, // from programs that send no hook
		{codec.For[cached]().EncodeFault(), ""},
		{codec.For[private]().EncodeFault(), ""},
		{codec.For[hookedMaybe]().EncodeFault(), ""},
		{codec.For[ownForm]().EncodeFault(), ""},
		{codec.For[generic[int]]().EncodeFault(), ""},
		{codec.For[stampedCache]().EncodeFault(), ""},
		{codec.For[priced]().EncodeFault(), ""},
		{codec.For[point]().EncodeFault(), ""},
		{codec.For[url.URL]().EncodeFault(), ""},
		{codec.For[time.Time]().EncodeFault(), ""},
		{codec.For[tree]().EncodeFault(), ""},
		{codec.For[struct{}]().EncodeFault(), ""},
		{codec.For[struct{ _ [0]func() }]().EncodeFault(), ""},
		{codec.For[any]().EncodeFault(), ""},
		{codec.For[error]().EncodeFault(), ""},
		{codec.For[map[string]price]().EncodeFault(), ""},
		{codec.For[viaPointer]().EncodeFault(), ""},
		{codec.For[complex128]().EncodeFault(), ""}, // a process alone may use them
	} {
		if c.want == "" && c.fault != nil || c.want != "" && (c.fault == nil || !strings.Contains(c.fault.Error(), c.want)) {
			t.Errorf("%v\nwant …%s…", c.fault, c.want)
		}
	}

	// What is refused is refused at its first use, too, whatever hides it.
	for _, v := range []any{price{5}, &price{5}, upstream{Weight: 3}, func() {}} {
		if b, err := codec.AppendAny(nil, v); err == nil {
			t.Errorf("%T was encoded as %q", v, b)
		}
		if b, err := codec.Append(nil, v); err == nil {
			t.Errorf("%T in an any was encoded as %q", v, b)
		}
		if err := codec.DecodeAny([]byte("j{}"), reflect.New(reflect.TypeOf(v)).Interface()); err == nil {
			t.Errorf("%T was decoded", v)
		}
	}
}

type panicking struct{ N int }

func (panicking) MarshalJSON() ([]byte, error) { panic("in MarshalJSON") }

// A panic of a type's own method is an error: results are decoded on goroutines that all of a process uses.
func TestMethodsPanic(t *testing.T) {
	if b, err := codec.Append([]byte("before"), panicking{}); err == nil || !strings.Contains(err.Error(), "in MarshalJSON") || string(b) != "before" {
		t.Errorf("%q, %v", b, err)
	}
	data, err := codec.Append(nil, viaPointer{&url.URL{Host: "a"}})
	if err != nil {
		t.Fatal(err)
	}
	var v viaPointer
	if err := codec.Decode(data, &v); err == nil || !strings.Contains(err.Error(), "codec_test.viaPointer: a method of the type panicked") {
		t.Error(err)
	}
	var ctx context.Context
	if err := codec.Decode([]byte("j{}"), &ctx); err == nil {
		t.Error("a context was decoded")
	}
}

// Names of fields are matched as encoding/json does it, which takes some letters outside of ASCII for those within.
func TestNamesOfOtherLetters(t *testing.T) {
	type units struct {
		Sss    int `json:"sss"`
		Kelvin int `json:"kelvin"`
	}
	for _, in := range []string{`{"ſsS":7,"Kelvin":5}`, `{"\u017Fss":7,"\u212AELVIN":5}`, `{"SSS":7,"kelvin":5}`} {
		var got units
		if err := codec.Decode([]byte("j"+in), &got); err != nil || got != (units{7, 5}) {
			t.Errorf("%s: %+v, %v", in, got, err)
		}
	}
}
