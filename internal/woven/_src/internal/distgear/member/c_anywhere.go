package member

// This file lets members call the C of the packages that the setting c_anywhere lists.
//
// The user declares that such C keeps no state between tasks. DistGear cannot prove that, but it acts on what it sees:
//
//   - A package whose Go code names a variable of C runs at home from the moment that variable changes at home. A
//     change in a member ends the program, since home would never see it.
//   - A call that looks like a setup gets a warning, since it has run in one process only.
//   - A pointer to C's memory is a stand-in in every other process, whatever its type, and no checkpoint has one.
//   - C that is about to use a file or a stream in a member sends its goroutine home, or ends the program.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// An anywhereState has the setting, and what home has seen of the listed packages.
type anywhereState struct {
	entries   []string // constant once the process runs code of the program
	withdrawn string   // the packages that have proved to keep state, each followed by a comma

	watched []watchedVariable

	// These are for home.
	called map[uintptr]bool // cgo's functions
	setups []setupCall      // of which the user has not been warned
}

// A watchedVariable is a variable of C that Go names.
type watchedVariable struct {
	pkg, name string
	memory    []byte
	initial   string
}

// A setupCall is the first call of a function of C at home. It is no setup if its site turns out to be one of workers.
type setupCall struct {
	pkg, deed string
	site      *site // nil for main and init
}

var anywhere anywhereState

// These are set by package syscall, which each package with cgo imports.
var (
	// CanTrapFilesOfC reports whether the C library is a shared one.
	CanTrapFilesOfC func() bool

	// TrapFilesOfC makes C call UseFileInC in place of each function for files and streams, and reports whether it has succeeded.
	TrapFilesOfC func() bool
)

func (a *anywhereState) configure(entries, withdrawn string) {
	a.entries, a.withdrawn = lite.SplitList(entries), withdrawn
	if !a.isSet() {
		return
	}

	if CanTrapFilesOfC == nil || !CanTrapFilesOfC() {
		if atHome {
			warn("c_anywhere has no effect: the C library is linked statically, so DistGear cannot see whether C uses files; link it dynamically")
		}
		a.entries = nil
		return
	}

	runtime.DGRunsAnywhere = runsAnywhere
	if !atHome {
		runtime.DGRefuseThreadOfC = refuseThreadOfC
		if !TrapFilesOfC() {
			fail("a member cannot watch whether C uses files, since its machine refuses mprotect; remove c_anywhere")
		}
	}
	a.watchVariables()
}

// UseFileInC takes the place of a function of the C library in a member, and does not return. The caller does not hold
// the lock.
func UseFileInC() {
	lock()
	misplaced(protocol.Home, "C's files or streams")
}

func refuseThreadOfC() {
	lock()
	fail("a thread that C has started in a member uses a file or a stream, or calls Go; remove its package from c_anywhere")
}

// watchVariables precedes all code of the program in this process, and the values of home's variables. cgo declares a
// variable of Go for each name of C that it uses.
func (a *anywhereState) watchVariables() {
	for _, v := range image.Variables() {
		_, name, isVariable := stringslite.Cut(v.Name, "._Cvar_")
		if !isVariable {
			continue
		}

		if pkg, target := placement.PackageOf(v.Name), *(*unsafe.Pointer)(v.Address); target != nil && a.entryOf(pkg) != "" {
			memory := lite.BytesAt(target, v.Type.Elem().Size())
			a.watched = append(a.watched, watchedVariable{pkg, name, memory, string(memory)})
		}
	}
}

func (a *anywhereState) isSet() bool { return len(a.entries) > 0 && runtime.DGUsesC }

// covers reports whether a function or variable lies in a package whose C may run in any process.
func (a *anywhereState) covers(symbol string) bool {
	if !a.isSet() {
		return false
	}
	a.compareVariables()
	return a.entryOf(placement.PackageOf(symbol)) != ""
}

func (a *anywhereState) entryOf(pkg string) string {
	for _, entry := range a.entries {
		if placement.ListsPackage(entry, pkg) && !a.hasWithdrawn(pkg) {
			return entry
		}
	}
	return ""
}

func (a *anywhereState) hasWithdrawn(pkg string) bool {
	return stringslite.Index(","+a.withdrawn, ","+pkg+",") >= 0
}

// prepare runs at home, before any code of the program.
func (a *anywhereState) prepare() {
	if len(a.entries) == 0 {
		return
	}

	a.called = map[uintptr]bool{}
	unmatched := append([]string(nil), a.entries...)
	for _, v := range image.Variables() {
		if stringslite.Index(v.Name, "._Cvar_") < 0 && stringslite.Index(v.Name, "._cgo_") < 0 {
			continue
		}
		pkg := placement.PackageOf(v.Name)
		unmatched = lite.Filter(unmatched, func(entry string) bool { return !placement.ListsPackage(entry, pkg) })
	}

	for _, entry := range unmatched {
		warn("c_anywhere lists " + entry + ", which is not a package of the program that calls C; give its import path, or main")
	}
}

// runsAnywhere is runtime.DGRunsAnywhere.
func runsAnywhere(function uintptr) bool {
	lock()
	defer unlock()
	if function == 0 {
		return anywhere.covers(image.FrameAt(image.Caller()).Function)
	}

	name := runtime.FuncForPC(function).Name()
	runs := anywhere.covers(name)
	runtime.DGRememberCall(function, runs)
	if runs && !anywhere.called[function] {
		anywhere.noteFirstCall(function, name)
	}
	return runs
}

func (a *anywhereState) noteFirstCall(function uintptr, symbol string) {
	_, name, _ := stringslite.Cut(symbol, "func_") // behind _C or _C2; cgo's own allocations have neither
	if isFinalizer, _ := runtime.DGRunsFinalizer(); isFinalizer || name == "" || name == "free" {
		return
	}

	var callers [48]uintptr
	n := runtime.Callers(0, callers[:])
	isOnce := false
	for _, pc := range callers[:n] {
		isOnce = isOnce || stringslite.HasPrefix(image.FrameAt(pc).Function, "sync.(*Once).")
	}

	call := setupCall{pkg: placement.PackageOf(symbol), deed: image.DescribeCaller() + " has called the C function " + name}
	if t := currentTask(); t != nil && !isOnce {
		call.site = t.site
	}
	switch {
	case atHome:
		a.called[function] = true
		if call.site == nil || !table.hasVariables {
			a.setups = append(a.setups, call)
		}
	case isOnce:
		call.warn()
	}
}

func (c *setupCall) warn() {
	warn(c.deed + " in one process only, and c_anywhere lets the others call " + c.pkg +
		" without that; if the call leaves state in C, results may be wrong: remove the package from c_anywhere")
}

// review is a part of each commit, and so precedes whatever lets a goroutine of another process go on.
func (a *anywhereState) review() {
	a.compareVariables()
	if len(a.setups) == 0 || len(departures) == 0 && !table.hasVariables {
		return
	}

	var warnedOf []string
	for _, call := range a.setups {
		isOfWorker := false
		for _, t := range departures {
			isOfWorker = isOfWorker || t.site == call.site || call.site != nil && call.site.jobSite == t.site
		}
		if !isOfWorker && a.entryOf(call.pkg) != "" && !lite.Contains(warnedOf, call.pkg) {
			warnedOf = append(warnedOf, call.pkg)
			call.warn()
		}
	}
	a.setups = nil
}

// compareVariables withdraws the packages whose variables have changed. Members learn of that with the change's commit.
func (a *anywhereState) compareVariables() {
	for _, v := range a.watched {
		if atHome && a.entryOf(v.pkg) == "" || string(v.memory) == v.initial {
			continue
		}
		if !atHome {
			fail("the C variable " + v.name + " has changed in a member, where the rest of the program cannot see that; remove " + v.pkg + " from c_anywhere")
		}

		warn("the C variable " + v.name + " has changed, so the C of " + v.pkg + " keeps state, and runs at home from now on; remove the package from c_anywhere")
		a.withdraw(v.pkg)
		beginNote(ofStateOfC).Text(v.pkg)
		endNoteToAll(&draft.output)
	}
}

func (a *anywhereState) withdraw(pkg string) {
	a.withdrawn += pkg + ","
	runtime.DGForgetCalls()
}

// refuseFrames returns why the caller can take no checkpoint, or "". No stack map marks a pointer to an incomplete type,
// so the compiler marks the functions that have one.
func (a *anywhereState) refuseFrames() (refusal string) {
	var callers [64]uintptr
	for skipped, n := 0, len(callers); a.isSet() && n == len(callers); skipped += n {
		n = runtime.Callers(skipped, callers[:])
		for _, pc := range callers[:n] {
			entry := runtime.FuncForPC(pc - 1).Entry()
			if references, _ := image.ReferencesOf(entry); len(references) > 0 && references[0].Kind == runtime.DGReferenceC {
				return "it may have a pointer to an incomplete type of C in " + runtime.FuncForPC(entry).Name()
			}
		}
	}
	return ""
}
