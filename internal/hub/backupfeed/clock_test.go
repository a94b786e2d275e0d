package backupfeed

import (
	"testing"
	"time"
)

func TestClockWatch(t *testing.T) {
	var watch clockWatch
	for _, tt := range []struct {
		what string
		step time.Duration
		want bool
	}{
		{"a small step back", -time.Second, false},
		{"a suspension", time.Hour, false},
		{"a step back", -time.Minute, true},
		{"no step", 0, false},
		{"its correction", time.Minute, true},
		{"another suspension", time.Hour, false},
	} {
		if got := watch.isCorrection(tt.step); got != tt.want {
			t.Errorf("%s: isCorrection = %v", tt.what, got)
		}
	}
}
