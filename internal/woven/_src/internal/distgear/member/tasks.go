package member

// This file starts goroutines, here or in another process. Only one that has not begun can travel:
// it is a closure, which is shared like any object.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A task is a goroutine that this package knows of, from its go statement on. It either starts here,
// once, or departs. Only misplaced lets one depart that has started. All fields but DGTask are used
// with the lock held, except that the goroutine itself takes run and labels when it begins.
type task struct {
	runtime.DGTask // first: the runtime passes a pointer to it

	run    func()  // nil once it has begun
	site   *site   // never nil
	family *family // nil at home
	first  bool    // of its family
	guest  bool    // it came from another process
	done   bool    // it has run here to its end

	labels unsafe.Pointer // for profiles: those of the goroutine that has made the go statement

	booked int64 // the part of its work that is in its site's tally

	// receiving is the goroutine's next operation, if home has begun that together with its last.
	receiving *servedOperation

	// Of a task in departures.
	to     uint32
	pinned string // not empty: it must run in that process, and this is what it does
}

// departures holds the tasks that leave with the next commit.
var departures []*task

func currentTask() *task { return (*task)(unsafe.Pointer(runtime.DGCurrentTask())) }

func closureOf(f func()) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&f)) }

// Go is a go statement at pc, in a function that returns to caller. It reports whether it has taken
// the goroutine; otherwise the runtime starts an ordinary one.
func (upperHalf) Go(f func(), pc, caller uintptr) bool {
	lock()
	defer unlock()

	if staysHomebound() {
		return false
	}
	s := siteOfCaller(pc, caller, *(*uintptr)(closureOf(f)))
	if s.housekeeping {
		return false
	}
	if s.passesFunction {
		s.noteArgument(capturedCode(closureOf(f)))
	}

	// A member needs a task even for a goroutine that stays: the hub must know what would die with it.
	// Nothing could come of measuring such a goroutine at home, but an explanation.
	if isHome() && (s.AtHome && !settings.explain || s.SkipsWatching()) {
		s.here.goroutines++
		return false
	}

	t := &task{run: f, site: s, labels: runtime.DGLabels()}
	if parent := currentTask(); parent != nil && parent.family != nil {
		t.joinFamily(parent.family)
	} else if !isHome() {
		t.joinFamily(newSeenFamily(s.name))
	}
	t.place()
	return true
}

func (t *task) joinFamily(f *family) {
	t.family, t.Seen = f, &f.seen
	f.live++
}

// canStartAgain reports whether no other process could tell that the task has begun here.
func (t *task) canStartAgain() bool { return t.first && t.family.live == 1 && !t.Seen.Load() }

// start runs the task in this process. Only the placer calls it.
func (t *task) start(probe bool) {
	t.watch(probe)
	runtime.DGGo(func() {
		runtime.DGBegin(&t.DGTask)
		runtime.DGSetLabels(t.labels)
		run := t.run
		t.run, t.labels = nil, nil // the site may keep the task, and must not keep the program's objects
		run()
	}, t.site.pc)
}

// Finished is the last thing that the goroutine of a task does.
func (upperHalf) Finished(finished *runtime.DGTask) {
	t := (*task)(unsafe.Pointer(finished))
	lock()
	t.done = true
	if t.family != nil {
		t.family.leave()
	}
	t.unwatch()
	placer.Finished(placementHost{}, &t.site.Site, t.Worked(), leaving || placer.Resting && !isHome() || t.site.ReturnsGuests)
	unlock()
}

// departTo lets the task leave with the next commit, and asks for that commit.
func (t *task) departTo(process uint32) {
	t.to = process
	departures = append(departures, t)
	noteDeparture(t)

	// If the family started again, it would send this goroutine a second time.
	if t.family != nil {
		t.Seen.Store(true)
		t.family.leave()
	}
	commitNow()
}

// encodeDepartures is the first step of a commit. It shares the closures of the departing tasks, and
// so all that those lead to.
func encodeDepartures() {
	for _, t := range departures {
		shareVariables()

		w := beginNote() // to learn what the goroutine names
		w.Uint(uint64(t.site.pc))
		w.Uint(uint64(t.site.code))
		w.Uint(uint64(t.site.argument))
		w.Bool(t.site.AtHome)
		w.Text(t.site.reason)
		w.Bool(t.site.readsMappings)
		w.Bool(anyApart) // the receiver may have joined after that was announced
		w.Uint(uint64(allProcessors))
		w.Uint(uint64(allCPUs))
		encodePointer(w, closureOf(t.run))
		encodePointer(w, t.labels)

		g := protocol.Goroutine{ID: nextGoroutineID(), To: t.to, Name: t.site.name, Body: append([]byte(nil), *w...)}
		openNote.isOpen = false
		draft.channels.Byte(protocol.RecordCarry)
		draft.channels.Uint(g.ID)
		draft.channels.Bytes(openNote.names)

		if t.pinned != "" {
			g.Pinned, g.Name = true, t.pinned
		}
		draft.message.Starts = append(draft.message.Starts, g)
	}
	departures = nil
}

// admit takes a goroutine that the hub has sent, and places it. It reads what encodeDepartures writes.
func admit(g *protocol.Goroutine) {
	r := protocol.Reader{Rest: g.Body}
	t := &task{site: siteAt(uintptr(r.Uint()), uintptr(r.Uint())), guest: true}
	t.site.noteArgument(uintptr(r.Uint()))
	t.site.AtHome = r.Bool() || t.site.AtHome
	if reason := r.Text(); t.site.reason == "" {
		t.site.reason = reason
	}
	t.site.readsMappings = r.Bool() || t.site.readsMappings
	anyApart = r.Bool() || anyApart
	t.site.Searched = true
	allProcessors, allCPUs = int(r.Uint()), int(r.Uint())
	*(*unsafe.Pointer)(unsafe.Pointer(&t.run)) = decodePointer(&r)
	t.labels = decodePointer(&r)

	if isHome() {
		finish(g.ID) // the program does not outlive home, so the hub need not keep the goroutine
	} else {
		t.joinFamily(newFamily(g.ID, g.Name))
		t.first = true
		t.family.run = t.run
		t.Seen.Store(g.Pinned) // a pinned one cannot start again elsewhere
	}

	saidIdle = false
	noteGuest(t, protocol.Maker(g.ID))
	advanceHorizon()
	t.place()
}

// Call runs f in another process and waits for it. If that process is lost, the program ends, and
// the message names the call by what. The caller does not hold the lock.
func Call(process uint32, what string, f func()) {
	done := &struct {
		runtime.DGCounter
		f func()
	}{1, f}
	t := &task{run: func() {
		done.f()
		done.Add(-1)
	}}

	lock()
	finishStep()
	runtime.DGNoteEffect()
	noteCall()
	t.site = siteAt(0, 0)
	t.pinned = "the " + what + " in " + describeCode(callerInProgram())
	t.departTo(process)
	unlock()
	done.Wait()
}

// StartAtHome runs f at home, and does not wait for it.
func StartAtHome(f func()) {
	lock()
	finishStep()
	runtime.DGNoteEffect()
	t := &task{run: f, site: siteAt(0, 0), pinned: "a call to home"}
	t.departTo(protocol.Home)
	unlock()
}

// HomeIfElsewhere returns the number of home, or 0 at home.
func HomeIfElsewhere() uint32 {
	if runtime.DGInMember() {
		return protocol.Home
	}
	return 0
}

// AtHome runs f at home and waits for it.
func AtHome(f func()) {
	if runtime.DGInMember() {
		Call(protocol.Home, "call", f)
	} else {
		f()
	}
}
