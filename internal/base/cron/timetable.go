// Package cron parses the texts of schedules and computes when they are due.
//
//	t, err := cron.Parse("TZ=Europe/Vienna 30 9 * * mon-fri")
//	next := t.Next(time.Now())
//
// # Guarantees
//
// A timetable with specific hours is due once for each of its times, however the zone's clock
// changes. A time that the clock skips is due at the first moment after the gap. A time that the
// clock shows twice is due the first time.
//
// A timetable for every hour follows the wall clock: it is due whenever the clock shows one of its
// minutes, so in both passes of a repeated hour, and not in a skipped hour.
//
// Unix cron does the same. (systemd pauses minutely timers in the repeated hour and skips daily
// timers in the gap; both are reported as bugs.)
//
// # Failures
//
// A text that is malformed or never due gives an error that describes the expected form. The time
// zone database is embedded, for systems that have none.
package cron

import (
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"
	_ "time/tzdata" // 450 KB: nodes in an image from scratch have no database, and compute times too

	"github.com/netresearch/go-cron"
)

// Table is a parsed timetable: the times at which a schedule is due. It is safe for concurrent use.
type Table struct {
	location *time.Location
	every    time.Duration // the interval of @every; 0: the fields below apply

	// Bit i stands for the value i.
	minutes, hours, days, months, weekdays uint64

	eitherDay bool // a day of the month or a day of the week is enough
}

// maxText is how long the text of a timetable may be, in bytes.
const maxText = 256

// everyHour is the set of all 24 hours.
const everyHour = 1<<24 - 1

// Parse parses a timetable in one of these forms:
//   - five cron fields: minute, hour, day of the month, month, day of the week;
//   - @hourly, @daily, @weekly, @monthly or @yearly;
//   - @every and a duration of whole milliseconds, at least a second.
//
// A prefix "TZ=<zone> " sets the time zone; the default is UTC. As in cron, if both day fields are
// restricted, a match of either is enough. A field that contains a *, such as */2, does not count
// as restricted, and then both must match.
func Parse(text string) (*Table, error) {
	t, err := parse(text)
	if err == nil && t.every%time.Millisecond != 0 {
		err = malformedError(text, fmt.Errorf("%v is not a whole number of milliseconds", t.every))
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// After returns the first time later than after at which the schedule with this text is due, or -1
// and an error. last is when it was last due, or 0. All times are ms since 1970. Unlike Parse, After
// accepts intervals with fractions of a millisecond, which stored schedules may have.
func After(text string, last, after int64) (int64, error) {
	t, err := parse(text)
	if err != nil {
		return -1, err
	}

	// An interval counts from the last due time, so a late call does not shift the schedule.
	if every := t.every.Milliseconds(); every != 0 && 0 < last && last <= after {
		return last + ((after-last)/every+1)*every, nil
	}
	return t.Next(time.UnixMilli(after)).UnixMilli(), nil
}

// maxCounted bounds the time that CountBetween takes.
const maxCounted = 10_000

// CountBetween returns how often the schedule with this text is due later than last, and no later than after. Its
// arguments are those of After. It counts at most maxCounted times of a cron expression, and none of a malformed one.
func CountBetween(text string, last, after int64) (n uint64) {
	t, err := parse(text)
	if err != nil || last <= 0 || after <= last {
		return 0
	}

	if every := t.every.Milliseconds(); every != 0 {
		return uint64((after - last) / every)
	}
	for at := t.Next(time.UnixMilli(last)); n < maxCounted && at.UnixMilli() > last && at.UnixMilli() <= after; at = t.Next(at) {
		n++
	}
	return n
}

func malformedError(text string, why error) error {
	return fmt.Errorf("the schedule %.100q cannot be read: %w: want five fields such as \"30 9 * * mon-fri\", @daily or \"@every 10m\", with \"TZ=Europe/Vienna \" in front for a time zone", text, why)
}

// parse is Parse without the check for whole milliseconds.
func parse(text string) (*Table, error) {
	if len(text) > maxText {
		return nil, malformedError(text, fmt.Errorf("it has %d bytes, not at most %d", len(text), maxText))
	}

	fields, location := strings.Fields(text), time.UTC
	if len(fields) > 0 {
		if _, zone, ok := strings.Cut(fields[0], "TZ="); ok && (fields[0] == "TZ="+zone || fields[0] == "CRON_TZ="+zone) {
			var err error
			if location, err = time.LoadLocation(zone); err != nil || zone == "" || zone == "Local" { // Local differs between nodes
				return nil, malformedError(text, fmt.Errorf("there is no time zone %q here", zone))
			}
			fields = fields[1:]
		}
	}

	t := &Table{location: location}
	var err error
	if len(fields) == 2 && fields[0] == "@every" {
		t.every, err = parseEvery(fields[1])
	} else {
		err = t.parseFields(fields)
	}
	if err != nil {
		return nil, malformedError(text, err)
	}
	return t, nil
}

// maxEvery is the longest duration of @every.
const maxEvery = 100 * 366 * 24 * time.Hour

func parseEvery(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil: // also for a bare number: nodes of earlier versions must be able to read the text
		return 0, fmt.Errorf("%q is not a duration: want 90s, 15m or 1h30m", text)
	case d < time.Second:
		return 0, fmt.Errorf("%v is less than a second", d)
	case d > maxEvery:
		return 0, fmt.Errorf("%v is more than a hundred years", d)
	}
	return d, nil
}

// parseFields parses five cron fields, or one descriptor such as @daily.
func (t *Table) parseFields(fields []string) error {
	p, err := cron.TryNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)
	if err != nil {
		return err
	}

	if len(fields) == 5 {
		expandRanges(fields)
	}
	parsed, err := p.Parse(strings.Join(fields, " "))
	if err != nil {
		return err
	}
	s, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return fmt.Errorf("%s has no times", fields[0])
	}

	t.minutes, t.hours, t.days, t.months, t.weekdays = s.Minute, s.Hour&everyHour, s.Dom, s.Month, s.Dow
	if len(fields) == 5 {
		t.eitherDay = !strings.ContainsAny(fields[2], "*?") && !strings.ContainsAny(fields[4], "*?")
	}
	if t.nextWallTime(time.Unix(0, 0).UTC()).IsZero() {
		return errors.New("that day never comes")
	}
	return nil
}

// Next returns the first due time that is later than after.
func (t *Table) Next(after time.Time) time.Time {
	switch {
	case t.every%time.Second != 0:
		return after.Add(t.every)
	case t.every != 0:
		return after.Truncate(time.Second).Add(t.every)
	case t.hours == everyHour:
		return t.nextOfEveryHour(after)
	}
	return t.firstInstantAt(t.nextWallTime(t.maxWallTime(after)))
}

// Below, a wall time is a reading of the zone's clock, represented as a time.Time in UTC. Such
// values can be compared, and every date and hour exists.

// maxOffset exceeds the offset of every zone from UTC, in either direction.
const maxOffset = 16 * time.Hour

// offset returns how far the clock of the zone is ahead of UTC.
func (t *Table) offset(at time.Time) time.Duration {
	_, seconds := at.In(t.location).Zone()
	return time.Duration(seconds) * time.Second
}

// wallTime returns the wall time at an instant.
func (t *Table) wallTime(at time.Time) time.Time { return at.Add(t.offset(at)).UTC() }

// nextTransition returns the first instant between after and limit at which the zone's offset
// changes, or else limit, which may be a transition too. Time.ZoneBounds is not used: on the last
// day of a leap year it returns an end in the past (go.dev/issue/81583).
func (t *Table) nextTransition(after, limit time.Time) time.Time {
	const step = 6 * time.Hour // no zone has changed its offset twice within this time
	was := t.offset(after)
	for at := after; at.Before(limit); at = at.Add(step) {
		if t.offset(at.Add(step)) == was {
			continue
		}

		first := at.Truncate(time.Second)
		n := sort.Search(int(step/time.Second)+1, func(i int) bool { return t.offset(first.Add(time.Duration(i)*time.Second)) != was })
		if at = first.Add(time.Duration(n) * time.Second); at.Before(limit) {
			return at
		}
		break
	}
	return limit
}

// maxWallTime returns the latest wall time that the clock has shown up to an instant. That is the
// current wall time, unless the clock was recently put back.
func (t *Table) maxWallTime(until time.Time) time.Time {
	high := t.wallTime(until)
	for at := until.Add(-2 * maxOffset); at.Before(until); {
		at = t.nextTransition(at, until)
		if last := t.wallTime(at.Add(-1)); last.After(high) {
			high = last
		}
	}
	return high
}

// firstInstantAt returns the first instant whose wall time is wall or later. If the clock skips wall,
// that is the end of the gap.
func (t *Table) firstInstantAt(wall time.Time) time.Time {
	at := wall.Add(-maxOffset) // early enough in every zone
	for t.wallTime(at).Before(wall) {
		at = t.nextTransition(at, wall.Add(-t.offset(at)))
	}
	return at
}

// nextOfEveryHour returns the next instant whose wall time matches, even if that wall time is repeated.
func (t *Table) nextOfEveryHour(after time.Time) time.Time {
	// After a transition, search from 1 ns earlier, so that the first new wall time can match.
	for at, wall := after, t.wallTime(after); ; wall = t.wallTime(at).Add(-1) {
		next := t.nextWallTime(wall)
		at = t.nextTransition(at, next.Add(-t.offset(at)))
		if t.wallTime(at).Equal(next) {
			return at
		}
	}
}

// nextWallTime returns the first matching wall time after the given one, or zero if there is none.
func (t *Table) nextWallTime(after time.Time) time.Time {
	year, month, day := after.Date()
	for y := year; y <= year+48; y++ { // a Sunday on 29 February can be 40 years away
		for ; month <= time.December; month, day = month+1, 1 {
			if !hasBit(t.months, int(month)) {
				continue
			}
			for ; day <= daysIn(y, month); day++ {
				if next := t.nextOfDay(time.Date(y, month, day, 0, 0, 0, 0, time.UTC), after); !next.IsZero() {
					return next
				}
			}
		}
		month = time.January
	}
	return time.Time{}
}

// nextOfDay returns the first matching wall time on day that is later than after, or zero.
func (t *Table) nextOfDay(day, after time.Time) time.Time {
	inMonth, inWeek := hasBit(t.days, day.Day()), hasBit(t.weekdays, int(day.Weekday()))
	if !inMonth && !inWeek || !t.eitherDay && !(inMonth && inWeek) {
		return time.Time{}
	}

	for hour := range 24 {
		if !hasBit(t.hours, hour) || !day.Add(time.Duration(hour+1)*time.Hour).After(after) {
			continue
		}
		for minute := range 60 {
			if at := day.Add(time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute); hasBit(t.minutes, minute) && at.After(after) {
				return at
			}
		}
	}
	return time.Time{}
}

func hasBit(set uint64, value int) bool { return set&(1<<value) != 0 }

func daysIn(year int, month time.Month) int {
	return time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
}
