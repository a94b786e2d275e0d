package codec_test

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// Release 0.5.0 has stored a pointer to zero without a mark, and a program that lacks the field writes the value.
func TestSetAside_APointerToZeroDoesNotBecomeNil(t *testing.T) {
	type lacking struct {
		Note string `json:",omitempty"`
	}
	type carrying struct {
		Rest

		Note string `json:",omitempty"`
	}
	const stored = `{"Limit":0}`

	kept, err := codec.ForEntries[lacking]().Keep([]byte(`{"Note":"a"}`), []byte(stored))
	must.OK(t, err)
	keptAgain, err := codec.ForEntries[struct{ Note, More string }]().Keep([]byte(`{"Note":"a","More":""}`), kept)
	must.OK(t, err)

	var v carrying
	must.OK(t, codec.Decode([]byte("j"+stored), &v))
	v.Note = "a"
	carried, err := codec.Append(nil, v)
	must.OK(t, err)

	for _, data := range []string{"j" + string(kept), "j" + string(keptAgain), string(carried)} {
		_, c := codec.ForEntries[struct {
			Note  string
			Limit *int `json:",omitempty"`
		}]().Read([]byte(data))
		must.Fail(t, c.RefusalIfKept(), codec.ErrMisfit, `was=Limit~`)

		declared, c := codec.ForEntries[struct {
			Note  string
			Limit *int `distgear:"was=Limit~"`
		}]().Read([]byte(data))
		must.OK(t, c.RefusalIfKept())
		if declared.Limit == nil {
			t.Errorf("%s: the pointer is nil after the remedy", data)
		}

		// The zero stands for no other field, and goes with the next write of a type that has its name.
		plain := codec.ForEntries[struct {
			Note  string
			Limit int
			Added *int
		}]()
		_, c = plain.Read([]byte(data))
		must.OK(t, c.RefusalIfKept())
		next, err := plain.Keep([]byte(`{"Note":"a","Limit":1,"Added":null}`), []byte(data[1:]))
		must.OK(t, err)
		if strings.Contains(string(next), "Limit~") {
			t.Errorf("%s became %s", data, next)
		}
	}
}
