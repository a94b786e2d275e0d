package runtime

// This file measures goroutines for placement: the CPU time of their work, and how often and on what a few of
// them synchronise. A goroutine and its scheduler update the numbers without a lock, and the upper half
// reads them at any time. So they may not fit together; they only guide placement.

import "unsafe"

const (
	// Measuring slows a goroutine down that synchronises all the time. Unless its numbers are needed, the
	// timing ends after dgEnoughWaits, and the counting after dgEnoughWork nanoseconds.
	dgEnoughWaits = 1024
	dgEnoughWork  = 25e6

	// A goroutine that is in a system call so many nanoseconds after it got its thread is taken to wait there.
	dgLongCall = 1e6

	// A goroutine that has worked so many nanoseconds for each of those waits hardly notices the timing.
	dgAmpleWork = 10e3

	// DGSampleCount is the number of operations of each kind that a probe remembers.
	DGSampleCount = 8

	// dgSampleEvery bounds the mean distance between two samples.
	dgSampleEvery = 256

	// dgBytesPerCall is the number of bytes that take as long to move as a call of another process does.
	dgBytesPerCall = 64 << 10
)

// A dgMeasurement is a part of DGTask. The upper half sets the exported fields before the goroutine begins.
type dgMeasurement struct {
	Timed   bool
	Lasting bool     // the timing goes on until the goroutine ends
	Shown   bool     // so it does, unless that would slow the goroutine down
	Needed  *bool    // unless nil, timing and counting go on while this is set
	Probe   *DGProbe // nil unless synchronisations are counted

	worked  int64       // the CPU time before stretch, in nanoseconds
	stretch DGStopwatch // runs while the goroutine has a thread
	isIdle  bool        // it waits for another goroutine, a timer or the network
	waits   int32

	// ownChannels are the latest channels that it has made. Their addresses keep nothing alive.
	ownChannels  [4]uintptr
	madeChannels uint8
}

// DGSyncKind is a kind of operation that would need another process.
type DGSyncKind uint8

// The kinds.
const (
	DGLocking DGSyncKind = iota // a change of a lock or an atomic word
	DGMeeting                   // an operation on a channel or a condition, or a Gosched
	DGCalling                   // a use of a file
)

// A DGProbe counts the synchronisations of one goroutine.
type DGProbe struct {
	Syncs   [DGCalling + 1]DGSyncs
	Callers bool // the samples say where they were taken

	// The counting has gaps. These are amounts of the goroutine's work.
	endedAfter   int64 // when the counting ended, or 0 while it goes on
	resumedAfter int64 // when it last began
	skipped      int64 // in the gaps before that
}

// DGSyncs are the operations of one kind.
type DGSyncs struct {
	Count int64

	sampleAt int64 // the Count at which the next sample is taken
	sampled  int
	samples  *[DGSampleCount]DGSample
}

// A DGSample is one operation. Its address keeps nothing alive, and may be 0.
type DGSample struct {
	Address uintptr
	Callers *[8]uintptr
}

// Samples returns operations that were drawn from the latest ones.
func (s *DGSyncs) Samples() []DGSample {
	if samples := s.samples; samples != nil {
		return samples[:min(s.sampled, DGSampleCount)]
	}
	return nil
}

// Work returns the part of a goroutine's work in which its synchronisations were counted.
func (p *DGProbe) Work(worked int64) int64 {
	if p.endedAfter != 0 {
		worked = p.endedAfter
	}
	return worked - p.skipped
}

// Worked returns the goroutine's CPU time so far, in nanoseconds.
func (m *dgMeasurement) Worked() int64 { return m.worked + m.stretch.Elapsed() }

// IsWorking reports whether a goroutine that has not ended works, or only waits for a processor to go on.
func (t *DGTask) IsWorking() bool {
	if !t.Timed || t.g == nil || t.isIdle {
		return false
	}
	if mp := t.g.m; mp != nil && mp.incgo {
		return true // to the scheduler a call of C is a system call
	}
	return readgstatus(t.g)&^_Gscan != _Gsyscall || nanotime()-t.stretch.at < dgLongCall
}

// ResumeMeasuring lets a probe that has begun, and has not ended, be timed and counted for a while again.
func (t *DGTask) ResumeMeasuring() {
	t.Timed, t.waits = true, 0
	if p := t.Probe; p.endedAfter != 0 {
		p.resumedAfter = t.Worked()
		p.skipped += p.resumedAfter - p.endedAfter
		p.endedAfter = 0
		t.g.dg.probe = t
	}
}

// AwaitsCoroutine reports whether the goroutine has switched to an iterator of iter.Pull. That time counts as
// its work, also while the iterator is blocked.
func (t *DGTask) AwaitsCoroutine() bool {
	return t.g != nil && readgstatus(t.g)&^_Gscan == _Gwaiting && t.g.waitreason == waitReasonCoroutine
}

// Discount takes a short time out of the calling goroutine's work, which the upper half has used.
func (m *dgMeasurement) Discount(time int64) { m.stretch.cpu += time }

// dgBeforeFetch and dgDiscountFetch take the fetching of chunks out of the work of this thread's goroutine, which
// cannot be preempted in between. The goroutine would not have fetched in the process that has the array.
func dgBeforeFetch() (cpu int64) { return dgCPUOfThread(getg().m.procid) }

func dgDiscountFetch(before int64) {
	if gp := getg().m.curg; gp != nil && gp.dg.task != nil {
		gp.dg.task.Discount(dgCPUOfThread(getg().m.procid) - before)
	}
}

// ResetWork sets the calling goroutine's work back to what Worked has returned. Discount would not
// do for a long time, of which a preemption has added a part to worked.
func (m *dgMeasurement) ResetWork(worked int64) {
	if m.stretch.thread != 0 {
		mp := acquirem()
		m.worked, m.stretch = worked, DGStartStopwatch()
		releasem(mp)
	}
}

func (m *dgMeasurement) isNeeded() bool { return m.Needed != nil && *m.Needed }

// pause ends the present stretch of work, and returns its CPU time.
func (m *dgMeasurement) pause() (cpu int64) {
	if stretch := m.stretch; stretch.thread != 0 {
		m.stretch.thread = 0
		cpu = max(stretch.Elapsed(), 1)
		m.worked += cpu
	}
	return cpu
}

func (t *DGTask) beginMeasuring() {
	mp := acquirem()
	dgScheduled(getg())
	releasem(mp)

	if t.Probe != nil {
		getg().dg.probe = t
	}
}

func (t *DGTask) endMeasuring() {
	mp := acquirem()
	t.pause()
	t.Timed = false
	releasem(mp)
	getg().dg.probe = nil
}

// endCounting has no write barrier, which is not allowed everywhere. dg.task keeps the task alive.
func (t *DGTask) endCounting() {
	if gp := getg(); gp.dg.probe != nil && t.Probe != nil && !t.summoned {
		t.Probe.endedAfter = t.Worked()
		*(*uintptr)(unsafe.Pointer(&gp.dg.probe)) = 0
	}
}

func gopark(unlockf func(*g, unsafe.Pointer) bool, lock unsafe.Pointer, reason waitReason, traceReason traceBlockReason, traceskip int) {
	task := getg().dg.task
	if task == nil || !task.Timed || !dgWaitsForGoroutine(reason) && reason != waitReasonSleep && reason != waitReasonIOWait {
		goparkNative(unlockf, lock, reason, traceReason, traceskip+1)
		return
	}

	task.isIdle = true
	goparkNative(unlockf, lock, reason, traceReason, traceskip+1)
	task.isIdle = false
	if task.waits < dgEnoughWaits {
		task.waits++
	} else if !task.isNeeded() {
		task.endCounting()
		task.Timed = task.Lasting || task.Shown && task.worked > dgEnoughWaits*dgAmpleWork
	}
}

// dgDescheduled is called for every goroutine that loses its thread.
func dgDescheduled(gp *g) {
	task := gp.dg.task
	if task == nil || task.stretch.thread == 0 {
		return
	}

	// A goroutine that comes from a system call may have waited there.
	if cpu := task.pause(); readgstatus(gp) == _Grunnable && gp.syscallsp == 0 {
		dgNotePace(cpu, nanotime()-task.stretch.at)
	}
}

// dgScheduled is called for every goroutine that gets a thread.
func dgScheduled(gp *g) {
	if task := gp.dg.task; task != nil && task.Timed {
		task.stretch = DGStartStopwatch()
	}
}

// dgYield counts a Gosched as a synchronisation: a loop around it waits for another goroutine.
//
//go:nosplit
func dgYield() {
	if gp := getg(); !gp.dg.inside && gp.m.curg == gp && DGProcess == 1 {
		if task := gp.dg.probe; task != nil && task.Probe != nil {
			task.Probe.Syncs[DGMeeting].Count++
		}
	}
}

// dgCountLock counts a change of a lock or atomic word that would need the word's token.
//
//go:nosplit
func dgCountLock(word unsafe.Pointer) {
	if getg().dg.probe != nil {
		dgCount(DGLocking, uintptr(word), 1)
	}
}

// dgCountMeeting counts an operation on a channel or condition.
//
//go:nosplit
func dgCountMeeting(p unsafe.Pointer) {
	if getg().dg.probe != nil {
		dgCount(DGMeeting, uintptr(p), 1)
	}
}

// dgNoteMaker follows the making of a channel. A job often fills one for its helpers. Both travel with the job, so
// that is no reason to keep the job at home.
func dgNoteMaker(c *hchan) {
	if task := getg().dg.task; task != nil {
		task.ownChannels[task.madeChannels%uint8(len(task.ownChannels))] = uintptr(unsafe.Pointer(c))
		task.madeChannels++
	}
}

func (m *dgMeasurement) hasMade(channel uintptr) bool {
	for _, own := range &m.ownChannels {
		if own == channel {
			return !dgIsSharedAddress(channel)
		}
	}
	return false
}

// DGCountCalls counts the calls and bytes of a use of a file, for which another process would need this one.
func DGCountCalls(file unsafe.Pointer, calls, bytes int) {
	if n := calls + bytes/dgBytesPerCall; n > 0 && getg().dg.probe != nil {
		dgCount(DGCalling, uintptr(file), int64(n))
	}
}

func dgCount(kind DGSyncKind, address uintptr, n int64) {
	gp := getg()
	task := gp.dg.probe
	if task == nil || gp.dg.inside || gp.m.locks != 0 || kind == DGMeeting && task.hasMade(address) {
		return
	}

	if isCounted := task.Probe != nil && task.Probe.endedAfter == 0; task.summoned || !isCounted {
		if kind == DGCalling || !dgCanBlock() {
			return
		}
		if task.summoned = false; !isCounted {
			*(*uintptr)(unsafe.Pointer(&gp.dg.probe)) = 0 // as in endCounting
		}
		DGUpper.Summoned()
		return
	}

	// The first operation is not sampled, since most short goroutines have one.
	syncs := &task.Probe.Syncs[kind]
	if syncs.Count += n; syncs.Count >= syncs.sampleAt && (syncs.Count > 1 || task.Probe.Callers) && dgCanBlock() {
		task.sample(syncs, address)
	}
}

// sample remembers an operation in place of the oldest. The distances are random, or they could fall in
// step with a loop of the program.
func (t *DGTask) sample(syncs *DGSyncs, address uintptr) {
	syncs.sampleAt = syncs.Count + 1 + int64(cheaprandn(uint32(2*min(syncs.Count/DGSampleCount, dgSampleEvery)+1)))

	// An allocation of a pinned goroutine starts no garbage collection. This goroutine may be starting one
	// already, for which the runtime uses a channel, and a second start would wait for the first for ever.
	mp := acquirem()
	if syncs.samples == nil {
		syncs.samples = new([DGSampleCount]DGSample)
	}

	sample := &syncs.samples[syncs.sampled%DGSampleCount]
	sample.Address = address
	if t.Probe.Callers {
		if sample.Callers == nil {
			sample.Callers = new([8]uintptr)
		}
		clear(sample.Callers[callers(2, sample.Callers[:]):])
	}
	syncs.sampled++
	releasem(mp)

	if syncs.Count > dgSampleEvery && !t.isNeeded() && t.Worked() > t.Probe.resumedAfter+dgEnoughWork {
		t.endCounting()
	}
}

// DGDescribeAddress is DGFind for a number that was a pointer once, and may lead to garbage by now. start
// is 0 outside the heap.
func DGDescribeAddress(address uintptr) (start uintptr, index uint32, t *_type) {
	// The goroutine is pinned, so the span stays and no collector sees the pointer.
	mp := acquirem()
	if span := dgSpanOfHeap(address); span != nil {
		span.ensureSwept()
		object := DGFind(add(nil, address))
		start, index, t = uintptr(object.Start), object.Index, object.Type
	}
	releasem(mp)
	return start, index, t
}
