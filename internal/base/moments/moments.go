// Package moments parses the times with which people bound a search.
//
//	since, err := moments.Parse("yesterday 14:30", time.Now())
package moments

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
)

// Parse parses a past moment as people write it: an age such as "90m", "3d" or "2 hours ago"; "today",
// "yesterday" or "now"; a date, which means its first instant; a time of today; or a date with a time, and
// perhaps a zone. Without a zone, that of now applies. It refuses what has two readings, such as 01/02/2027.
func Parse(text string, now time.Time) (time.Time, error) {
	s := strings.ToLower(strings.Join(strings.Fields(text), " "))
	if s == "now" {
		return now, nil
	}
	if age, ok := parseAge(s); ok && !monthsOrMinutes.MatchString(text) {
		return now.Add(-age), nil
	}
	if at, ok := parseInstant(s, now); ok {
		return at, nil
	}
	return time.Time{}, fmt.Errorf("%.60q is not a time: want an age such as 90m or 3d, a time such as 14:30, or 2027-01-31, 2027-01-31 14:30 or 2027-01-31T14:30:00Z", text)
}

// ParseAge parses a length of time with its unit, such as "90m", "7d" or "2 weeks".
func ParseAge(text string) (time.Duration, error) {
	s := strings.ToLower(strings.Join(strings.Fields(text), " "))
	if age, ok := parseAge(s); ok && s[0] != '-' && !monthsOrMinutes.MatchString(text) {
		return age, nil
	}
	return 0, fmt.Errorf("%.60q is not a duration: want a number with a unit, such as 500ms, 90m, 36h or 7d", text)
}

// monthsOrMinutes finds the unit of "3M", which means months in many other programs.
var monthsOrMinutes = regexp.MustCompile(`\d\PL?M(?:\PL|$)`)

// agePart is a number with its unit at the beginning of an age.
var agePart = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([a-z]+),? ?`)

// parseAge parses one or more parts, with "-" before them or "ago" after them. A bare number could be a year or
// a count of seconds, so it is none.
func parseAge(s string) (age time.Duration, ok bool) {
	const day = 24 * time.Hour
	sizes := map[string]time.Duration{
		"s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hour": time.Hour, "d": day, "day": day, "w": 7 * day, "week": 7 * day, "ms": time.Millisecond,
	}

	s = strings.TrimSuffix(strings.TrimPrefix(s, "-"), " ago")
	for ; s != ""; ok = true {
		part := agePart.FindStringSubmatch(s)
		if part == nil {
			return 0, false
		}

		size, known := sizes[part[2]]
		if !known {
			size, known = sizes[strings.TrimSuffix(part[2], "s")]
		}
		n, _ := strconv.ParseFloat(part[1], 64)
		if !known || n*float64(size) >= float64(durations.Longest) {
			return 0, false
		}
		age, s = durations.Sum(age, time.Duration(n*float64(size))), s[len(part[0]):]
	}
	return age, ok
}

// timeOfDay splits a text into a date, a time and a zone. Only the time must be there.
var timeOfDay = regexp.MustCompile(`^(?:(.+?)(?:t|,? ))?(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[ap]m)?|\d\d? ?[ap]m) ?(z|utc|gmt|[+-]\d\d(?::?\d\d)?)?$`)

func parseInstant(s string, now time.Time) (at time.Time, ok bool) {
	date, clock, zone := s, "0:00", now.Location()
	if parts := timeOfDay.FindStringSubmatch(s); parts != nil {
		date, clock = parts[1], strings.ReplaceAll(parts[2], " ", "")
		if offset, err := parseAny(parts[3], "-07:00", "-0700", "-07"); err == nil {
			_, seconds := offset.Zone()
			zone = time.FixedZone("", seconds)
		} else if strings.ContainsAny(parts[3], "+-") {
			return at, false
		} else if parts[3] != "" {
			zone = time.UTC
		}
	}

	day, err := now.In(zone), error(nil)
	switch {
	case date == "yesterday":
		day = day.AddDate(0, 0, -1)
	case date != "today" && date != "" || s == "":
		day, err = parseAny(strings.ReplaceAll(date, ",", ""), "2006-1-2", "2006/1/2", "2.1.2006", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006")
	}

	t, clockErr := parseAny(clock, "15:04", "15:04:05", "3pm", "3:04pm", "3:04:05pm")
	return time.Date(day.Year(), day.Month(), day.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), zone), err == nil && clockErr == nil
}

func parseAny(s string, layouts ...string) (t time.Time, err error) {
	for _, layout := range layouts {
		if t, err = time.Parse(layout, s); err == nil {
			break
		}
	}
	return t, err
}
