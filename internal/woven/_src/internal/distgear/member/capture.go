package member

// This file turns captured frames, and the private objects that they lead to, into bytes. resume.go reads those.
//
// The bytes are the frames, the objects, and the slots: the words that depend on the process. Shared objects are
// listed beside the bytes, so a process can pass a goroutine on without reading them.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/narrow"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// largestCheckpoint bounds the private objects of a goroutine, in bytes.
const largestCheckpoint = 48 << 20

// The kinds of parts. The frames are part 0, and have none.
const (
	partEnd     byte = iota
	partNumbers      // as package narrow writes them
	partMemory
	partFile // memory, and then what saveFile has returned
	partMap  // the header of one; its tables are memory
	partTimer
	partChannel // its values are a part of their own
)

// The kinds of slots, and the meaning of their two numbers.
const (
	slotPart    byte = iota // a part, and an offset in it
	slotShared              // an index in the list
	slotMethods             // the indices of an interface and a type in that list
	slotChannel             // the part of its timer
)

// A capture is the work on one checkpoint. Its buffers are used again.
type capture struct {
	bytes, slots protocol.Writer
	shared       []unsafe.Pointer

	parts   []runtime.DGObject
	indices lite.Index // of parts, by their starts
	size    int64
	budget  int64
	files   fileParts

	sharesAll bool
	toShare   []unsafe.Pointer // with sharesAll, the private objects that it has met
	refusal   string
}

// A madeTableSet has the method tables that the runtime has made, as of the last capture. Stack maps do not mark method
// tables, and these differ between processes. All lie between lowest and highest.
type madeTableSet struct {
	made            map[uintptr]bool
	lowest, highest uintptr
	seen            uintptr // the runtime's count of all tables
}

var methodTables = madeTableSet{made: map[uintptr]bool{}, lowest: ^uintptr(0)}

var (
	capturing capture

	discarded protocol.Writer // for what is encoded only to be shared
)

// shareBehind shares all that a pointer leads to.
func shareBehind(p unsafe.Pointer) {
	encodePointer(&discarded, p)
	fillSharedEarly()
}

// shareOwn shares what a pointer of the calling goroutine leads to, if no other goroutine can have that. No write to it is
// under way then, so the commit need not stop the world.
//
//go:noinline
func shareOwn(p unsafe.Pointer) {
	f := currentFamily()
	if !runtime.DGCheckpoints || f == nil || f.live > 1 || f.entangled || f.tether != "" || len(draft.unfilled) > 0 {
		return
	}

	wasFenced := table.fenced == table.made
	shareBehind(p)
	if wasFenced {
		table.fenced = table.made
	}
}

// shareValue shares all that a value of the channel leads to.
func (c *channel) shareValue(value unsafe.Pointer) {
	if !c.layout.plain {
		before := costOfTable()
		encodeValue(&discarded, c.layout, value, c.layout.size)
		fillSharedEarly()
		c.costOfSharing = costOfTable() - before
	}
}

// chargeSharing follows the passing of a value within this process, which only checkpoints have made shared.
func (c *channel) chargeSharing() {
	if runtime.DGCheckpoints {
		charge(c.costOfSharing)
	}
}

func fillSharedEarly() {
	discarded = lite.Emptied(discarded)
	if len(draft.unfilled) > 0 {
		defer endMoving(beginMoving())
		fillNewObjects()
		noteSharingByStep()
	}
}

// recycle takes the buffers of a state that is no longer needed.
func recycle(s state) {
	clear(s.shared)
	capturing.bytes, capturing.shared = s.frames, s.shared
}

// captureObjects returns the state of the goroutine that has just called runtime.DGCapture, or says why there is
// none. With sharesAll it shares the private objects in place of copying them.
func captureObjects(t *task, sharesAll bool, budget int64) (captured state, refusal string) {
	c := &capturing
	defer clear(runtime.DGCaptured.Pointers)
	c.sharesAll, c.budget = sharesAll, budget
	methodTables.refresh()
	fillSharedEarly()

	c.encode()
	if len(c.toShare) > 0 && c.refusal == "" {
		c.shareRest(t)
		if c.refusal == "" {
			c.encode()
		}
	}
	if c.refusal == "" {
		c.refusal = anywhere.refuseFrames()
	}
	if c.refusal == "" && t.family != nil {
		c.refusal = refuseDescriptors(t.family, c.files.addresses())
	}

	c.toShare = nil
	if c.refusal != "" {
		clear(c.shared)
		c.files = nil
		return captured, c.refusal
	}
	captured = state{site: t.site, labels: runtime.DGLabels(), taking: ownTaking(), frames: c.bytes, shared: c.shared}
	c.bytes, c.shared = nil, nil
	return captured, ""
}

func (s *madeTableSet) refresh() {
	var made []uintptr
	made, s.seen = runtime.DGMadeMethodTables(s.seen)
	for _, address := range made {
		s.made[address] = true
		s.lowest, s.highest = min(s.lowest, address), max(s.highest, address)
	}
}

func (s *madeTableSet) isMade(address uintptr) bool {
	return s.lowest <= address && address <= s.highest && s.made[address]
}

func (c *capture) shareRest(t *task) {
	// A goroutine that is recalled shares its objects once, and then costs nothing more.
	search := searchForSurvival(t.site, c.budget == placement.Unlimited)
	if t.isRecalled() {
		search.budget, search.shunsContainers = c.budget, false
	}

	// Home captures a goroutine only to move it, and has just searched all of this.
	if inMember {
		for _, p := range c.toShare {
			search.follow(p)
		}
	}
	search.visitPending()
	charge(search.SearchTime())

	switch {
	case search.anchor != "" || search.sawFile:
		c.refusal = "it has a file that other goroutines may use"
		if search.anchor != "" {
			c.refusal = "it has " + search.anchor
		}
	case search.isTooMuch():
		c.refusal = tooCostly
	default:
		for _, p := range c.toShare {
			shareBehind(p)
		}
	}
}

func (c *capture) cost() int64 {
	return placement.CostOfCapture(int64(len(c.parts)), c.size)
}

func (c *capture) encode() {
	clear(c.shared)
	c.bytes, c.slots, c.shared, c.parts = c.bytes[:0], lite.Emptied(c.slots), c.shared[:0], append(c.parts[:0], runtime.DGObject{})
	c.toShare, c.files, c.refusal = nil, nil, runtime.DGCaptured.Refusal

	c.encodeFrames(&runtime.DGCaptured)
	for part := 1; part < len(c.parts) && c.refusal == ""; part++ {
		c.encodePart(part)
	}
	c.bytes = append(append(c.bytes, partEnd), c.slots...)
	charge(c.cost())

	clear(c.parts)
	c.indices.Reset()
}

func (c *capture) encodeFrames(f *runtime.DGFrames) {
	w := &c.bytes
	c.size = int64(len(f.Words)) * wordSize
	if c.size > largestCheckpoint/8 {
		c.refusal = "its stack is too deep"
		return
	}
	w.Uint(uint64(f.StackWords))
	w.Uint(uint64(f.PC))
	w.Uint(uint64(f.BP))
	w.Bytes(f.Kinds)

	start := len(*w)
	*w = append(*w, lite.BytesAt(unsafe.Pointer(&f.Words[0]), uintptr(c.size))...)
	for i, kind := range f.Kinds {
		switch offset := uintptr(i) * wordSize; kind {
		case runtime.DGPointer:
			c.encodePointer(0, start, offset, f.Pointers[i])
			c.refuseIterator(f, i)
		case runtime.DGNumber:
			c.inspectWord(start, offset, f.Words[i])
		}
	}
}

// inspectWord finds the first words of interfaces on the stack. To change a dead word too does no harm.
func (c *capture) inspectWord(start int, offset, word uintptr) {
	if word < 1<<32 || word >= 1<<48 {
		return
	}

	if methodTables.isMade(word) {
		c.encodePointer(0, start, offset, image.Pointer(uint64(word)))
	} else if object, _, t := runtime.DGDescribeAddress(word); object == word && t != nil && layoutOf(t).isType {
		c.encodePointer(0, start, offset, image.Pointer(uint64(word)))
	}
}

// refuseIterator recognises the state of a range over a map by its first four words, of which the ith is the last:
// two pointers, the map's type and the map. That state fits only an exact copy of the map.
func (c *capture) refuseIterator(f *runtime.DGFrames, i int) {
	if i < 3 || !runtime.DGIsMapType(f.Pointers[i-1]) || f.Kinds[i-2] == runtime.DGNumber || f.Kinds[i-3] == runtime.DGNumber {
		return
	}

	switch found := runtime.DGFind(f.Pointers[i]); {
	case found.Index != 0 || found.IsMap && c.sharesAll:
		c.refusal = "it ranges over a shared map"
	case found.IsMap && hashesAddresses(found.Type):
		c.refusal = "it ranges over a map with pointers in its keys"
	}
}

func hashesAddresses(mapType *abi.Type) (does bool) {
	key := layoutOf(mapType.Key())
	if !key.plain {
		key.eachLeaf(0, 0, key.size, func(leaf *layout, _, _ uintptr) { does = does || leaf.kind == kindPointer })
	}
	return does
}

// encodePointer handles the word at an offset of a part, whose bytes begin at start.
func (c *capture) encodePointer(part, start int, offset uintptr, p unsafe.Pointer) {
	if isSameEverywhere(p) {
		*(*uintptr)(unsafe.Pointer(&c.bytes[start+int(offset)])) = uintptr(p)
		return
	}

	kind, first, second := c.slotFor(p)
	c.slots.Uint(uint64(part))
	c.slots.Uint(uint64(offset))
	c.slots.Byte(kind)
	c.slots.Uint(uint64(first))
	c.slots.Uint(uint64(second))
}

func (c *capture) slotFor(p unsafe.Pointer) (kind byte, first, second int) {
	found := runtime.DGFind(p)
	if found.Start == nil && methodTables.isMade(uintptr(p)) {
		table := (*abi.ITab)(p)
		if !typeinfo.CanTravel(table.Type) {
			c.refusal = "it has " + reflectAnchor
		}
		return slotMethods, c.list(unsafe.Pointer(table.Inter)), c.list(unsafe.Pointer(table.Type))
	}

	if o := knownObject(p, found); o != nil {
		if o.kind == immovableObject && o.madeHere() && !(atHome && o.isTimerChannel()) {
			c.refusal = "it has " + o.detail.(string)
		}
		return slotShared, c.list(p), 0
	}
	if image.WordLeadingTo(found.Start) != 0 || derivedTypeAt(found) != nil {
		return slotShared, c.list(p), 0
	}

	switch isChannel := found.Type == runtime.DGChannelType(); {
	case found.Start == nil:
		c.refusal = "it has " + foreignAnchor
	case found.Unknown:
		c.refusal = "it has " + reflectAnchor
	case !isChannel && layoutOf(found.Type).isWeakHandle: // frames have no types by which to tell the pointer itself
		c.refusal = "it has " + weakAnchor
	case isChannel && !c.sharesAll && runtime.DGTimerOf(found.Start) != nil:
		return slotChannel, c.add(runtime.DGFind(runtime.DGTimerOf(found.Start))), 0
	case c.sharesAll && !isTableOfMap(found.Type):
		c.toShare = append(c.toShare, p)
	default:
		return slotPart, c.add(found), int(uintptr(p) - uintptr(found.Start))
	}
	return slotShared, 0, 0
}

// isTableOfMap recognises the memory of a map whose header lies on the stack. No barrier sees its changes.
func isTableOfMap(t *abi.Type) bool {
	if t == nil {
		return false
	}
	if t.Kind() == abi.Pointer {
		t = t.Elem()
	}
	name, _ := runtime.DGTypeName(t)
	return typeinfo.QualifiedName(t) == "internal/runtime/maps.table" || t.Kind() == abi.Struct && stringslite.HasPrefix(name, "map.group[")
}

func (c *capture) list(p unsafe.Pointer) int {
	c.shared = append(c.shared, p)
	return len(c.shared) - 1
}

// add returns the number of a private object's part.
func (c *capture) add(found runtime.DGObject) int {
	if part := c.indices.Add(uintptr(found.Start), len(c.parts)); part != len(c.parts) {
		return part
	}
	c.parts = append(c.parts, found)

	c.size += int64(found.Size)
	if c.size+int64(len(c.slots)+16*len(c.shared)) > largestCheckpoint {
		c.refusal = "its private objects have more than " + lite.Decimal(largestCheckpoint>>20) + " MiB"
	} else if c.cost() > c.budget {
		c.refusal = tooCostly
	}
	return len(c.parts) - 1
}

func (c *capture) encodePart(part int) {
	found, w := c.parts[part], &c.bytes
	if found.Type == runtime.DGChannelType() {
		c.encodeChannel(found.Start)
		return
	}

	kind, l := c.classify(found)
	w.Byte(kind)
	if c.refusal != "" {
		return
	}
	if kind == partTimer {
		c.encodeTimer(found.Start)
		return
	}

	size := found.Size / l.size * l.size
	w.Uint(uint64(uintptr(unsafe.Pointer(found.Type))))
	w.Uint(uint64(size))
	if kind == partNumbers {
		*w = narrow.Append(*w, lite.BytesAt(found.Start, size))
		return
	}

	c.encodeMemory(part, l, found.Start, size)
	if kind == partFile && c.refusal == "" {
		var saved []byte
		saved, c.refusal = saveFile(l, found.Start)
		w.Bytes(saved)
		c.files = append(c.files, filePart{layout: l, address: found.Start})
	}
}

// classify returns the kind and the layout of a private object, or refuses it.
func (c *capture) classify(found runtime.DGObject) (byte, *layout) {
	if found.IsMap {
		if (*maps.Map)(found.Start).DGIsPaged() {
			c.refusal = "it has a paged map"
		}
		return partMap, layoutOf(mapHeaderType())
	}

	l := layoutOf(found.Type)
	switch {
	case l.isOfRuntime:
		c.refusal = "it is within DistGear's runtime, with a " + typeinfo.QualifiedName(l.typ)
	case l.anchor != "":
		c.refusal = "it has " + l.anchor
	case l.hasFile:
		return partFile, l
	case l.hasOwnState:
		return partTimer, l
	case runtime.DGHasFinalizer(found.Start) && typeinfo.QualifiedName(l.typ) != "os.File":
		c.refusal = "it has an object with a finalizer or cleanup"
	case l.plain:
		return partNumbers, l
	}
	return partMemory, l
}

func mapHeaderType() *abi.Type { return abi.TypeOf((*maps.Map)(nil)).Elem() }

// encodeMemory leaves zeroes in place of slots, and of the fields that each process has for itself.
func (c *capture) encodeMemory(part int, l *layout, memory unsafe.Pointer, size uintptr) {
	start := len(c.bytes)
	c.bytes = append(c.bytes, make([]byte, size)...)
	l.eachLeaf(0, 0, size, func(leaf *layout, offset, size uintptr) {
		switch p := unsafe.Add(memory, offset); leaf.kind {
		case kindWeak:
			c.refusal = "it has " + weakAnchor
		case kindString:
			copy(c.bytes[start+int(offset)+wordSize:], lite.BytesAt(unsafe.Add(p, wordSize), wordSize))
			fallthrough
		case kindPointer, kindMethods:
			c.encodePointer(part, start, offset, *(*unsafe.Pointer)(p))
		default:
			copy(c.bytes[start+int(offset):], lite.BytesAt(p, size))
		}
	})
}

func (c *capture) encodeTimer(timer unsafe.Pointer) {
	saved, ok := runtime.DGSaveTimer(timer)
	if !ok || runtime.DGFind(runtime.DGChannelOf(timer)).Index != 0 {
		c.refusal = "it has a timer of AfterFunc, or one of a module older than Go 1.23"
	}
	c.bytes.Bytes(lite.BytesAt(unsafe.Pointer(&saved), unsafe.Sizeof(saved)))
}

// encodeChannel copies a private channel. The goroutine has no relatives, so none waits at it.
func (c *capture) encodeChannel(channel unsafe.Pointer) {
	element, capacity, ofTimer, inBubble := runtime.DGDescribeChannel(channel)
	if ofTimer || inBubble || !runtime.DGInImage(unsafe.Pointer(element)) {
		c.refusal = "it has the channel of a timer in a module older than Go 1.23, or one that reflect or synctest has made"
		return
	}

	w, part := &c.bytes, 0
	values, n, closed := runtime.DGReadChannel(channel)
	if found := runtime.DGFind(values); found.Start != nil {
		part = c.add(found)
	}
	w.Byte(partChannel)
	w.Uint(uint64(uintptr(unsafe.Pointer(element))))
	w.Uint(uint64(capacity))
	w.Uint(uint64(part))
	w.Uint(uint64(n))
	w.Bool(closed)
}
