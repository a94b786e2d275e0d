package placement

import (
	"slices"
	"testing"
)

func TestVacancy(t *testing.T) {
	var v Vacancy
	now, idleTime := int64(1), int64(5000*millisecond) // what was idle before does not count
	if v.Changes(now, idleTime) || v.Changes(now+vacancyWindow-1, idleTime+vacancyWindow-1) {
		t.Fatal("a vacancy has begun before a whole window was seen")
	}

	var changes []int
	for i, percentIdle := range []int64{0, 74, 75, 400, 25, 24, 50, 100} {
		now, idleTime = now+vacancyWindow, idleTime+vacancyWindow*percentIdle/100
		if v.Changes(now, idleTime) {
			changes = append(changes, i)
		}
	}
	if want := []int{2, 5, 7}; !slices.Equal(changes, want) || !v.HasBegun() {
		t.Errorf("the vacancy has changed in the windows %v, want %v", changes, want)
	}
}
