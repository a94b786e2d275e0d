package member

// This file makes home's report of the pools, from their counts and a look at all goroutines at home. None of it
// releases the lock.

import (
	"internal/distgear/lite"
	"internal/distgear/meter"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// lookGapPerGoroutine is several hundred times what it takes to look at one.
	lookGapPerGoroutine = 20 * microsecond

	// A pool with more sources has no known end.
	mostSources = 16
)

// A poolLook is what the latest look has found of a pool. It keeps no channel beyond the look.
type poolLook struct {
	meter.Sight

	sources  [mostSources]unsafe.Pointer
	starter  runtime.DGProgress // zero if that has ended
	released uintptr            // a wait group that a worker has counted down during a task
	awaited  uintptr            // one that a child of the starter waits for

	wasFinished bool // it had workers, and all have ended
}

// report returns the pools that are worth showing.
func (b *progressBook) report(now int64) []protocol.Pool {
	if now < b.lookAt {
		return b.latest
	}
	b.lookAt = now + int64(runtime.DGVisitProgress(b.beginLook, b.lookAtGoroutine))*lookGapPerGoroutine
	for _, s := range sites {
		if s.pool != nil {
			s.pool.look.AtHome += uint64(s.Waiting())
		}
	}

	var readings []meter.Reading
	for _, p := range b.pools {
		r := meter.Reading{Pool: p.meter.Read(now, p.finishLook()), Goroutines: p.counts.Started}
		r.Name, r.Place = shorten(p.site.title), shorten(p.site.place)
		r.IsInner = p.starter == 0 || p.outer != nil && p.outer.counts.Started > 1
		readings = append(readings, r)
		p.look = poolLook{wasFinished: r.Workers && p.look.Ended >= p.look.Started}
	}
	b.latest = meter.Choose(readings)
	return b.latest
}

func (b *progressBook) beginLook() {
	for _, p := range b.pools {
		p.look.Counts, p.look.HasRepeated = p.counts, p.hasRepeated
		p.look.Add(meter.Counts{Ended: p.Ended.Load(), Returns: p.Returns.Load(), Last: p.Last.Load()})
	}
}

func (b *progressBook) lookAtGoroutine(g *runtime.DGProgress, id, parent uint64) {
	own := poolAt(g.Pool)
	if own != nil {
		own.look.addGoroutine(g)
	}
	if g.StartedSince == 0 && g.AddedTo == 0 && g.Awaits == 0 {
		return // like most, it is no starter
	}

	for _, p := range b.pools {
		if p.starter == id {
			p.look.starter = *g
		} else if p.starter == parent && p != own && g.Awaits != 0 {
			p.look.awaited = g.Awaits
		}
	}
}

func (l *poolLook) addGoroutine(g *runtime.DGProgress) {
	l.AtHome++
	l.Returns += g.Returns
	if g.Holds {
		l.Holding++
	}
	if g.Returns > 0 && g.Released != 0 {
		l.released = g.Released
	}

	switch source := g.Source(); {
	case source == nil || lite.Contains(l.sources[:l.Sources], source):
	case l.Sources == mostSources:
		l.OpenSources++
	default:
		l.sources[l.Sources] = source
		l.Sources++
	}
}

// finishLook adds what the pool's channels and its starter tell.
func (p *taskPool) finishLook() *meter.Sight {
	l := &p.look
	for _, source := range l.sources[:l.Sources] {
		length, closed := runtime.DGPeekChannel(source)
		if c := channelAt(source); c != nil {
			length, closed = c.buffer.length, c.closed
		}
		l.Queued += uint64(length)
		if !closed {
			l.OpenSources++
		}
	}

	// A starter that collects results leaves the waiting to a later goroutine: go func() { wg.Wait(); close(results) }().
	starter := &l.starter
	isLatest := starter.Starts == &p.DGPool
	if group := starter.AddedTo; group != 0 {
		l.IsAwaited = starter.Awaits == group || l.awaited == group && !isLatest
	}

	// An Add counts for the pool only if no other goroutine was started since.
	if unstarted := int64(starter.Added) - starter.StartedSince; isLatest && unstarted > 0 && uint64(starter.StartedSince) == l.Started && !l.IsAwaited {
		l.Unstarted = uint64(unstarted)
	}
	if l.released != 0 && l.released == starter.AddedTo {
		l.Announced = uint64(starter.Added)
	}
	return &l.Sight
}
