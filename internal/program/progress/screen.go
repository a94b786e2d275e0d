package progress

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	// lookEvery is the time between two looks at the terminal, since no signal tells of a change of its mode.
	lookEvery = 100 * time.Millisecond

	// A smaller terminal is left to the program.
	leastRows, leastColumns = 10, 30
)

// Control sequences of the VT100.
const (
	saveCursor, restoreCursor = "\x1b7", "\x1b8" // with its colours

	down, up  = "\x1bD", "\x1b[A" // both keep the column, unlike a newline; down scrolls if it must
	plain     = "\x1b[m"
	scrollAll = saveCursor + "\x1b[r" + restoreCursor

	// releaseAnywhere gives the rows back if their place is not known: it erases all below the cursor's line.
	releaseAnywhere = scrollAll + down + saveCursor + plain + "\r\x1b[J" + restoreCursor + up
)

// A terminal is what a Screen needs of the system.
type terminal interface {
	io.Writer

	// look returns the size, and reports whether this process is in the foreground and the terminal in line mode.
	look() (window size, isFree bool)

	// guard sees to it that releaseAnywhere is written if this process is suspended or killed before dismiss is
	// called. wasReleased reports whether a suspension has caused that.
	guard() (wasReleased func() bool, dismiss func(), err error)
}

type size struct{ rows, columns int }

// A Screen shows snapshots in the last rows of a terminal. It is safe for concurrent use, and while other code or
// other processes write to that terminal.
//
// The Screen takes its rows out of the terminal's scroll region, so other output scrolls above them. Each change is
// one write, which the kernel does not interleave with others, and leaves the cursor at its place in the text.
//
// The obvious design erases a bar before each output and draws it again afterwards. All output would have to pass
// through this process for that, and the program would no longer have the real terminal.
type Screen struct {
	terminal terminal // nil: the Screen does nothing
	closed   chan struct{}
	looking  sync.WaitGroup

	mu          sync.Mutex
	latest      Snapshot
	isClosed    bool
	height      int // of the reserved rows; the fields below are valid unless it is 0
	window      size
	wasReleased func() bool
	dismiss     func()
}

// NewScreen returns a Screen that draws on w. It does nothing if w is no terminal, if TERM is dumb or empty, or if
// DISTGEAR_PROGRESS is off. The caller must call Close.
func NewScreen(w io.Writer) *Screen {
	file, isFile := w.(*os.File)
	if !isFile || !isWanted() {
		return newScreen(nil)
	}
	return newScreen(openTerminal(file))
}

func isWanted() bool {
	switch strings.ToLower(strings.TrimSpace(os.Getenv("DISTGEAR_PROGRESS"))) {
	case "off", "false", "no", "0":
		return false
	}
	return os.Getenv("TERM") != "" && os.Getenv("TERM") != "dumb"
}

func newScreen(t terminal) *Screen {
	s := &Screen{terminal: t, closed: make(chan struct{})}
	if s.IsOn() {
		s.looking.Go(s.followTerminal)
	}
	return s
}

// IsOn reports whether the Screen may ever draw.
func (s *Screen) IsOn() bool { return s.terminal != nil }

// Show replaces what the Screen shows, at once. An empty Snapshot gives the rows back.
func (s *Screen) Show(snapshot Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.IsOn() && !s.isClosed {
		s.latest = snapshot
		s.draw()
	}
}

// Close erases the rows and gives them back. Later calls of Show and Close do nothing.
func (s *Screen) Close() {
	s.mu.Lock()
	if s.IsOn() && !s.isClosed {
		s.latest, s.isClosed = Snapshot{}, true
		s.draw()
		close(s.closed)
	}
	s.mu.Unlock()

	s.looking.Wait()
}

// followTerminal reacts between two snapshots to a new size, and to a program that takes the whole terminal.
func (s *Screen) followTerminal() {
	looks := time.NewTicker(lookEvery)
	defer looks.Stop()

	for {
		select {
		case <-s.closed:
			return
		case <-looks.C:
		}

		s.mu.Lock()
		if window, isFree := s.terminal.look(); s.height > 0 && (!isFree || window != s.window) {
			s.draw()
		}
		s.mu.Unlock()
	}
}

// draw makes the terminal show the latest snapshot, or nothing if the terminal is not free.
func (s *Screen) draw() {
	window, isFree := s.terminal.look()
	var lines []string
	if isFree && window.rows >= leastRows && window.columns >= leastColumns {
		lines = s.latest.Lines(window.columns - 1) // some terminals wrap at the last column
	}

	// Fewer lines keep their rows, or the program's output would jump up and down.
	if s.height > 0 && (len(lines) == 0 || len(lines) > s.height || window != s.window || s.wasReleased()) {
		s.release(window)
	}
	if len(lines) == 0 {
		return
	}

	makeRoom := ""
	if s.height == 0 {
		var err error
		if s.wasReleased, s.dismiss, err = s.terminal.guard(); err != nil {
			return
		}
		s.height, s.window = len(lines), window
		makeRoom = strings.Repeat(down, s.height) + strings.Repeat(up, s.height)
	}

	// The region is set each time, because the program may have reset the terminal.
	_, _ = fmt.Fprintf(s.terminal, "%s%s\x1b[1;%dr%s%s", makeRoom, saveCursor, window.rows-s.height, s.fillRows(lines), restoreCursor)
}

// fillRows returns the sequence that erases the reserved rows and writes the lines into them.
func (s *Screen) fillRows(lines []string) string {
	text := []byte(plain)
	for i := range s.height {
		text = fmt.Appendf(text, "\x1b[%d;1H\x1b[2K", s.window.rows-s.height+1+i)
		if i < len(lines) {
			text = append(text, lines[i]...)
		}
	}
	return string(text)
}

// release gives back the reserved rows of a terminal that now has the size window.
func (s *Screen) release(window size) {
	switch {
	case s.wasReleased(): // the rows may have the shell's text by now
	case window != s.window:
		_, _ = io.WriteString(s.terminal, releaseAnywhere)
	default:
		_, _ = io.WriteString(s.terminal, saveCursor+s.fillRows(nil)+restoreCursor+scrollAll)
	}
	s.dismiss()
	s.height = 0
}
