package codec_test

import (
	"errors"
	"testing"

	"github.com/distgear/distgear/internal/base/codec"
)

func TestKeep(t *testing.T) {
	type line struct{ N int }
	type cart struct {
		_ struct{} `distgear:"dropped=Gone"`

		Cents int             `json:",omitempty" distgear:"was=Amount"`
		Sum   line            `json:",omitzero"`
		Last  *line           `json:",omitempty"`
		List  []line          `json:",omitempty"`
		Map   map[string]line `json:",omitempty"`
	}

	const refused = ""
	for name, c := range map[string]struct{ earlier, next, want string }{
		"nothing unknown":    {`{"Cents":1}`, `{"Cents":2}`, `{"Cents":2}`},
		"set and zero":       {`{"Cents":1,"X":true,"Y":0}`, `{}`, `{"X":true,"Y":0}`},
		"declared":           {`{"Amount":1,"Gone":2,"X":3}`, `{"Cents":2}`, `{"Cents":2,"X":3}`},
		"omitted struct":     {`{"Sum":{"N":1,"X":1}}`, `{}`, `{"Sum":{"X":1}}`},
		"removed struct":     {`{"Last":{"N":1,"X":1}}`, `{}`, `{}`},
		"list reordered":     {`{"List":[{"N":1,"X":1},{"N":2,"X":2}]}`, `{"List":[{"N":3},{"N":2},{"N":1}]}`, `{"List":[{"N":3},{"N":2,"X":2},{"N":1,"X":1}]}`},
		"element removed":    {`{"List":[{"N":1,"X":1},{"N":2,"X":2}]}`, `{"List":[{"N":2}]}`, `{"List":[{"N":2,"X":2}]}`},
		"element changed":    {`{"List":[{"N":1,"X":1}]}`, `{"List":[{"N":2}]}`, refused},
		"zero one changed":   {`{"List":[{"N":1,"X":0}]}`, `{"List":[{"N":2}]}`, `{"List":[{"N":2}]}`},
		"one twin removed":   {`{"List":[{"N":1,"X":1},{"N":1,"X":0}]}`, `{"List":[{"N":1}]}`, refused},
		"equal twin removed": {`{"List":[{"N":1,"X":1},{"N":1,"X":1}]}`, `{"List":[{"N":1}]}`, `{"List":[{"N":1,"X":1}]}`},
		"entry changed":      {`{"Map":{"a":{"N":1,"X":1},"b":{"X":2}}}`, `{"Map":{"a":{"N":2}}}`, `{"Map":{"a":{"N":2,"X":1}}}`},
		"entry moved":        {`{"Map":{"a":{"N":1,"X":1}}}`, `{"Map":{"b":{"N":1}}}`, refused},
	} {
		got, err := codec.For[cart]().Keep([]byte(c.next), []byte(c.earlier))
		if string(got) != c.want || errors.Is(err, codec.ErrMisfit) != (c.want == refused) {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.want)
		}
	}
}

func TestKeep_LeavesOutWhatAMethodHasRead(t *testing.T) {
	got, err := codec.For[readsItself]().Keep([]byte(`{"Cents":200}`), []byte(`{"Euros":1,"X":1}`))
	if string(got) != `{"Cents":200,"X":1}` || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}
