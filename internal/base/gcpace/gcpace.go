// Package gcpace keeps Go's garbage collector from doubling the memory of a large cache.
//
//	var p gcpace.Pacer
//	defer p.Wait()
//	p.Check(cache.Bytes()) // after each change
//
// Go lets garbage grow until it equals the live heap. A hub that keeps gigabytes for a program would take
// as much again for the messages that have carried them. A Pacer starts further collections, about as if
// the cache were outside the heap. It does not set GOGC, which belongs to the program that embeds the hub.
package gcpace

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	leastCache = 32 << 20 // bytes; Go's own pace will do for less
	cacheShare = 32       // this part of the cache's size may always be garbage
	checkEvery = 5 * time.Millisecond

	// restFactor is how many times longer than a collection the pause after it is. A cache of very many
	// small objects is slow to mark.
	restFactor = 15

	// That pause ends early when the garbage exceeds this part of the cache, and so many times the memory with pointers. On a
	// busy machine a collection lasts long although it has little to mark.
	urgentShare      = 16
	urgentPerScanned = 2
)

// A Pacer watches one cache. The zero value is ready, and is safe for concurrent use.
type Pacer struct {
	collections sync.WaitGroup

	mu         sync.Mutex
	collecting bool
	started    int
	checkAt    time.Time
	restUntil  time.Time
	others     int64 // the live bytes outside the cache, after the last collection
	scanned    int64 // the bytes with pointers then; later the metric also counts garbage
}

// Check starts a collection in the background if one is due. cached is the size of the cache in bytes.
func (p *Pacer) Check(cached int64) {
	if cached < leastCache {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.collecting || now.Before(p.checkAt) {
		return
	}
	p.checkAt = now.Add(checkEvery)

	garbage := readMetric("/memory/classes/heap/objects:bytes") - cached - p.others
	allowed := cached / cacheShare
	if now.Before(p.restUntil) {
		allowed = max(cached/urgentShare, urgentPerScanned*p.scanned)
	}

	if percent := readMetric("/gc/gogc:percent"); percent >= 0 && garbage > max(p.others*percent/100, allowed) {
		p.collecting = true
		p.started++
		p.collections.Go(func() { p.collect(cached) })
	}
}

func (p *Pacer) collect(cached int64) {
	const allocated = "/gc/heap/allocs:bytes"
	began, before := time.Now(), readMetric(allocated)
	runtime.GC()

	// Go counts as live whatever is allocated during a collection. Most of that is garbage already.
	live := readMetric("/gc/heap/live:bytes") - (readMetric(allocated) - before)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.collecting, p.restUntil = false, time.Now().Add(restFactor*time.Since(began))
	p.others, p.scanned = max(live-cached, 0), readMetric("/gc/scan/total:bytes")
}

// Started returns the number of collections that the Pacer has started.
func (p *Pacer) Started() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.started
}

// Wait returns when no collection of the Pacer is under way. It follows the last Check.
func (p *Pacer) Wait() { p.collections.Wait() }

func readMetric(name string) int64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}
