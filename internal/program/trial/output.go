package trial

// This file keeps the output of the copies apart from that of the command.

import (
	"bytes"
	"io"
	"sync"
)

// maxLine is the length in bytes at which a copy's line is broken.
const maxLine = 64 << 10

// labelledLines writes whole lines, each behind a label. Any goroutine may use it.
type labelledLines struct {
	to    io.Writer
	label string

	mu   sync.Mutex
	rest []byte // the beginning of a line
}

// Write implements io.Writer. It reports no error, since a copy must not die of a closed terminal.
func (w *labelledLines) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for line := range bytes.Lines(b) {
		if w.rest = append(w.rest, line...); bytes.HasSuffix(line, []byte("\n")) || len(w.rest) >= maxLine {
			w.writeRest()
		}
	}
	return len(b), nil
}

// flush writes a last line that has no end.
func (w *labelledLines) flush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.rest) > 0 {
		w.writeRest()
	}
}

func (w *labelledLines) writeRest() {
	_, _ = io.WriteString(w.to, w.label+string(bytes.TrimSuffix(w.rest, []byte("\n")))+"\n")
	w.rest = w.rest[:0]
}
