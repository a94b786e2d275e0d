package member

// This file finds what has held a go statement back, for its table. It names a cause only if the measurements show
// one, and says so if they do not.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/distgear/typeinfo"
	"runtime"
)

// TestAdvice_OfExplain follows each of these, and fails if one is missing there.
const (
	adviceOnFiles       = "read with ReadAt, write less often, or leave the file to one goroutine"
	adviceOnCalls       = "do more work for each request or statement"
	adviceOnLocks       = "use it less often, or give each goroutine its own and combine the results at the end"
	adviceOnLines       = "let the logger write straight to a standard stream or a file, without a buffer or a writer in between"
	adviceOnData        = "let each goroutine reach only its part of the data, and hold that in few objects"
	adviceOnObjects     = "pass slices of values instead of pointers"
	adviceOnBytes       = "do more with the data in one goroutine, and let that reach only its part"
	adviceOnAnchors     = "leave that to a goroutine of another go statement, and pass only data to this one"
	adviceOnLength      = "give each a millisecond of work or more"
	adviceOnBatches     = "pass work in batches of some milliseconds"
	adviceOnNumber      = "start one for each of runtime.GOMAXPROCS(0)"
	adviceOnCheckpoints = "synchronise when the goroutine has little data of its own, or set survive: off"
	adviceOnSingles     = "divide its work among several or, if other goroutines compute meanwhile, use -spread " // and the place
)

const unknownCause = "DistGear does not know why"

// A go statement with less than one part in minorShare of the program's work is not worth spreading.
const minorShare = 20

// limit returns the obstacle and the advice for a site's table. Goroutines that hardly compute get no advice about
// their placement, because following it would not make the program faster. The site's work must be up to date.
func (s *site) limit() (obstacle, advice string) {
	obstacle, advice = s.obstacle()
	elapsed := runtime.DGNow() - explainedSince
	isLeftToPlacement := obstacle != "" && homebound.reason == "" && s.reason == "" && s.whyNoMove == ""
	migrationMatters := s.away.goroutines > 0 && s.MigrationMatters(s.costOfMigration(), elapsed)
	if isLeftToPlacement && !migrationMatters && s.HardlyWorks(s.work(), elapsed) {
		return "it has next to no CPU work, so more processors would gain nothing", ""
	}
	return obstacle, advice
}

// costOfMigration returns the time that the site has spent on commits, waits for tokens, checkpoints and calls to home.
func (s *site) costOfMigration() int64 {
	here, away := &s.here, &s.away
	return here.moving + away.moving + here.waited + away.waited + away.saving + away.calls*placement.CallCost
}

// obstacle returns what has held a site back, and what the user can change. Both are empty if nothing has.
func (s *site) obstacle() (obstacle, advice string) {
	switch {
	case homebound.reason != "":
		return "no goroutine may migrate: " + homebound.reason, ""
	case s.reason == byConfiguration:
		return "the setting home names it", ""
	case s.waitsForCommands():
		return s.reason, "if it also computes much in Go, use -spread " + s.place
	case s.lacksCAnywhere():
		return s.reason, "if its C keeps no state, list " + s.packageOfC + " in the setting c_anywhere; otherwise " + adviceOnAnchors
	case s.reason != "":
		return s.reason, adviceOnAnchors
	case s.isExplainedByJobs():
		return "", ""
	case s.away.goroutines > 0:
		return s.obstacleAway()
	case s.isMinor():
		return "", ""
	}
	return s.obstacleOfPlacement()
}

// isExplainedByJobs reports whether the site's goroutines have travelled with their jobs, whose table has the limit.
func (s *site) isExplainedByJobs() bool {
	jobs := s.jobSite
	return jobs != nil && jobs != s && jobs.away.goroutines > 0 && s.costOfMigration() <= jobs.costOfMigration()
}

// isMinor reports whether the site has done little of the program's work, as one that prints progress has.
func (s *site) isMinor() bool {
	var all int64
	for _, each := range sites {
		all += each.here.work + each.away.work
	}
	return s.work() < all/minorShare
}

// obstacleOfPlacement returns why home sends no goroutines of the site, or no more.
func (s *site) obstacleOfPlacement() (obstacle, advice string) {
	if s.whyNoMove != "" {
		return "its running goroutines could not leave home, since " + s.whyNoMove, s.adviceOnMoves()
	}

	switch s.Hindrance() {
	case placement.TooFew:
		return s.describeTooFew()
	case placement.ByVerdict:
		return s.describeVerdict()
	case placement.ByDebt:
		return "those of its goroutines that have migrated have cost more than they have done", adviceOnData
	case placement.ByData:
		data := s.heaviest
		if s.Lacking() == s.HeavyJob() {
			data = "the data that one of its goroutines builds for those that it starts"
		}
		return "sharing " + data + " would take " + duration(s.Lacking()) + " or more, which is too much for its work", adviceOnData
	case placement.NoIdleness:
		return "no member was idle while its goroutines waited", ""
	}

	if s.jobSite != nil {
		return "its goroutines stay with their jobs, those of " + s.jobSite.name, ""
	}
	return "its goroutines have stayed at home; " + unknownCause, ""
}

// describeTooFew advises more goroutines only for a pool. A single one usually has a duty that cannot be divided.
func (s *site) describeTooFew() (obstacle, advice string) {
	const single = "it has started only one goroutine"
	switch _, counts := s.Verdict(); {
	case s.here.goroutines > 1:
		return "no more of its goroutines ran concurrently than home has processors", adviceOnNumber
	case counts.Calls > 0:
		return single + ", which uses files or sockets", ""
	case s.SynchronisesOften():
		return single + ", which synchronises too often to gain from another process", ""
	}
	return single, adviceOnSingles + s.place
}

// adviceOnMoves says how goroutines that cannot move could travel before they begin.
func (s *site) adviceOnMoves() string {
	switch {
	case s.wasAnchored:
		return adviceOnAnchors // it would not leave before it begins either
	case beginning.awaited < 0:
		return "start the members first"
	case s.Spread:
		return ""
	}
	return "use -spread " + s.place + ", which sends them before they begin"
}

func (s *site) describeVerdict() (obstacle, advice string) {
	verdict, counts := s.Verdict()
	every := func(n int64) string { return ", once in " + duration(counts.Work/max(n, 1)) + " of work" }

	// The words within a file are not the program's. They count for more than small writes do, if those are slow.
	if verdict == placement.Locking && counts.Calls > 0 && s.locksMostlyFiles() {
		verdict = placement.Calling
	}

	switch verdict {
	case placement.Short:
		return "its goroutines are short", adviceOnLength
	case placement.Meeting:
		return "it uses " + s.describeSample(runtime.DGMeeting) + every(counts.Meetings), adviceOnBatches
	case placement.Calling:
		if s.usesClient {
			return "it has too little work for its requests, statements and uses of files, each of which would be a call to home", adviceOnCalls
		}
		return "it uses " + s.describeSample(runtime.DGCalling) + every(counts.Calls), adviceOnFiles
	}
	return "it uses " + s.describeSample(runtime.DGLocking) + every(counts.Locks), adviceOnLocks
}

// obstacleAway is obstacle for a site whose goroutines have travelled.
func (s *site) obstacleAway() (obstacle, advice string) {
	here, away := &s.here, &s.away
	moving, calling := here.moving+away.moving, away.calls*placement.CallCost

	// A wait for a token includes the commits that go before it, so only the rest is the token's fault.
	waited := here.waited + away.waited - moving

	// Calls or hand-overs are the cause of the commits, if there is about one for each.
	if 4*away.calls > away.messages {
		calling, moving = calling+moving, 0
	} else if 4*(here.handOvers+away.handOvers) > here.messages+away.messages {
		waited, moving = waited+moving, 0
	}

	switch most := max(moving, waited, calling, away.saving); {
	case most < (away.work+away.helped)/4 || most < 5*millisecond:
		return s.obstacleToMore()
	case most == waited && away.hindrance.word != "":
		return away.hindrance.describe()
	case most == waited:
		return here.hindrance.describe()
	case most == calling && s.usesClient:
		return "it calls home for its requests, statements and files, " + counted(away.calls, "time"), adviceOnCalls
	case most == calling:
		return "it uses files or sockets of another process, " + counted(away.calls, "time"), adviceOnFiles
	case most == away.saving:
		return "its checkpoints take long", adviceOnCheckpoints
	}
	return s.describeMoving()
}

func (h hindrance) describe() (obstacle, advice string) {
	if h.guardsWriter {
		return "the processes wait for " + h.word + ", which guards a writer", adviceOnLines
	}
	return "the processes wait for " + h.word, adviceOnLocks
}

// obstacleToMore is for a site whose goroutines travel at little cost. Home may still have kept most of the work.
func (s *site) obstacleToMore() (obstacle, advice string) {
	goroutines := s.here.goroutines + s.away.goroutines
	isSmallPool := goroutines > 1 && goroutines < int64(beginning.processors) && !s.isMinor()
	if unused := occupants.neverOccupied(); isSmallPool && len(unused) > 0 {
		return describeProcess(unused[0]) + " has had no work, since there are fewer of these goroutines than processors", adviceOnNumber
	}

	own := int64(runtime.DGProcessors())
	fairShare := s.work() * own / max(int64(beginning.processors), own)
	if atHome := s.here.work + s.here.helped; s.Spread || s.isMinor() || atHome < fairShare+(s.work()-fairShare)/2 || atHome < 100*millisecond {
		return "", ""
	}

	if s.away.recalled > 0 {
		return "its goroutines were called home, because the members cost home more time than they saved", ""
	}
	if s.whyNoMove == "" && (s.Hindrance() == placement.Unknown || s.Hindrance() == placement.TooFew) {
		return "home has done far more than its share; " + unknownCause, ""
	}
	return s.obstacleOfPlacement()
}

// describeMoving says what the time of the site's commits has gone into, going by the estimate that is largest. If all
// estimates together explain little of that time, the cause is something else.
func (s *site) describeMoving() (obstacle, advice string) {
	here, away := &s.here, &s.away
	objects, bytes, messages := here.objects+away.objects, max(here.bytes+away.bytes, here.received+away.received), here.messages+away.messages
	ofObjects, ofBytes, ofMessages := placement.CostOfSharing(objects, 0), placement.CostOfSharing(0, bytes), messages*placement.CallCost

	// Each goroutine that travels brings a few objects, whatever it does.
	areShort := away.goroutines > 1 && away.work+away.helped < away.goroutines*millisecond && objects < 8*away.goroutines

	switch most := max(ofObjects, ofBytes, ofMessages); {
	case areShort && most != ofBytes:
		return "its goroutines are short", adviceOnLength
	case ofObjects+ofBytes+ofMessages < (here.moving+away.moving)/8:
		return "moving takes longer than its bytes, objects and messages explain; " + unknownCause, ""
	case most == ofObjects:
		return "it passes many small objects between the processes", adviceOnObjects
	case most == ofBytes:
		return "it moves much data for its work, a byte for " + duration((away.work+away.helped)/max(bytes, 1)), adviceOnBytes
	}
	return "it needs a message for " + duration((away.work+away.helped)/max(messages, 1)) + " of work", adviceOnBatches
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
	} else if t := typeAround(address); t != nil {
		text += " in a " + typeText(t)
	}
	return text + usedAt(pc)
}

// locksMostlyFiles reports whether at least half of the sampled locks and atomic words lie within files.
func (s *site) locksMostlyFiles() bool {
	all, inFiles := 0, 0
	s.EachProbe(func(g placement.Goroutine) {
		for _, sample := range g.(*task).Probe.Syncs[runtime.DGLocking].Samples() {
			all++
			if isWithinFile(sample.Address) {
				inFiles++
			}
		}
	})
	return inFiles > 0 && 2*inFiles >= all
}

func isWithinFile(address uintptr) bool {
	t := typeAround(address)
	return t != nil && typeinfo.QualifiedName(t) == "os.file"
}

// typeAround returns the type of the object that has an address, or nil if that is unknown.
func typeAround(address uintptr) *abi.Type {
	_, index, t := runtime.DGDescribeAddress(address)
	if index != 0 && table.at(index).layout != nil {
		return table.at(index).layout.typ
	}
	return t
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
