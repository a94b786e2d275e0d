package backupfeed

import (
	"testing"
	"time"
)

func TestClockWatch(t *testing.T) {
	var watch clockWatch
	for now, tt := range []struct {
		what string
		step time.Duration
		want ClockChange
	}{
		{"a small step back", -time.Second, ClockChange{}},
		{"a suspension", time.Hour, ClockChange{}},
		{"a step back", -time.Minute, ClockChange{2, 2}},
		{"a suspension after it", time.Hour, ClockChange{2, 2}},
		{"its correction", time.Minute + time.Second, ClockChange{4, 2}},
		{"a suspension of the same length", time.Minute, ClockChange{4, 2}},
	} {
		if watch.noteStep(int64(now), tt.step); watch.change != tt.want {
			t.Errorf("after %s the change is %v, want %v", tt.what, watch.change, tt.want)
		}
	}
}
