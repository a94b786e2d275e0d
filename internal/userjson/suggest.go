package userjson

import (
	"fmt"
	"slices"
	"strings"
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
		if d := editDistance(normalizeName(name), normalizeName(f.Name)); best == "" || d < least {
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
	return strings.NewReplacer("_", "", "-", "", ".", "", " ", "").Replace(strings.ToLower(name))
}

// editDistance counts the insertions, deletions, substitutions and swaps of neighbours that turn a
// into b (optimal string alignment).
func editDistance(a, b string) int {
	from, to := []rune(a), []rune(b)
	if len(from) > 100 {
		from = from[:100]
	}

	rows := make([][]int, len(from)+1)
	for i := range rows {
		rows[i] = make([]int, len(to)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}

	for i := 1; i <= len(from); i++ {
		for j := 1; j <= len(to); j++ {
			change := 1
			if from[i-1] == to[j-1] {
				change = 0
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, rows[i-1][j-1]+change)
			if i > 1 && j > 1 && from[i-1] == to[j-2] && from[i-2] == to[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(from)][len(to)]
}

// isMisspelt reports whether name resembles a field that the object lacks. If the object has that
// field too, the similar name is taken to mean something else.
func isMisspelt(name string, fields []Field, members []member) bool {
	return slices.ContainsFunc(fields, func(f Field) bool {
		if editDistance(normalizeName(name), normalizeName(f.Name)) > 1+len(f.Name)/5 {
			return false
		}
		return !slices.ContainsFunc(members, func(m member) bool {
			given, ok := matchField(fields, m.name)
			return ok && given.Name == f.Name
		})
	})
}
