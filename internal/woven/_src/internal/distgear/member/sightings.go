package member

// This file finds out whether a goroutine has noticed a tentative file of another family. It may have acted on that, as by
// skipping a job, so the file's creation can no longer be taken back.
//
// Members do not know which files are tentative, and may look at them without home. So they report each file that could be
// one, with their next commit. That may reach home after the file's removal, but precedes whatever the goroutine has told
// others since. A loss takes back an unsent sighting together with what the goroutine has made of it.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A Sighting is the hash of what a goroutine has seen of a file. It is the same in all processes.
type Sighting uint64

// SightingOfFile is for a file whose status a goroutine has got.
func SightingOfFile(id FileID) Sighting {
	return Sighting(runtime.DGHashBytes(lite.BytesAt(unsafe.Pointer(&id), unsafe.Sizeof(id)), 0))
}

// SightingOfEntry is for an entry of a folder, which does not name its device.
func SightingOfEntry(name []byte, inode uint64) Sighting {
	return Sighting(runtime.DGHashBytes(name, inode))
}

// hasCreatedTentatively is set at home before the first tentative file exists, and is never cleared.
var hasCreatedTentatively atomic.Bool

// WantsSightings reports whether the caller has to call NoteSightings.
func WantsSightings() bool {
	return (FollowsEffects || hasCreatedTentatively.Load()) && runtime.DGMayDivert()
}

// NoteSightings precedes the program's use of what it has seen. The caller does not hold the lock.
func NoteSightings(sightings ...Sighting) {
	lock()
	defer unlock()
	if atHome {
		for _, s := range sightings {
			creations.noteSighting(s, nil)
		}
		return
	}

	var own []uint64
	if f := currentFamily(); f != nil {
		own = f.created
	}
	w := beginNote(ofWrites, writesSighted)
	w.Uint(uint64(len(own)))
	for _, number := range own {
		w.Uint(number)
	}
	w.Uint(uint64(len(sightings)))
	for _, s := range sightings {
		w.Uint(uint64(s))
	}
	endNoteTo(&draft.output, protocol.Home)

	if len(draft.output) >= mostOutput {
		commitNow()
	}
}

func (book *creationBook) applySightings(r *protocol.Reader) {
	var own []uint64
	for range r.Uint() {
		own = append(own, r.Uint())
	}
	for range r.Uint() {
		book.noteSighting(Sighting(r.Uint()), own)
	}
}

// noteSighting ignores the files that the goroutine's own family has created, whose numbers are in own.
func (book *creationBook) noteSighting(s Sighting, own []uint64) {
	switch file := book.bySighting[s]; {
	case file == nil || lite.Contains(own, file.number):
	case file.isRemoved:
		file.failForUse()
	default:
		file.isNoticed = true
	}
}

// sightings returns the two ways in which the file can be seen.
func (file *tentativeFile) sightings() [2]Sighting {
	start := len(file.path)
	for start > 0 && file.path[start-1] != '/' {
		start--
	}
	return [2]Sighting{SightingOfFile(file.id), SightingOfEntry([]byte(file.path[start:]), file.id.Inode)}
}
