package fault

import (
	"slices"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// misfitEntry in the chain of a refused command tells a misfit from other refusals. Older nodes take the entry for a
// sentinel that matches nothing, and send the command again.
const misfitEntry = "distgear misfit"

// Misfit marks the error of a command that has a stored value which does not fit this node's type. The command never
// ran, and another version of the program may be able to run it.
func Misfit(err error) error { return Marked(err, Mark{NeverRan: true, misfit: true}) }

// IsMisfit reports whether a command has ended with a Misfit.
func IsMisfit(r *wire.Report) bool {
	return r.Outcome == wire.NeverRan && r.Error != nil && slices.Contains(r.Error.Chain, misfitEntry)
}

// IsMisfit reports whether the trace is that of a Misfit.
func (t *Trace) IsMisfit() bool { return slices.Contains(t.Chain, misfitEntry) }
