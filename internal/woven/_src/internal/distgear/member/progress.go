package member

// This file counts the goroutines and tasks of each pool. None of it releases the lock.
//
// In a member a count is like an effect: it stays with the goroutine's family while the family could start again from
// an earlier state, and then leaves in the commit that has the checkpoint or the end. So what is repeated after a loss
// counts once.

import (
	"internal/distgear/image"
	"internal/distgear/meter"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A taskPool has the goroutines of one go statement, which has several sites if it was inlined or is generic.
type taskPool struct {
	runtime.DGPool // first: the runtime has pointers to it

	site   *site
	counts meter.Counts // at home: all that is not in DGPool or in a goroutine. In a member: what home lacks

	// Only home uses the rest.
	starter     uint64 // the ID of the goroutine that last executed the statement here, or 0
	waits       uint32 // of the starter by then
	outer       *taskPool
	hasRepeated bool
	meter       meter.Meter
	look        poolLook
}

func poolAt(p *runtime.DGPool) *taskPool { return (*taskPool)(unsafe.Pointer(p)) }

// A heldCount is a part of a family: what its goroutines have counted for one pool since its record.
type heldCount struct {
	pool   *taskPool
	counts meter.Counts
}

// A progressBook has the pools that this process knows. A member's pool is in unsent exactly if it has counts.
type progressBook struct {
	pools, unsent []*taskPool

	// At home: see progress_report.go.
	latest []protocol.Pool
	lookAt int64
}

var progress progressBook

// poolOf returns the pool of a new site, or nil if its goroutines are not counted.
func (b *progressBook) poolOf(s *site) *taskPool {
	if !settings.progress || s.forCaller || !image.IsOfProgram(s.pc) {
		return nil
	}
	for _, p := range b.pools {
		if p.site.statement.Position == s.statement.Position {
			return p
		}
	}

	p := &taskPool{site: s, meter: meter.Meter{Began: runtime.DGNow()}}
	b.pools = append(b.pools, p)
	return p
}

// countStart counts the go statement that the calling goroutine executes. p may be nil.
func (p *taskPool) countStart() {
	if p == nil {
		return
	}
	if inMember {
		currentFamily().holdCounts(p, meter.Counts{Started: 1})
		return
	}

	own, id := runtime.DGOwnProgress()
	if p.starter != id || p.waits != own.Waits {
		p.hasRepeated = p.hasRepeated || p.starter != 0
		p.starter, p.waits = id, own.Waits
		if outer := poolAt(own.Pool); outer != p {
			p.outer = outer
		}
	}
	if p.look.wasFinished {
		p.hasRepeated = true
	}

	p.counts.Started++
	own.Starts = &p.DGPool
	own.StartedSince++
}

// joinPool runs on the goroutine of a task that begins or resumes. It needs no lock.
func (t *task) joinPool() {
	if p := t.site.pool; p != nil {
		own, _ := runtime.DGOwnProgress()
		own.Pool, own.DGTaking = &p.DGPool, t.taking
	}
}

func ownTaking() runtime.DGTaking {
	own, _ := runtime.DGOwnProgress()
	return own.DGTaking
}

// countReturns passes the tasks that the calling goroutine of a member has done to its family.
//
//go:noinline
func countReturns() {
	if own, _ := runtime.DGOwnProgress(); inMember && own.Returns > 0 {
		currentFamily().holdCounts(poolAt(own.Pool), meter.Counts{Returns: own.Returns})
		own.Returns = 0
	}
}

// countEnd precedes the end of the calling goroutine.
func (t *task) countEnd() {
	if t.family == nil {
		return
	}

	if own, _ := runtime.DGOwnProgress(); own.Pool != nil {
		last := meter.Counts{Ended: 1, Returns: own.Returns}
		if own.Holds {
			last.Last = 1
		}
		t.family.holdCounts(poolAt(own.Pool), last)
	}
	if t.family.live == 1 {
		t.family.releaseCounts()
	}
}

// holdCounts keeps counts until the family cannot take them back. f is nil for a goroutine that is not tracked.
func (f *family) holdCounts(p *taskPool, more meter.Counts) {
	if f == nil {
		p.addUnsent(more)
		return
	}

	i := 0
	for i < len(f.counted) && f.counted[i].pool != p {
		i++
	}
	if i == len(f.counted) {
		f.counted = append(f.counted, heldCount{pool: p})
	}
	f.counted[i].counts.Add(more)
	f.releaseCountsIfSeen()
}

func (f *family) releaseCountsIfSeen() {
	if f.seen.Load() {
		f.releaseCounts()
	}
}

// releaseCounts lets the family's counts leave with the next commit.
func (f *family) releaseCounts() {
	for _, held := range f.counted {
		held.pool.addUnsent(held.counts)
	}
	f.counted = f.counted[:0]
}

func (p *taskPool) addUnsent(more meter.Counts) {
	if p.counts == (meter.Counts{}) {
		progress.unsent = append(progress.unsent, p)
	}
	p.counts.Add(more)
}

// encodeCounts is a part of each commit.
func (b *progressBook) encodeCounts(w *protocol.Writer) {
	for _, p := range b.unsent {
		w.Byte(ofPlacement)
		w.Byte(placementCounts)
		w.Uint(uint64(p.site.pc))
		w.Uint(uint64(p.site.code))
		w.Uint(uint64(p.site.argument))
		w.Uint(p.counts.Started)
		w.Uint(p.counts.Ended)
		w.Uint(p.counts.Returns)
		w.Uint(p.counts.Last)
		p.counts = meter.Counts{}
	}
	b.unsent = b.unsent[:0]
}

// applyCounts reads one pool's part of what encodeCounts writes.
func applyCounts(r *protocol.Reader) {
	s := siteAt(uintptr(r.Uint()), uintptr(r.Uint()))
	s.noteArgument(uintptr(r.Uint()))
	more := meter.Counts{Started: r.Uint(), Ended: r.Uint(), Returns: r.Uint(), Last: r.Uint()}

	s.pool.counts.Add(more)
	if more.Started > 0 {
		s.pool.hasRepeated = true // home cannot see what that starter does next
	}
}
