package status

import (
	"testing"
	"time"
)

func TestSizeHistory_FindsOnlySteadyGrowth(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		size  func(hour int64) int64
		grows bool
	}{
		"a leak":                     {func(h int64) int64 { return h * mib }, true},
		"a leak under daily peaks":   {func(h int64) int64 { return h*mib + h%24*50*mib }, true},
		"a leak in office hours":     {func(h int64) int64 { return (h/24*8 + min(h%24, 8)) * mib }, true},
		"daily peaks":                {func(h int64) int64 { return h % 24 * 50 * mib }, false},
		"fills for two days":         {func(h int64) int64 { return min(h, 48) * 50 * mib }, false},
		"fills for two days, later":  {func(h int64) int64 { return min(max(h-100, 0), 48) * 50 * mib }, false},
		"a few bytes":                {func(h int64) int64 { return h * 1000 }, false},
		"a little of a large state":  {func(h int64) int64 { return (10_000 + h) * mib }, false},
		"swept on every other night": {func(h int64) int64 { return h % 48 * mib }, false},
	} {
		var history SizeHistory
		grows := false
		for minutes := int64(0); minutes < 10*24*60; minutes += 20 {
			history.Add(time.Unix(1e9+minutes*60, 0), map[string]int64{"shop": c.size(minutes / 60)})
			grows = grows || history.GrownFrom("shop") > 0
		}
		if hours := len(history.states["shop"].floors); grows != c.grows || hours != growthDays*24 {
			t.Errorf("%s: grows: %v, with %d hours", name, grows, hours)
		}

		if history.Add(time.Unix(2e9, 0), nil); len(history.states) > 0 {
			t.Errorf("%s: a state that was dropped is remembered", name)
		}
	}
}
