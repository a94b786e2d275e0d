package cron

import (
	_ "embed"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

var all = flag.Bool("all", false, "look at every clock change from 1900 to 2060: a minute or so")

//go:embed testdata/zones.txt
var zoneNames string // of the time zone database, 2026

// clock is what a clock shows.
type clock struct {
	year, month, day, hour, minute int
	weekday                        time.Weekday
}

// samples are timetables, and what they say without a parser.
var samples = []struct {
	text string
	due  func(c clock) bool
	each bool // of every hour
}{
	{"0 0 * * *", func(c clock) bool { return c.hour == 0 && c.minute == 0 }, false},
	{"30 2 * * *", func(c clock) bool { return c.hour == 2 && c.minute == 30 }, false},
	{"0 23 * * *", func(c clock) bool { return c.hour == 23 && c.minute == 0 }, false},
	{"*/20 0-3,22 * * *", func(c clock) bool { return (c.hour <= 3 || c.hour == 22) && c.minute%20 == 0 }, false},
	{"5 */6 * * *", func(c clock) bool { return c.hour%6 == 0 && c.minute == 5 }, false},
	{"*/7 1-4 * * *", func(c clock) bool { return c.hour >= 1 && c.hour <= 4 && c.minute%7 == 0 }, false},
	{"0 0 * * fri,sun", func(c clock) bool {
		return c.hour == 0 && c.minute == 0 && (c.weekday == time.Friday || c.weekday == time.Sunday)
	}, false},
	{"15 0 1 * *", func(c clock) bool { return c.day == 1 && c.hour == 0 && c.minute == 15 }, false},
	{"0 12 30 12 *", func(c clock) bool { return c.month == 12 && c.day == 30 && c.hour == 12 && c.minute == 0 }, false},
	{"0 * * * *", func(c clock) bool { return c.minute == 0 }, true},
	{"*/15 * * * *", func(c clock) bool { return c.minute%15 == 0 }, true},
	{"10 * * 3,4,10 *", func(c clock) bool { return c.minute == 10 && (c.month == 3 || c.month == 4 || c.month == 10) }, true},
}

// change is a change of a clock, and those that are close to it.
type change struct {
	zone   string
	at     time.Time
	second bool // a clock near it does not show whole minutes when UTC does
}

// How much of the time before and after a change is looked at. A clock changes by a day at most.
const (
	before = 60 * time.Hour
	runUp  = 30 * time.Hour // of it: the simulation does not know what the clock showed earlier
	beyond = 36 * time.Hour
)

// changes returns the clock changes of a zone in some years, but for those that another zone had alike.
func changes(t *testing.T, zone string, from, to int, seen map[string]bool) (all []change) {
	in, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	offset := func(at time.Time) int {
		_, seconds := at.In(in).Zone()
		return seconds
	}
	const step = 6 * time.Hour
	for at := time.Date(from, 1, 1, 0, 0, 0, 0, time.UTC); at.Year() < to; at = at.Add(step) {
		if offset(at) == offset(at.Add(step)) {
			continue
		}
		c := change{zone: zone, at: at}
		alike := fmt.Sprint(at.Unix())
		for near := at.Add(-before); near.Before(at.Add(beyond)); near = near.Add(time.Hour) {
			o := offset(near)
			c.second = c.second || o%60 != 0
			alike += fmt.Sprint(" ", o)
		}
		if !seen[alike] {
			seen[alike] = true
			all = append(all, c)
		}
	}
	return all
}

// show returns what the clock shows so many minutes after 1970 in UTC.
func show(minutes int64) clock {
	t := time.Unix(minutes*60, 0).UTC()
	return clock{t.Year(), int(t.Month()), t.Day(), t.Hour(), t.Minute(), t.Weekday()}
}

// simulate runs a cron that looks at the clock again and again, and returns when each sample is due.
func simulate(in *time.Location, c change) [][]time.Time {
	step := int64(60)
	if c.second {
		step = 1
	}
	due := make([][]time.Time, len(samples))
	highest := int64(-1 << 62) // the clock showed this, or less
	previous := highest
	for at := c.at.Add(-before).Unix(); at <= c.at.Add(beyond).Unix(); at += step {
		now := time.Unix(at, 0)
		_, offset := now.In(in).Zone()
		shown := (at + int64(offset) - mod(at+int64(offset), 60)) / 60
		if shown == previous {
			continue
		}
		previous = shown

		minute, began := show(shown), mod(at+int64(offset), 60) == 0
		var reached []clock // for the first time, shown or not
		for m := max(highest+1, shown-2*24*60); m <= shown; m++ {
			reached = append(reached, show(m))
		}
		highest = max(highest, shown)

		for i := range samples {
			s := &samples[i]
			if s.each && began && s.due(minute) || !s.each && slices.ContainsFunc(reached, s.due) { // times that fall together are one
				due[i] = append(due[i], now)
			}
		}
	}
	return due
}

func mod(a, b int64) int64 { return (a%b + b) % b }

// Where clocks change, whenever and by how much, each time comes once.
func TestNext_WhereClocksChange(t *testing.T) {
	var some []change
	seen := map[string]bool{}
	for zone, year := range map[string]int{
		"Africa/Cairo": 2026, "America/Havana": 2026, "America/Santiago": 2026, "Asia/Beirut": 2026, "Australia/Lord_Howe": 2026, "Antarctica/Troll": 2026, "America/Nuuk": 2026,
		"Pacific/Apia": 2011, "Pacific/Kwajalein": 1993, "Asia/Gaza": 2026, "Africa/Casablanca": 2026, "Europe/Dublin": 2026, "America/Sao_Paulo": 2018, "Asia/Pyongyang": 2018, "America/St_Johns": 2010,
	} {
		some = append(some, changes(t, zone, year, year+1, seen)...)
	}

	zones := strings.Fields(zoneNames)
	if *all {
		for _, zone := range zones {
			some = append(some, changes(t, zone, 1900, 2060, seen)...)
		}
	} else {
		r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
		for range 25 {
			year := 2026 + r.IntN(30)
			some = append(some, changes(t, zones[r.IntN(len(zones))], year, year+1, seen)...)
		}
	}

	for _, c := range some {
		in, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		want := simulate(in, c)
		for i, s := range samples {
			table, err := Parse("TZ=" + c.zone + " " + s.text)
			if err != nil {
				t.Fatal(err)
			}
			var got []time.Time
			first, last := c.at.Add(runUp-before), c.at.Add(beyond)
			for at := table.Next(first); !at.After(last); at = table.Next(at) {
				got = append(got, at)
			}
			w := slices.DeleteFunc(want[i], func(at time.Time) bool { return !at.After(first) })
			if !slices.EqualFunc(got, w, time.Time.Equal) {
				t.Errorf("TZ=%s %s around %v:\n got %v\nwant %v", c.zone, s.text, c.at.In(in), local(got, in), local(w, in))
			}
		}
	}
	t.Logf("%d clock changes", len(some))
}

func local(times []time.Time, in *time.Location) (all []string) {
	for _, t := range times {
		all = append(all, t.In(in).Format("02 15:04:05 -0700"))
	}
	return all
}
