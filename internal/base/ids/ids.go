// Package ids validates the names that users give to runs, tasks and executors.
//
//	err := ids.Check("ID", id, 200, "/")
//
// These names appear in URL paths, HTTP headers and tables. Every name that Check accepts can be
// looked up and shown over HTTP and on a terminal.
package ids

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Check returns an error unless id is 1 to maxLen bytes of UTF-8 without spaces, control characters
// or characters in forbidden, and is neither "." nor "..". what is the user's term for id in the
// error.
func Check(what, id string, maxLen int, forbidden string) error {
	const shown = 40 // bytes of id that an error quotes
	quoted := fmt.Sprintf("%q", id[:min(len(id), shown)])

	switch {
	case id == "":
		return fmt.Errorf("%s is empty: want 1 to %d bytes", what, maxLen)
	case len(id) > maxLen:
		return fmt.Errorf("%s %s… has %d bytes: at most %d", what, quoted, len(id), maxLen)
	case id == "." || id == "..":
		return fmt.Errorf("%s %s means another place in a path: choose another", what, quoted)
	case !utf8.ValidString(id):
		return fmt.Errorf("%s %s is not UTF-8", what, quoted)
	case strings.ContainsFunc(id, func(r rune) bool { return r == ' ' || unicode.IsControl(r) }), strings.ContainsAny(id, forbidden):
		also := ""
		if forbidden != "" {
			also = strings.Join(strings.Split(forbidden, ""), ", ") + ", "
		}
		return fmt.Errorf("%s %s is not allowed: it must not contain %sblanks or control characters", what, quoted, also)
	}
	return nil
}
