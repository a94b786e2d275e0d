package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	_ "time/tzdata"
)

var tokyo = must(time.LoadLocation("Asia/Tokyo"))

type booking struct {
	room string
	at   [1]time.Time
}

// A calendar counts the bookings of each time in several kinds of maps.
type calendar struct {
	zone *time.Location

	byTime    map[time.Time]int
	byBooking map[booking]int
	byAny     map[any]int
	bySync    sync.Map

	latest []time.Time
	values map[int]any
}

func (c *calendar) open() {
	time.Local = time.FixedZone("ours", -3*3600)
	c.zone = must(time.LoadLocation("Europe/Berlin"))
	c.byTime, c.byBooking, c.byAny, c.values = map[time.Time]int{}, map[booking]int{}, map[any]int{}, map[int]any{}
}

// times returns one time in each kind of zone.
func (c *calendar) times(day string) []time.Time {
	parse := func(offset string) time.Time {
		return must(time.Parse(time.RFC3339, "2031-07-"+day+"T10:00:00"+offset))
	}
	t := parse("Z")
	return []time.Time{
		t, parse("+02:00"), parse("+05:45"), t.In(time.FixedZone("ship", 1234)), t.Local(),
		t.In(tokyo), t.In(c.zone), t.In(must(time.LoadLocation("America/Lima"))),
	}
}

func (c *calendar) serve(command, day string) any {
	switch command {
	case "book":
		c.book(day)
	case "count":
		return c.count(c.times(day))
	case "count-fixed": // these do not depend on the machine's database
		return c.count(c.times(day)[:5])
	case "cancel":
		for _, t := range c.times(day) {
			c.cancel(t)
		}
	case "sweep": // this needs no equal zones
		c.sweep(day)
	case "same":
		same := slices.Equal(c.latest, c.times(day))
		for i, t := range c.times(day) {
			same = same && c.values[i] == t && (i == 0 || c.values[-i] == t.Location())
		}
		return same
	case "fill":
		for i := range int64(600) {
			t := time.Unix(i, 0).In(tokyo)
			c.byTime[t], c.byBooking[booking{"attic", [1]time.Time{t}}], c.byAny[t] = 1, 1, 1
			c.bySync.Store(i, 1)
		}
	case "clear":
		clear(c.byTime)
		clear(c.byBooking)
		clear(c.byAny)
		c.bySync.Clear()
	case "sizes":
		synced := 0
		for range c.bySync.Range {
			synced++
		}
		return fmt.Sprint(len(c.byTime), len(c.byBooking), len(c.byAny), synced)
	case "copied": // as an earlier release has stored equal times in two copies
		copied := *tokyo
		c.byTime[c.times(day)[0].In(&copied)] = 7
	case "island":
		c.byTime[time.Unix(0, 0).In(island(day[0]))]++
	}
	return "ok"
}

// island returns a version of a zone whose clocks have changed twice.
func island(version byte) *time.Location {
	data := append([]byte("TZif"), make([]byte, 16+3*4)...)
	data = append(data, 0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 2) // the numbers of changes, offsets and letters
	data = append(data, 0, 0, 0, 1, 0, 0, 0, version, 0, 0) // the changes
	data = append(data, 0, 0, 0, 60, 0, 0, 'I', 0)          // the offset and its name
	return must(time.LoadLocationFromTZData("Island", data))
}

func (c *calendar) book(day string) {
	c.latest = c.times(day)
	for i, t := range c.latest {
		c.byTime[t]++
		c.byBooking[booking{"hall", [1]time.Time{t}}]++
		c.byAny[booking{"hall", [1]time.Time{t}}]++
		count, _ := c.bySync.LoadOrStore(t, 0)
		c.bySync.Store(t, count.(int)+1)
		c.values[-i], c.values[i] = t.Location(), t
	}
}

// count returns the distinct counts of some times.
func (c *calendar) count(times []time.Time) string {
	var counts []int
	for _, t := range times {
		b := booking{"hall", [1]time.Time{t}}
		stored, _ := c.bySync.Load(t)
		synced, _ := stored.(int)
		counts = append(counts, c.byTime[t], c.byBooking[b], c.byAny[b], synced)
	}
	slices.Sort(counts)
	return strings.Trim(fmt.Sprint(slices.Compact(counts)), "[]")
}

func (c *calendar) cancel(t time.Time) {
	delete(c.byTime, t)
	delete(c.byBooking, booking{"hall", [1]time.Time{t}})
	delete(c.byAny, booking{"hall", [1]time.Time{t}})
	c.bySync.Delete(t)
}

func (c *calendar) sweep(day string) {
	isOfDay := func(key any) bool {
		if b, ok := key.(booking); ok {
			key = b.at[0]
		}
		t, _ := key.(time.Time)
		return t.UTC().Format("2006-02") == "2031-"+day
	}

	for key := range c.byTime {
		if isOfDay(key) {
			delete(c.byTime, key)
		}
	}
	for key := range c.byBooking {
		if isOfDay(key) {
			delete(c.byBooking, key)
		}
	}
	for key := range c.byAny {
		if isOfDay(key) {
			delete(c.byAny, key)
		}
	}
	for key := range c.bySync.Range {
		if isOfDay(key) {
			c.bySync.Delete(key)
		}
	}
}
