package runs

import "github.com/distgear/distgear/internal/node/runs/journal"

// Park leaves a durable run to another version of the program. The other nodes that handle the event are tried
// first; if none fits, an operator sees text as the reason. Park returns the error for the handler, which wraps
// fault.ErrSuspended. For a run that is not durable it does nothing and returns nil.
func (r *Run) Park(text string) error {
	ds := r.durable
	if ds == nil {
		return nil
	}

	r.mu.Lock()
	_ = ds.parkForOtherVersion(text)
	r.mu.Unlock()
	return ds.cancelIfStopped()
}

// parkForOtherVersion is Park for a caller that holds Run.mu and calls cancelIfStopped after unlocking.
func (ds *durableState) parkForOtherVersion(text string) error {
	return ds.releaseLease(&journal.Release{Reason: journal.Parked, OtherVersion: true, Text: text})
}
