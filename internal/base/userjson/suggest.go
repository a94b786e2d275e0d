package userjson

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/distgear/distgear/internal/base/spelling"
)

// maxListed is how many names an error lists.
const maxListed = 8

// unknownFieldReason returns the message for an unknown field. It suggests a similar field, or else
// lists the fields.
func unknownFieldReason(name string, fields []Field) string {
	best, least := "", 0
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
		if d := spelling.Distance(normalizeName(name), normalizeName(f.Name)); best == "" || d < least {
			best, least = f.Name, d
		}
	}

	switch {
	case best == "":
		return "unknown field: there is none here"
	case least <= 1+len(best)/5:
		return fmt.Sprintf("unknown field: did you mean %q?", best)
	case len(names) > maxListed:
		return "unknown field: there are " + strings.Join(names[:maxListed], ", ") + ", …"
	}
	return "unknown field: there are " + strings.Join(names, ", ")
}

// normalizeName maps max_size, max-size and maxSize to the same string.
func normalizeName(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("_-. ", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// Resembles reports whether a name looks like a misspelling of the name of a field.
func Resembles(name, field string) bool {
	return spelling.Distance(normalizeName(name), normalizeName(field)) <= 1+len(field)/5
}

// isMisspelt reports whether name resembles a field that the object lacks. If the object has that
// field too, the similar name is taken to mean something else.
func isMisspelt(name string, fields []Field, members []member) bool {
	return slices.ContainsFunc(fields, func(f Field) bool {
		if !Resembles(name, f.Name) {
			return false
		}
		return !slices.ContainsFunc(members, func(m member) bool {
			given, ok := matchField(fields, m.name)
			return ok && given.Name == f.Name
		})
	})
}
