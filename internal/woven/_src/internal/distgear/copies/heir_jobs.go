package copies

// This file runs duties on goroutines of their own: those that a copy has inherited, and its own timers and goroutines.
//
// An heir first stores that a duty is on trial, so that the next one knows what it has died of: see heir_parking.go. That
// costs a round trip, so it starts many jobs at once, and only suspects one by one.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

const (
	// Requests queue for their locks behind the jobs of a batch. So batches grow only while each takes less than quickBatch.
	fewestJobsAtOnce, mostJobsAtOnce = 32, 1024
	quickBatch                       = 100 * millisecond

	// Jobs whose times are closer than sameMoment run side by side, as they might have in their own copy.
	sameMoment = 10 * millisecond

	// An heir waits for jobs until they have ended or blocked, but no longer than jobPatience. For suspects that have
	// blocked it waits until they have ended, but for all of them together no longer than suspectPatience.
	jobPatience     = 200 * millisecond
	suspectPatience = 1000 * millisecond
)

// A job is what one goroutine carries out: a chain of hang-ups, or a single duty of another kind.
type job struct {
	duties   []*duty // the first is under way
	isOfHeir bool    // heirState.start has started it
	isAlone  bool    // it has a suspect

	here func() // what the go statement runs in its own copy, or nil

	hasSlept   bool // its sleeper has come to its first wait, even if the time of that is over
	hasBlocked bool
	hasSet     [mostWaits]bool // which of its sleeper's stored waits this goroutine has begun

	running   *int // counts it until it has blocked or ended
	isPending bool // heirState.unfinished counts it
}

// start runs the jobs that were read from tables. It releases the lock.
func (h *heirState) start(jobs []*job) {
	sortJobs(jobs)
	h.running, h.patience = new(int), jobPatience

	var culprits, suspects []*job
	jobs = lite.Filter(jobs, func(j *job) bool {
		lite.SortBy(j.duties, func(a, b *duty) bool { return a.Depth > b.Depth })
		var strikes uint8
		for _, d := range j.duties {
			strikes = max(strikes, d.Strikes)
		}

		if j.isAlone = strikes > 0; strikes >= strikesOfCrash {
			culprits = append(culprits, j)
		} else if j.isAlone {
			suspects = append(suspects, j)
		}
		return !j.isAlone
	})

	// Culprits come first, or each of a thousand faulty duties would kill an heir before any is parked. Mere suspects are
	// many, and must not delay the others.
	h.startOneByOne(culprits)
	atOnce := 2 * fewestJobsAtOnce
	for h.backlog = len(jobs); len(jobs) > 0; h.backlog = len(jobs) {
		n := min(len(jobs), atOnce)
		if h.startTogether(jobs[:n]) {
			atOnce = min(2*atOnce, mostJobsAtOnce)
		} else {
			atOnce = max(atOnce/2, fewestJobsAtOnce)
		}
		clear(jobs[:n])
		jobs = jobs[n:]
	}
	h.startOneByOne(suspects)
}

// sortJobs releases the lock, since a million jobs take a second.
func sortJobs(jobs []*job) {
	type rankedJob struct {
		rank int64
		job  *job
	}
	ranked := make([]rankedJob, len(jobs))
	for i, j := range jobs {
		ranked[i] = rankedJob{j.rank(), j}
	}

	member.Unlock()
	defer member.Lock()
	lite.SortBy(ranked, func(a, b rankedJob) bool { return a.rank < b.rank })
	for i := range ranked {
		jobs[i] = ranked[i].job
	}
}

// rank puts timers into the order of their times, and a goroutine that serves behind the deferred calls that it had pending.
func (j *job) rank() int64 {
	switch d := j.duties[0]; d.kind() {
	case runtime.DGLooper:
		return 1
	case runtime.DGTimed, runtime.DGSleeper:
		return d.Due / millisecond // see firesBefore
	}
	return 0
}

// startOneByOne releases the lock. Hundreds of suspects may each wait for a room whose goroutine is behind them in the list.
func (h *heirState) startOneByOne(jobs []*job) {
	patience := int64(suspectPatience)
	for _, j := range jobs {
		h.startTogether([]*job{j})

		began := runtime.DGNow()
		h.await(patience, func() bool { return !j.isPending })
		patience -= runtime.DGNow() - began
	}
}

// startTogether releases the lock, and reports whether all jobs have ended or blocked within quickBatch.
func (h *heirState) startTogether(jobs []*job) (wasQuick bool) {
	// The next heir would take a job for a suspect that was never started.
	if h.mustStop() {
		return false
	}
	for _, j := range jobs {
		d := j.duties[0]
		d.beginTrial()

		// The tokens come during the round trip for the trials. Each job would otherwise send a request of its own, and wait.
		if d.Timer != nil && !d.HasFired {
			member.AskForWord(unsafe.Pointer(&d.Timer.Setting))
		}
	}
	awaitTrials()

	var latest int64
	began, isQuiet := runtime.DGNow(), true
	for _, j := range jobs {
		d := j.duties[0]
		isDue := d.kind() != runtime.DGLooper && d.Due <= readClock()
		if isDue && d.Due > latest+sameMoment {
			isQuiet = h.awaitQuiet() && isQuiet
			latest = d.Due
		}
		if h.mustStop() {
			return false
		}

		j.isOfHeir, j.running = true, h.running
		*h.running++
		if j.isPending = isDue; isDue {
			h.unfinished++
		}
		go j.run()
	}
	return h.awaitQuiet() && isQuiet && runtime.DGNow()-began < quickBatch
}

// awaitQuiet releases the lock until the jobs that were started have ended or blocked, or until none does for a while.
// Those are waited for only once, and halve the patience with the next.
func (h *heirState) awaitQuiet() (isQuiet bool) {
	for *h.running > 0 {
		running, stopped := *h.running, h.stopped
		h.await(h.patience, func() bool { return *h.running == 0 })

		switch {
		case h.stopped == stopped:
			h.running, h.patience = new(int), max(h.patience/2, sameMoment)
			return false
		case *h.running == running:
			// These jobs stand behind earlier ones, in a queue that moves. More of them would only make it longer.
			h.patience = min(2*h.patience, jobPatience)
		}
	}
	return true
}

// run is the function of a job's goroutine, which does not hold the lock.
func (j *job) run() {
	if j.isOfHeir {
		growStack(0)
	}
	runtime.DGDebtsOfCaller().Job = unsafe.Pointer(j)
	member.Lock()
	defer member.Unlock()
	defer j.finish()

	// Overlapping holds could otherwise keep a commit waiting for as long as timers fire.
	if !runtime.DGCurrentHolder().Holds() {
		member.YieldToCommit()
	}

	for ; ; j.duties = j.duties[1:] {
		j.carryOut(j.duties[0])
		if len(j.duties) == 1 {
			return
		}
		j.beginTrialOfNext()
	}
}

// growStack gives a new goroutine the 8 KiB of stack that a change of the state needs. To grow is cheap only while the
// stack has few frames.
//
//go:noinline
func growStack(index int) byte {
	var frame [5 << 10]byte
	return frame[index]
}

// beginTrialOfNext may release the lock. An innocent job need not wait, since a crash names its duty anyway.
func (j *job) beginTrialOfNext() {
	j.duties[1].beginTrial()
	if j.isAlone {
		awaitTrials()
	}
}

// carryOut releases the lock while the closure runs.
func (j *job) carryOut(d *duty) {
	if j.running != nil {
		runtime.DGNoticeNextBlock()
	}
	runtime.DGDebtsOfCaller().IsInherited = d.isInherited

	f := d.Run
	if j.here != nil {
		f = j.here
	}
	switch d.kind() {
	case runtime.DGTimed:
		d.fire()
		return
	case runtime.DGDeferred:
		d.enterChain()
		d.begin()
	case runtime.DGResumed:
		d.enterChain() // its own code says when it begins
		runtime.DGNoteRestart()
	default:
		d.beginGoroutine()
	}
	d.call(f)
}

// call releases the lock while it calls the closure of a duty, and then ends the duty. One that panics stays, and ends
// the copy as in Go.
func (d *duty) call(f func()) {
	member.Unlock()
	hasReturned := false
	defer func() {
		member.Lock()
		if panics, _ := runtime.DGPanicking(); panics && !hasReturned {
			blame()
			return
		}
		d.end()

		// The rest of a chain follows a Goexit, as deferred calls do.
		if j := (*job)(runtime.DGDebtsOfCaller().Job); !hasReturned && len(j.duties) > 1 {
			rest := &job{duties: j.duties[1:]}
			go rest.run()
		}
	}()

	f()
	hasReturned = true
}

// Blocking implements member.Guard.
func (*answerGate) Blocking() {
	j := (*job)(runtime.DGDebtsOfCaller().Job)
	if j == nil || j.hasBlocked {
		return
	}

	d := j.duties[0]
	if d.kind() == runtime.DGSleeper && !j.hasSlept {
		j.hasSlept = true
		d.beginSleep()
	}

	// A sleep whose time has come is no wait.
	if d.kind() == runtime.DGSleeper && d.Due != 0 && d.Due <= readClock() {
		return
	}
	j.hasBlocked = true
	j.stopRunning()

	// These may wait for days, and a death meanwhile says nothing about them.
	if d.IsOnTrial && d.kind() != runtime.DGDeferred && d.kind() != runtime.DGTimed {
		d.passTrial()
		j.finish()
	}
}

func (j *job) stopRunning() {
	if j.running == nil {
		return
	}

	*j.running--
	if j.isOfHeir {
		heir.stopped++
	}
	switch isQuiet := *j.running == 0; {
	case isQuiet && j.isOfHeir:
		heir.wake()
	case isQuiet && timers.isFull:
		member.WakeAt(runtime.DGNow())
	}
	j.running = nil
}

// finish tells the heir that it need not wait for the job any longer.
func (j *job) finish() {
	j.stopRunning()
	if j.isPending {
		j.isPending = false
		if heir.unfinished--; j.isAlone {
			heir.wake()
		}
	}
}
