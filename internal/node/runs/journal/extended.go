package journal

import "github.com/distgear/distgear/internal/net/transport/wire"

// extendedMark stands for Version in some stored units of releases 0.4.0 and 0.5.0.
const extendedMark = 0xb2

// RecordsInputOnce reports whether only the first Sent record of a step has its input. That is so for
// a step that may have any number of attempts, or a large input.
func RecordsInputOnce(hasBackoff bool, input []byte) bool {
	return hasBackoff || len(input) > wire.MaxPayload
}

// withInputOf returns the Sent record r, with the input of an earlier one if r has none. earlier may be nil.
func (r *Record) withInputOf(earlier *Record) *Record {
	if r.HasInput || earlier == nil {
		return r
	}

	complete := *r
	complete.Input, complete.HasInput = earlier.Input, earlier.HasInput
	return &complete
}
