package status

import (
	"strings"
	"time"
	"unicode"
)

// MaxReport is the size in bytes of the largest Report that a hub reads, as JSON.
const MaxReport = 512 << 10

// Limits of a Report, in bytes or elements.
const (
	maxRunName    = 3 * 255 // JSON takes three bytes for each that is not UTF-8
	maxName       = 100
	maxSentence   = 500
	maxStatements = 64
	maxShares     = 2048 // of all statements
	maxLocks      = 32
)

// Report is all that a relay knows about its process. Its counters begin at the admission.
type Report struct {
	Program string `json:"program"`
	Build   string `json:"build"`
	Durable bool   `json:"durable,omitempty"`

	Session uint64 `json:"session"`
	Number  uint32 `json:"number"`
	Name    string `json:"name"`
	Host    string `json:"host"`

	// Age is the time since the admission. A point in time would depend on the machine's clock.
	Age      time.Duration `json:"age"`
	CPU      time.Duration `json:"cpu"`
	Memory   int64         `json:"memory"`
	Sent     int64         `json:"sent"`
	Received int64         `json:"received"`

	// Only home sets these.
	Awaited    int         `json:"awaited,omitempty"` // members
	Waiting    bool        `json:"waiting,omitempty"` // fewer have joined
	Statements []Statement `json:"statements,omitempty"`
	Locks      []Lock      `json:"locks,omitempty"`
	Pools      []Pool      `json:"pools,omitempty"`

	// State is Alive in all reports but the last. With Ended, the other fields are the run's result.
	State    string `json:"state"`
	ExitCode int    `json:"exit_code,omitempty"`
	Cause    string `json:"cause,omitempty"`
	Stopped  bool   `json:"stopped,omitempty"` // the Cause is that of a StopRequest

	Copy *CopyReport `json:"copy,omitempty"` // nil but for a copy of a server
}

// Trim cuts the report to its limits and makes its texts printable.
func (r *Report) Trim() {
	r.Build, r.Name, r.Host = printable(r.Build, maxName), printable(r.Name, maxName), printable(r.Host, maxName)
	r.Cause = printable(r.Cause, maxSentence)
	r.Age, r.CPU, r.Awaited = max(r.Age, 0), max(r.CPU, 0), max(r.Awaited, 0)
	r.Memory, r.Sent, r.Received = max(r.Memory, 0), max(r.Sent, 0), max(r.Received, 0)

	if r.Copy != nil {
		r.Copy.trim()
	}

	// The copies let go of what is cut off, and are not nil.
	r.Pools = trimPools(r.Pools)
	r.Statements = firstOf(r.Statements, maxStatements)
	shares := maxShares
	for i := range r.Statements {
		s := &r.Statements[i]
		s.Name, s.Place, s.Why = printable(s.Name, maxName), printable(s.Place, maxName), printable(s.Why, maxSentence)
		s.Ran = firstOf(s.Ran, shares)
		shares -= len(s.Ran)
	}

	r.Locks = firstOf(r.Locks, maxLocks)
	for i := range r.Locks {
		l := &r.Locks[i]
		if l.Name = printable(l.Name, maxName); l.Kind != "channel" {
			l.Kind = "lock"
		}
	}
}

func firstOf[E any](all []E, limit int) []E { return append([]E{}, all[:min(len(all), limit)]...) }

// printable returns at most limit bytes of text as one line, without control characters.
func printable(text string, limit int) string {
	text = strings.ToValidUTF8(text[:min(len(text), limit)], "")
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return strings.Clone(strings.Join(words, " "))
}
