package statedump

// This file writes the fields wall and ext of a time.Time as text, and reads them back exactly. The text is the time in
// UTC, then the variable with its zone if there is one, and then any monotonic reading.
//
// The reading is the difference from the wall clock. So a time whose date a user has changed still compares as it reads.

import (
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/storedform"
)

const (
	hasMonotonic   = 1 << 63
	nanosecondBits = 30
	secondBits     = 33

	// Seconds from the year 1.
	secondsTo1885  = (1884*365 + 1884/4 - 1884/100 + 1884/400) * 86400
	secondsTo1970  = (1969*365 + 1969/4 - 1969/100 + 1969/400) * 86400
	secondsTo10000 = (9999*365 + 9999/4 - 9999/100 + 9999/400) * 86400
)

// appendTime appends a string of JSON, or reports false if the fields have none.
func appendTime(b []byte, wall uint64, ext int64, zone string) ([]byte, bool) {
	seconds, nanoseconds := ext, int64(wall)
	if wall&hasMonotonic != 0 {
		seconds, nanoseconds = secondsTo1885+int64(wall<<1>>(nanosecondBits+1)), int64(wall&(1<<nanosecondBits-1))
	}
	if nanoseconds >= int64(time.Second) || seconds < 0 || seconds >= secondsTo10000 {
		return b, false
	}

	t := time.Unix(seconds-secondsTo1970, nanoseconds).UTC()
	b = t.AppendFormat(append(b, '"'), time.RFC3339Nano)
	if zone != "" {
		b = append(append(b, ' '), zone...)
	}
	if wall&hasMonotonic != 0 {
		b = strconv.AppendInt(append(b, " m="...), ext-t.UnixNano(), 10)
	}
	return append(b, '"'), true
}

// isNameOfZone reports whether the name of a variable can stand in the text of a time.
func isNameOfZone(name string) bool {
	return strings.HasPrefix(name, "time.") && !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r == '"' || r == '\\' || r > '~' })
}

// parseTime undoes appendTime.
func parseTime(raw []byte) (wall uint64, ext int64, zone string) {
	text, reading, hasReading := strings.Cut(string(parseText(raw)), " m=")
	if at := strings.Index(text, " time."); at >= 0 {
		text, zone = text[:at], text[at+1:]
	}

	wall, ext, err := storedform.ParseTime([]byte(`"` + text + `"`))
	if err != nil {
		fail("%v", err)
	}
	if !hasReading {
		return wall, ext, zone
	}

	ahead, err := strconv.ParseInt(reading, 10, 64)
	if err != nil {
		fail("write nanoseconds behind m=, or leave that out")
	}
	if seconds := uint64(ext - secondsTo1885); seconds < 1<<secondBits { // Go keeps no reading with other times
		wall, ext = hasMonotonic|seconds<<nanosecondBits|wall, (ext-secondsTo1970)*int64(time.Second)+int64(wall)+ahead
	}
	return wall, ext, zone
}
