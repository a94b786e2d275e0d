package member

// This file tells the user, at the program's end, what became of each go statement. limits.go says why.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"runtime"
)

// mostExplained is the number of go statements that get a table: those with the most work.
const mostExplained = 12

// renewalShare paces the renewals of the tables for a signal.
var renewalShare = pacer.Share{Parts: 100, LeastGap: 50 * millisecond}

// renewAt is when the tables for a signal are out of date.
var renewAt int64

// explainedSince is when the time began that the tables cover.
var explainedSince int64

// explainDeparture says at once that a site's goroutines travel, since a server may never end.
func explainDeparture(s *site) {
	if settings.explain {
		explain(s.departureLine())
	}
}

func (s *site) departureLine() string { return s.name + " runs in other processes" }

// explainAtExit runs at home, when main returns or os.Exit is called there.
func explainAtExit() {
	runtime.DGStopIfDying()
	lock()
	if runtime.DGTakeLastWords() {
		runtime.DGWriteMessage(siteTables(true))
	}
	unlock()
	runtime.DGStopIfDying()
}

// renewLastWords gives the runtime the tables that it prints if the program ends in any other way.
func renewLastWords() {
	if settings.explain && atHome {
		began := runtime.DGNow()
		tables := siteTables(false)
		runtime.DGSetLastWords(&tables)
		renewAt = began + renewalShare.Gap(runtime.DGNow()-began)
	}
}

// PrepareLastWords renews the tables for a panic at home, and keeps the lock, so that nothing else leaves
// the process. If the lock's holder is stuck, the earlier tables must do.
func (upperHalf) PrepareLastWords() {
	runtime.DGSetInside(true)
	if runtime.DGLockWithin(&mutex.word, 1000*millisecond) {
		renewLastWords()
	}
}

// reportLastWork lets the tables and the Activity count the goroutine with which a member ends the program.
func reportLastWork() {
	activity.sendAll(runtime.DGNow())
	if !settings.explain {
		return
	}

	var records protocol.Writer
	encodeReports(&records)
	if len(records) > 0 {
		commitRecordsOnly(records, protocol.Home)
	}
}

func siteTables(isFinal bool) []byte {
	bookAllWork()

	// Home's costs are charged when a member reports, and none does after its last goroutine.
	if s := busiestSite(func(s *site) int64 { return s.away.work }); s != nil && (occupants.membersAreEmpty() || isFinal) {
		s.here.take(&books.uncharged)
	}

	var left []*site
	for _, s := range sites {
		if image.IsOfProgram(s.pc) && s.here.goroutines+s.away.goroutines > 0 {
			left = append(left, s)
		}
	}

	text := ""
	for shown := 0; len(left) > 0 && shown < mostExplained; shown++ {
		next := left[0]
		for _, s := range left {
			if s.work() > next.work() || s.work() == next.work() && s.name < next.name {
				next = s
			}
		}
		left = lite.Without(left, next)
		text += next.table()
	}
	if len(left) > 0 {
		text += "distgear: go statements with less work: " + lite.Decimal(len(left)) + "\n"
	}
	return []byte(text + otherTables())
}

// busiestSite returns the site with the largest positive measure, or nil.
func busiestSite(measure func(*site) int64) (busiest *site) {
	var most int64
	for _, s := range sites {
		if n := measure(s); n > most {
			busiest, most = s, n
		}
	}
	return busiest
}

// work returns the CPU time of the site's goroutines and their helpers, in all processes.
func (s *site) work() int64 { return s.here.work + s.away.work + s.here.helped + s.away.helped }

func (s *site) table() string {
	text := "distgear: go statement " + s.name + "\n"
	row := func(title, content string) {
		if content != "" {
			text += "distgear:   " + title + "         "[len(title):] + content + "\n"
		}
	}

	row("ran", lite.Decimal(int(s.here.goroutines))+" at home, "+lite.Decimal(int(s.away.goroutines))+" in members")
	row("where", s.describeShares())
	row("work", s.describeTimes(s.here.work, s.away.work))
	if s.here.helped+s.away.helped > 0 {
		row("helpers", s.describeTimes(s.here.helped, s.away.helped))
	}
	if s.away.goroutines > 0 {
		row("moving", s.describeCost())
	}

	obstacle, advice := s.limit()
	row("limit", obstacle)
	row("change", advice)
	return text
}

func (s *site) describeTimes(atHome, inMembers int64) string {
	if s.away.goroutines == 0 {
		return duration(atHome) + " at home"
	}
	return duration(atHome) + " at home, " + duration(inMembers) + " in members"
}

// describeShares says how many goroutines have run in which member, unless all are called as home is.
func (s *site) describeShares() string {
	shares := largestShares(s.activity.inMembers)
	processes := make([]uint32, len(shares))
	for i, share := range shares {
		processes[i] = share.Process
	}

	return peers.listMembers(processes, func(process uint32) string {
		return lite.Decimal(int(s.activity.inMembers[process].Goroutines)) + " in " + describeProcess(process)
	})
}

func (s *site) describeCost() string {
	here, away := &s.here, &s.away
	text := duration(here.moving+away.moving) + " for " + byteSize(here.bytes+away.bytes+here.received+away.received) + ", " +
		counted(here.objects+away.objects, "object") + " and " + counted(here.messages+away.messages, "message")

	if away.saving >= millisecond {
		text += "; " + duration(away.saving) + " for checkpoints"
	}
	if n := here.handOvers + away.handOvers; n > 0 {
		text += "; " + duration(here.waited+away.waited) + " for " + counted(n, "hand-over")
	}
	if away.calls > 0 {
		text += "; " + counted(away.calls, "call") + " to home"
	}
	if away.trips > 0 {
		text += "; " + counted(away.trips, "trip") + " to home"
	}
	if away.rested > 0 {
		text += "; rested for " + duration(away.rested)
	}

	// The row "ran" counts a goroutine again after each move.
	if n := here.moved + away.moved + away.recalled; n > 0 {
		text += "; " + counted(n, "move") + " while running"
	}
	return text
}

func duration(nanoseconds int64) string {
	return scaled(nanoseconds, " ns", " µs", " ms", " s")
}

func byteSize(bytes int64) string { return scaled(bytes, " B", " kB", " MB", " GB") }

// scaled returns a number in the largest of some units that fits. Each is a thousand of the one before.
func scaled(n int64, units ...string) string {
	tenths := 10 * max(n, 0)
	for len(units) > 1 && tenths >= 10000 {
		tenths, units = tenths/1000, units[1:]
	}
	if tenths >= 100 || tenths%10 == 0 {
		return lite.Decimal(int(tenths/10)) + units[0]
	}
	return lite.Decimal(int(tenths/10)) + "." + lite.Decimal(int(tenths%10)) + units[0]
}

func counted(n int64, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return lite.Decimal(int(n)) + " " + thing + "s"
}
