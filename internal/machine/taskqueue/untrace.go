package taskqueue

import (
	"bytes"
	"strings"
)

// WithoutTraces returns a list of specs without their trace contexts, and reports whether it had
// any. A malformed list is returned as it is.
func WithoutTraces(specs []byte) (plain []byte, traced bool) {
	if !bytes.Contains(specs, []byte(traceMark)) {
		return specs, false
	}

	var previous *Spec
	err := ParseSpecs(specs, func(s *Spec, input []byte) {
		spec := *s
		if strings.HasPrefix(spec.Batch, traceMark) {
			spec.Batch, traced = "", true
		}
		plain, previous = AppendSpec(plain, &spec, previous, input), &spec
	})
	if err != nil || !traced {
		return specs, false
	}
	return plain, true
}
