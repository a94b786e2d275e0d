package member

// This file is the border to package paging, which also uses the lock, the link and the objects of boundary.go. The lock is
// held throughout, and kept unless a comment says otherwise.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A Pager keeps the paged maps of a process. A copy has one too, which has nothing to do.
type Pager interface {
	// ConfigureAtHome reads the settings. A greeting takes them to a member.
	ConfigureAtHome()
	EncodeSettings(w *protocol.Writer)
	DecodeSettings(r *protocol.Reader)

	// These are called without the lock: see runtime.DGUpper.
	ConsiderPaging(t *runtime.DGMapType, header *maps.Map)
	FillHollow(p unsafe.Pointer)

	// EndAssignment follows the store of a value into a map. It may release the lock.
	EndAssignment()

	// Encode is a part of each commit, behind the changes of ordinary maps. EncodeNews stands for the entries of a paged map.
	Encode()
	EncodeNews(header *maps.Map)

	// These apply what BeginPagingNote, AddPaged and AddFilled have written. EndUpdate follows all changes of an update.
	ApplyNote(from uint32, r *protocol.Reader) (isRecall bool)
	ApplyPaged(header *maps.Map, t *runtime.DGMapType, length uint64)
	NoteFilled(start unsafe.Pointer)
	EndUpdate()

	// These are for home's link goroutine.
	HandleAnswer(m *protocol.Message)
	AwaitsStore() bool
	Serve(now int64)
	FillUsage(u *protocol.Usage)

	// These are the part of paged maps in a collection, in their order. paging/gate.go explains reclaiming.
	BeforeRequestedCollection() // it may release the lock
	NeedsCollection(growth int64) bool
	IsEvicting() bool
	BeginCollection(isRequested bool) (awaitsMembers bool)
	Reclaims() bool
	CanStore(t *abi.Type) bool
	Hide() (hidden unsafe.Pointer)
	IsHidden() bool
	Keeps(header *maps.Map) bool // whether the process must keep a map that it no longer reaches
	LetGo(o *Object)
	EndCollection(hidden unsafe.Pointer) (needsAnother bool)

	// Check tests the invariants.
	Check()
}

// Paging is set by package paging, before the process joins.
var Paging Pager

func (upperHalf) ConsiderPaging(t *runtime.DGMapType, header *maps.Map) {
	Paging.ConsiderPaging(t, header)
}
func (upperHalf) FillHollow(p unsafe.Pointer) { Paging.FillHollow(p) }

// WhyHomebound returns why no goroutine may leave home, or "". It needs no lock.
func WhyHomebound() string { return homebound.reason }

// Explain prints a line if the user has asked for explanations.
func Explain(line func() string) {
	if settings.explain {
		explain(line())
	}
}

// ServiceNow has the link's goroutine look at all that is due.
func ServiceNow() { serviceNow() }

// HasAnnouncedCollection reports whether a collection has begun its exchange with the hub, and has not ended.
func HasAnnouncedCollection() bool { return collection.stage >= announced }

// BeforeEffectAtHome precedes a request that home must not serve twice. The deed begins with "it has".
func BeforeEffectAtHome(deed string) {
	finishStep()
	noteEffect(deed)
}

// IsTiedToProcess reports whether values of a type have a resource of their process.
func IsTiedToProcess(t *abi.Type) bool {
	l := layoutOf(t)
	return l.anchor != "" || l.hasClient
}

// SharedAt returns the shared object that begins at an address, or nil.
func SharedAt(start unsafe.Pointer) *Object { return objectAt(start) }

// IsMemory reports whether the object is an array or a single value on the heap.
func (o *Object) IsMemory() bool { return o.kind == memoryObject }

// Change lets write, which must not release the lock, write anywhere in memory. The next commit has the changes.
func (o *Object) Change(write func()) { o.change(write) }

// BeginPagingNote begins a note for Pager.ApplyNote. One of the next three functions ends it.
func BeginPagingNote(kind byte) *protocol.Writer { return beginNote(ofPaging, kind) }

// EndPagingNote addresses the note to a process.
func EndPagingNote(to uint32) { endNoteTo(&draft.maps, to) }

// EndPagingNoteToAll addresses the note to all processes, and wakes them.
func EndPagingNoteToAll() { endNoteToAll(&draft.maps) }

// EndPagingNoteAbout addresses home's note to the holders of a paged map. It also lets the hub drop the map's entries,
// which that has kept until home had taken them.
func EndPagingNoteAbout(o *Object) {
	endNoteAbout(&draft.maps, o)
	draft.maps.Record(protocol.RecordWithdraw, o.id)
}

// EncodePointer writes a pointer into a note, and shares what it leads to.
func EncodePointer(w *protocol.Writer, p unsafe.Pointer) { encodePointer(w, p) }

// DecodePointer reads what EncodePointer writes.
func DecodePointer(r *protocol.Reader) unsafe.Pointer { return decodePointer(r) }

// ReadObject reads what Object.WriteID writes.
func ReadObject(r *protocol.Reader) *Object { return readObject(r) }

// AddPaged adds the fact that a shared map is paged, with its length.
func AddPaged(o *Object, t *runtime.DGMapType) {
	m := o.detail.(*sharedMap)
	if runtime.DGCheckpoints && m.step != nil {
		exposeAll("a map was paged while it changed")
	}
	m.leaveStep() // what was logged before the map was paged must come first

	var state protocol.Writer
	writeType(&state, &t.Type)
	state.Uint((*maps.Map)(o.address).Used())
	draft.maps.Fact(o.id, factOfWhole, state)
}

func applyPaged(header *maps.Map, r *protocol.Reader) {
	t := (*runtime.DGMapType)(unsafe.Pointer(readType(r)))
	Paging.ApplyPaged(header, t, r.Uint())
}

// AddFilled adds the fact that a shared object is no longer hollow.
func AddFilled(start unsafe.Pointer) { draft.maps.Fact(objectAt(start).id, factOfWhole, nil) }

// encodeIfHollow follows the content of a new object.
func (o *object) encodeIfHollow() {
	if o.kind == memoryObject && runtime.DGIsHollow(o.address) {
		draft.contents.Fact(o.id, factOfWhole, []byte{1})
	}
}

func (o *object) applyHollow(isHollow bool) {
	if isHollow {
		runtime.DGSetHollow(o.address, o.size, true)
	} else {
		Paging.NoteFilled(o.address)
	}
}

// hideResidents precedes a survey. It returns the objects that the survey must take as reached,
// because they could not become private and be used again.
//
//go:noinline
func hideResidents() (kept []unsafe.Pointer) {
	if !Paging.Reclaims() {
		return nil
	}
	table.each(func(o *object) {
		if !o.canBeReclaimed() {
			kept = append(kept, o.address)
		}
	})
	table.holdings.residents = Paging.Hide()
	return kept
}

// canBeReclaimed reports whether a shared object still works after it has become private at home and
// was freed elsewhere.
func (o *object) canBeReclaimed() bool {
	switch o.kind {
	case memoryObject:
		return Paging.CanStore(o.layout.typ) && !o.isLazy() && !runtime.DGHasFinalizer(o.address)
	case mapObject:
		return !(*maps.Map)(o.address).DGIsPaged()
	}
	return false
}

// endPagedCollection is the part of paged maps in the end of a collection.
func endPagedCollection() {
	hidden := table.holdings.residents
	table.holdings.residents = nil
	if needsAnother := Paging.EndCollection(hidden); needsAnother {
		collection.next.requested = true
	}

	// Home waits until the member has let go of the entries that it has recalled.
	if inMember && collection.present.recalled {
		beginNote(ofCollection, collectionDone)
		commitNoteToHome()
	}
}

// checkPaging is the part of checkInvariants for paged maps.
func checkPaging() {
	Paging.Check()
	isHidden := Paging.IsHidden()
	require(surveyor.runs || isHidden == (table.holdings.residents != nil), "the resident entries are not where the gate says")
	require(!isHidden || collection.stage >= surveying, "the resident entries are hidden outside a survey")
}
