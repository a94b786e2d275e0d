package runtime

// This file counts the tasks of each goroutine, for member/progress.go. A goroutine takes its tasks from its source:
// the first channel that gives it a value, except for those of timers, its own, and those whose values are empty. A
// task is done when the goroutine comes back to the source.
//
// A task may take only nanoseconds, so the goroutine counts in its own g, without an atomic operation. Home looks at
// all goroutines when it reports.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// A DGPool has the counts of the goroutines of one go statement that were at home, and are no longer.
type DGPool struct {
	Ended, Returns, Last atomic.Uint64

	_ [40]byte // the starter writes what follows, on another processor
}

// DGTaking is the part of a DGProgress that travels with the goroutine.
type DGTaking struct {
	Kind      uint32 // of the source, by which another process recognises that; 0: it has none
	Holds     bool   // it has a task
	MadeKinds uint64 // has a bit for the kind of each channel that it has made before it had a source
}

// A DGProgress is a part of each g. Only that goroutine writes it.
type DGProgress struct {
	Pool *DGPool // nil unless the goroutine is counted
	DGTaking
	source  *hchan
	Returns uint64

	// The addresses of the first such channels in this process, and their number.
	made      [4]uintptr
	madeCount int

	// Wait groups are known by their addresses, which keep nothing alive.
	AddedTo, Awaits, Released uintptr
	Added                     int32  // by its latest Add
	Waits                     uint32 // that have returned

	// The upper half sets these at a go statement.
	Starts       *DGPool // of the latest statement, or nil
	StartedSince int64   // goroutines since the latest Add
}

// DGOwnProgress returns the record and the ID of the calling goroutine.
func DGOwnProgress() (*DGProgress, uint64) { return &getg().dg.progress, getg().goid }

// Source returns the goroutine's source, or nil.
func (p *DGProgress) Source() unsafe.Pointer { return unsafe.Pointer(p.source) }

func (c *hchan) dgKindOfSource() uint32 { return c.elemtype.Hash + uint32(c.dataqsiz)<<1 | 1 }

// beforeReceive precedes an attempt to receive from a channel, which may be nil.
func (p *DGProgress) beforeReceive(c *hchan) {
	if p.Holds && c != nil && (c == p.source || p.source == nil && c.dgKindOfSource() == p.Kind) {
		p.Holds = false
		p.Returns++
	}
}

// seekSource follows the receipt of a value by a counted goroutine that has no source in this process.
func (p *DGProgress) seekSource(c *hchan) {
	if c.elemtype.Size_ == 0 || c.dgOfTimer || getg().dg.inside {
		return
	}
	if kind := c.dgKindOfSource(); kind == p.Kind || p.Kind == 0 && !p.mayHaveMade(c) {
		p.source, p.Kind, p.Holds = c, kind, true
	}
}

func (c *hchan) dgBitOfKind() uint64 { return 1 << (c.dgKindOfSource() >> 1 % 64) }

// noteMade follows the making of a channel.
func (p *DGProgress) noteMade(c *hchan) {
	if p.Pool == nil || p.Kind != 0 || c.elemsize == 0 {
		return
	}
	if p.madeCount < len(p.made) {
		p.made[p.madeCount] = uintptr(unsafe.Pointer(c))
	}
	p.madeCount++
	p.MadeKinds |= c.dgBitOfKind()
}

// mayHaveMade goes by the kind of the channel if the goroutine has moved, or has made many.
func (p *DGProgress) mayHaveMade(c *hchan) bool {
	if p.madeCount == 0 || p.madeCount > len(p.made) {
		return p.MadeKinds&c.dgBitOfKind() != 0
	}

	for _, own := range &p.made {
		if own == uintptr(unsafe.Pointer(c)) {
			return true
		}
	}
	return false
}

// noteAddition precedes a change of a wait group.
func (p *DGProgress) noteAddition(group uintptr, delta int32) {
	if delta > 0 {
		p.AddedTo, p.Added, p.StartedSince = group, delta, 0
	} else if p.Holds {
		p.Released = group
	}
}

// dgProgressLock lets DGVisitProgress find each return either in a goroutine or in its pool.
var dgProgressLock mutex

// leavePool precedes the end of a goroutine at home, or its move. A member counts in the upper half.
func (p *DGProgress) leavePool(hasEnded bool) {
	pool := p.Pool
	if pool == nil || DGProcess != 1 {
		return
	}

	if p.Returns > 0 {
		lock(&dgProgressLock)
		pool.Returns.Add(int64(p.Returns))
		p.Returns = 0
		unlock(&dgProgressLock)
	}

	p.Pool = nil
	if hasEnded {
		pool.Ended.Add(1)
		if p.Holds {
			pool.Last.Add(1)
		}
	}
}

// DGVisitProgress calls first, and then visit for each goroutine, which goes on meanwhile. Neither function may
// allocate or wait. It returns the number of goroutines that it had to look at.
func DGVisitProgress(first func(), visit func(p *DGProgress, id, parent uint64)) (n int) {
	lock(&dgProgressLock)
	first()
	forEachGRace(func(gp *g) {
		if n++; readgstatus(gp)&^_Gscan != _Gdead {
			visit(&gp.dg.progress, gp.goid, gp.parentGoid)
		}
	})
	unlock(&dgProgressLock)
	return n
}

// DGPeekChannel returns the state of a private channel, without its lock.
func DGPeekChannel(channel unsafe.Pointer) (length int, closed bool) {
	c := (*hchan)(channel)
	closed = atomic.Load(&c.closed) != 0
	return int(c.qcount), closed
}
