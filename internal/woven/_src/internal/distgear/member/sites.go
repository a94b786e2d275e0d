package member

// This file finds the go statement that a goroutine comes from, and what the settings say about it.
// None of it releases the lock.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/stringslite"
	"runtime"
)

type siteKey struct {
	pc   uintptr // of the go statement, or of the call of a method like WaitGroup.Go
	code uintptr // of the function that it starts
}

// A site is a go statement. Its key means the same in every process, since all run one binary. The
// site with the zero key has the goroutines that this package starts for the program.
type site struct {
	placement.Site
	siteKey
	statement placement.Statement // as the settings know it

	// For messages; see site_names.go.
	name, title, place string  // "title (place)", what it starts, and "file:line"
	passesFunction     bool    // it calls a method like WaitGroup.Go
	argument           uintptr // the code of the function that it has passed, or unknownArgument; 0: none so far

	forCaller    bool // it lies in a method like WaitGroup.Go, whose callers are told apart instead
	housekeeping bool // its goroutines serve the process, not the program; implies AtHome

	reason string // why it is AtHome, if that was not so from the start

	// What the searches for anchors have found; see anchors.go.
	heaviest        string // what was too costly to share
	packageOfC      string // the package whose use of C was found last, or ""
	whyNoMove       string // why a running goroutine has not gone to a vacant process, or ""
	wasAnchored     bool   // the last search before a move has found an anchor
	hasMoved        bool   // a running goroutine has left home, after a search that found no obstacle
	startsCommands  bool   // its code may start a child process; it implies usesDescriptors
	usesDescriptors bool   // its code may ask for the descriptor of a file
	readsMappings   bool   // one of its goroutines has led to a read-only mapping
	privateLocks    int64  // how many of runtime.DGSampleCount of its probes' locks no sibling can reach
	privateFiles    bool   // no sibling can reach the files of its probes

	awaitsRelativesFrom int64 // the time before which awaitRelatives does nothing

	workOfSiblings int64 // see placement.Site.WorkOfLightJob
	hasHeavyJobs   bool  // this member has sent one back

	isRecursive bool  // one of its goroutines has executed it
	jobSite     *site // unless nil, its latest goroutine is the helper of one of that site

	clientUse
	siteOfTrips

	repeats bool // its goroutines' effects outside the program may happen twice

	here, away tally // of its goroutines in this process, and at home of those in the others
	activity   siteActivity
	pool       *taskPool // nil unless its goroutines are counted; constant
}

const byConfiguration = "the configuration says so"

// sites never loses an entry.
var sites = map[siteKey]*site{}

// siteOfCaller returns the site of the go statement that the goroutine is executing. Only
// upperHalf.Go may call it, because it counts frames.
func siteOfCaller(pc, caller, code uintptr) *site {
	s := siteAt(pc, code)
	if s.forCaller {
		s = siteAt(caller, code)
	}
	if !s.forCaller {
		return s
	}

	// One such method has called another, which is rare enough to walk the stack.
	// Skip Callers, this function, Go, the runtime's go, and the method with the go statement.
	var callers [3]uintptr
	for _, caller := range callers[:runtime.Callers(5, callers[:])] {
		s = siteAt(caller, code)
		if !s.forCaller {
			break
		}
	}
	return s
}

func siteAt(pc, code uintptr) *site {
	key := siteKey{pc, code}
	s := sites[key]
	if s == nil {
		s = newSite(key)
		sites[key] = s
	}
	return s
}

// newSite names a go statement, and applies the settings to it.
func newSite(key siteKey) *site {
	s := &site{siteKey: key}
	if key.pc == 0 {
		s.AtHome = true // its goroutines are sent to a certain process, and must not travel on
		return s
	}

	frame, code := image.FrameAt(key.pc), runtime.DGUnwrap(key.code)
	s.place = image.PlaceOf(frame)
	s.setTitle(titleOf(code, frame))

	// The closure within a method like WaitGroup.Go has a name that says nothing to the user.
	started := runtime.FuncForPC(code).Name()
	if isWithinGoMethod(started) {
		started, s.passesFunction = frame.Function, true
	}
	s.forCaller = stringslite.HasSuffix(frame.Function, ").Go") || stringslite.HasSuffix(frame.Function, ").TryGo")

	s.statement = placement.Statement{Starter: frame.Function, Started: started, Position: frame.File + ":" + lite.Decimal(frame.Line)}
	s.pool = progress.poolOf(s)
	if !s.forCaller && !image.IsOfProgram(key.pc) {
		// The standard library keeps its state in each process.
		s.AtHome = true
		s.housekeeping = placement.IsWithin(frame.Function, "net") || placement.IsWithin(frame.Function, "net/http")

		// Handlers are the program's code, so the hub must know of their effects.
		if FollowsEffects && (frame.Function == "net/http.(*timeoutHandler).ServeHTTP" || frame.Function == "net/http.(*Server).Serve") {
			s.housekeeping = false
		}
	}

	// The settings for a method like WaitGroup.Go apply to the site of its caller.
	if !s.forCaller && !s.passesFunction {
		s.applySettings()
	}
	return s
}

// applySettings runs once the site has its name, and before its first goroutine is placed.
func (s *site) applySettings() {
	s.repeats = s.statement.IsListedIn(settings.repeat)
	switch {
	case s.AtHome:
		// The settings cannot change that.
	case s.statement.IsListedIn(settings.home):
		s.keepAtHome(byConfiguration)
	default:
		s.Spread = s.statement.IsListedIn(settings.spread)
	}
}

// keepAtHome keeps all further goroutines of the site in the process that starts them, and says why.
func (s *site) keepAtHome(reason string) {
	s.AtHome, s.reason = true, reason
	line := s.name + " stays at home: " + reason
	if reason != byConfiguration && (inMember || explained[s.departureLine()]) {
		line = "further goroutines of " + s.name + " stay where they are started: " + reason
	}

	if homebound.firstKept == "" {
		homebound.firstKept = line
	}
	explain(line)
}
