package member

// This file lets a goroutine create a file without a checkpoint, which would copy all the data of its job.
//
// Home creates the file tentatively. The commit with the family's next checkpoint, or with its end, tells home to keep it.
// If the member is lost before, home removes the file again, and the goroutine creates it anew where it resumes. Only
// a file that did not exist is created in this way, since nothing else could be undone. Neither can the creation of one
// that something else has used or noticed meanwhile, so that loss ends the program. sightings.go finds the latter.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// These are set by package os, and run at home.
var (
	// CreateDescriptor creates a file that does not exist, or returns a negative descriptor. The caller holds the lock.
	CreateDescriptor func(path string, flags int, mode uint32) (descriptor int, id FileID)

	// WrapDescriptor returns the *os.File for that descriptor, and its poll.FD.
	WrapDescriptor func(descriptor int, name string, flags int) (file, fd unsafe.Pointer)

	// RemoveIfUnused removes that file, unless something has opened, written or moved it since. The caller holds the lock.
	// keepsID promises that no later file has the same ID.
	RemoveIfUnused func(path string, id FileID) (isGone, keepsID bool)
)

// A tentativeFile is home's record of a file that no checkpoint covers yet.
type tentativeFile struct {
	number uint64 // of the request
	member uint32
	path   string
	id     FileID
	place  string // of the go statement whose goroutine has asked

	isNoticed, isRemoved bool
}

// An awaitedFile is a member's record of a request.
type awaitedFile struct {
	file     unsafe.Pointer
	answered uint32
}

// A creationBook has both kinds of record, by the number of the request.
type creationBook struct {
	tentative map[uint64]*tentativeFile
	awaited   map[uint64]*awaitedFile

	bySighting map[Sighting]*tentativeFile // the tentative files, and those that home has removed
}

var creations = creationBook{
	tentative: map[uint64]*tentativeFile{}, awaited: map[uint64]*awaitedFile{}, bySighting: map[Sighting]*tentativeFile{},
}

// CreateTentatively returns the *os.File of a new file. It returns nil if the caller is to make an ordinary call, which
// also finds any error. The caller does not hold the lock.
func CreateTentatively(name string, flags int, mode uint32) (file unsafe.Pointer) {
	if !Survives() || currentBurst() != nil {
		return nil
	}
	path := AbsolutePath(name)

	lock()
	defer unlock()
	awaitRelatives()

	// A goroutine that repeats its effects can have a child process fill the file, and still be taken back.
	if path == "" || !mayKeepStep() || currentTask().repeats() || !isHeavy() {
		return nil
	}
	return creations.askHome(path, name, flags, mode)
}

// askHome releases the lock while it waits.
//
//go:noinline
func (book *creationBook) askHome(path, name string, flags int, mode uint32) (file unsafe.Pointer) {
	number, request := nextGoroutineID(), new(awaitedFile)
	book.awaited[number] = request

	w := beginNote(ofWrites, writesCreate)
	w.Uint(number)
	w.Text(path)
	w.Text(name)
	w.Uint(uint64(flags))
	w.Uint(uint64(mode))
	w.Text(currentTask().site.place)
	endNoteTo(&draft.output, protocol.Home)
	wake(protocol.Home)
	commitNow()

	park(&request.answered)
	if request.file != nil {
		f := currentFamily()
		f.created = append(f.created, number)
	}
	AddNews()
	return request.file
}

// serve creates the file on the link's goroutine, so that the news of the member's loss finds it.
func (book *creationBook) serve(member uint32, r *protocol.Reader) {
	number, path, name, flags, mode := r.Uint(), r.Text(), r.Text(), int(r.Uint()), uint32(r.Uint())
	place := r.Text()
	hasCreatedTentatively.Store(true)
	descriptor, id := CreateDescriptor(path, flags, mode)
	if descriptor < 0 {
		answerCreation(member, number, nil)
		return
	}

	record := &tentativeFile{number: number, member: member, path: path, id: id, place: place}
	book.tentative[number] = record
	for _, s := range record.sightings() {
		book.bySighting[s] = record
	}

	go func() {
		file, fd := WrapDescriptor(descriptor, name, flags)
		lock()
		isWanted := lite.Contains(peers.ready, member) // if not, the file's finalizer closes it
		if isWanted {
			answerCreation(member, number, file)
		}
		unlock()

		// The goroutine is going to write, and need not ask.
		if isWanted {
			ConsiderLending(fd, member)
		}
		runtime.KeepAlive(file)
	}()
}

func answerCreation(member uint32, number uint64, file unsafe.Pointer) {
	w := beginNote(ofWrites, writesCreated)
	w.Uint(number)
	encodePointer(w, file)
	endNoteTo(&draft.channels, member)
	wake(member)
	commitNow()
}

func (book *creationBook) applyAnswer(r *protocol.Reader) {
	number := r.Uint()
	request := book.awaited[number]
	delete(book.awaited, number)
	request.file = decodePointer(r)
	runtime.DGUnpark(&request.answered)
}

// keepCreatedFiles accompanies each new record of the family, which no loss can go back behind.
func (f *family) keepCreatedFiles() {
	for _, number := range f.created {
		beginNote(ofWrites, writesKeep).Uint(number)
		endNoteTo(&draft.output, protocol.Home)
	}
	f.created = nil
}

// undoAllOf follows the end of a member, and precedes the resumption of its goroutines.
func (book *creationBook) undoAllOf(member uint32) {
	for number, file := range book.tentative {
		if file.member == member {
			book.undo(number)
		}
	}
}

func (book *creationBook) undo(number uint64) {
	file := book.tentative[number]
	if file.isNoticed {
		file.failForUse()
	}

	switch isGone, keepsID := RemoveIfUnused(file.path, file.id); {
	case !isGone:
		file.failForUse()
	case keepsID:
		file.isRemoved = true // a sighting may still be under way
		delete(book.tentative, number)
	default:
		book.forget(number)
	}
}

func (book *creationBook) forget(number uint64) {
	if file := book.tentative[number]; file != nil {
		for _, s := range file.sightings() {
			delete(book.bySighting, s)
		}
		delete(book.tentative, number)
	}
}

func (file *tentativeFile) failForUse() {
	fail("a goroutine of " + describeProcess(file.member) + " cannot resume from its checkpoint: it has created the file " + file.path +
		", which something else has used since; keep this goroutine at home, with -home " + file.place)
}

// takesBackFiles is canStartAgain for a goroutine that is to start again at home. It then creates its tentative files
// anew, and makes the writes of its burst anew, so those are no obstacle. If it reports true, the caller must send it there.
func (t *task) takesBackFiles() (canStartAgain bool) {
	if t.hasRelativesToDismiss() {
		t.dismissRelatives()
	}

	var writes unsentWrites
	if b := currentBurst(); b != nil {
		b.gatherRights() // no recall of a file must be answered while its writes are in no burst
		writes, b.writes = b.writes, writes
	}
	f := t.family
	created := f.created
	f.created = nil

	if canStartAgain = t.canStartAgain(); canStartAgain {
		for _, number := range created {
			beginNote(ofWrites, writesUndo).Uint(number)
			endNoteTo(&draft.output, protocol.Home)
		}
	} else {
		f.created = created
		for _, w := range writes.list {
			f.expose("")
			behind.encode(w)
		}
	}
	behind.answerRecalls()
	return canStartAgain
}
