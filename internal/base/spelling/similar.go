package spelling

import (
	"slices"
	"strconv"
	"strings"
)

// Similar returns up to three of the names that a user who has typed name may have meant, the likeliest first.
func Similar(name string, among []string) (similar []string) {
	distances := map[string]int{}
	for _, s := range among {
		distance := Distance(name, s)
		if name != "" && (strings.HasPrefix(s, name) || strings.HasPrefix(name, s)) {
			distance = min(distance, 1)
		}
		if _, seen := distances[s]; !seen && distance <= max(2, len(name)/4) {
			distances[s], similar = distance, append(similar, s)
		}
	}

	slices.SortStableFunc(similar, func(a, b string) int { return distances[a] - distances[b] })
	return similar[:min(len(similar), 3)]
}

// Suggest returns a suffix for an error message that suggests the names, or "" if there are none.
func Suggest(names []string) string {
	if len(names) == 0 {
		return ""
	}

	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(name)
	}
	return ": did you mean " + strings.Join(quoted, " or ") + "?"
}
