// Package duties finds the statements that the entries of the key inherit mean, and rewrites these so that
// they record what another copy must do if theirs ends first. It knows only syntax.
//
//	entry, err := duties.Parse("defer leave in main.chat.listen")
//	sites, err := duties.Find(entry, file, function)
//
// # Failures
//
// An entry that means no statement is an error, which lists the nearest words. So is one whose statement cannot be marked.
package duties

import "github.com/distgear/distgear/internal/config/inherit"

// An Entry is KIND [WORD] [since WORD] in FUNCTION.
type Entry = inherit.Entry

// A Kind says which statements an entry means, and what the heir does with them.
type Kind = inherit.Kind

// The kinds of entries.
const (
	Defer = inherit.Defer
	After = inherit.After
	From  = inherit.From
	Timer = inherit.Timer
	Go    = inherit.Go
	With  = inherit.With
)

// Parse reads one entry.
func Parse(text string) (Entry, error) { return inherit.Parse(text) }
