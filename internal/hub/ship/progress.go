package ship

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
)

// How often the progress is shown: as a bar on a terminal, and otherwise as lines.
const (
	barEvery  = 100 * time.Millisecond
	lineEvery = 5 * time.Second
	barWidth  = 30 // characters
)

// Progress shows the user how the start of a run on other machines goes. It is safe for concurrent use.
type Progress struct {
	To       io.Writer
	Terminal bool // To can draw a line again

	mu          sync.Mutex
	sent, total int64 // bytes, of all transfers together
	shownAt     time.Time
	barIsShown  bool
}

// Notify prints a line.
func (p *Progress) Notify(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.eraseBar()
	_, _ = fmt.Fprintf(p.To, "distgear: %s\n", fmt.Sprintf(format, args...))
}

// Expect adds bytes that are going to be sent. A transfer that fails takes its rest back.
func (p *Progress) Expect(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.sent == p.total {
		p.shownAt = time.Now()
	}
	p.total += int64(bytes)
	p.show()
}

// Advance counts bytes that have been sent.
func (p *Progress) Advance(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.sent += int64(bytes)
	p.show()
}

func (p *Progress) show() {
	if p.sent >= p.total {
		p.eraseBar()
		return
	}

	amount := bytesize.Format(p.sent) + " of " + bytesize.Format(p.total)
	switch since := time.Since(p.shownAt); {
	case p.Terminal && (since >= barEvery || !p.barIsShown):
		done := int(barWidth * p.sent / p.total)
		_, _ = fmt.Fprintf(p.To, "\rdistgear: sending [%s%s] %s\x1b[K", strings.Repeat("#", done), strings.Repeat("-", barWidth-done), amount)
		p.shownAt, p.barIsShown = time.Now(), true
	case !p.Terminal && since >= lineEvery:
		_, _ = fmt.Fprintln(p.To, "distgear: sending:", amount)
		p.shownAt = time.Now()
	}
}

func (p *Progress) eraseBar() {
	if p.barIsShown {
		_, _ = io.WriteString(p.To, "\r\x1b[K")
		p.barIsShown = false
	}
}
