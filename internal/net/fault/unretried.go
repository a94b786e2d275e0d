package fault

import (
	"slices"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// NotRetried ends the text of a failure that got no further attempt although its action has Retries.
const NotRetried = " (not retried despite Retries: the attempt may have had effects; make the action Idempotent, or mark the error with distgear.Clean)"

// unretriedEntry in a chain asks for NotRetried. It is stored with the report, so the errors of journals that lack it
// keep their texts.
const unretriedEntry = "distgear not retried"

// NeedsIdempotence reports whether a failure is retried only if its action is idempotent.
func NeedsIdempotence(r *wire.Report) bool {
	if r.Error != nil && r.Error.Flags&(Permanent|Cancelled|Expired) != 0 {
		return false
	}
	return r.Outcome == wire.Dirty || r.Outcome == wire.Unknown && r.Over
}

// WithNotRetried returns a report whose error asks for NotRetried. It does not change the error of r.
func WithNotRetried(r wire.Report) wire.Report {
	r = WithFlags(r, 0)
	r.Error.Chain = append(slices.Clip(r.Error.Chain), unretriedEntry)
	return r
}

// Note returns NotRetried if the report has asked for it, and otherwise "". t may be nil.
func (t *Trace) Note() string {
	if t != nil && slices.Contains(t.Chain, unretriedEntry) {
		return NotRetried
	}
	return ""
}

// AddNote makes Note return NotRetried.
func (t *Trace) AddNote() { t.Chain = append(slices.Clip(t.Chain), unretriedEntry) }
