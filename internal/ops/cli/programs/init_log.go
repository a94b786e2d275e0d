package programs

import (
	"bytes"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
)

// What a copyLog keeps.
const (
	lastLines    = 10_000
	shownLines   = 20
	mostWarnings = 100
	longestLine  = 4096
)

// warningOfCopy matches a line that DistGear has written in a copy under trial.
var warningOfCopy = regexp.MustCompile(`^copy \d+ \| (distgear: .*)`)

// A copyLog takes the output of a trial whose failure may be expected, since init tries settings that it then improves.
// The trial serializes the calls of Write.
type copyLog struct {
	last     []string
	warnings []string // each once
	rest     []byte   // the beginning of a line
}

// Write implements io.Writer.
func (l *copyLog) Write(b []byte) (int, error) {
	for piece := range bytes.Lines(b) {
		l.rest = append(l.rest, piece[:min(len(piece), longestLine-len(l.rest))]...)
		if bytes.HasSuffix(piece, []byte("\n")) {
			l.addLine(strings.TrimSuffix(string(l.rest), "\n"))
			l.rest = l.rest[:0]
		}
	}
	return len(b), nil
}

func (l *copyLog) addLine(line string) {
	l.last = append(l.last[max(len(l.last)+1-lastLines, 0):], line)

	match := warningOfCopy.FindStringSubmatch(line)
	if match == nil {
		return
	}
	if strings.HasSuffix(line, ": signal: killed") || strings.HasPrefix(match[1], "distgear: this copy has inherited work") {
		return // the trial's own kills cause these
	}
	if len(l.warnings) < mostWarnings && !slices.Contains(l.warnings, match[1]) {
		l.warnings = append(l.warnings, match[1])
	}
}

// ending returns the last lines, and saves the others in a file, where a panic's trace or a busy log has room.
func (l *copyLog) ending() []string {
	if len(l.last) == 0 {
		return nil
	} else if len(l.last) <= shownLines {
		return append([]string{"distgear: the output of the last trial:"}, l.last...)
	}

	heading := "distgear: the end of the last trial's output"
	if file, err := os.CreateTemp("", "distgear-init-*.log"); err == nil {
		_, err = file.WriteString(strings.Join(l.last, "\n") + "\n")
		if errors.Join(err, file.Close()) == nil {
			heading += ", of which " + file.Name() + " has more"
		}
	}
	return append([]string{heading + ":"}, l.last[len(l.last)-shownLines:]...)
}
