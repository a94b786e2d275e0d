package moments

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	now := time.Date(2027, 3, 10, 16, 0, 0, 0, time.FixedZone("", 3600))
	for want, texts := range map[string][]string{
		"2027-03-10T16:00:00+01:00": {"now", " Now\r\n", "0s"},
		"2027-03-10T14:30:00+01:00": {
			"90m", "1h30m", "1.5h", "-90m", "90 mins", "90 MIN", "1 hour, 30 minutes ago", "90\u00a0min", "14:30", "2:30 PM", "today 14:30", "13:30Z", "13:30 UTC",
			"2027-03-10 14:30", "2027-03-10T14:30:00", "2027-03-10T13:30:00.000Z", "2027-3-10 15:30:00 +0200", "2027-03-10 08:30-05", "10.03.2027 14:30",
			"2027/03/10 14:30", "10 Mar 2027, 14:30", "March 10, 2027 2:30pm",
		},
		"2027-03-10T00:00:00+01:00": {"today", "2027-03-10", "12am"},
		"2027-03-09T00:00:00+01:00": {"Yesterday", "9.3.2027"},
		"2027-03-03T16:00:00+01:00": {"7d", "1w", "1 week ago", "6 days 24 hours"},
	} {
		for _, text := range texts {
			if at, err := Parse(text, now); err != nil || at.In(now.Location()).Format(time.RFC3339) != want {
				t.Errorf("%q: %v, %v; want %s", text, at, err, want)
			}
		}
	}

	for _, text := range []string{"", "-", "5", "2027", "01/02/2027", "1,5h", "3 months", "3M", "3 M ago", "2027-02-30", "25:00", "14:30 CET", "14:30+99", "tomorrow", "99999999w", "10.03.27"} {
		if at, err := Parse(text, now); err == nil {
			t.Errorf("%q is taken for %v", text, at)
		}
	}
}
