package ship

import (
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// maxLastWords is how much of a process's standard error is kept, in bytes.
const maxLastWords = 600

// LastWords keeps the end of the standard error of ssh or of an agent, which says why it has failed.
// It is safe for concurrent use.
type LastWords struct {
	mu   sync.Mutex
	text []byte
}

// Write implements io.Writer.
func (w *LastWords) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.text = append(w.text, b...)
	w.text = w.text[max(len(w.text)-maxLastWords, 0):]
	return len(b), nil
}

// String returns the last two lines as one.
func (w *LastWords) String() string { return w.Without(nil) }

// Without is String for the lines that noise does not match. A nil noise matches none.
func (w *LastWords) Without(noise *regexp.Regexp) string {
	w.mu.Lock()
	defer w.mu.Unlock()

	var lines []string
	for line := range strings.Lines(string(w.text)) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "Warning: Permanently added") && (noise == nil || !noise.MatchString(line)) {
			lines = append(lines, strings.TrimPrefix(line, "distgear: "))
		}
	}
	return Printable(strings.Join(lines[max(len(lines)-2, 0):], "; "))
}

// Printable returns text from another machine without the characters that control a terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}
