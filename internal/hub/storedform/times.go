package storedform

// This file converts the fields wall and ext of a time.Time.

import (
	"errors"
	"strings"
	"time"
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

// A Time has the fields of a time.Time apart from its zone.
type Time struct {
	Wall uint64
	Ext  int64
}

func (t Time) split() (seconds, nanoseconds int64) {
	seconds, nanoseconds = t.Ext, int64(t.Wall&(1<<nanosecondBits-1))
	if t.Wall&hasMonotonic != 0 {
		seconds = secondsTo1885 + int64(t.Wall<<1>>(nanosecondBits+1))
	}
	return seconds, nanoseconds
}

// UTC returns the instant. The local zone is each copy's own.
func (t Time) UTC() time.Time {
	seconds, nanoseconds := t.split()
	return time.Unix(seconds-secondsTo1970, nanoseconds).UTC()
}

// HasText reports whether ParseTime and WithReading restore the fields from the instant and the reading.
func (t Time) HasText() bool {
	seconds, nanoseconds := t.split()
	hasOtherBits := t.Wall&hasMonotonic == 0 && t.Wall != uint64(nanoseconds)
	return !hasOtherBits && nanoseconds < int64(time.Second) && 0 <= seconds && seconds < secondsTo10000
}

// Reading returns the nanoseconds by which the monotonic clock is ahead of the wall clock, and reports whether t has both.
func (t Time) Reading() (ahead int64, ok bool) {
	return t.Ext - t.UTC().UnixNano(), t.Wall&hasMonotonic != 0
}

// WithReading undoes Reading for a result of ParseTime.
func (t Time) WithReading(ahead int64) Time {
	seconds := uint64(t.Ext - secondsTo1885)
	if seconds >= 1<<secondBits {
		return t // Go keeps no reading with such times
	}
	return Time{hasMonotonic | seconds<<nanosecondBits | t.Wall, t.UTC().UnixNano() + ahead}
}

// ParseTime returns a time without a monotonic reading. raw is a string of JSON.
func ParseTime(raw []byte) (Time, error) {
	text, _ := ParseText(raw)
	t, err := time.Parse(time.RFC3339Nano, strings.Replace(string(text), " ", "T", 1))
	if err != nil {
		return Time{}, errors.New(`write a time with its zone, such as "2030-01-02T15:04:05Z" or "2030-01-02T15:04:05+01:00"`)
	}
	return Time{uint64(t.Nanosecond()), t.Unix() + secondsTo1970}, nil
}
