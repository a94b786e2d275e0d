package launch

import (
	"bytes"
	"io"
	"regexp"
	"sync"
)

// maxHeld is the most that a heldOutput holds back, in bytes.
const maxHeld = 256 << 10

// maxHeadline is the number of bytes of a line that show whether it is a headline.
const maxHeadline = 100

// A headline begins the last words of a process. Go indents all further lines of a panic's text, so the program's own
// words make none. A child process may print one, but then the member's own comes later.
var (
	headline         = regexp.MustCompile(`^(panic|fatal error|SIG[A-Z]+|distgear): `)
	headlineOfMemory = regexp.MustCompile(`^fatal error: .*(out of memory|cannot allocate memory|failed to reserve page summary memory)`)
)

// heldOutput is the real standard error of a member. The program's own output goes through home;
// what arrives here is from Go's runtime or from a child process. It is held back for a moment,
// because the trace of a panic must appear at home, behind the member's other output.
type heldOutput struct {
	to io.Writer

	mu   sync.Mutex
	held []byte
	old  int // how many bytes of held the last passOld has seen

	line        []byte // the beginning of the present line
	outOfMemory bool   // the latest headline says so
}

// Write implements io.Writer.
func (h *heldOutput) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.readHeadlinesLocked(b)
	h.held = append(h.held, b...)
	h.passLocked(len(h.held) - maxHeld)
	return len(b), nil
}

func (h *heldOutput) readHeadlinesLocked(b []byte) {
	for part := range bytes.Lines(b) {
		h.line = append(h.line, part[:min(len(part), maxHeadline-len(h.line))]...)
		if part[len(part)-1] != '\n' {
			return
		}
		if headline.Match(h.line) {
			h.outOfMemory = headlineOfMemory.Match(h.line)
		}
		h.line = h.line[:0]
	}
}

// endsOutOfMemory reports whether the last words are those of Go's runtime when it gets no more memory.
func (h *heldOutput) endsOutOfMemory() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.outOfMemory
}

// passAllButTrace passes on what precedes a fatal error, and drops the rest.
func (h *heldOutput) passAllButTrace() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.passLocked(bytes.LastIndex(h.held, []byte("fatal error: ")))
	h.held, h.old = nil, 0
}

// passOld passes on what was held at its previous call.
func (h *heldOutput) passOld() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.passLocked(h.old)
	h.old = len(h.held)
}

// passAll passes on all that is held.
func (h *heldOutput) passAll() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.passLocked(len(h.held))
}

func (h *heldOutput) passLocked(n int) {
	if n > 0 {
		_, _ = h.to.Write(h.held[:n]) // a CopiedOutput keeps the error
		h.held, h.old = h.held[n:], max(h.old-n, 0)
	}
}

// take returns what is held instead of passing it on.
func (h *heldOutput) take() string {
	h.mu.Lock()
	defer h.mu.Unlock()

	text := string(h.held)
	h.held, h.old = nil, 0
	return text
}
