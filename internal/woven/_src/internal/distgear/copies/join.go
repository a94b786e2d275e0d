package copies

// This file joins a copy to the state. The first copy's values become the state. In later ones the stored values
// replace their own, in place, because routes and goroutines point to the objects that the copy has made.
//
//  1. The copy waits for its turn, and learns which stored object each path of the spine has. It ends if its
//     build would misread them: see upgrades.go.
//  2. The hub sends the roots and all that they lead to, into fresh objects. Pointers to those with a path are
//     already made to lead to the copy's own.
//  3. With the spine's locks held and the world stopped, the fresh objects are grafted onto the copy's own.
//  4. The copy shares the roots and fields that the state lacks, in one commit with their paths.
//  5. It claims the duties of the copies that have ended: see heir.go.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

// lockPatience is how long a join waits for all locks of the spine to be free at once.
const lockPatience = 10_000 * millisecond

// A joinState is what the copy keeps while it joins. One goroutine joins, once.
type joinState struct {
	hasTurn uint32                   // a semaphore
	stored  map[string]protocol.Root // by path; nil but from the turn to its end
	pairs   map[uint64]*spineObject  // by the ID of the stored object; nil but in step 2

	discarded map[unsafe.Pointer]*abi.Type // seed data; nil but in steps 3 and 4

	lazyFrom uintptr // the size from which arrays arrive without their content, or 0; constant from step 2 on
}

var joining joinState

// makesLazy reports whether an array of some size arrives without its content.
func (j *joinState) makesLazy(size uintptr) bool { return j.lazyFrom != 0 && size >= j.lazyFrom }

// join releases the lock while it waits.
func (j *joinState) join() {
	refuseState([]string{thisCopy.unwatched})
	readLocalZone()
	typeIndex.fill()
	symbols.indexCode()

	if runtime.DGHasOneActive {
		standby.letStartUpSettle()
	}

	// Goroutines may be changing the spine, so it is read again once its locks are held.
	runtime.DGWithWorldStopped(func() {
		ownership.make()
		ownSpine.list()
	})
	locks := ownSpine.locks
	takeLocks(locks)
	runtime.DGWithWorldStopped(func() {
		ownSpine.list()
		ownSpine.digest()
		ownValues.fill()
		watched.begin()
	})
	ownSpine.refuseFieldsOfC()
	counters.list()

	// Copies join one after the other, or two could each take itself for the first.
	if runtime.DGHasOneActive {
		standby.standBy()
	} else {
		member.Send(&protocol.Message{Kind: protocol.Enter, Count: protocol.UnderstandsRoles, Needs: protocol.CanPause | protocol.KnowsGuesses})
		member.Flush()
	}
	member.Park(&j.hasTurn)

	symbols.noteSentinels()
	newInSpine := admission.admit()
	j.fetchRoots()
	reviewArrivals(newInSpine)
	j.graftSpine()
	j.shareNewParts()
	recordDrops()
	compareSeeds()

	// The first answer must wait for this commit. The hub gives the next copy its turn behind it.
	duties.makeTables(j.stored)
	answers.Changed()
	duties.commitJoin()
	heir.claim(j.stored)
	if !runtime.DGHasOneActive {
		member.Send(&protocol.Message{Kind: protocol.Enter, Write: true})
		member.Flush()
	}
	j.stored, j.discarded = nil, nil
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
			fail("this copy cannot join the others in " + image.DescribeCaller() + ", because " + locks[taken].name +
				" stays locked; name another moment with join: in distgear.yaml")
		}
		member.Sleep(100 * microsecond)
	}
}

func (l spineLock) try() bool {
	if l.kind == typeinfo.RWMutex {
		return (*runtime.DGRWMutex)(l.address).TryLock()
	}
	return runtime.DGTryLock((*uint32)(l.address))
}

func freeLocks(locks []spineLock) {
	for _, l := range locks {
		if l.kind == typeinfo.RWMutex {
			(*runtime.DGRWMutex)(l.address).Unlock()
		} else {
			runtime.DGUnlock((*uint32)(l.address))
		}
	}
}

// beginTurn handles the hub's Enter.
func (j *joinState) beginTurn(m *protocol.Message) {
	roots := readRoots(m.Body)
	settings.copies = append([]uint64(nil), m.Finished...)
	laterTurn.noteCopies(settings.copies)
	if laterTurn.isAsked {
		go laterTurn.take(roots)
		return
	}
	j.stored = roots
	standby.takeOver()
	runtime.DGUnpark(&j.hasTurn)
}

// readRoots returns the roots in the Body of a message by their paths.
func readRoots(body []byte) map[string]protocol.Root {
	roots := map[string]protocol.Root{}
	for r := (protocol.Reader{Rest: append([]byte(nil), body...)}); len(r.Rest) > 0; {
		stored := r.Root()
		roots[stored.Path] = stored
	}
	return roots
}

// fetchRoots releases the lock, and returns when this copy holds the stored roots.
func (j *joinState) fetchRoots() {
	// Of several paths to an object, one that the state knows comes first.
	ownSpine.assignPaths(func(path string) bool { return j.stored[path].Object != 0 })
	ownSpine.assignPaths(func(string) bool { return true })

	symbols.resolve() // while the spine still leads to this copy's own values
	j.pairs = map[uint64]*spineObject{}
	var w protocol.Writer
	for _, s := range ownSpine.objects {
		if stored, found := j.stored[s.path]; found {
			j.pairs[stored.Object] = s
			if s.isVariable {
				w.Record(protocol.RecordHold, stored.Object)
			}
		}
	}

	if !widenings.mayWidenArrays() {
		j.lazyFrom = member.AcceptLazyArrays()
	}
	member.SendRecords(w)
	member.AwaitHub()
}

// placeForPointers returns the address at which the program is to find a stored object.
func (j *joinState) placeForPointers(o *member.Object) unsafe.Pointer {
	if j.pairs != nil {
		if s := j.pairs[o.ID()]; s != nil {
			return s.start
		}
	}
	return o.Address()
}

func (j *joinState) graftSpine() {
	// An object that has not arrived was replaced after the first copy's start, so nothing leads to it any more.
	var reasons []string
	for id, s := range j.pairs {
		s.shared = member.Find(id)
		if s.shared != nil && !s.matchesStored() {
			reasons = append(reasons, s.describeMismatch())
		}
	}
	refuseState(reasons)

	j.discarded = map[unsafe.Pointer]*abi.Type{}
	adopted := j.adoptStructsOfSettings()
	successors := ownSpine.findSuccessors()
	for _, s := range ownSpine.objects {
		stored, found := j.stored[s.path]
		reasons = append(reasons, s.compareSettings(stored.Fields, successors[s])...)
		if holder := successors[s].holder; s.shared == nil && holder != nil && (holder.isNew || holder.isSetting) {
			continue // the copy is about to share it
		}

		s.compareFields(stored.Fields, successors[s])
		if s.shared != nil {
			s.discardSeeds()
		} else if found {
			s.warnOfNewFields(stored.Fields)
		}
	}
	refuseState(reasons)

	runtime.DGWithWorldStopped(func() {
		for _, s := range ownSpine.objects {
			if s.shared != nil {
				s.shared.Graft(describePrivate(s.start), s.nextKeptField)
			}
		}
		for _, former := range adopted {
			runtime.DGCopy(former.typ.Elem(), former.target, former.own, 1)
			ownValues.byTarget[former.target] = former.ownValue
		}
	})
	j.pairs = nil
}

// matchesStored reports whether the stored object can be grafted onto this one.
func (s *spineObject) matchesStored() bool {
	own, stored := describePrivate(s.start), s.shared
	ownShape, isMemory := own.Stored.(*shape)
	if m, isStoredMemory := memoryOf(stored); isMemory && isStoredMemory {
		return ownShape.layout.typ == m.layout.typ || ownShape.layout.plain && m.layout.plain
	}

	// A map has no type until it has had an entry.
	if _, isUnknown := stored.Stored.(unknownObject); isUnknown || own.Class() != stored.Class() {
		return false
	}
	return own.Class() == protocol.Map || own.Type() == stored.Type() && own.Size() == stored.Size()
}

func (s *spineObject) describeMismatch() string {
	return s.name + " holds another type, or a channel of another capacity, than in the state"
}

// warnOfNewFields is for an object that the program has replaced. Its successor is data, and gets no start-up values.
func (s *spineObject) warnOfNewFields(encoded []byte) {
	stored := readStoredFields(encoded)
	for _, f := range s.fields {
		if !f.isSetting && stored.lack(f.path) && !diff.IsZero(f.address, min(f.typ.Size(), diff.ZeroRun)) {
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

// nextKeptField returns the range of the first new field or setting from an offset on, or the empty one at the object's end.
func (s *spineObject) nextKeptField(from uintptr) (start, end uintptr) {
	start, end = s.shared.Size(), s.shared.Size()
	for _, f := range s.fields {
		if at := offsetIn(s.shared, f.address); (f.isNew || f.isSetting) && from <= at && at < start {
			start, end = at, at+f.typ.Size()
		}
	}
	return start, end
}

// shareNewParts adds to the draft the roots and fields that the state lacks, and their records.
func (j *joinState) shareNewParts() {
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

	var r revision
	for _, s := range ownSpine.objects {
		if s.shared != nil {
			s.encodeRecord(&r)
		}
	}
	member.AddConcluding(r.records)
	r.report()
}

func (s *spineObject) shareAsNew() {
	joining.refuseDiscarded(s.start)
	s.shared = member.Share(describePrivate(s.start))
	delete(joining.stored, s.path)
	for i := range s.fields {
		s.fields[i].isNew = true
	}
}

func (s *spineObject) encodeRecord(r *revision) {
	stored, known := joining.stored[s.path]
	fields := standby.recordKind(s, r.revise(s, stored.Fields)).encode()
	for i := range s.fields {
		f := &s.fields[i]
		if f.isSetting {
			continue // a digest would help to guess it
		}
		if f.isNew {
			fields.Text(f.path)
			fields.Uint(f.first)
		}
		if f.isNew && f.isReadable || f.adoptsDigest {
			fields.Text(wholeDigest + f.path)
			fields.Uint(f.whole)
		}
	}

	if !known || string(fields) != string(stored.Fields) {
		r.records.Byte(protocol.RecordRoot)
		r.records.Root(protocol.Root{Path: s.path, Object: s.shared.ID(), IsVariable: s.isVariable, Fields: fields})
	}
}
