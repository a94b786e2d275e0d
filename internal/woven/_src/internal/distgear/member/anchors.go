package member

// This file searches what a goroutine leads to, before it travels: for what keeps it in its process, and
// for what it would cost to share all that.
//
// An anchor is a socket, a pipe or the like that the closure leads to, or a variable that its code
// names. The search may miss one. A socket then works by calls to its process, and for the rest see
// misplaced. An ordinary file is no anchor, since it is so often only at hand: its use is a cost.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// mostOfString bounds what a string weighs. The length of one that is being written may be any number.
const mostOfString = 1 << 30

// An anchorSearch walks all that goroutines of one site lead to. It remembers what it has found
// harmless, for the next goroutine, and is of no further use once find has reported false. It never
// releases the lock, but the program's goroutines may change what it reads.
type anchorSearch struct {
	site   *site
	budget int64

	visited       lite.AddressSet // starts of objects, variables and functions
	pending       []lead
	latestMethods *abi.ITab // the table whose methods it has followed last

	// thorough makes the search follow code, variables and shared objects too. All goroutines of a site have the same, so
	// that is needed once.
	thorough    bool
	skipsShared bool // an earlier search of the site has seen the shared objects, so a thorough one stops at them too
	weighing    bool // the search is among variables that the goroutine does not name, where no anchor counts

	shunsContainers bool // see isTooMuch

	through string // the variable that has led to the object at hand, allVariables, or ""
	anchor  string // what it has found, or ""
	sawFile bool

	sawContainer bool // a private object into which the program can put others
	callsKernel  bool // the code that it has followed may use a descriptor by its number

	placement.Weight
	costs  map[string]int64 // the parts of the weight's cost, by through
	booked int64            // their sum
}

// allVariables takes the place of a variable's name while the search weighs all of them.
const allVariables = "*"

// A lead is a pointer that the search has yet to follow.
type lead struct {
	pointer unsafe.Pointer
	through string
}

func newSearch(s *site, budget int64) *anchorSearch {
	search := &anchorSearch{site: s, budget: budget, thorough: !s.Searched || s.mayMeetNewMapping()}

	// The commit that takes a goroutine away also takes all that this process has changed.
	if len(departures) == 0 {
		search.Bytes = changedBytes()
	}
	return search
}

// changedBytes returns how much shared memory the next commit has to compare, and may have to send.
func changedBytes() int64 {
	return int64(len(runtime.DGHotCards())) * runtime.DGCardSize
}

func (s *anchorSearch) isOver() bool { return s.anchor != "" || s.Cost() > s.budget }

// find reports whether a goroutine can travel within the budget. If it has an anchor, its whole site
// stays from now on.
func (s *anchorSearch) find(run func()) bool {
	s.turnTo("")
	s.follow(closureOf(run))
	s.visitPending()

	if s.anchor == "" && s.needsDescriptor() {
		s.anchor, s.through = "the descriptor of a file", ""
	}
	if s.anchor == "" && s.site.mayMissMapping() {
		s.anchor, s.through = "mapped memory, which a member that was started separately cannot have", ""
	}
	if s.anchor != "" {
		if s.through != "" {
			s.anchor += ", through the variable " + s.through
		}
		s.site.keepAtHome("it uses " + s.anchor)
		return false
	}
	if s.isOver() {
		return false
	}
	s.site.Searched = true
	s.weighVariables()
	s.thorough = s.site.mayMeetNewMapping()
	return !s.isOver()
}

// needsDescriptor reports whether the goroutine has to stay because it may ask for the descriptor of one of this process's
// files. Such code often lies on a path for errors, and never runs. So a goroutine that can go home when it gets there may
// travel.
func (s *anchorSearch) needsDescriptor() bool {
	if !s.site.usesDescriptors || !s.sawFile {
		return false
	}
	if s.site.startsCommands || !survival.enabled || !atHome {
		return true
	}
	s.waiveAnchor()
	return false
}

// weighVariables adds the cost of all variables, which the first goroutine that travels takes with it.
func (s *anchorSearch) weighVariables() {
	if !table.hasVariables && len(departures) == 0 && s.budget != placement.Unlimited {
		s.turnTo(allVariables)
		s.weighing = true
		for _, v := range image.Variables() {
			s.visitVariable(v)
		}
		s.visitPending()
		s.weighing = false
	}
}

func (s *anchorSearch) visitPending() {
	for len(s.pending) > 0 && !s.isOver() {
		next := s.pending[len(s.pending)-1]
		s.pending = s.pending[:len(s.pending)-1]
		s.turnTo(next.through)
		if runtime.DGInImage(next.pointer) {
			s.visitImage(next.pointer)
		} else {
			s.visitHeap(next.pointer)
		}
	}
}

// turnTo sets through, to which the further cost is due.
func (s *anchorSearch) turnTo(through string) {
	if through != s.through {
		s.bookCost()
		s.through = through
	}
}

func (s *anchorSearch) bookCost() {
	if s.costs == nil {
		s.costs = map[string]int64{}
	}
	s.costs[s.through] += s.Cost() - s.booked
	s.booked = s.Cost()
}

// noteHeaviest follows a search that has found too much. A search looks beyond its budget, so what it has visited last
// may weigh nothing.
func (s *anchorSearch) noteHeaviest() {
	s.bookCost()
	heaviest := ""
	for through, cost := range s.costs {
		if cost > s.costs[heaviest] {
			heaviest = through
		}
	}

	switch heaviest {
	case "":
		s.site.heaviest = "the data reachable from its goroutines"
	case allVariables:
		s.site.heaviest = "the program's variables"
	default:
		s.site.heaviest = "the data reachable from the variable " + heaviest
	}
}

// reaches reports whether another process would have the memory at an address, after a complete search.
func (s *anchorSearch) reaches(address uintptr) bool {
	start, index, _ := runtime.DGDescribeAddress(address)
	if start == 0 {
		return image.VariableAt(image.Pointer(uint64(address))) != nil
	}
	return index != 0 || s.visited.Has(start)
}

func (s *anchorSearch) noteAnchor(what string) {
	if !s.weighing {
		s.anchor = what
	}
}

func (s *anchorSearch) follow(p unsafe.Pointer) {
	s.Words++
	if p != nil && (s.thorough && !s.weighing || !runtime.DGInImage(p)) {
		s.pending = append(s.pending, lead{p, s.through})
	}
}

// followCode follows a function, unless it belongs to the standard library.
func (s *anchorSearch) followCode(entry uintptr) {
	if _, ofProgram := image.ReferencesOf(entry); ofProgram {
		s.follow(image.Pointer(uint64(entry)))
	}
}

// firstVisit marks p as visited, and reports whether it was not before.
func (s *anchorSearch) firstVisit(p unsafe.Pointer) bool {
	s.Visits++
	return s.visited.Add(uintptr(p))
}

// visitImage follows what a variable holds, or what the code of a function names.
func (s *anchorSearch) visitImage(p unsafe.Pointer) {
	if v := image.VariableAt(p); v != nil {
		if anchor := anchorOfC(v); anchor != "" {
			s.site.packageOfC = placement.PackageOf(v.Name)
			s.noteAnchor(anchor)
			return
		}
		if v.HasName() {
			s.turnTo(v.Name)
		}
		s.visitVariable(v)
		return
	}
	if !s.firstVisit(p) {
		return
	}

	references, isFunction := image.ReferencesOf(uintptr(p))
	for _, r := range references {
		s.follow(r.Address)
	}
	if !isFunction && asksForDescriptors(uintptr(p)) {
		s.site.usesDescriptors = true
	}
	if !isFunction && startsCommands(uintptr(p)) {
		s.site.usesDescriptors, s.site.startsCommands = true, true
	}
	if !isFunction && namesClient(uintptr(p)) {
		s.site.usesClient = true
	}
	if !isFunction && usesHandles(uintptr(p)) {
		s.noteAnchor("a cgo.Handle")
	}
	if !isFunction && mayTakeDescriptor(uintptr(p)) {
		s.callsKernel = true
	}
	if !isFunction && uintptr(p)%wordSize == 0 && runtime.DGImageRest(p) > wordSize {
		s.followCode(*(*uintptr)(p)) // if p is a function value
	}
}

func (s *anchorSearch) visitVariable(v *image.Variable) {
	if !s.firstVisit(v.Address) {
		return
	}
	if v.Index == 0 {
		s.Objects++
		s.Bytes += int64(v.Size)
	}
	s.visitMemory(layoutOf(v.Type), v.Address, v.Size)
}

// asksForDescriptors reports whether a function of the standard library needs a file's descriptor, which
// only the process that opened the file has.
func asksForDescriptors(entry uintptr) bool {
	f := runtime.FuncForPC(entry)
	if f == nil {
		return false
	}

	name := f.Name()
	for _, prefix := range [...]string{"os.(*File).Fd", "os.(*File).dgRequireHere", "net.File"} {
		if stringslite.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// startsCommands reports whether a function of the standard library is one for child processes.
func startsCommands(entry uintptr) bool {
	name := runtime.FuncForPC(entry).Name()
	return stringslite.HasPrefix(name, "os.StartProcess") || stringslite.HasPrefix(name, "os/exec.")
}

// mayTakeDescriptor reports whether a function is one of package syscall, but for the likes of Getpid.
func mayTakeDescriptor(entry uintptr) bool {
	name, found := stringslite.CutPrefix(runtime.FuncForPC(entry).Name(), "syscall.")
	return found && !lite.Contains([]string{"rawSyscallNoError", "Getpid", "Getenv", "Environ", "Getpagesize", "Errno.Error", "(*Errno).Error"}, name)
}

// visitHeap looks at the object that p points into, which may also be a stand-in or foreign memory.
func (s *anchorSearch) visitHeap(p unsafe.Pointer) {
	// Most pointers lead to the start of an object, and many to one that is known.
	if s.visited.Has(uintptr(p)) {
		s.Visits++
		return
	}

	found := runtime.DGFind(p)
	if image.WordLeadingTo(found.Start) != 0 || derivedTypeAt(found) != nil {
		return // every process has such an object of its own
	}
	if found.Start != nil && !s.firstVisit(found.Start) {
		return
	}
	if found.Start == nil && s.visitMapping(p) {
		return
	}

	o := knownObject(p, found)
	private := o == nil
	if private {
		described := describePrivate(p, found)
		o = &described
		s.sawContainer = s.sawContainer || o.kind == mapObject || o.kind == channelObject ||
			o.kind == memoryObject && !o.layout.plain && !o.layout.isClosure && typeinfo.QualifiedName(o.layout.typ) != "sync.WaitGroup"
		s.Objects++
		s.Bytes += int64(o.bytesOnCards())
	}

	switch {
	case o.isTimerChannel() && atHome && (private || o.madeHere()):
		s.waiveAnchor()
	case o.kind == immovableObject:
		// Staying here would not help a goroutine that uses an object of another process.
		if private || o.madeHere() {
			s.noteAnchor(o.detail.(string))
		}
	case !private && (!s.thorough || s.skipsShared):
		// Sharing the closure would stop here too.
	case o.kind == mapObject && private:
		s.visitMap(settledMapType(o.address), o.address)
	case o.kind == mapObject:
		s.visitMap(o.detail.(*sharedMap).typ, o.address)
	case o.isStream() && (private || o.madeHere()):
		s.noteAnchor("a file that is a pipe or device")
	case o.kind == memoryObject:
		s.visitMemory(o.layout, o.address, o.size)

		// The finalizer of a file only closes it.
		if s.anchor == "" && private && runtime.DGHasFinalizer(o.address) && !o.layout.hasFile && typeinfo.QualifiedName(o.layout.typ) != "os.File" {
			s.noteAnchor("an object with a finalizer or cleanup")
		}
	}
}

// IsStream is set by package internal/poll. It reports whether a descriptor is open, and is no ordinary
// file or folder.
var IsStream func(descriptor unsafe.Pointer) bool

// isStream reports whether the object is a pipe or device of package os, which begins with its descriptor.
func (o *object) isStream() bool {
	return o.kind == memoryObject && o.layout.hasFile && typeinfo.QualifiedName(o.layout.typ) == "os.file" && IsStream(o.address)
}

// visitMap visits the keys and elements of a map. It skips a paged one, whose entries may be on disk.
func (s *anchorSearch) visitMap(t *runtime.DGMapType, m unsafe.Pointer) {
	if t == nil || (*maps.Map)(m).DGIsPaged() {
		return
	}

	if !(*maps.Map)(m).DG.Shared {
		s.AddMap(int64((*maps.Map)(m).Used()), int64(t.Key.Size()+t.Elem.Size()))
	}
	if s.isOver() || !t.Key.Pointers() && !t.Elem.Pointers() {
		return
	}

	if !(*maps.Map)(m).DG.Shared && hasLostKeys(m) {
		s.noteAnchor(lostKeysAnchor)
		return
	}

	keys, elements := layoutOf(t.Key), layoutOf(t.Elem)
	lite.EachEntry(t, (*maps.Map)(m), func(key, element unsafe.Pointer) {
		s.visitMemory(keys, key, keys.size)
		s.visitMemory(elements, element, elements.size)
	})
}

// visitMemory follows the pointers in a row of elements, unless their type is an anchor itself.
func (s *anchorSearch) visitMemory(l *layout, start unsafe.Pointer, size uintptr) {
	if l.anchor != "" && !s.weighing {
		s.anchor = l.anchor
		return
	}
	s.noteLayout(l)
	s.sawFile = s.sawFile || l.hasFile && !s.weighing
	if l.isClosure {
		s.followCode(*(*uintptr)(start))
	}
	if l.plain || s.isOver() {
		return
	}

	l.eachLeaf(0, 0, size, func(leaf *layout, offset, _ uintptr) {
		switch p := unsafe.Add(start, offset); leaf.kind {
		case kindPointer:
			s.follow(*(*unsafe.Pointer)(p))
		case kindWeak:
			s.noteAnchor(weakAnchor)
		case kindString:
			s.Bytes += int64(min((*stringHeader)(p).length, mostOfString))
		case kindMethods:
			if table := *(**abi.ITab)(p); table != nil && s.thorough {
				s.followMethods(table)
			}
		}
	})
}

// followMethods follows all methods of an interface, since the goroutine may call any.
func (s *anchorSearch) followMethods(table *abi.ITab) {
	if table == s.latestMethods || s.weighing {
		return
	}

	s.latestMethods = table
	for _, method := range unsafe.Slice(&table.Fun[0], len(table.Inter.Methods)) {
		s.followCode(method)
	}
}
