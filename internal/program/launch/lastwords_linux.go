package launch

import (
	"bytes"
	"regexp"
)

// An endReason is what the last words of a process say about its memory.
type endReason uint8

const (
	otherReason endReason = iota
	noMemory
	noResource // a thread or a mapping was refused, which under a limit on memory means noMemory
)

// maxHeadline is the number of bytes of a line that show what it is.
const maxHeadline = 100

// A headline begins the last words of a process. Go indents all further lines of a panic's text, so the program's own
// words make none. A child process may print one, but then the member's own comes later.
var (
	headline           = regexp.MustCompile(`^(panic|fatal error|SIG[A-Z]+|runtime/cgo|distgear): `)
	headlineOfMemory   = regexp.MustCompile(`^(fatal error|runtime/cgo): .*(out of memory|cannot allocate memory|reserve page summary memory)`)
	headlineOfResource = regexp.MustCompile(`^(runtime/cgo: pthread_create failed|distgear: the system has no memory)`)
)

// uncheckedAllocation is where the collector of Go 1.26 faults if it has got no memory for its queue.
const uncheckedAllocation = "runtime.(*spanQueue).tryDrain("

// lastWords follows the standard error of a process.
type lastWords struct {
	reason endReason
	length int // bytes from the latest headline on

	awaitsFrame bool   // that headline is a fault's, and no frame has followed yet
	line        []byte // the beginning of the present line
	lineLength  int
}

func (w *lastWords) read(output []byte) {
	for part := range bytes.Lines(output) {
		w.line = append(w.line, part[:min(len(part), maxHeadline-len(w.line))]...)
		w.length += len(part)
		w.lineLength += len(part)
		if part[len(part)-1] == '\n' {
			w.judgeLine()
			w.line, w.lineLength = w.line[:0], 0
		}
	}
}

func (w *lastWords) judgeLine() {
	beginsWith := func(text string) bool { return bytes.HasPrefix(w.line, []byte(text)) }

	switch {
	case w.reason != otherReason && beginsWith("SIGABRT: "):
		// Package runtime/cgo aborts after its own headline.
	case headlineOfMemory.Match(w.line):
		w.begin(noMemory)
	case headlineOfResource.Match(w.line):
		w.begin(noResource)
	case headline.Match(w.line):
		w.begin(otherReason)
		w.awaitsFrame = beginsWith("SIGSEGV: ")
	case w.awaitsFrame && beginsWith(uncheckedAllocation):
		w.reason = noMemory
	case beginsWith("\t"): // the second line of a frame
		w.awaitsFrame = false
	}
}

func (w *lastWords) begin(reason endReason) {
	w.reason, w.length, w.awaitsFrame = reason, w.lineLength, false
}
