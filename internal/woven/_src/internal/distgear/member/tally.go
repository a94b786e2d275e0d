package member

// This file keeps the tally of each go statement: the work of its goroutines, and what it has cost to move
// them. Members report theirs with their commits. None of it releases the lock.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

const (
	// A member reports at most once in reportGap, and less often if it has many goroutines to look at.
	reportGap        = millisecond
	reportGapPerTask = 2 * microsecond

	// A guest that makes no commit reports after firstReport anyway, which is the best news of all.
	firstReport = 40 * millisecond
)

// The kinds of ofPlacement.
const (
	placementReport byte = iota
	placementRest
	placementApart
	placementShare
	placementTraffic
	placementVacancy
	placementCounts
	placementLoad
	placementTrips
	placementOccupancy
	placementReceived
)

// A tally has times in nanoseconds. All but waited and rested are CPU time.
type tally struct {
	goroutines, work        int64
	moved, recalled         int64 // running goroutines that have gone to a vacant process, and back home
	trips                   int64 // see trips.go
	helped                  int64 // the work of their helpers, which is in the tallies of other sites too
	moving, bytes, objects  int64 // the time of commits, and what they carried
	received                int64 // the bytes that the hub has passed on
	saving                  int64 // the time of checkpoints
	handOvers, waited       int64 // of tokens for locks and atomic words
	calls, rested, messages int64

	hindrance hindrance
}

// A hindrance is the lock or atomic word that was waited for most.
type hindrance struct {
	word         string // with the place of its use
	guardsWriter bool   // see token.guardsOtherWrites
}

func (t *tally) numbers() []*int64 {
	return []*int64{&t.goroutines, &t.work, &t.moved, &t.recalled, &t.trips, &t.helped, &t.saving, &t.moving, &t.bytes, &t.received, &t.objects, &t.handOvers, &t.waited, &t.calls, &t.rested, &t.messages}
}

// take adds another tally, and empties that.
func (t *tally) take(other *tally) {
	if other.hindrance.word != "" && (t.hindrance.word == "" || other.waited*8 > t.waited) {
		t.hindrance = other.hindrance
	}
	theirs := other.numbers()
	for i, n := range t.numbers() {
		*n += *theirs[i]
	}
	*other = tally{}
}

// A bookkeeping has the work and the costs of this process that are in no site's tally yet.
type bookkeeping struct {
	// timed holds the tasks whose work is reported or explained before they end. All of them are running.
	timed map[*task]bool

	// uncharged is what this process has spent and no site has been charged with. A commit belongs to the
	// process, so it goes to the site that has worked most at the next report.
	uncharged      tally
	objectsCharged uint64 // at most table.made

	departingSite *site // of the goroutines that leave in this turn of service
	lastPlaced    *site // of the last goroutine that has left because the placer saw a gain
}

// A reportPlan says what a member has to report of its tallies, when, and to which processes. It stays empty at home.
type reportPlan struct {
	wanted  bool     // home weighs or explains this member's work; never cleared
	sites   []*site  // those with a tally that was not reported, each once; none unless wanted
	senders []uint32 // the members that have sent goroutines here, and get the reports beside home

	notAt int64 // no report is made before this time
	dueAt int64 // unless 0, one is made at this time even without a commit
}

var (
	books   = bookkeeping{timed: map[*task]bool{}}
	reports reportPlan
)

// anyApart is set once some member does not share home's files.
var anyApart bool

// watch prepares the measuring of a task that starts here.
func (t *task) watch(probe bool) {
	s := t.site
	if s.pc == 0 {
		runtime.DGWatchNetwork() // it is a call, for which another process waits
		return
	}
	switch {
	case t.isOnTrip():
	case settings.explain:
		s.ownTally().goroutines++ // the task may begin and end amid a commit, whose report has none of its work
	default:
		s.here.goroutines++
	}
	if probe {
		t.Probe, t.Needed = &runtime.DGProbe{Callers: settings.explain}, &s.Waits
	}

	t.Lasting = settings.explain || reports.wanted
	t.Timed = t.Lasting || !s.Spread && !s.AtHome
	if t.Lasting {
		books.timed[t] = true
	}
	t.beginCounting()
}

// unwatch follows the end of a task.
func (t *task) unwatch() {
	t.endCounting()
	delete(resting.recalled, t)
	if t.Lasting {
		delete(books.timed, t)
		t.bookWork()
	}
}

// ownWork returns the CPU time of the goroutine and its child processes.
func (t *task) ownWork() int64 { return t.Worked() + t.children.work() }

func (t *task) bookWork() {
	more := t.ownWork() - t.booked
	if more <= 0 {
		return
	}

	t.booked += more
	t.site.ownTally().work += more
	if t.job != nil {
		t.job.site.ownTally().helped += more
	}
}

// bookAllWork brings the tallies up to date with the tasks that have not ended, and with the chunks that they have fetched.
func bookAllWork() {
	noteChunks()
	for t := range books.timed {
		t.bookWork()
	}
}

// ownTally returns the tally of this process, for a change that a member is going to report.
func (s *site) ownTally() *tally {
	if reports.wanted && !lite.Contains(reports.sites, s) {
		reports.sites = append(reports.sites, s)
	}
	return &s.here
}

func noteDeparture(t *task) {
	occupants.noteDeparture(t.to)
	if t.site.pc != 0 {
		books.departingSite = t.site
	}
	if t.site.pc != 0 && !t.site.Spread && !t.guest {
		books.lastPlaced = t.site
	}
}

// noteGuest follows the arrival of a goroutine in a member.
func noteGuest(t *task, sender uint32) {
	if t.site.pc == 0 || t.site.Spread && !settings.explain {
		return
	}
	if sender != protocol.Home && sender != self && !lite.Contains(reports.senders, sender) {
		reports.senders = append(reports.senders, sender)
	}
	reports.wanted = true
	if reports.dueAt == 0 {
		reports.dueAt = runtime.DGNow() + firstReport
		wakeAt(reports.dueAt)
	}
}

// noteCall counts a call of the running goroutine to another process.
func noteCall() {
	if t := currentTask(); t != nil {
		t.site.ownTally().calls++
	}
}

// noteSent counts a message of this process.
func noteSent(bytes int) {
	books.uncharged.messages++
	books.uncharged.bytes += int64(bytes)
}

// noteChunks counts the chunks of lazy arrays, which arrive on a socket of their own.
func noteChunks() { books.uncharged.received += runtime.DGTakeChunkBytes() }

// reportReceived is a part of a member's service. A member without work makes no report, and still gets commits.
func reportReceived() {
	const mostUnreported = 256 << 10
	if !settings.explain || books.uncharged.received < mostUnreported {
		return
	}

	beginNote(ofPlacement, placementReceived).Uint(uint64(books.uncharged.received))
	commitNoteToHome()
	books.uncharged.received = 0
}

// serviceOnTheWay is service on a goroutine of the program, for which that is no work.
func serviceOnTheWay() {
	defer endMoving(beginMoving())
	service(false)
}

// beginMoving and endMoving enclose what a goroutine of the program does to move data.
func beginMoving() (watch runtime.DGStopwatch, worked int64) {
	if t := currentTask(); t != nil {
		worked = t.Worked()
	}
	return runtime.DGStartStopwatch(), worked
}

func endMoving(watch runtime.DGStopwatch, worked int64) {
	chargeTime(watch.Elapsed())
	if t := currentTask(); t != nil {
		t.ResetWork(worked)
	}
}

// endSaving is endMoving for a checkpoint. That is no work either, or a goroutine would look the more worth sending
// the dearer its checkpoints are.
func endSaving(_ runtime.DGStopwatch, worked int64) {
	t := currentTask()
	t.site.ownTally().saving += max(t.Worked()-worked, 0) // without the moving within it
	t.ResetWork(worked)
}

// chargeTime books CPU time in which this process has sent or handled messages.
func chargeTime(time int64) {
	books.uncharged.moving += time
	books.uncharged.objects += int64(table.made - books.objectsCharged)
	books.objectsCharged = table.made

	if books.lastPlaced != nil {
		placer.NoteCost(&books.lastPlaced.Site, time, books.departingSite != nil)
	}

	// The placer has allowed for the cost of a departure already.
	if books.departingSite != nil {
		books.departingSite.ownTally().take(&books.uncharged)
		books.departingSite = nil
	} else if atHome {
		resting.governor.NoteMoving(time)
	}
}

// reportWork adds a member's report to the commit that follows. Without a commit, it sends the report
// by itself if that is due.
func reportWork(now int64, commitFollows bool) {
	isDue := reports.dueAt != 0 && now >= reports.dueAt
	if reports.dueAt != 0 && !isDue {
		wakeAt(reports.dueAt)
	}

	// For an explanation, the last commit before the program's end must have the last report.
	mayReport := reports.wanted && (now >= reports.notAt || settings.explain && len(books.timed) < 64)
	if !isDue && !(commitFollows && mayReport) {
		return
	}
	reports.notAt = now + reportGap + int64(len(books.timed))*reportGapPerTask
	reports.dueAt = 0
	if settings.explain && len(books.timed) > 0 {
		reports.dueAt = now + 4*firstReport
		wakeAt(reports.dueAt)
	}

	if commitFollows {
		encodeReports(&draft.channels)
		return
	}

	// A whole commit would send memory that is yet to be written again.
	var records protocol.Writer
	encodeReports(&records)
	if len(records) > 0 {
		commitRecordsOnly(records, protocol.Home)
	}
}

func encodeReports(section *protocol.Writer) {
	bookAllWork()
	var busiest *site
	for _, s := range reports.sites {
		if busiest == nil || s.here.work+s.here.helped > busiest.here.work+busiest.here.helped {
			busiest = s
		}
	}
	if busiest != nil {
		busiest.here.take(&books.uncharged)
	}

	w := beginNote()
	for _, s := range reports.sites {
		w.Byte(ofPlacement)
		w.Byte(placementReport)
		w.Uint(uint64(s.pc))
		w.Uint(uint64(s.code))
		w.Uint(uint64(s.argument))
		w.Uint(uint64(s.here.work / microsecond))
		w.Uint(uint64(s.here.helped / microsecond))
		w.Uint(uint64(s.TakeForeseen() / microsecond))
		w.Uint(uint64(runtime.DGWorkIn(fullPace)))
		if settings.explain {
			w.Uint(uint64(self))
			for _, n := range s.here.numbers() {
				w.Uint(uint64(*n))
			}
			w.Text(s.here.hindrance.word)
			w.Bool(s.here.hindrance.guardsWriter)
		}
		s.here = tally{}
	}
	reports.sites = reports.sites[:0]

	endNoteTo(section, protocol.Home)
	for _, member := range reports.senders {
		endNoteTo(section, member)
	}
}

// applyReport reads one site's part of what encodeReports writes.
func applyReport(r *protocol.Reader) {
	key, argument := siteKey{uintptr(r.Uint()), uintptr(r.Uint())}, uintptr(r.Uint())
	work, helped, foreseen := int64(r.Uint())*microsecond, int64(r.Uint())*microsecond, int64(r.Uint())*microsecond
	resting.paceOfMembers = int64(r.Uint())
	var reported tally
	var from uint32
	if settings.explain {
		from = uint32(r.Uint())
		for _, n := range reported.numbers() {
			*n = int64(r.Uint())
		}
		reported.hindrance = hindrance{r.Text(), r.Bool()}
	}

	// A member that does not know the site has sent none of its goroutines.
	if sites[key] == nil && inMember {
		return
	}
	s := siteAt(key.pc, key.code)
	s.noteArgument(argument)
	placer.NoteWorkAway(&s.Site, work+helped)
	placer.ForeseeCost(&s.Site, foreseen)
	if atHome {
		if settings.explain && !settings.activity { // which would count them a second time
			s.addShare(protocol.Share{Process: from, Goroutines: uint64(reported.goroutines)})
		}
		s.away.take(&reported)
		s.here.take(&books.uncharged)
		weighWork(s, work)
	}
}

// announceIfApart follows the greeting. Home places no goroutine here before it has that commit.
func announceIfApart() {
	if Apart {
		anyApart = true
		beginNote(ofPlacement, placementApart)
		endNoteToAll(&draft.channels)
		commitNow()
	}
}

func applyPlacement(r *protocol.Reader) {
	switch r.Byte() {
	case placementReport:
		applyReport(r)
	case placementRest:
		applyRest(r)
	case placementApart:
		anyApart = true
	case placementShare:
		applyShare(r)
	case placementTraffic:
		traffic.apply(r)
	case placementVacancy:
		applyVacancy(r)
	case placementCounts:
		applyCounts(r)
	case placementOccupancy:
		occupants.apply(r)
	case placementReceived:
		books.uncharged.received += int64(r.Uint())
	case placementTrips:
		applyTrips(r)
	case placementLoad:
		loads.apply(r)
	}
}
