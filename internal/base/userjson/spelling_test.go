package userjson_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/test/testkit"
)

type parcel struct {
	Label  string           `json:"label"`
	Count  int64            `json:"count"`
	Weight float64          `json:"weight"`
	Sent   time.Time        `json:"sent"`
	Stock  map[string]int64 `json:"stock"`
	Parts  []parcel         `json:"parts"`
}

// A speller makes random values, and writes each in one of its many spellings.
type speller struct{ *rand.Rand }

func (s speller) pick(among ...string) string { return among[s.IntN(len(among))] }

func (s speller) pad(text string) string {
	blanks := []string{"", "", " ", "\t", "\n", "\r\n", "\r\t\r"}
	return s.pick(blanks...) + text + s.pick(blanks...)
}

func (s speller) word() string {
	var b strings.Builder
	for range s.IntN(6) {
		b.WriteString(s.pick("a", "Z", " ", `"`, `\`, "/", "\n", "\x00", "é", "語", "😀", "\ufeff"))
	}
	return b.String()
}

func (s speller) quote(text string) string {
	short := map[rune]string{'"': `\"`, '\\': `\\`, '/': `\/`, '\n': `\n`}
	var b strings.Builder
	for _, r := range text {
		switch {
		case short[r] != "" && s.IntN(2) == 0:
			b.WriteString(short[r])
		case r < ' ' || r == '"' || r == '\\' || s.IntN(5) == 0:
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&b, s.pick(`\u%04x`, `\u%04X`), unit)
			}
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}

func (s speller) integer(n int64) string {
	if n == 0 {
		return s.pick("0", "-0", "0.0", "0e5")
	}
	return fmt.Sprint(n) + s.pick("", ".0", "e0", ".00E+0", "00e-2")
}

func (s speller) field(name, value string) string {
	name = strings.Map(func(r rune) rune {
		if s.IntN(3) == 0 {
			return unicode.ToUpper(r)
		}
		return r
	}, name)
	return s.pad(s.quote(name)) + ":" + s.pad(value)
}

func (s speller) parcel(depth int) (parcel, string) {
	key := s.word()
	p := parcel{
		Label: s.word(), Count: int64(s.Uint64()) >> s.IntN(64), Weight: s.NormFloat64(),
		Sent: time.Unix(s.Int64N(4e9), s.Int64N(2)*s.Int64N(1e9)).UTC(), Stock: map[string]int64{key: s.Int64N(5)}, Parts: []parcel{},
	}
	var parts []string
	for range s.IntN(depth + 1) {
		part, text := s.parcel(depth - 1)
		p.Parts, parts = append(p.Parts, part), append(parts, text)
	}

	members := []string{
		s.field("label", s.quote(p.Label)),
		s.field("count", s.integer(p.Count)),
		s.field("weight", fmt.Sprintf(s.pick("%g", "%.17e", "%.20E"), p.Weight)),
		s.field("sent", s.quote(p.Sent.Format("2006-01-02"+s.pick("T", "t", " ")+"15:04:05.999999999")+s.pick("Z", "z"))),
		s.field("stock", "{"+s.pad(s.quote(key))+":"+s.pad(s.integer(p.Stock[key]))+"}"),
		s.field("parts", "["+s.pad(strings.Join(parts, ","))+"]"),
	}
	s.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return p, s.pad("{" + strings.Join(members, ",") + "}")
}

// encode returns text as UTF-8 or UTF-16, with or without a byte-order mark.
func (s speller) encode(text string) []byte {
	text = s.pick("", "\ufeff") + text
	order := []binary.AppendByteOrder{nil, binary.LittleEndian, binary.BigEndian}[s.IntN(3)]
	if order == nil {
		return []byte(text)
	}

	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return data
}

// Every spelling of a value decodes to that value, directly and as a marked input.
func TestSpellings(t *testing.T) {
	seed := testkit.Seed(t)
	s := speller{rand.New(rand.NewPCG(seed, 0))}

	for range 500 {
		want, text := s.parcel(2)
		data := s.encode(text)

		var direct, marked parcel
		if err := userjson.Decode(data, &direct); err != nil || !reflect.DeepEqual(direct, want) {
			t.Fatalf("Decode(%q): %v\n got %+v\nwant %+v", data, err, direct, want)
		}
		input, err := userjson.Input(data, s.IntN(2) == 0)
		if err == nil {
			err = userjson.DecodeInput(input, &marked)
		}
		if err != nil || !reflect.DeepEqual(marked, want) {
			t.Fatalf("Input(%q): %v\n got %+v\nwant %+v", data, err, marked, want)
		}
	}
}

func TestSpellings_Times(t *testing.T) {
	want := time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC)
	for _, text := range []string{
		`"2026-03-04 05:06:07Z"`, `"2026-03-04T05:06:07+0000"`, `"2026-03-04 07:06:07.000+02"`, `"2026-03-04 01:36:07 -0330"`, `"2026-03-04T06:06:07\u002B01:00"`,
	} {
		var got *time.Time
		if err := userjson.Decode([]byte(text), &got); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}

	for _, text := range []string{`"2026-03-04 05:06:07"`, `"2026-03-04"`, `"2026-02-30 05:06:07Z"`, `""`, `1772600767`, `{}`} {
		if err := userjson.Decode([]byte(text), new(time.Time)); err == nil || !strings.Contains(err.Error(), "want a date, a time and a zone") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
