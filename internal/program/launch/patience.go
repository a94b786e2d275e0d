package launch

import "time"

// A PatientLink is a Link that can outlast its lease while the hub is away. The hub may also have given the
// process's locks and goroutines to others by then, so the launcher stops the process until it knows.
type PatientLink interface {
	// IsPatient reports whether this link does outlast its lease.
	IsPatient() bool

	// LeaseLeft returns for how long the hub will not count the process as lost. It may grow again after it has
	// reached zero.
	LeaseLeft() time.Duration

	// EndPatience makes the link end with its lease.
	EndPatience()

	// Done is closed when the run has ended, or the process is out of it.
	Done() <-chan struct{}

	// Err returns why the process is out of its run, or nil.
	Err() error
}
