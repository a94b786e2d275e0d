package witness

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

const (
	// longestStop is the time after which a look lets the program run before it copies further stacks, in nanoseconds.
	longestStop = 2e6

	// mainGoroutine is the ID of the goroutine of function main.
	mainGoroutine = 1
)

// stacks has the variables that goroutines keep across the turns of their loops.
type stacks struct {
	locals       map[uintptr][]local // by the entry of their function
	noted        map[slot]notedSlot
	longestPause int64
}

// A local is one line of a runtime.DGReferenceLocals.
type local struct {
	offset, size int
	step         protocol.PlaceStep
}

// A slot identifies a variable in one call, wherever the stack has moved.
type slot struct {
	goroutine uint64
	entry     uintptr
	depth     uintptr // from the bottom of the stack
}

type notedSlot struct {
	place *place
	hash  uint64
}

// A stack is the copy of one that waits.
type stack struct {
	runtime.DGFrames
	goroutine uint64
	calls     []runtime.DGFrame
}

func (n *notes) addStacks() {
	s := &n.stacks
	s.locals, s.noted = map[uintptr][]local{}, map[slot]notedSlot{}
	for code, lines := range textsByAddress(runtime.DGReferenceLocals) {
		s.locals[uintptr(code)] = parseLocals(lines)
	}

	s.each(func(copied *stack) {
		if servesConnection(copied) {
			return
		}
		passThrough := func() {
			start := uintptr(0)
			for _, call := range copied.calls {
				end := min(call.Arguments/wordSize, copied.StackWords)
				if !isOfDistGear(runtime.FuncForPC(call.Entry).Name()) {
					for _, p := range copied.Pointers[start:end] {
						n.follow(p, nil)
					}
				}
				start = end
			}
			n.walk()
		}

		// The main goroutine mostly leads to the handlers, whose variables make better names than its own.
		if copied.goroutine == mainGoroutine {
			passThrough()
		}
		s.eachLocal(copied, func(at slot, l local, start uintptr) {
			p := n.places.below(nil, l.step)
			s.noted[at] = notedSlot{p, copied.hash(start, l.size)}
			for word := start / wordSize; word < (start+uintptr(l.size))/wordSize; word++ {
				n.follow(copied.Pointers[word], p)
			}
		})
		n.walk()
		passThrough()
	})
}

// servesConnection reports whether a goroutine ends with its client, as far as its first function shows that.
func servesConnection(s *stack) bool {
	for _, call := range s.calls[max(len(s.calls)-3, 0):] { // after goexit and the wrapper of the go statement
		if runtime.FuncForPC(call.Entry).Name() == "net/http.(*conn).serve" {
			return true
		}
	}
	return false
}

func (s *stacks) compare(noteChange func(*place)) {
	if len(s.noted) == 0 {
		return
	}
	s.each(func(copied *stack) {
		s.eachLocal(copied, func(at slot, l local, start uintptr) {
			if noted, found := s.noted[at]; found && noted.hash != copied.hash(start, l.size) {
				noteChange(noted.place)
			}
		})
	})
}

// each visits a copy of the stack of each goroutine that waits.
func (s *stacks) each(visit func(*stack)) {
	for index := uintptr(0); index < runtime.DGGoroutineSlots(); {
		var batch []*stack
		member.Lock()
		began := runtime.DGNow()
		runtime.DGWithWorldStopped(func() {
			for stopped := runtime.DGNow(); index < runtime.DGGoroutineSlots() && runtime.DGNow() < stopped+longestStop; index++ {
				copied := &stack{}
				if copied.goroutine, copied.calls = runtime.DGCopyWaiting(index, &copied.DGFrames); copied.goroutine != 0 {
					batch = append(batch, copied)
				}
			}
		})
		s.longestPause = max(s.longestPause, runtime.DGNow()-began)
		member.Unlock()

		for _, copied := range batch {
			copied.restorePointers()
			visit(copied)
		}
	}
}

// restorePointers makes the words of a variable the same whether it is live or not, and wherever the stack lies.
func (s *stack) restorePointers() {
	for i, kind := range s.Kinds {
		if kind != runtime.DGNumber {
			s.Words[i] = uintptr(s.Pointers[i])
		}
	}
}

func (s *stack) hash(start uintptr, size int) uint64 {
	return runtime.DGHashBytes(lite.BytesAt(unsafe.Add(unsafe.Pointer(&s.Words[0]), start), uintptr(size)), 0)
}

// eachLocal visits the lasting variables of a stack, with their offsets in its words.
func (s *stacks) eachLocal(copied *stack, visit func(at slot, l local, start uintptr)) {
	for _, call := range copied.calls {
		for _, l := range s.locals[call.Entry] {
			base := call.Arguments
			if l.offset < 0 {
				base = call.Locals
			}
			start := base + uintptr(l.offset)
			if end := wordSize * copied.StackWords; start < end && start+uintptr(l.size) <= end {
				visit(slot{copied.goroutine, call.Entry, end - start}, l, start)
			}
		}
	}
}

func parseLocals(lines string) (locals []local) {
	for lines != "" {
		var line string
		line, lines, _ = stringslite.Cut(lines, "\n")
		offset, line, _ := stringslite.Cut(line, "\t")
		size, line, _ := stringslite.Cut(line, "\t")
		name, function, _ := stringslite.Cut(line, "\t")
		if holdsState(image.PackageOf(function)) {
			locals = append(locals, local{parseNumber(offset), parseNumber(size), protocol.PlaceStep{Kind: protocol.PlaceLocal, Scope: function, Name: name}})
		}
	}
	return locals
}

func parseNumber(text string) (n int) {
	digits, isNegative := stringslite.CutPrefix(text, "-")
	for _, digit := range digits {
		n = 10*n + int(digit-'0')
	}
	if isNegative {
		return -n
	}
	return n
}
