package geartest

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxLines is how many lines of a child's output are kept.
const maxLines = 2000

// output collects the lines that a child prints. It is the writer for the child's standard output.
type output struct {
	mu         sync.Mutex
	partial    []byte        // the unfinished last line of standard output
	unread     []string      // lines that nextLine has not consumed
	tail       []string      // the last lines of standard output and standard error
	fullStdout *bytes.Buffer // all standard output; nil unless Child.keepStdout
	changed    chan struct{} // closed when a line arrives; nil without waiters
}

// Write records standard output of the child.
func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.fullStdout != nil {
		o.fullStdout.Write(b)
	}

	for line := range bytes.Lines(b) {
		o.partial = append(o.partial, line...)
		if bytes.HasSuffix(line, []byte("\n")) {
			o.addLine(string(bytes.TrimRight(o.partial, "\r\n")), true)
			o.partial = o.partial[:0]
		}
	}
	return len(b), nil
}

// flush records an unfinished last line after the child has exited.
func (o *output) flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.partial) > 0 {
		o.addLine(string(o.partial), true)
		o.partial = nil
	}
}

// addLine records a line and wakes the waiters. The caller holds mu.
func (o *output) addLine(line string, stdout bool) {
	if stdout {
		o.unread = appendBounded(o.unread, line)
	}
	o.tail = appendBounded(o.tail, line)
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// appendBounded appends line and drops the oldest lines beyond maxLines.
func appendBounded(lines []string, line string) []string {
	if len(lines) >= maxLines {
		lines = slices.Delete(lines, 0, len(lines)-maxLines+1)
	}
	return append(lines, line)
}

// nextLine consumes lines until one begins with prefix, and returns its rest. It returns false if
// no such line arrives in time, or if the child has exited and none is left.
func (o *output) nextLine(prefix string, within time.Duration, done <-chan struct{}) (string, bool) {
	deadline := time.NewTimer(within)
	defer deadline.Stop()

	for {
		exited := false
		select {
		case <-done:
			exited = true // all lines have arrived: scan them once more
		default:
		}

		o.mu.Lock()
		for len(o.unread) > 0 {
			line := o.unread[0]
			o.unread = o.unread[1:]
			if rest, ok := strings.CutPrefix(line, prefix); ok {
				o.mu.Unlock()
				return strings.TrimSpace(rest), true
			}
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		changed := o.changed
		o.mu.Unlock()

		if exited {
			return "", false
		}
		select {
		case <-changed:
		case <-done:
		case <-deadline.C:
			return "", false
		}
	}
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Join(o.tail, "\n")
}

// stderr returns the writer for standard error, whose lines Process.Line does not see.
func (o *output) stderr() *stderrWriter { return &stderrWriter{o: o} }

// stderrWriter adds the lines of standard error to an output, marked with "! ".
type stderrWriter struct {
	o       *output
	partial []byte // used by exec's one copying goroutine only
}

func (e *stderrWriter) Write(b []byte) (int, error) {
	for line := range bytes.Lines(b) {
		e.partial = append(e.partial, line...)
		if bytes.HasSuffix(line, []byte("\n")) {
			e.o.mu.Lock()
			e.o.addLine("! "+string(bytes.TrimRight(e.partial, "\r\n")), false)
			e.o.mu.Unlock()
			e.partial = e.partial[:0]
		}
	}
	return len(b), nil
}
