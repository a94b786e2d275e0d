package member

// This file lets a member's small writes to a file of home's travel behind, with its commits, as printed output does.
//
// Home lends the right to do so for an ordinary file, to a member that asks. It makes the writes on the link's goroutine,
// before the commit lets any goroutine go on, so they keep the order of the program's synchronisation. Before it closes
// the file, it takes the right back and waits for the last writes.
//
// A member may reach the same file without home, or tell another program about it. So each commit with such writes says
// so to all processes, and a member that has heard that makes no system call of its own until home has confirmed them. A
// mapping is read without any call, so the writes to a mapped file do not travel behind.
//
// A write that fails at home was reported as done. So the program must not exit with 0, Sync and Close return the error,
// and later writes are calls again, which get their own result.

import (
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

const (
	// largestWrite is the size above which a write is worth its own call.
	largestWrite = 256 << 10

	// mostBehind is the number of bytes at which a burst ends, and after which a goroutine waits for home.
	mostBehind = 8 << 20

	// mostMappedFiles bounds home's list. A program that maps more files writes none behind.
	mostMappedFiles = 4096

	// longestJobWrite is the time after which a job's next write ends its burst, whatever the checkpoint costs.
	longestJobWrite = 10_000 * millisecond

	// AtPosition is the offset of a write that uses the file's position.
	AtPosition = -1
)

// What follows ofWrites.
const (
	writesWanted   byte = iota // a member asks for the right
	writesLent                 // home's answer
	writesBehind               // bytes for a file
	writesUnderWay             // for all: the commit has such bytes
	writesRecalled             // home takes the right back
	writesReturned             // the member's answer, behind its last write
	writesCreate               // see creations.go
	writesCreated
	writesKeep
	writesUndo
	writesSighted // see sightings.go
)

// These are set by packages internal/poll and os, and run at home.
var (
	// ConsiderLending calls LendFile for a poll.FD that is fit for it, and otherwise RefuseLending. It may wait.
	ConsiderLending func(fd unsafe.Pointer, member uint32)

	// WriteDescriptor writes all bytes, and returns 0 or the number of an error. The caller holds the lock.
	WriteDescriptor func(descriptor int, bytes []byte, offset int64) (errno int)
)

// A FileID names a file on home's machine.
type FileID struct{ Device, Inode uint64 }

// A LentFile is home's record of an open file to which members may write behind. It has its ticket in lentFiles.open from
// its first loan until it is closed.
type LentFile struct {
	Descriptor int
	ID         FileID
	Name       string

	ticket    uint64
	object    uint64    // the ID of the object with its poll.FD
	errno     int       // of the write that has failed
	hasEnded  bool      // it is lent no more; never cleared
	borrowers []uint32  // the members that may yet write to it
	waiters   []*uint32 // the semaphores of the goroutines that wait until there are none
}

// A lentFileBook is home's.
type lentFileBook struct {
	open       map[uint64]*LentFile // by ticket
	byObject   map[uint64]*LentFile // the same files
	lastTicket uint64
	mapped     map[FileID]bool
}

var lentFiles = lentFileBook{open: map[uint64]*LentFile{}, byObject: map[uint64]*LentFile{}, mapped: map[FileID]bool{}}

// find returns the record of a poll.FD, which may be nil. It returns nil unless that file was lent and is open.
func (book *lentFileBook) find(fd unsafe.Pointer) *LentFile {
	if fd == nil || !runtime.DGIsShared(fd) {
		return nil
	}
	return book.byObject[objectAt(fd).id]
}

// A borrowedFile is a member's record of a file for which it has asked.
type borrowedFile struct {
	ticket     uint64 // 0 until home has lent it, and if home has refused
	isAnswered bool
	waiters    []*uint32
}

// A writeBook is a member's. Each ticket in recalled has writes in an open burst.
type writeBook struct {
	files    map[uint64]*borrowedFile // by the ID of the object with the poll.FD
	recalled []uint64

	inDraft bool // the next commit has writes
	unpaced int  // the bytes since a goroutine has last waited for home

	// heard counts the commits with writes that the process has made or heard of. Home has made those up to confirmed.
	heard, confirmed uint64
}

var behind = writeBook{files: map[uint64]*borrowedFile{}}

// MayLackWrites is set in a member while a file may lack a write that a goroutine here knows to be done.
var MayLackWrites atomic.Bool

// unsentWrites are those of a burst, in their order.
type unsentWrites struct {
	list  []unsentWrite
	bytes int
}

type unsentWrite struct {
	ticket uint64
	offset int64
	bytes  []byte
}

// add joins a write to the one before if it continues that. No write is ever split, since another's could come between.
func (u *unsentWrites) add(ticket uint64, bytes []byte, offset int64) {
	u.bytes += len(bytes)
	if n := len(u.list); n > 0 {
		last := &u.list[n-1]
		continues := offset == AtPosition && last.offset == AtPosition || last.offset != AtPosition && offset == last.offset+int64(len(last.bytes))
		if last.ticket == ticket && continues && len(last.bytes) < pieceSize {
			last.bytes = append(last.bytes, bytes...)
			return
		}
	}
	u.list = append(u.list, unsentWrite{ticket, offset, append([]byte(nil), bytes...)})
}

func (u *unsentWrites) has(ticket uint64) bool {
	for _, w := range u.list {
		if w.ticket == ticket {
			return true
		}
	}
	return false
}

// WriteBehind reports whether it has taken a write to a poll.FD of home's. isOwn says that home has opened the file for a
// member. The caller does not hold the lock, and may move to another process.
func WriteBehind(fd unsafe.Pointer, bytes []byte, offset int64, isOwn bool) (isTaken bool) {
	// A member that shares home's files and takes no checkpoints writes its own files faster by itself.
	if len(bytes) == 0 || len(bytes) > largestWrite || !Tracked() || !runtime.DGIsShared(fd) || isOwn && !Apart && !Survives() {
		return false
	}
	RequireMapping(bytes)

	lock()
	if currentBurst() == nil {
		behind.keepPace()
		awaitRelatives()
	}

	// A job may hold much data while it writes its result, and none once it has closed the file.
	isWanted, expectsMore := noteWriteToFile()
	isAmidJob := isOwn && mayKeepStep() && mayBreakOff() && (currentBurst() != nil && currentBurst().writes.bytes > 0 || isHeavy())

	if ticket := borrowFile(fd, isWanted || isAmidJob); ticket != 0 {
		if isOwn && !Apart {
			charge(placement.CostOfWritingBehind(int64(len(bytes))))
		}
		isTaken = addToBurst(ticket, bytes, offset, expectsMore, isAmidJob) || writeWithCheckpoint(fd, bytes, offset)
	}
	unlock()
	NoteEndOfOperation()
	return isTaken
}

// writeWithCheckpoint puts a write into the draft, and reports whether it could. It may release the lock.
func writeWithCheckpoint(fd unsafe.Pointer, bytes []byte, offset int64) bool {
	rehearseCheckpoint()

	// Home may recall the file while the goroutine waits here.
	prepareEndOfBurst()
	ticket := borrowFile(fd, false)
	if ticket == 0 {
		return false
	}

	endBurst()
	noteEffect("")
	behind.encode(unsentWrite{ticket, offset, bytes})
	if runtime.DGCheckpoints {
		checkpoint()
	}
	return true
}

// noteWriteToFile reports whether the goroutine's writes are too many for calls, and whether a burst is to have this one.
//
//go:noinline
func noteWriteToFile() (isWanted, expectsMore bool) {
	t := currentTask()
	habit := &t.haste().writing
	isWanted = t.noteOperation(habit, false, runtime.DGNow(), placement.CallCost)

	// Within a critical section the Unlock is certain to follow.
	b := currentBurst()
	return isWanted, isWanted && (expects(habit) || b != nil && b.locked > 0)
}

// borrowFile returns the ticket of a file, or 0. If it has to ask for that, it releases the lock.
//
//go:noinline
func borrowFile(fd unsafe.Pointer, mayAsk bool) (ticket uint64) {
	o := objectAt(fd)
	f := behind.files[o.id]
	if f == nil && mayAsk && protocol.Maker(o.id) == protocol.Home {
		f = new(borrowedFile)
		behind.files[o.id] = f
		writeObject(beginNote(ofWrites, writesWanted), o)
		endNoteTo(&draft.output, protocol.Home)
		wake(protocol.Home)
		commitNow()
	}
	if f == nil {
		return 0
	}

	if !f.isAnswered {
		answered := new(uint32)
		f.waiters = append(f.waiters, answered)
		park(answered)
	}
	return f.ticket
}

// addToBurst reports whether the goroutine's burst has taken a write.
//
//go:noinline
func addToBurst(ticket uint64, bytes []byte, offset int64, expectsMore, isAmidJob bool) bool {
	if !(expectsMore && mayBurst() || isAmidJob && mayKeepStep()) {
		return false
	}

	// A job's result may take long to write. No other goroutine looks for it meanwhile.
	b := ownBurst()
	if isAmidJob && len(b.uses) == 0 {
		b.endsAt = b.beganAt + longestJobWrite
	}
	if !b.isOpen || b.isOver(runtime.DGNow()) || b.writes.bytes+len(bytes) > mostBehind {
		return false
	}

	if !isAmidJob {
		b.endBy(b.endsAt)
	}
	b.writes.add(ticket, bytes, offset)
	MayLackWrites.Store(true)
	return true
}

// publishWrites moves the burst's writes into the draft.
func (b *burst) publishWrites() {
	if b.writes.bytes == 0 {
		return
	}

	b.task.noteEffect("")
	for _, w := range b.writes.list {
		behind.encode(w)
	}
	b.writes = unsentWrites{}
	behind.answerRecalls()
}

// encode adds a write to the draft.
func (book *writeBook) encode(write unsentWrite) {
	write.encode()
	book.unpaced += len(write.bytes)
	AddNews() // for the cache of home's files

	if !book.inDraft {
		book.inDraft = true
		book.noteUnderWay()
		beginNote(ofWrites, writesUnderWay)
		endNote(&draft.output, protocol.Note{})
	}

	sendFullSections()
	if len(draft.output) >= mostOutput {
		commitNow()
	} else {
		commitWhenIdle(soon)
	}
}

func (write unsentWrite) encode() {
	w := beginNote(ofWrites, writesBehind)
	w.Uint(write.ticket)
	w.Uint(uint64(write.offset - AtPosition))
	w.Bytes(write.bytes)
	endNoteTo(&draft.output, protocol.Home)
	wake(protocol.Home)
}

// encodeLastWrites precedes the end of the program. The writes of all bursts were reported as done.
func encodeLastWrites() {
	for _, b := range bursts.open {
		for _, w := range b.writes.list {
			w.encode()
		}
	}
}

func (book *writeBook) noteUnderWay() {
	if inMember {
		book.heard++
		MayLackWrites.Store(true)
	}
}

// keepPace keeps a member from filling the hub's memory faster than home writes. It may release the lock.
func (book *writeBook) keepPace() {
	if book.unpaced >= mostBehind {
		book.unpaced = 0
		book.confirm(FileID{})
	}
}

// confirm releases the lock until home has made all writes that this process knows of. Unless the file is the zero value,
// home also ends its loans of that.
func (book *writeBook) confirm(mapped FileID) {
	var content protocol.Writer
	content.Uint(mapped.Device)
	content.Uint(mapped.Inode)
	request, body := requests.begin(protocol.Home, content)
	body[0] = noticeConfirm

	heard := book.heard
	if book.inDraft {
		draft.notices = append(draft.notices, newNotice(protocol.Home, body))
		commitNow()
	} else {
		sendNotice(protocol.Home, body)
	}
	park(&request.answered)
	book.confirmed = max(book.confirmed, heard)
}

// serveConfirmation runs at home, on a goroutine of its own. The writes have come before the notice.
func serveConfirmation(from uint32, id uint64, mapped FileID) {
	lock()
	defer unlock()

	if mapped != (FileID{}) {
		lentFiles.endLoansOf(mapped)
	}
	answer := protocol.Writer{noticeAnswer}
	answer.Uint(id)
	sendNotice(from, answer)
}

// awaitWrites precedes what could find a file without its writes. It may release the lock. A request that goes to home
// follows the writes anyway, and isDirect is false for that.
func awaitWrites(isDirect bool) {
	if b := currentBurst(); b != nil && b.writes.bytes > 0 {
		endBurst()
	}
	if isDirect && behind.confirmed < behind.heard {
		behind.confirm(FileID{})
	}

	mayLack := behind.confirmed < behind.heard
	for _, b := range bursts.open {
		mayLack = mayLack || b.writes.bytes > 0
	}
	MayLackWrites.Store(mayLack)
}

// AwaitWrites is awaitWrites for a caller that does not hold the lock.
func AwaitWrites(isDirect bool) {
	if MayLackWrites.Load() && runtime.DGInMember() {
		lock()
		awaitWrites(isDirect)
		unlock()
	}
}

// CatchUpOnWrites comes before AwaitWrites, where the caller can still take a checkpoint. It reports whether the caller
// may have moved to another process. The caller does not hold the lock.
func CatchUpOnWrites() (mayHaveMoved bool) {
	if !MayLackWrites.Load() || currentBurst() == nil || !runtime.DGInMember() {
		return false
	}

	lock()
	mayHaveMoved = currentBurst().writes.bytes > 0
	if mayHaveMoved {
		catchUp()
	}
	unlock()
	return mayHaveMoved
}

// BeforeMapping returns once no write to a file travels behind, now or later. The caller does not hold the lock.
func BeforeMapping(file FileID) {
	lock()
	defer unlock()

	if inMember {
		endBurst()
		behind.confirm(file)
	} else if atHome {
		lentFiles.endLoansOf(file)
	}
}

// applyWrites reads a note of this file or of creations.go.
func applyWrites(from uint32, r *protocol.Reader) {
	switch r.Byte() {
	case writesWanted:
		go ConsiderLending(readObject(r).address, from)
	case writesLent:
		behind.noteAnswer(r.Uint(), r.Uint())
	case writesBehind:
		lentFiles.open[r.Uint()].write(from, int64(r.Uint())+AtPosition, r.Bytes())
	case writesUnderWay:
		behind.noteUnderWay()
	case writesRecalled:
		behind.giveBack(r.Uint())
	case writesReturned:
		lentFiles.open[r.Uint()].forgetBorrower(from)
	case writesCreate:
		creations.serve(from, r)
	case writesCreated:
		creations.applyAnswer(r)
	case writesKeep:
		creations.forget(r.Uint())
	case writesUndo:
		creations.undo(r.Uint())
	case writesSighted:
		creations.applySightings(r)
	}
}

func (book *writeBook) noteAnswer(object, ticket uint64) {
	f := book.files[object]
	if f == nil {
		f = new(borrowedFile) // the file was just created
		book.files[object] = f
	}

	f.ticket, f.isAnswered = ticket, true
	for _, answered := range f.waiters {
		runtime.DGUnpark(answered)
	}
	f.waiters = nil
}

// giveBack follows home's recall of a file. The answer waits for the bursts that have written to it.
func (book *writeBook) giveBack(ticket uint64) {
	for object, f := range book.files {
		if f.ticket == ticket {
			f.ticket = 0
			delete(book.files, object)
		}
	}
	book.recalled = append(book.recalled, ticket)
	book.answerRecalls()
}

func (book *writeBook) answerRecalls() {
	book.recalled = lite.Filter(book.recalled, func(ticket uint64) (isInUse bool) {
		for _, b := range bursts.open {
			if b.writes.has(ticket) {
				b.hurry(runtime.DGNow())
				isInUse = true
			}
		}

		if !isInUse {
			beginNote(ofWrites, writesReturned).Uint(ticket)
			endNoteTo(&draft.output, protocol.Home)
			wake(protocol.Home)
			commitNow()
		}
		return isInUse
	})
}

// LendFile answers a member's request for a poll.FD, which must stay open meanwhile. The record of the file lies at
// place, or else is made from a description. The caller does not hold the lock.
func LendFile(fd unsafe.Pointer, member uint32, place **LentFile, description LentFile) {
	lock()
	defer unlock()

	if *place == nil {
		lentFiles.lastTicket++
		description.ticket = lentFiles.lastTicket
		*place, lentFiles.open[description.ticket] = &description, &description
	}

	f, ticket := *place, uint64(0)
	if o := objectAt(fd); o != nil {
		delete(lentFiles.byObject, f.object) // the object gets a new ID each time that it becomes shared
		f.object, lentFiles.byObject[o.id] = o.id, f
	}

	isMapped := lentFiles.mapped[f.ID] || len(lentFiles.mapped) >= mostMappedFiles
	if !f.hasEnded && !isMapped && lite.Contains(peers.ready, member) {
		ticket, f.borrowers = f.ticket, append(lite.Without(f.borrowers, member), member)
	}
	encodeLoan(fd, member, ticket)
}

// RefuseLending is the other answer.
func RefuseLending(fd unsafe.Pointer, member uint32) {
	lock()
	encodeLoan(fd, member, 0)
	unlock()
}

func encodeLoan(fd unsafe.Pointer, member uint32, ticket uint64) {
	if o := objectAt(fd); o != nil { // if not, the member is gone
		w := beginNote(ofWrites, writesLent)
		w.Uint(o.id)
		w.Uint(ticket)
		endNoteTo(&draft.output, member)
		wake(member)
		commitNow()
	}
}

// write makes a member's write. After a failure it drops the rest, so that the file has no gap.
func (f *LentFile) write(from uint32, offset int64, bytes []byte) {
	if f.errno != 0 {
		return
	}
	f.errno = WriteDescriptor(f.Descriptor, bytes, offset)
	if f.errno != 0 {
		reportLostWrite("the file "+f.Name, from, f.errno)
		f.recall()
	}
}

func (f *LentFile) recall() {
	if f.hasEnded {
		return
	}

	f.hasEnded = true
	for _, member := range f.borrowers {
		beginNote(ofWrites, writesRecalled).Uint(f.ticket)
		endNoteTo(&draft.output, member)
		wake(member)
		commitNow()
	}
}

// endLoans returns when the last write to the file has arrived. It may release the lock.
func (f *LentFile) endLoans() {
	f.recall()
	if len(f.borrowers) > 0 {
		returned := new(uint32)
		f.waiters = append(f.waiters, returned)
		park(returned)
	}
}

func (f *LentFile) forgetBorrower(member uint32) {
	f.borrowers = lite.Without(f.borrowers, member)
	if len(f.borrowers) > 0 {
		return
	}

	for _, returned := range f.waiters {
		runtime.DGUnpark(returned)
	}
	f.waiters = nil
}

// endLoansOf precedes the mapping of a file, and may release the lock.
func (book *lentFileBook) endLoansOf(mapped FileID) {
	if len(book.mapped) < mostMappedFiles {
		book.mapped[mapped] = true
	}

	var lent []*LentFile
	for _, f := range book.open {
		if f.ID == mapped {
			lent = append(lent, f)
		}
	}
	for _, f := range lent {
		f.endLoans()
	}
}

// forgetWriter follows the end of a member.
func (book *lentFileBook) forgetWriter(member uint32) {
	for _, f := range book.open {
		f.forgetBorrower(member)
	}
	creations.undoAllOf(member)
}

// Close precedes the closing of the descriptor, and returns what FailureOf would. The caller does not hold the lock.
func (f *LentFile) Close() (errno int) {
	lock()
	defer unlock()

	f.endLoans()
	delete(lentFiles.open, f.ticket)
	delete(lentFiles.byObject, f.object)
	return f.errno
}

// FailureOf returns the number of the error with which a member's write has failed, or 0. The record at place may be nil.
// The caller does not hold the lock.
func FailureOf(place **LentFile) (errno int) {
	lock()
	defer unlock()

	if *place == nil {
		return 0
	}
	return (*place).errno
}
