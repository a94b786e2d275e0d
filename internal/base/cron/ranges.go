package cron

import (
	"slices"
	"strconv"
	"strings"
)

// A field describes the values of one of the five fields of a timetable.
type field struct {
	min, max int
	names    []string // of the values from min on
}

var (
	monthField   = field{1, 12, []string{"jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"}}
	weekdayField = field{0, 7, []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}} // 0 and 7 are Sunday

	fiveFields = [5]field{{max: 59}, {max: 23}, {min: 1, max: 31}, monthField, weekdayField}
)

// expandRanges rewrites the ranges that wrap around and that the parser rejects or reads differently.
// Stored schedules may have them, so they must keep their meaning.
func expandRanges(texts []string) {
	for i, f := range fiveFields {
		parts := strings.Split(texts[i], ",")
		for j, part := range parts {
			if values := f.expand(part); len(values) > 0 {
				parts[j] = strings.Join(values, ",")
			}
		}
		texts[i] = strings.Join(parts, ",")
	}
}

// expand returns the values of such a range, or nil if the parser should judge the text.
func (f field) expand(text string) (values []string) {
	bounds, every, hasStep := strings.Cut(text, "/")
	from, to, hasEnd := strings.Cut(bounds, "-")
	first, last, step := f.value(from), f.value(to), 1
	if hasStep {
		step = f.value(every)
	}
	if hasStep && !hasEnd {
		last = f.max
	}
	if step < 1 || last < 0 || last > f.max || first <= last {
		return nil
	}

	period := f.max - f.min + 1
	switch {
	case first > f.max || last < f.min: // such as the hours 24-2, or the months 11-0
		if step > 1 && step > last+period-first {
			return nil // the step exceeds the range
		}
	case f.max == weekdayField.max && hasStep && step <= f.max: // such as fri-tue/2, which has only one Sunday
		period = 7
	default:
		return nil
	}

	for n := first; n <= last+period; n += step {
		values = append(values, strconv.Itoa((n-f.min)%period+f.min))
	}
	return values
}

// value returns the number that a text names, which may be outside the field, or else -1.
func (f field) value(text string) int {
	if i := slices.Index(f.names, strings.ToLower(text)); i >= 0 {
		return f.min + i
	}
	if n, err := strconv.ParseInt(text, 10, 32); err == nil && n >= 0 {
		return int(n)
	}
	return -1
}
