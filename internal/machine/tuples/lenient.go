package tuples

import (
	"strings"
	"time"
)

// SetLenient has a pattern read entries as people mean them:
//
//   - Where its path leads nowhere, several of its names may be one name with dots, such as "example.org".
//   - A time may have a blank for the T, and an offset such as +0100 or +01.
//
// Older hubs do neither, and all replicas must agree. So a query does not carry this: the ledger sets it
// once all hubs know it.
func (p *Pattern) SetLenient() {
	for i := range p.Terms {
		t := &p.Terms[i]
		t.lenient = t.Type == Time || strings.Contains(t.Path, PathSeparator)
	}
}

// lookupDotted is lookup for a path in which any separator may be a dot within a name. It returns the first
// value that it finds.
func lookupDotted(data, path string, foldCase bool) string {
	if !strings.Contains(path, PathSeparator) {
		return lookup(data, path, foldCase)
	}

	m := newMembers(data)
	if m.isArray {
		position, rest, _ := strings.Cut(path, PathSeparator)
		return lookupDotted(child(data, position, foldCase), rest, foldCase)
	}
	for m.next() {
		rest, ok := cutName(path, unquote(m.name), foldCase)
		switch {
		case !ok, m.value == "null":
		case rest == "":
			return m.value
		default:
			if value := lookupDotted(m.value, rest[len(PathSeparator):], foldCase); value != "" && rest != PathSeparator {
				return value
			}
		}
	}
	return ""
}

// cutName returns what follows a member's name at the beginning of a path, and reports whether it is there.
func cutName(path, name string, foldCase bool) (rest string, ok bool) {
	if len(path) < len(name) || len(path) > len(name) && !strings.HasPrefix(path[len(name):], PathSeparator) {
		return "", false
	}
	dotted := strings.ReplaceAll(path[:len(name)], PathSeparator, ".")
	return path[len(name):], dotted == name || foldCase && strings.EqualFold(dotted, name)
}

// appendLenientTimeKey is appendTimeKey for the further spellings that package userjson accepts. It has its
// own list of them, because what a logged query has matched must never change.
func appendLenientTimeKey(b []byte, value string) ([]byte, bool) {
	const shortest, longest = len(`"2006-01-02 15:04:05Z"`) - 1, 64
	if len(value) < shortest || len(value) > longest || value[0] != '"' || value[5] != '-' {
		return b, false
	}

	text := strings.ToUpper(unquote(value))
	for _, clock := range [...]string{"T15:04:05", " 15:04:05", " 15:04:05 "} {
		for _, zone := range [...]string{"Z07:00", "Z0700", "Z07"} {
			if t, err := time.ParseInLocation(time.DateOnly+clock+zone, text, time.UTC); err == nil {
				return appendInstant(b, t), true
			}
		}
	}
	return b, false
}
