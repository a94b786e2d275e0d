package cron

import (
	"strings"
	"testing"
	"time"
)

func TestTimetable(t *testing.T) {
	for _, c := range []struct{ text, after, want string }{
		{"30 9 * * mon-fri", "2026-01-02T09:30:00Z", "2026-01-05T09:30:00Z"}, // a Friday; 9:30 is over
		{"TZ=Europe/Vienna 30 9 * * *", "2026-01-02T00:00:00Z", "2026-01-02T08:30:00Z"},
		{"TZ=Europe/Vienna 30 9 * * *", "2026-07-02T00:00:00Z", "2026-07-02T07:30:00Z"},
		{"CRON_TZ=Asia/Tokyo @daily", "2026-07-02T00:00:00Z", "2026-07-02T15:00:00Z"},
		{"TZ=Europe/Vienna 30 2 * * *", "2026-03-28T12:00:00Z", "2026-03-29T01:00:00Z"}, // 2:30 is left out: at 3:00
		{"TZ=Europe/Vienna 30 2 * * *", "2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"},
		{"TZ=Europe/Vienna 30 2 * * *", "2026-10-25T00:29:00Z", "2026-10-25T00:30:00Z"}, // there are two 2:30: the first
		{"TZ=Europe/Vienna 30 2 * * *", "2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"},
		{"TZ=Europe/Vienna */15 2 * * *", "2026-10-25T00:45:00Z", "2026-10-26T01:00:00Z"},
		{"TZ=Europe/Vienna 30 * * * *", "2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z"}, // each hour is each hour
		{"TZ=Europe/Vienna @hourly", "2026-10-25T00:00:00Z", "2026-10-25T01:00:00Z"},
		{"TZ=Africa/Cairo 0 0 * * *", "2026-04-23T12:00:00Z", "2026-04-23T22:00:00Z"}, // midnight is left out: at 1:00
		{"TZ=Africa/Cairo 0 0 * * fri", "2026-04-23T12:00:00Z", "2026-04-23T22:00:00Z"},
		{"TZ=Africa/Cairo 0 */6 * * *", "2026-04-23T16:00:00Z", "2026-04-23T22:00:00Z"},
		{"TZ=Australia/Lord_Howe 15 2 * * *", "2026-10-03T12:00:00Z", "2026-10-03T15:30:00Z"}, // half an hour is left out
		{"TZ=Pacific/Apia 0 9 * * fri", "2011-12-30T00:00:00Z", "2011-12-30T10:00:00Z"},       // a Friday is
		{"TZ=Europe/Warsaw 30 2 * * *", "2040-12-31T12:00:00Z", "2041-01-01T01:30:00Z"},       // the last day of a leap year, by the rule of the zone

		{"0 0 13 * fri", "2026-02-01T00:00:00Z", "2026-02-06T00:00:00Z"},  // one of the days is enough
		{"0 0 */2 * mon", "2026-02-01T00:00:00Z", "2026-02-09T00:00:00Z"}, // both, if one has a *
		{"0 0 13 * */5", "2026-02-01T00:00:00Z", "2026-02-13T00:00:00Z"},
		{"0 0 1-7 * *", "2026-02-07T00:00:00Z", "2026-03-01T00:00:00Z"},
		{"0 0 29 2 *", "2026-01-01T00:00:00Z", "2028-02-29T00:00:00Z"},
		{"0 0 29 2 *", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00Z"},
		{"0 0 29 2 */7", "2026-01-01T00:00:00Z", "2032-02-29T00:00:00Z"}, // a Sunday
		{"0 0 31 * *", "2026-01-31T00:00:00Z", "2026-03-31T00:00:00Z"},

		{"0 0 * * 7", "2026-02-02T00:00:00Z", "2026-02-08T00:00:00Z"},
		{" 0\t0 *  JAN Mon", "2026-02-02T00:00:00Z", "2027-01-04T00:00:00Z"},
		{"0 22-1 * * *", "2026-02-02T23:00:00Z", "2026-02-03T00:00:00Z"},
		{"0 0 * nov-feb *", "2026-02-28T00:00:00Z", "2026-11-01T00:00:00Z"},
		{"0 0 30-2 * *", "2026-02-02T00:00:00Z", "2026-03-01T00:00:00Z"},
		{"0 0 * * fri-mon", "2026-02-02T00:00:00Z", "2026-02-06T00:00:00Z"},
		{"0 0 * * FRI-tue/2", "2026-02-06T00:00:00Z", "2026-02-08T00:00:00Z"}, // Friday, Sunday, Tuesday
		{"0 0 * * FRI-tue/2", "2026-02-08T00:00:00Z", "2026-02-10T00:00:00Z"},

		{"@every 90s", "2026-01-01T00:00:00Z", "2026-01-01T00:01:30Z"},
		{"@every 1.5s", "2026-01-01T00:00:00.2Z", "2026-01-01T00:00:01.7Z"},
	} {
		tab, err := Parse(c.text)
		if err != nil {
			t.Error(err)
			continue
		}
		after, err := time.Parse(time.RFC3339, c.after)
		if err != nil {
			t.Fatal(err)
		}
		if got := tab.Next(after).UTC().Format(time.RFC3339Nano); got != c.want {
			t.Errorf("%s after %s: %s, want %s", c.text, c.after, got, c.want)
		}
	}
}

func TestTimetable_Bad(t *testing.T) {
	for _, text := range []string{
		"", " ", "TZ=", "TZ=0", "TZ=UTC", "TZ=Nowhere/Else 0 0 * * *", "CRON_TZ= * * * * *", "* * * *", "* * * * * *", "60 * * * *", "0 0 30 2 *", "@every", "@every 1",
		"@every -1s", "@every 1ms", "@every 1.0005s", "@every 900000h", "0 0 31 feb *", "0 0 31 2 */2", "0 0 L * *", "0 0 * * fri#2", "@manual", "@reboot", "every day", "0 0 0 * *", "*/0 * * * *", strings.Repeat("1,", 200) + "1 * * * *", "\x00", "TZ=Local 0 0 * * *",
	} {
		if tab, err := Parse(text); err == nil {
			t.Errorf("%q is read: next at %v", text, tab.Next(time.Now()))
		} else if !strings.Contains(err.Error(), "cannot be read") || !strings.Contains(err.Error(), "want five fields") {
			t.Error(err)
		}
	}
}

// The times of @every stay apart what it says, however late somebody asks for the next one.
func TestAfter(t *testing.T) {
	const last = 1_780_000_000_000
	for _, c := range []struct {
		text              string
		last, after, want int64
	}{
		{"@every 1.5s", last, last + 30, last + 1500},
		{"@every 1.5s", last, last + 4000, last + 4500},
		{"@every 1.5s", 0, last, last + 1500},
		{"@every 1s", last, last + 1000, last + 2000},
		{"@every 1.0005s", last, last, last + 1000}, // an earlier version took that
		{"*/10 * * * *", last, last + 60_000, last + 200_000},
	} {
		if got, err := After(c.text, c.last, c.after); err != nil || got != c.want {
			t.Errorf("%s: last at %d, after %d it is due at %d, not %d: %v", c.text, c.last, c.after, got, c.want, err)
		}
	}
	if got, err := After("31 2", last, last); err == nil || got != -1 {
		t.Errorf("a text that cannot be read is due at %d", got)
	}
}

// Stored schedules may have these ranges, which the parser rejects or reads differently.
func TestParse_WrappingRanges(t *testing.T) {
	for text, same := range map[string]string{
		"0 24-2 * * *":      "0 0-2 * * *",
		"60-5 * * * *":      "0-5 * * * *",
		"60/5 * * * *":      "*/5 * * * *",
		"0 0 25-0 * *":      "0 0 25-31 * *",
		"0 0 1 nov-0 *":     "0 0 1 11,12 *",
		"0 0 * * 8-2":       "0 0 * * sun-tue",
		"0 0 * * fri-tue/2": "0 0 * * fri,sun,tue",
	} {
		got, err := Parse(text)
		want, wantErr := Parse(same)
		if err != nil || wantErr != nil {
			t.Fatal(err, wantErr)
		}

		at := time.Unix(1_780_000_000, 0)
		for range 100 {
			next := want.Next(at)
			if !got.Next(at).Equal(next) {
				t.Fatalf("after %v, %q is due at %v, want %v", at, text, got.Next(at), next)
			}
			at = next
		}
	}
}

// FuzzTimetable: no text panics, and what is read goes on.
func FuzzTimetable(f *testing.F) {
	for _, s := range []string{"30 9 * * mon-fri", "TZ=Europe/Vienna 30 2 * * *", "@every 1s", "TZ=0", "* * * * *", "0 0 29 2 *", "@daily", "TZ= @daily"} {
		f.Add(s, int64(1_700_000_000))
	}
	f.Fuzz(func(t *testing.T, text string, at int64) {
		tab, err := Parse(text)
		if err != nil {
			return
		}
		after := time.Unix(at%4_000_000_000, 0)
		if n := tab.Next(after); !n.IsZero() && !n.After(after) {
			t.Fatalf("%q after %v is %v", text, after, n)
		}
	})
}
