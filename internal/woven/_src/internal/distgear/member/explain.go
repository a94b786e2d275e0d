package member

// This file tells the user, at the program's end, what became of each go statement and why.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/pacer"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

// mostExplained is the number of go statements that get a table: those with the most work.
const mostExplained = 12

// renewalShare paces the renewals of the tables for a signal.
var renewalShare = pacer.Share{Parts: 100, LeastGap: 50 * millisecond}

// renewAt is when the tables for a signal are out of date.
var renewAt int64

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
		runtime.DGWriteMessage(siteTables())
	}
	unlock()
	runtime.DGStopIfDying()
}

// renewLastWords gives the runtime the tables that it prints if the program ends in any other way.
func renewLastWords() {
	if settings.explain && atHome {
		began := runtime.DGNow()
		tables := siteTables()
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
	encodeReports(&records, runtime.DGNow())
	if len(records) > 0 {
		commitRecordsOnly(records, protocol.Home)
	}
}

func siteTables() []byte {
	bookAllWork(runtime.DGNow())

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
	return []byte(text)
}

func (s *site) work() int64 { return s.here.work + s.away.work }

func (s *site) table() string {
	text := "distgear: go statement " + s.name + "\n"
	row := func(title, content string) {
		if content != "" {
			text += "distgear:   " + title + "         "[len(title):] + content + "\n"
		}
	}

	row("ran", lite.Decimal(int(s.here.goroutines))+" at home, "+lite.Decimal(int(s.away.goroutines))+" in members")
	row("where", s.describeShares())
	if s.away.goroutines == 0 {
		row("work", duration(s.here.work)+" at home")
	} else {
		row("work", duration(s.here.work)+" at home, "+duration(s.away.work)+" in members")
		row("moving", s.describeCost())
	}

	obstacle, advice := s.obstacle()
	row("limit", obstacle)
	row("change", advice)
	return text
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
	text := duration(here.moving+away.moving) + " for " + byteSize(here.bytes+away.bytes) + ", " +
		counted(here.objects+away.objects, "object") + " and " + counted(here.messages+away.messages, "message")

	if n := here.handOvers + away.handOvers; n > 0 {
		text += "; " + duration(here.waited+away.waited) + " for " + counted(n, "hand-over")
	}
	if away.calls > 0 {
		text += "; " + counted(away.calls, "call") + " to home"
	}
	if away.rested > 0 {
		text += "; rested for " + duration(away.rested)
	}
	return text
}

// obstacle returns what has held a site back, and what the user can change. Both are empty if nothing has.
func (s *site) obstacle() (obstacle, advice string) {
	switch {
	case homebound.reason != "":
		return "no goroutine may travel: " + homebound.reason, ""
	case s.reason == byConfiguration:
		return "the setting home names it", ""
	case s.reason != "":
		return s.reason, "leave that to a goroutine of another go statement, and pass only data to this one"
	case s.away.goroutines > 0:
		return s.obstacleAway()
	}

	verdict, counts := s.Verdict()
	every := func(n int64) string { return ", once in " + duration(counts.Work/max(n, 1)) + " of work" }
	switch {
	case !s.Held && s.wasAskedToMove && homebound.hiddenOpener != "":
		return "its running goroutines could not leave home, since the program uses " + homebound.hiddenOpener + " as a value", "start the members first"
	case !s.Held && s.wasAskedToMove:
		return "its goroutines were running when a member joined, and could not leave home", "start the members first"
	case !s.Held && s.Arrived() > 0:
		return "no more of its goroutines ran at once than home has processors",
			"start one for each of runtime.GOMAXPROCS(0), or use -spread " + s.place
	case verdict == placement.Short:
		return "its goroutines are short", "give each a millisecond of work or more"
	case verdict == placement.Meeting:
		return "it uses " + s.describeSample(runtime.DGMeeting) + every(counts.Meetings), "pass work in batches of a millisecond or more"
	case verdict == placement.Calling:
		return "it uses " + s.describeSample(runtime.DGCalling) + every(counts.Calls), adviceOnFiles
	case verdict == placement.Locking:
		return "it uses " + s.describeSample(runtime.DGLocking) + every(counts.Locks), adviceOnLocks
	case s.Lacking() != 0:
		return "sharing " + s.heaviest + " would take " + duration(s.Lacking()) + " or more, which is too much for its work", adviceOnData
	}
	return "no member was idle while its goroutines waited", ""
}

const (
	adviceOnFiles = "use ReadAt or a buffer, or leave the file to one goroutine"
	adviceOnLocks = "give each goroutine data of its own, and combine the results at the end"
	adviceOnData  = "let each goroutine reach only its part of the data, and hold that in few objects"
)

// obstacleAway is obstacle for a site whose goroutines have travelled.
func (s *site) obstacleAway() (obstacle, advice string) {
	here, away := &s.here, &s.away
	moving, waited, calling := here.moving+away.moving, here.waited+away.waited, away.calls*placement.CallCost

	// A wait for a token includes the commits that go before it, so only the rest is the token's fault.
	waited -= moving
	switch most := max(moving, waited, calling); {
	case most < away.work/4 || most < 5*millisecond:
		if s.Lacking() != 0 && away.work < here.work/4 {
			return "sharing " + s.heaviest + " takes too long for more of its goroutines to travel", adviceOnData
		}
		return "", ""
	case most == waited && away.hindrance != "":
		return "the processes wait for " + away.hindrance, adviceOnLocks
	case most == waited:
		return "the processes wait for " + here.hindrance, adviceOnLocks
	case most == calling:
		return "it uses files or sockets of another process", adviceOnFiles
	case placement.CostOfSharing(here.objects+away.objects, 0) > moving/4:
		return "it passes many small objects between the processes", "pass slices of values instead of pointers"
	case placement.CostOfSharing(0, here.bytes+away.bytes) > moving/4:
		return "it moves much data for its work", "do more with the data in one goroutine, and let that reach only its part"
	}
	return "its jobs are short, or each writes to many places", "make the jobs longer, and let each write one stretch of memory"
}

// describeSample names what the site's probes have used most often, of one kind.
func (s *site) describeSample(kind runtime.DGSyncKind) string {
	var commonest string
	counts := map[string]int{}
	s.EachProbe(func(g placement.Goroutine) {
		for _, sample := range g.(*task).Probe.Syncs[kind].Samples() {
			var pc uintptr
			if sample.Callers != nil {
				pc = image.FirstInProgram(sample.Callers[:])
			}

			text := [...]string{"", "a channel or condition" + usedAt(pc), "a file" + usedAt(pc)}[kind]
			if kind == runtime.DGLocking {
				text = describeWord(sample.Address, pc)
			}
			counts[text]++
			if counts[text] > counts[commonest] {
				commonest = text
			}
		}
	})

	if commonest == "" {
		return [...]string{"a lock or atomic word", "a channel, a condition or runtime.Gosched", "a file"}[kind]
	}
	return commonest
}

// describeWord names a lock or atomic word by its variable or the type of its object.
func describeWord(address, pc uintptr) string {
	text := "a lock or atomic word"
	if v := image.VariableAt(image.Pointer(uint64(address))); v != nil && v.HasName() {
		text += " in the variable " + v.Name
	} else if _, index, t := runtime.DGDescribeAddress(address); index != 0 && table.at(index).layout != nil {
		text += " in a " + typeText(table.at(index).layout.typ)
	} else if t != nil {
		text += " in a " + typeText(t)
	}
	return text + usedAt(pc)
}

func typeText(t *abi.Type) string {
	text, _ := runtime.DGTypeName(t)
	return text
}

func usedAt(pc uintptr) string {
	if pc == 0 {
		return ""
	}
	return " at " + image.PlaceOf(image.FrameAt(pc))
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
