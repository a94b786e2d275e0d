package status

// This file finds the names that an operator may have meant.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/spelling"
)

const (
	mostSuggestions   = 3
	longestSuggestion = 200 // bytes; a comparison takes the product of two lengths
)

// SuggestNames returns the end of a message about an unknown name, with the nearest of some others. That is empty if none
// is near. The end of a name, behind a dot or a slash, counts like the whole.
func SuggestNames(name string, among []string) string {
	if name == "" || len(name) > longestSuggestion {
		return ""
	}

	wanted, distances := strings.ToLower(name), map[string]int{}
	limit := min(1+len(name)/4, 3, len(name)-1)
	for _, other := range among {
		for rest := strings.ToLower(other); len(other) <= longestSuggestion; {
			distance := limit + 1
			if max(len(rest)-len(wanted), len(wanted)-len(rest)) <= limit {
				distance = spelling.Distance(wanted, rest)
			} else if len(wanted) >= 3 && strings.HasPrefix(rest, wanted) {
				distance = limit
			}
			if before, isNear := distances[other]; distance <= limit && (!isNear || distance < before) {
				distances[other] = distance
			}

			i := strings.IndexAny(rest, "./")
			if i < 0 {
				break
			}
			rest = rest[i+1:]
		}
	}

	var nearest []string
	for other := range distances {
		nearest = append(nearest, other)
	}
	if len(nearest) == 0 {
		return ""
	}
	slices.SortFunc(nearest, func(a, b string) int { return cmp.Or(distances[a]-distances[b], cmp.Compare(a, b)) })

	nearest = nearest[:min(len(nearest), mostSuggestions)]
	for i := range nearest {
		nearest[i] = strconv.Quote(nearest[i])
	}
	return "; did you mean " + strings.Join(nearest, " or ") + "?"
}
