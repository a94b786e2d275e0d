package runs

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// fewSteps is the most steps for which NameSteps searches names linearly, without a map.
const fewSteps = 16

// NameSteps names the unnamed steps of a plan after their kinds (mount, mount-2, …) and sets the
// keys of all steps: run/plan/step/do. The names are unique in the plan, and equal plans get equal
// names. NameSteps returns an error for each name that the user gave twice.
func NameSteps(run, planName string, steps []*Step) (faults []error) {
	var numbers map[string]int // for large plans: the last suffix of a name; at least 1 if taken
	if len(steps) > fewSteps {
		numbers = make(map[string]int, len(steps))
	}
	taken := func(name []byte, by []*Step) bool {
		if numbers != nil {
			return numbers[string(name)] > 0
		}
		for _, s := range by {
			if s.Name == string(name) {
				return true
			}
		}
		return false
	}

	// Check the user's names, and estimate the size of all keys.
	var space [160]byte
	size := 0
	for i, s := range steps {
		size += len(run) + len(planName) + max(len(s.Name), len(s.Kind)+4) + 2 + len(wire.DoSuffix)
		if s.Name == "" {
			continue
		}
		if taken(append(space[:0], s.Name...), steps[:i]) {
			faults = append(faults, fmt.Errorf("two steps are named %q", s.Name))
		} else if numbers != nil {
			numbers[s.Name] = 1
		}
	}

	var keys strings.Builder // names and keys are parts of one string
	keys.Grow(size)
	for _, s := range steps {
		name := append(space[:0], s.Name...)
		if s.Name == "" {
			s.Unnamed = true
			name = append(name, s.Kind...)
			n := max(1, numbers[s.Kind])
			for taken(name, steps) {
				n++
				name = strconv.AppendInt(append(append(name[:0], s.Kind...), '-'), int64(n), 10)
			}
			if numbers != nil {
				numbers[s.Kind] = n
			}
		}

		begin := keys.Len()
		keys.WriteString(run)
		keys.WriteByte('/')
		keys.WriteString(planName)
		keys.WriteByte('/')
		at := keys.Len()
		keys.Write(name)
		end := keys.Len()
		keys.WriteString(wire.DoSuffix)
		s.Name, s.Key = keys.String()[at:end], keys.String()[begin:]
		if numbers != nil {
			numbers[s.Name] = max(1, numbers[s.Name])
		}
	}
	return faults
}
