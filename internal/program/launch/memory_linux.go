package launch

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/bytesize"
)

// goMemoryLimit returns the GOMEMLIMIT in env, or zero. Go accepts any limit, so one below MinMemory
// is raised rather than refused.
func goMemoryLimit(env []string) int64 {
	for _, variable := range slices.Backward(env) {
		if text, ok := strings.CutPrefix(variable, "GOMEMLIMIT="); ok {
			limit, err := bytesize.Parse(text)
			if err != nil {
				return 0
			}
			return max(limit, MinMemory)
		}
	}
	return 0
}
