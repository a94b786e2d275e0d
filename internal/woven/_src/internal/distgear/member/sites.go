package member

// This file has what a process knows of each go statement. Goroutines of one statement tend to be
// alike, so those that run tell whether it pays to send the others away.

import (
	"internal/stringslite"
	"runtime"
)

const (
	// workPerSync is the least work between synchronisations that makes travelling worth while.
	workPerSync = 100 * microsecond

	// probation is how long a goroutine that keeps working is watched before it counts.
	probation = millisecond
)

type verdict uint8

const (
	undecided verdict = iota
	chatty            // or short
	heavy             // or nothing speaks against it
)

type siteKey struct {
	pc   uintptr // of the go statement, or of the call of a method like WaitGroup.Go
	code uintptr // of the function that it starts
}

type site struct {
	siteKey
	name, place string

	forCaller    bool // it lies in a method like WaitGroup.Go
	housekeeping bool // its goroutines serve the process, not the program
	atHome       bool // its goroutines stay in the process that starts them
	spread       bool
	searched     bool // for anchors, through code and shared objects too

	live         int
	waiting      []*task // not begun, the oldest first
	waitingSince int64
	startedAt    int64
	lastStarted  *task
	inWaiting    bool

	probes           [4]*task
	arrived, started int
	verdict          verdict
}

var sites = map[siteKey]*site{}

// siteOfCaller returns the site of the go statement that the goroutine is executing.
func siteOfCaller(pc, caller, code uintptr) *site {
	s := siteAt(pc, code)
	if s.forCaller {
		s = siteAt(caller, code)
	}
	if !s.forCaller {
		return s
	}

	// Skip Callers, this function, Go, the runtime's go, and the method with the go statement.
	var callers [3]uintptr
	for _, caller := range callers[:runtime.Callers(5, callers[:])] {
		if s = siteAt(caller, code); !s.forCaller {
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

func newSite(key siteKey) *site {
	s := &site{siteKey: key}
	if key.pc == 0 { // of Call
		s.atHome = true
		return s
	}

	frame := frameAt(key.pc)
	started := runtime.FuncForPC(runtime.DGUnwrap(key.code)).Name()
	if stringslite.Index(started, ").Go.") >= 0 || stringslite.Index(started, ").TryGo.") >= 0 {
		started = frame.Function
	}
	s.place = placeOf(frame)
	s.name = started + " (" + s.place + ")"
	s.forCaller = stringslite.HasSuffix(frame.Function, ").Go") || stringslite.HasSuffix(frame.Function, ").TryGo")

	listedIn := func(list []string) bool {
		for _, entry := range list {
			if entry == "all" || isWithin(started, entry) || isWithin(frame.Function, entry) ||
				stringslite.HasSuffix("/"+frame.File+":"+decimal(frame.Line), "/"+stringslite.TrimPrefix(entry, "./")) {
				return true
			}
		}
		return false
	}
	switch {
	case s.forCaller:
	case !isOfProgram(key.pc):
		s.atHome = true
		s.housekeeping = isWithin(frame.Function, "net") || isWithin(frame.Function, "net/http")
	case listedIn(settings.home):
		s.keepAtHome("the configuration says so")
	default:
		s.spread = listedIn(settings.spread)
	}
	return s
}

// isWithin reports whether a function is, or lies in, a function or package. The package may be
// named by its path or by the last part of that.
func isWithin(function, outer string) bool {
	for _, name := range [...]string{function, afterLastSlash(function)} {
		if rest, ok := stringslite.CutPrefix(name, outer); ok && (rest == "" || rest[0] == '.' || rest[0] == '[' || rest == "-fm") {
			return true
		}
	}
	return false
}

func (s *site) keepAtHome(reason string) {
	s.atHome = true
	line := s.name + " stays at home: " + reason
	if firstKept == "" {
		firstKept = line
	}
	explain(line)
}

// skipsWatching reports whether a goroutine is one of a flood of short ones, of which a sample will do.
func (s *site) skipsWatching() bool {
	s.arrived++
	return s.verdict == chatty && s.started > 64 && s.arrived%16 != 0
}

// adoptProbe reports whether a task that starts here is to be measured.
func (s *site) adoptProbe(t *task) bool {
	s.startedAt = runtime.DGNow()
	if s.started++; s.atHome || s.spread || s.started > len(s.probes) && s.started%7 != 0 {
		return false
	}

	s.judge(s.startedAt)
	probe := &s.probes[s.started%len(s.probes)]
	if *probe != nil && (*probe).judge(s.startedAt) == undecided {
		return false
	}
	*probe = t
	return true
}

// judge updates the verdict from the probes. A tie keeps goroutines at home, where they lose least.
func (s *site) judge(now int64) verdict {
	var votes [heavy + 1]int
	for _, probe := range s.probes {
		if probe != nil {
			votes[probe.judge(now)]++
		}
	}
	if votes[heavy] > votes[chatty] {
		s.verdict = heavy
	} else if votes[chatty] > 0 {
		s.verdict = chatty
	}
	return s.verdict
}

func (t *task) judge(now int64) verdict {
	worked, since, syncs := t.Worked, t.WorkingSince, t.Syncs/runtime.DGFullSync
	if since != 0 {
		worked += now - since
	}

	switch {
	case worked == 0 && !t.done, since != 0 && worked < probation && syncs < probation/workPerSync:
		return undecided
	case worked < syncs*workPerSync:
		return chatty
	}
	return heavy
}
