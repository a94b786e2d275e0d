package launch

import (
	"io"
	"sync"
)

// maxHeld is the most that a heldOutput holds back, in bytes.
const maxHeld = 256 << 10

// heldOutput is the real standard error of a member. The program's own output goes through home;
// what arrives here is from Go's runtime or from a child process. It is held back for a moment,
// because the trace of a panic must appear at home, behind the member's other output.
type heldOutput struct {
	to io.Writer

	mu   sync.Mutex
	held []byte
	old  int // how many bytes of held the last passOld has seen

	words lastWords
}

// Write implements io.Writer.
func (h *heldOutput) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.words.read(b)
	h.held = append(h.held, b...)
	h.passLocked(len(h.held) - maxHeld)
	return len(b), nil
}

// reasonOfEnd returns what the output says about the end of the process.
func (h *heldOutput) reasonOfEnd() endReason {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.words.reason
}

// passAllButTrace passes on what precedes the last words, and drops those.
func (h *heldOutput) passAllButTrace() {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.passLocked(len(h.held) - h.words.length)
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
