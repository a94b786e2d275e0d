package storedform

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

func TestAppendNumber_SpellingsAndRanges(t *testing.T) {
	types := map[string]catalogue.Definition{
		"bool": {Kind: catalogue.Bool, Size: 1}, "int8": {Kind: catalogue.Int, Size: 1}, "uint64": {Kind: catalogue.Uint, Size: 8},
		"float32": {Kind: catalogue.Float, Size: 4}, "complex64": {Kind: catalogue.Complex, Size: 8},
		"duration": {Name: "time.Duration", Kind: catalogue.Int, Size: 8},
	}
	for input, want := range map[string]string{
		"bool true":                   "01",
		"bool 1":                      "write true or false",
		"int8 -128":                   "80",
		"int8 128":                    "from -128 to 127",
		"int8 -129":                   "from -128 to 127",
		"int8 1e2":                    "64",
		"int8 -3.0":                   "fd",
		`int8 "007"`:                  "07",
		"int8 2.5":                    "write a whole number",
		`int8 "1,000"`:                "write a whole number",
		"int8 1e999999999":            "write a whole number",
		"uint64 18446744073709551615": "ffffffffffffffff",
		"uint64 18446744073709551616": "out of range",
		"uint64 -1":                   "from 0 to",
		"float32 1e39":                "out of range",
		`float32 "-Inf"`:              "000080ff",
		`float32 "2,5"`:               "write a number",
		`complex64 "(1+2i)"`:          "0000803f00000040",
		`duration "1us"`:              "e803000000000000",
		"duration 1000":               "e803000000000000",
		`duration "2 days"`:           "1h30m",
	} {
		name, raw, _ := strings.Cut(input, " ")
		d := types[name]
		stored, err := AppendNumber(nil, &d, []byte(raw))
		if err != nil && !strings.Contains(err.Error(), want) || err == nil && fmt.Sprintf("%x", stored) != want {
			t.Errorf("%s: %x, error %v; want %s", input, stored, err, want)
		}
	}
}

func TestParseTime_NeedsAZone(t *testing.T) {
	if got, err := ParseTime([]byte(`"0001-01-01 01:00:02.5+01:00"`)); got != (Time{Wall: 5e8, Ext: 2}) || err != nil {
		t.Errorf("%+v, error %v", got, err)
	}
	for _, raw := range []string{`"2030-01-02T03:04:05"`, `"2030-01-02"`, "1893553445", "null"} {
		if _, err := ParseTime([]byte(raw)); err == nil {
			t.Errorf("%s is accepted", raw)
		}
	}
}
