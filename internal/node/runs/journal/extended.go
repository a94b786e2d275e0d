package journal

import (
	"slices"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// extendedMark replaces Version in a unit that releases before 0.4.0 must not replay, because they know no Backoff,
// no steps with large values, and no rollback of a whole run. They take the mark for a version, and so leave the run
// to a newer program.
const extendedMark = 0xb2

// isExtended reports whether a record needs extendedMark.
func (r *Record) isExtended() bool {
	switch r.Kind {
	case Planned, Adopted:
		return slices.ContainsFunc(r.Shape.Steps, func(s Step) bool { return !s.Backoff.IsZero() || len(s.Input) > wire.MaxPayload })
	case Sent:
		return len(r.Input) > wire.MaxPayload
	case Reported:
		return len(r.Report.Payload) > wire.MaxPayload
	case Unwound:
		return r.WholeRun
	default:
		return false
	}
}

// RecordsInputOnce reports whether only the first Sent record of a step has its input. Earlier releases expect it
// in each, but they do not read the journal of such a step. It may have any number of attempts, or a large input.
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
