package statedump

// This file writes a time.Time as text, and reads it back exactly. The text is the time in
// UTC, then the variable with its zone if there is one, and then any monotonic reading.
//
// The reading is the difference from the wall clock. So a time whose date a user has changed still compares as it reads.

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

type timeFields struct{ wall, ext, loc storedform.Spot }

// fieldsOfTime reports false for any other struct, and for a release of Go whose times have other fields.
func fieldsOfTime(s storedform.Spot) (timeFields, bool) {
	if s.Node.Type.Name != "time.Time" {
		return timeFields{}, false
	}

	f := slices.AppendSeq(make([]storedform.Spot, 0, 3), s.Members())
	is := func(i int, name string, kind catalogue.Kind) bool {
		return f[i].Node.Name == name && f[i].Type.Kind == kind && f[i].Node.Size == wordSize
	}
	if len(f) == 3 && is(0, "wall", catalogue.Uint) && is(1, "ext", catalogue.Int) && is(2, "loc", catalogue.Pointer) {
		return timeFields{f[0], f[1], f[2]}, true
	}
	return timeFields{}, false
}

// appendTime appends a string of JSON for a time that has a text.
func appendTime(b []byte, t storedform.Time, zone string) []byte {
	b = t.UTC().AppendFormat(append(b, '"'), time.RFC3339Nano)
	if zone != "" {
		b = append(append(b, ' '), zone...)
	}
	if ahead, hasReading := t.Reading(); hasReading {
		b = strconv.AppendInt(append(b, " m="...), ahead, 10)
	}
	return append(b, '"')
}

// isNameOfZone reports whether the name of a variable can stand in the text of a time.
func isNameOfZone(name string) bool {
	return strings.HasPrefix(name, "time.") && !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r == '"' || r == '\\' || r > '~' })
}

// parseTime undoes appendTime.
func parseTime(raw []byte) (t storedform.Time, zone string) {
	text, reading, hasReading := strings.Cut(string(parseText(raw)), " m=")
	if at := strings.Index(text, " time."); at >= 0 {
		text, zone = text[:at], text[at+1:]
	}

	t, err := storedform.ParseTime([]byte(`"` + text + `"`))
	if err != nil {
		fail("%v", err)
	}
	if !hasReading {
		return t, zone
	}

	ahead, err := strconv.ParseInt(reading, 10, 64)
	if err != nil {
		fail("write nanoseconds after m=, or omit that part")
	}
	return t.WithReading(ahead), zone
}
