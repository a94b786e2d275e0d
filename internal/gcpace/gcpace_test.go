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
	collects := func(cached int) bool {
		const forced = "/gc/cycles/forced:gc-cycles"
		before := readMetric(forced)
		p.checkAt = time.Time{}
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
