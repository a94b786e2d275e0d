package copies

// This file reports start-up code that changes the state after the copy has joined. Each copy that starts or takes over
// would do that again, to the state of all. runtime/distgear_startup.go says which code is start-up code, and
// first_accept.go makes the case rare. Package internal/program/witness reads the remedy from the report.

import (
	"internal/abi"
	"internal/bytealg"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// findingOfLateStart is the code by which the setting accept lists the report.
const findingOfLateStart = "late-start"

// A lateStart has the changes that a goroutine of the start-up has made since it last waited.
type lateStart struct {
	first   uintptr   // the program's code that has made the first
	callers []uintptr // of the latest

	// isOfOpenStep is set if callers are those of a write itself. The end of its step may come much later.
	isOfOpenStep bool
}

// noteUnlockedChange is for a change without a shared lock, by the code at pc, or with 0 by the caller's.
func noteUnlockedChange(pc uintptr) {
	place := runtime.DGChangeOfStartUp()
	if place == nil {
		return
	}

	callers := []uintptr{pc}
	if pc == 0 {
		callers = readCallers()
	}
	recordLateChange(place, callers).isOfOpenStep = true
}

// StepChanged implements member.Guard.
func (*answerGate) StepChanged() {
	warnOfBackgroundChange()
	warnOfChangeAtHangUp()
	noteStepOfStartUp()
}

func noteStepOfStartUp() {
	place := runtime.DGChangeOfStartUp()
	if place == nil {
		return
	}

	if l := (*lateStart)(*place); l != nil && l.isOfOpenStep {
		l.isOfOpenStep = false
	} else if callers := readCallers(); !onlySynchronises(callers) {
		recordLateChange(place, callers)
	}
}

func recordLateChange(place *unsafe.Pointer, callers []uintptr) *lateStart {
	l := (*lateStart)(*place)
	if l == nil {
		l = &lateStart{first: image.FirstInProgram(callers)}
		if l.first == 0 {
			l.first = image.Caller()
		}
		*place = unsafe.Pointer(l)
	}
	l.callers = callers
	return l
}

func readCallers() []uintptr {
	pcs := make([]uintptr, 128)
	return pcs[:runtime.Callers(2, pcs)]
}

// onlySynchronises reports whether a change is the bookkeeping of a condition or a wait group.
func onlySynchronises(callers []uintptr) bool {
	for _, pc := range callers {
		if hasAnyPrefix(image.FrameAt(pc).Function, "sync.(*Cond).", "sync.(*WaitGroup).Add") {
			return true
		}
		if image.FirstInProgram([]uintptr{pc}) != 0 {
			break
		}
	}
	return false
}

// FinishingStep implements member.Guard. It ends a copy that has taken a nil root for one that requests make, if its start-up
// makes the root after all, and would replace the whole stored value.
func (*answerGate) FinishingStep() {
	if !runtime.DGStartsUp() || runtime.DGAwaitsJoin.Load() {
		return
	}

	for _, r := range thisCopy.roots {
		if !r.wasNil {
			continue
		}
		if callers := r.replacersOfStoredValue(); callers != nil {
			fail("start-up changes the state after this copy has joined: it makes the root " + r.source + ", which would replace the stored one. " +
				"The change has not reached any other copy or client; " + adviseJoin(describeFunctions(callers), nil))
		}
	}
}

// replacersOfStoredValue returns nil unless the calling goroutine's open step overwrites a root that was not nil.
func (r *root) replacersOfStoredValue() (callers []uintptr) {
	word := r.address
	if r.typ.Kind() == abi.Interface {
		word = unsafe.Add(word, wordSize)
	}

	runtime.DGEachMark(func(card uintptr, marked *runtime.DGMask, origin uintptr) {
		offset := uintptr(word) - card
		if offset >= runtime.DGCardSize || marked[offset/64]>>(offset%64)&1 == 0 {
			return
		}
		if stored := *(*uintptr)(runtime.DGTwin(word)); stored == 0 || stored == *(*uintptr)(word) {
			return
		}
		if callers = readCallers(); origin > runtime.DGVague {
			callers = []uintptr{origin}
		}
	})
	return callers
}

// ReportLateStart precedes the next wait or the end of the goroutine that has made the changes.
func (copyHalf) ReportLateStart(record unsafe.Pointer) {
	member.Lock()
	defer member.Unlock()

	(*lateStart)(record).report(describeFunctions(readCallers()))
}

// reportLateStartNow precedes the refusal of a change. After the first client, the goroutine is more likely to own the state.
func reportLateStartNow() {
	if place := runtime.DGChangeOfStartUp(); place != nil && *place != nil && !runtime.DGHasHadClients() {
		(*lateStart)(*place).report(nil)
	}
}

// report takes the functions that the goroutine is still running.
func (l *lateStart) report(running []string) {
	changers := describeFunctions(l.callers)
	if isAccepted(findingOfLateStart, append(running, changers...)) {
		return
	}

	text := "start-up changes the state in " + image.Describe(l.first) + " after this copy has joined, " +
		"so each copy that starts or takes over does it again, to the state of all; " + adviseJoin(changers, running) + "."
	if thisCopy.dialsItself.Load() {
		text += " Start-up must then not wait for a response from this server."
	}
	if len(changers) > 0 {
		text += " If the change is intended, list " + findingOfLateStart + ":" + changers[0] + " in accept: instead"
	}
	warnOnce(text)
}

// adviseJoin returns the remedy for a change that some functions have made, of which some are still running. Both lists begin
// with the innermost.
func adviseJoin(changers, running []string) string {
	for i := len(changers) - 1; i >= 0; i-- {
		name := changers[i]
		_, local, _ := stringslite.Cut(lite.AfterLastSlash(name), ".")

		// If the copy has joined after this function already, start-up calls it more than once.
		if !lite.Contains(running, name) && name != "main.main" && local != "init" && thisCopy.joinPoint != "after "+name {
			return "set `join: after " + name + "` in distgear.yaml"
		}
	}
	return "move that code into a function which start-up calls once, and name it with join: after in distgear.yaml"
}

// describeFunctions returns the program's functions among some callers, as the settings name them. A function literal counts
// as running within its declaration, which may never return, so the list leaves literals out.
func describeFunctions(callers []uintptr) (names []string) {
	frames := runtime.CallersFrames(callers)
	for more := len(callers) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if name, isDeclared := nameInSettings(frame.Function); isDeclared && image.IsFrameOfProgram(frame) {
			names = append(names, name)
		}
	}
	return names
}

// nameInSettings turns the runtime's name of a function, such as "x.org/y%2ev2.(*T[...]).M", into "x.org/y.v2.T.M".
func nameInSettings(function string) (name string, isDeclared bool) {
	local := lite.AfterLastSlash(function)
	dot := bytealg.IndexByteString(local, '.')
	if dot < 0 {
		return "", false
	}
	pkg := function[:len(function)-len(local)+dot]
	pkg, local = replaceAll(pkg, "%2e", "."), local[dot+1:]
	for _, decoration := range [...]string{"[...]", "(*", ")"} {
		local = replaceAll(local, decoration, "")
	}

	// The compiler names literals and wrappers "f.func1", "f.func1.2", "f.gowrap1", "f-range1" or "T.M-fm".
	_, inner, _ := stringslite.Cut(local, ".")
	isGenerated := bytealg.IndexByteString(local, '-') >= 0 || bytealg.IndexByteString(inner, '.') >= 0
	for _, prefix := range [...]string{"", "func", "gowrap", "deferwrap"} {
		number, found := stringslite.CutPrefix(inner, prefix)
		isGenerated = isGenerated || found && number != "" && '0' <= number[0] && number[0] <= '9'
	}
	return pkg + "." + local, !isGenerated
}

func replaceAll(text, old, with string) string {
	before, after, found := stringslite.Cut(text, old)
	if !found {
		return text
	}
	return before + with + replaceAll(after, old, with)
}

// acceptsAny reports whether the setting accept lists a code, with or without a name.
func acceptsAny(code string) bool {
	for _, entry := range lite.SplitList(runtime.DGSetting(protocol.EnvAccept)) {
		if entry == code || stringslite.HasPrefix(entry, code+":") {
			return true
		}
	}
	return false
}

// isAccepted reports whether the setting accept lists a code alone, or with one of some functions.
func isAccepted(code string, functions []string) bool {
	for _, entry := range lite.SplitList(runtime.DGSetting(protocol.EnvAccept)) {
		if entry == code {
			return true
		}
		name, hasCode := stringslite.CutPrefix(entry, code+":")
		for _, function := range functions {
			if hasCode && stringslite.HasSuffix("/"+function, "/"+name) {
				return true
			}
		}
	}
	return false
}
