package gcpace

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func TestPacer_CollectsForGarbageAndNotForTheCache(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	cache := make([]byte, 8*leastCache)
	defer runtime.KeepAlive(cache)
	runtime.GC()

	var p Pacer
	var restUntil time.Time
	collects := func(cached int) bool {
		const forced = "/gc/cycles/forced:gc-cycles"
		before := readMetric(forced)
		p.checkAt, p.restUntil = time.Time{}, restUntil
		p.Check(int64(cached))
		p.Wait()
		return readMetric(forced) > before
	}
	litter := func() { runtime.KeepAlive(make([]byte, len(cache)/8)) }

	if collects(len(cache)) {
		t.Error("collected without garbage")
	}
	if litter(); collects(leastCache - 1) {
		t.Error("collected for a small cache")
	}
	if !collects(len(cache)) {
		t.Error("left garbage of an eighth of the cache")
	}

	restUntil = time.Now().Add(time.Hour)
	if runtime.KeepAlive(make([]byte, len(cache)/24)); collects(len(cache)) {
		t.Error("ended its rest for little garbage")
	}
	if runtime.KeepAlive(make([]*int, len(cache)/32)); !collects(len(cache)) {
		t.Error("rested beside much garbage with pointers, although the cache has no pointers")
	}
	restUntil = time.Time{}

	// If most of the heap is the program's own, Go's pace is the right one.
	collects(leastCache)
	if litter(); collects(leastCache) {
		t.Error("collected garbage that is small beside the program's own memory")
	}

	p.others = 0
	if debug.SetGCPercent(-1); collects(leastCache) {
		t.Error("collected with GOGC=off")
	}
}
