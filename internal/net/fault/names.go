package fault

import (
	"fmt"
	"slices"
	"strings"
)

// Names returns the sorted names of nodes for a message. Of many names it spells out the first few.
func Names(nodes []string) string {
	const spelled = 5
	nodes = slices.Sorted(slices.Values(nodes))
	if len(nodes) <= spelled {
		return strings.Join(nodes, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(nodes[:spelled], ", "), len(nodes)-spelled)
}
