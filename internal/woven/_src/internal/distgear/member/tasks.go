package member

// This file starts goroutines, here or in another process. Only one that has not begun can travel:
// it is a closure, which is shared like any object.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

type task struct {
	runtime.DGTask // first: the runtime passes a pointer to it

	run    func()
	site   *site
	family *family // nil at home
	first  bool    // of its family
	guest  bool    // it came from another process
	done   bool

	to     uint32
	pinned string // not empty: it must run in that process, and this is what it does
}

// departures holds the tasks that leave with the next commit.
var departures []*task

func currentTask() *task { return (*task)(unsafe.Pointer(runtime.DGCurrentTask())) }

func closureOf(f func()) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&f)) }

func (upperHalf) Go(f func(), pc, caller uintptr) bool {
	lock()
	defer unlock()

	if staysHomebound() {
		return false
	}
	s := siteOfCaller(pc, caller, *(*uintptr)(closureOf(f)))
	if s.housekeeping || isHome() && (s.atHome || s.skipsWatching()) {
		return false
	}

	t := &task{run: f, site: s}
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

func (t *task) canStartAgain() bool { return t.first && t.family.live == 1 && !t.Seen.Load() }

// start runs the task in this process.
func (t *task) start() {
	t.site.live++
	t.site.lastStarted = t
	measure := t.site.adoptProbe(t)
	runtime.DGGo(func() {
		runtime.DGBegin(&t.DGTask, measure)
		run := t.run
		t.run = nil // the site may keep the task, and must not keep the program's objects
		run()
	}, t.site.pc)
}

func (upperHalf) Finished(finished *runtime.DGTask) {
	t := (*task)(unsafe.Pointer(finished))
	lock()
	t.done = true
	t.site.live--
	if t.family != nil {
		t.family.leave()
	}
	if s := t.site; len(s.waiting) > 0 && s.live < runtime.DGProcessors() && !leaving {
		s.next().start()
	}
	unlock()
}

// sendTo sends the task to another process, or starts it here if something keeps it.
func (t *task) sendTo(process uint32, search *anchorSearch) {
	if s := t.site; !s.atHome {
		if anchor := search.find(t.run, !s.searched); anchor != "" {
			s.keepAtHome("it uses " + anchor)
		}
		s.searched = true
	}

	if t.site.atHome {
		t.start()
		return
	}
	if settings.explain {
		explain(t.site.name + " runs in other processes")
	}
	t.departTo(process)
}

func (t *task) departTo(process uint32) {
	t.to = process
	departures = append(departures, t)
	if t.family != nil {
		t.Seen.Store(true)
		t.family.leave()
	}
	commitNow()
}

func encodeDepartures() {
	for _, t := range departures {
		shareVariables()

		var w protocol.Writer
		w.Uint(uint64(t.site.pc))
		w.Uint(uint64(t.site.code))
		w.Bool(t.site.atHome)
		w.Uint(uint64(allProcessors))
		w.Uint(uint64(allCPUs))
		encodePointer(&w, closureOf(t.run))

		g := protocol.Goroutine{ID: nextGoroutineID(), To: t.to, Name: t.site.name, Body: w}
		if t.pinned != "" {
			g.Pinned, g.Name = true, t.pinned
		}
		draft.message.Starts = append(draft.message.Starts, g)
	}
	departures = nil
}

// admit takes a goroutine that the hub has sent.
func admit(g *protocol.Goroutine) {
	r := protocol.Reader{Rest: g.Body}
	t := &task{site: siteAt(uintptr(r.Uint()), uintptr(r.Uint())), guest: true}
	t.site.atHome = r.Bool() || t.site.atHome
	t.site.searched = true
	allProcessors, allCPUs = int(r.Uint()), int(r.Uint())
	*(*unsafe.Pointer)(unsafe.Pointer(&t.run)) = decodePointer(&r)

	if isHome() {
		finish(g.ID)
	} else {
		t.joinFamily(newFamily(g.ID, g.Name))
		t.first, t.family.run = true, t.run
		t.Seen.Store(g.Pinned)
	}
	saidIdle = false
	advanceHorizon()
	t.place()
}

// Call runs f in another process and waits for it. If that process is lost, the program ends, and
// the message names the call by what.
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
	runtime.DGMarkSeen()
	t.site, t.pinned = siteAt(0, 0), "the "+what+" in "+describeCode(callerInProgram())
	t.departTo(process)
	unlock()
	done.Wait()
}

// StartAtHome runs f at home, and does not wait for it.
func StartAtHome(f func()) {
	lock()
	runtime.DGMarkSeen()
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
