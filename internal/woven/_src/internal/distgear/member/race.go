package member

// This file is the mode that finds unsynchronised changes in different processes.
//
// The horizon of a process is the commits that it had when one of its goroutines last synchronised.
// A write can be ordered after one of another process only if that lies within its horizon. Home
// learns of all writes and checks each against the last one of the same byte. So every report is
// a race; but a race is missed in a run in which some other synchronisation fell between the writes.

import (
	"internal/distgear/image"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// counts has a number of commits with writes for each process. It is never changed, only replaced.
type counts []uint64

type access struct {
	extent
	process uint32
	commit  uint64
	pc      uintptr
	horizon counts
}

type extent struct {
	object       *object
	offset, size uintptr
}

// A raceLog is the state of the race mode. horizon is an earlier value of commits, and each access in race.latestByStore is
// in unsent too.
type raceLog struct {
	commits, horizon counts

	unsent        map[extent]*access // the first write to each extent since the last commit
	latestByStore map[uintptr]*access
}

var race = raceLog{unsent: map[extent]*access{}, latestByStore: map[uintptr]*access{}}

func (c counts) of(process uint32) uint64 {
	if int(process) < len(c) {
		return c[process]
	}
	return 0
}

func (c counts) encode(w *protocol.Writer) {
	w.Uint(uint64(len(c)))
	for _, n := range c {
		w.Uint(n)
	}
}

func decodeCounts(r *protocol.Reader) (c counts) {
	for range r.Uint() {
		c = append(c, r.Uint())
	}
	return c
}

func (l *raceLog) setCommitCount(process uint32, count uint64) {
	next := make(counts, max(len(l.commits), int(process)+1))
	copy(next, l.commits)
	next[process] = max(next[process], count)
	l.commits = next
}

func advanceHorizon() {
	if settings.race {
		race.noteLoggedWrites()
		race.horizon = race.commits
	}
}

func (upperHalf) CheckWrites() {
	lock()
	race.noteLoggedWrites()
	unlock()
}

// noteLoggedWrites takes the writes that the barrier has logged. It must run before the horizon or
// the number of this process's commits changes, since a write is noted with both.
func (l *raceLog) noteLoggedWrites() {
	runtime.DGTakeWrites(func(w runtime.DGLoggedWrite) {
		for done := uintptr(0); done < w.Size; {
			p := unsafe.Add(nil, w.Start+done)
			o := objectAt(p)
			if o == nil || uintptr(o.offsetOf(p)) >= o.size {
				return
			}
			e := extent{o, uintptr(o.offsetOf(p)), min(w.Size-done, o.size-uintptr(o.offsetOf(p)))}
			done += e.size
			l.noteWriteAt(e, w.Store, func() uintptr { return placeOfWrite(&w) })
		}
	})
}

// placeOfWrite returns the innermost caller that is code of the program, or else the outermost.
func placeOfWrite(w *runtime.DGLoggedWrite) (pc uintptr) {
	for _, caller := range w.Callers {
		if caller == 0 {
			break
		}
		pc = uintptr(caller)
		if image.FirstInProgram([]uintptr{pc}) != 0 {
			break
		}
	}
	return pc
}

// noteWrite records a write of the calling goroutine. store is the address of its instruction, or 0.
func noteWrite(e extent, store uintptr) { race.noteWriteAt(e, store, image.Caller) }

// noteWriteAt records a write, and calls place if it needs the write's place in the program.
func (l *raceLog) noteWriteAt(e extent, store uintptr, place func() uintptr) {
	// A loop that fills an array makes one record.
	a := l.latestByStore[store]
	if a != nil && a.object == e.object && unsafe.SliceData(a.horizon) == unsafe.SliceData(l.horizon) && e.offset-a.offset <= a.size {
		a.size = max(a.size, e.offset+e.size-a.offset)
	} else if l.unsent[e] != nil {
		return
	} else {
		a = &access{extent: e, process: self, commit: l.commits.of(self) + 1, pc: place(), horizon: l.horizon}
		l.unsent[e] = a
		if store != 0 {
			l.latestByStore[store] = a
		}
	}

	if atHome {
		a.check(e)
	}
}

// encode tells all processes the number of the commit, and home its writes.
func (l *raceLog) encode() {
	l.noteLoggedWrites()
	if len(l.unsent) == 0 {
		return
	}
	l.setCommitCount(self, l.commits.of(self)+1)
	beginNote(ofCount).Uint(l.commits.of(self))
	endNote(&draft.memory, protocol.Note{})
	wake(protocol.Home)

	for _, a := range l.unsent {
		if atHome {
			a.object = nil // table.lastWrites must not keep it alive
			continue
		}

		w := beginNote(ofWrite)
		writeObject(w, a.object)
		w.Uint(uint64(a.offset))
		w.Uint(uint64(a.size))
		w.Uint(uint64(a.pc))
		a.horizon.encode(w)
		endNoteTo(&draft.memory, protocol.Home)
		sendFullSections()
	}

	// Package image keeps the first two maps alive, and would keep their objects too.
	clear(l.unsent)
	clear(l.latestByStore)
	l.unsent, l.latestByStore = map[extent]*access{}, map[uintptr]*access{}
}

func (l *raceLog) apply(from uint32, r *protocol.Reader) {
	e := extent{readObject(r), uintptr(r.Uint()), uintptr(r.Uint())}
	a := &access{process: from, commit: l.commits.of(from), pc: uintptr(r.Uint()), horizon: decodeCounts(r)}
	a.check(e)
}

func (a *access) check(e extent) {
	var word *[wordSize]*access
	for offset := e.offset; offset < e.offset+e.size; offset++ {
		address := uintptr(e.object.address) + offset
		if word == nil || address%wordSize == 0 {
			word = table.lastWrites[address/wordSize]
			if word == nil {
				word = new([wordSize]*access)
				table.lastWrites[address/wordSize] = word
			}
		}

		if last := word[address%wordSize]; last != nil && last.process != a.process && last.commit > a.horizon.of(last.process) {
			end(protocol.ExitFinding, "distgear: data race: "+e.object.describe(offset)+" is changed without synchronisation\n"+last.describe()+a.describe())
		}
		word[address%wordSize] = a
	}
}

// forgetWrites lets the addresses of a freed object be used again.
func (o *object) forgetWrites() {
	for offset := uintptr(0); len(table.lastWrites) > 0 && o.kind != channelObject && offset < max(o.size, 1); offset += wordSize {
		delete(table.lastWrites, (uintptr(o.address)+offset)/wordSize)
	}
}

func (a *access) describe() string {
	return "\tby " + image.Describe(a.pc) + " in " + describeProcess(a.process) + "\n"
}
