package member

// This file joins a copy to the state. The first copy's values become the state. In later ones the stored values
// replace their own, in place, because routes and goroutines point to the objects that the copy has made.
//
//  1. The copy waits for its turn, and learns which stored object each path of the spine has. It ends if its
//     build would misread them: see upgrades.go.
//  2. The hub sends the roots and all that they lead to, into fresh objects. Pointers to those with a path are
//     already made to lead to the copy's own.
//  3. With the spine's locks held and the world stopped, the fresh objects are grafted onto the copy's own.
//  4. The copy shares the roots and fields that the state lacks, in one commit with their paths.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// lockPatience is how long a join waits for all locks of the spine to be free at once.
const lockPatience = 10_000 * millisecond

var joining struct {
	hasTurn uint32 // a semaphore
	stored  map[string]protocol.Root
	pairs   map[uint64]*spineObject // by the ID of the stored object; nil but in step 2

	discarded map[unsafe.Pointer]*abi.Type // seed data; nil but in steps 3 and 4
}

// joinCopies releases the lock while it waits.
func joinCopies() {
	refuseState([]string{homebound})
	readLocalZone()
	indexTypes()
	indexCode()

	// Goroutines may be changing the spine, so it is read again once its locks are held.
	runtime.DGWithWorldStopped(func() {
		planOwnFields()
		listSpine()
	})
	locks := ownSpine.locks
	takeLocks(locks)
	runtime.DGWithWorldStopped(func() {
		listSpine()
		digestSpine()
	})

	send(&protocol.Message{Kind: protocol.Enter})
	write()
	park(&joining.hasTurn)

	noteSentinels()
	admitBuild()
	fetchRoots()
	graftSpine()
	shareNewParts()
	recordDrops()

	image.shared = true
	noteChangeForGate()
	commit()
	send(&protocol.Message{Kind: protocol.Enter, Write: true})
	write()
	joining.stored, joining.discarded = nil, nil
	freeLocks(locks)
}

// takeLocks locks all or none, since it cannot know the order in which the program nests them. It may release
// the lock of the upper half.
func takeLocks(locks []spineLock) {
	for began := runtime.DGNow(); ; {
		taken := 0
		for taken < len(locks) && locks[taken].try() {
			taken++
		}
		if taken == len(locks) {
			return
		}

		freeLocks(locks[:taken])
		if runtime.DGNow() > began+lockPatience {
			fail("this copy cannot join the others in " + describeCode(callerInProgram()) + ", because " + locks[taken].name +
				" stays locked; name another moment with join: in distgear.yaml")
		}
		release()
		runtime.DGSleep(100 * microsecond)
		lock()
	}
}

func (l spineLock) try() bool {
	if l.kind == rwMutexLock {
		return (*runtime.DGRWMutex)(l.address).TryLock()
	}
	return runtime.DGTryLock((*uint32)(l.address))
}

func freeLocks(locks []spineLock) {
	for _, l := range locks {
		if l.kind == rwMutexLock {
			(*runtime.DGRWMutex)(l.address).Unlock()
		} else {
			runtime.DGUnlock((*uint32)(l.address))
		}
	}
}

// beginTurn handles the hub's Enter.
func beginTurn(body []byte) {
	joining.stored = map[string]protocol.Root{}
	for r := (protocol.Reader{Rest: append([]byte(nil), body...)}); len(r.Rest) > 0; {
		stored := r.Root()
		joining.stored[stored.Path] = stored
	}
	runtime.DGUnpark(&joining.hasTurn)
}

// fetchRoots releases the lock, and returns when this copy holds the stored roots.
func fetchRoots() {
	assignPaths(func(path string) bool { return joining.stored[path].Object != 0 })
	assignPaths(func(string) bool { return true })

	joining.pairs = map[uint64]*spineObject{}
	var w protocol.Writer
	for _, s := range ownSpine.objects {
		if stored, found := joining.stored[s.path]; found {
			if joining.pairs[stored.Object] = s; s.isVariable {
				w.Record(protocol.RecordHold, stored.Object)
			}
		}
	}

	if !mayWidenArrays() {
		askForLazyArrays(lazyInMember)
	}
	commitRecordsOnly(w)
	awaitHub()
}

// placeForPointers returns the address at which the program is to find a stored object.
func (o *object) placeForPointers() unsafe.Pointer {
	if joining.pairs != nil {
		if s := joining.pairs[o.id]; s != nil {
			return s.start
		}
	}
	return o.address
}

func graftSpine() {
	// An object that has not arrived was replaced after the first copy's start, so nothing leads to it any more.
	var reasons []string
	for id, s := range joining.pairs {
		if s.shared = table.find(id); s.shared != nil && !s.matchesStored() {
			reasons = append(reasons, s.name+" holds another type, or a channel of another capacity, than in the state")
		}
	}
	refuseState(reasons)

	joining.discarded = map[unsafe.Pointer]*abi.Type{}
	successors := findSuccessors()
	for _, s := range ownSpine.objects {
		stored, found := joining.stored[s.path]
		if s.compareFields(stored.Fields, successors[s]); s.shared != nil {
			s.discardSeeds()
		} else if found {
			s.warnOfNewFields(stored.Fields)
		}
	}
	runtime.DGWithWorldStopped(func() {
		for _, s := range ownSpine.objects {
			if s.shared != nil {
				s.graft()
			}
		}
	})
	joining.pairs = nil
}

func (s *spineObject) matchesStored() bool {
	own, stored := s.describe(), s.shared
	if own.bytesOnCards() > 0 && stored.bytesOnCards() > 0 {
		return own.layout.typ == stored.layout.typ || own.layout.plain && stored.layout.plain
	}
	return own.kind == stored.kind && own.layout == stored.layout && own.size == stored.size
}

// warnOfNewFields is for an object that the program has replaced. Its successor is data, and gets no start-up values.
func (s *spineObject) warnOfNewFields(encoded []byte) {
	stored := readStoredFields(encoded)
	for _, f := range s.fields {
		if stored.lack(f.path) && !isZero(f.address, min(f.typ.Size(), zeroRun)) {
			warnOnce(f.name + " does not get its start-up value, because a copy has replaced " + s.name + " since the state began")
		}
	}
}

// storedFields is what a protocol.Root says about the fields of its object.
type storedFields struct {
	digests map[string]uint64 // by path
	above   map[string]bool   // the beginnings of those paths
}

func readStoredFields(encoded []byte) storedFields {
	s := storedFields{map[string]uint64{}, map[string]bool{}}
	for r := (protocol.Reader{Rest: encoded}); len(r.Rest) > 0; {
		path := r.Text()
		s.digests[path] = r.Uint()
		eachBeginning(path, func(beginning string) { s.above[beginning] = true })
	}
	return s
}

// lack reports whether the state has nothing of a field. One build may take a struct as a whole, and the next
// field by field, and the start-up value of that must not replace the stored one.
func (s storedFields) lack(path string) bool {
	lacks := !s.above[path]
	eachBeginning(path, func(beginning string) {
		_, found := s.digests[beginning]
		lacks = lacks && !found
	})
	return lacks
}

// eachBeginning visits the paths of the structs and arrays around a field, and its own.
func eachBeginning(path string, visit func(string)) {
	for i := range len(path) + 1 {
		if i == len(path) || path[i] == '.' || path[i] == '[' {
			visit(path[:i])
		}
	}
}

// graft lets the copy's own object take the place of the fresh one. The world is stopped.
func (s *spineObject) graft() {
	o := s.shared
	fresh, index := o.address, runtime.DGFind(o.address).Index

	switch detail := o.detail.(type) {
	case *sharedMap:
		*(*maps.Map)(s.start) = *(*maps.Map)(fresh)
	case *channel:
		runtime.DGTakeChannel(s.start, index) // its waiters start again
		runtime.DGKeepBuffer(s.start, detail.buffer.values)
		detail.token.word = s.start
	default:
		s.graftMemory(index)
		return
	}
	o.unshare()
	o.address = s.start
	runtime.DGShare(s.start, 0, index)
}

func (s *spineObject) graftMemory(index uint32) {
	o, own := s.shared, s.describe()
	fresh := *o
	if fresh.isLazy() {
		fresh.fetchWhole()
	}

	resized := *o.shape
	resized.kind, resized.size = own.kind, min(o.size, own.size)
	o.address, o.shape = s.start, &resized
	table.bytes -= uint64(fresh.size - o.size)
	if v := variableAt(s.start); v != nil {
		v.object = o
	}

	// The twin gets the stored value of every field, so a new one, which keeps its own, shows as a change.
	runtime.DGShare(s.start, o.size, index)
	runtime.DGWatch(s.start, o.size, false)
	o.change(func() {
		for low := uintptr(0); low < o.size; {
			start, end := s.nextNewField(low)
			if low < start {
				o.copyLeaves(fresh.address, low, start)
			}
			low = end
		}
		runtime.DGUpdateTwins(s.start, fresh.address, o.size)
	})

	o.moveSums(&fresh)
	fresh.endLaziness()
	runtime.DGUnwatch([]unsafe.Pointer{fresh.address})
	fresh.unshare()
}

// nextNewField returns the range of the first new field from an offset on, or the empty one at the object's end.
func (s *spineObject) nextNewField(from uintptr) (start, end uintptr) {
	start, end = s.shared.size, s.shared.size
	for _, f := range s.fields {
		if at := uintptr(s.shared.offsetOf(f.address)); f.isNew && from <= at && at < start {
			start, end = at, at+f.typ.Size()
		}
	}
	return start, end
}

// copyLeaves copies the shared parts of a range from another object with the same layout.
func (o *object) copyLeaves(source unsafe.Pointer, low, high uintptr) {
	o.layout.eachLeaf(0, low, high, func(leaf *layout, offset, size uintptr) {
		to, from := unsafe.Add(o.address, offset), unsafe.Add(source, offset)
		runtime.DGCopyWithinObject(to, from, size)
		if leaf.kind == kindTickets || leaf.kind == kindCounter && *(*int32)(to) == 0 {
			runtime.DGWakeAll(to)
		}
	})
}

// moveSums moves the tokens of the summed words, the only ones that a fresh object can have.
func (o *object) moveSums(fresh *object) {
	for _, t := range table.holdings.tokens {
		if t.object == o {
			width := t.sum.Width()
			t.setSummed(0)
			delete(table.wordTokens, uintptr(t.word))

			t.word = unsafe.Add(o.address, fresh.offsetOf(t.word))
			table.wordTokens[uintptr(t.word)] = untrace(t)
			t.setSummed(width)
		}
	}
}

// shareNewParts adds to the draft the roots and fields that the state lacks, and their records.
func shareNewParts() {
	// Each object is shared by name, since a mere pointer to a variable would mean each copy's own.
	for _, s := range ownSpine.objects {
		if s.isVariable && s.shared == nil {
			s.shareAsNew()
		}
	}
	for again := true; again; {
		again = false
		for _, s := range ownSpine.objects {
			for _, f := range s.fields {
				if f.isNew && f.target != nil && f.target.shared == nil {
					f.target.shareAsNew()
					again = true
				}
			}
		}
	}

	for _, s := range ownSpine.objects {
		if s.shared != nil {
			s.encodeRecord()
		}
	}
}

func (s *spineObject) shareAsNew() {
	refuseDiscarded(s.start)
	s.shared = share(s.describe())
	delete(joining.stored, s.path)
	for i := range s.fields {
		s.fields[i].isNew = true
	}
}

func (s *spineObject) encodeRecord() {
	stored, known := joining.stored[s.path]
	fields := protocol.Writer(stored.Fields)
	for i := range s.fields {
		f := &s.fields[i]
		if f.isNew {
			fields.Text(f.path)
			fields.Uint(f.first)
		}
		if f.isNew && f.isReadable || f.adoptsDigest {
			fields.Text(wholeDigest + f.path)
			fields.Uint(f.whole)
		}
	}

	if !known || len(fields) > len(stored.Fields) {
		draft.channels.Byte(protocol.RecordRoot)
		draft.channels.Root(protocol.Root{Path: s.path, Object: s.shared.id, IsVariable: s.isVariable, Fields: fields})
	}
}
