package taskqueue

import (
	"errors"
	"slices"
)

// The errors of operations. An operation that returns one of them has changed nothing.
var (
	ErrNoTask         = errors.New("tasks: no such task, or it is not kept any more")
	ErrFull           = errors.New("tasks: the executor is full")
	ErrConflict       = errors.New("tasks: a task with this ID exists, and is for another action, input, key or batch")
	ErrEnded          = errors.New("tasks: the task has ended")
	ErrNotRetried     = errors.New("tasks: only a parked task, or one that failed, can be retried")
	ErrNoSchedule     = errors.New("tasks: no such schedule")
	ErrJournalFull    = errors.New("tasks: the journal of the run is full: it has 3 MiB")
	ErrTooManySignals = errors.New("tasks: 10 000 signals to the run wait to be taken")
	ErrOtherKey       = errors.New("tasks: the value is not sealed with a key of the run")
	ErrInvalid        = errors.New("tasks: an action, ID, key, label, batch or time that cannot be")
)

// ErrMalformed is returned for bytes that the functions of this package have not written.
var ErrMalformed = errors.New("tasks: malformed bytes")

// numberedErrors are the errors that cross the network. Their numbers are their places here, from 1.
func numberedErrors() []error {
	return []error{ErrConflict, ErrInvalid, ErrFull, ErrNoTask, ErrEnded, ErrNotRetried, ErrNoSchedule, ErrJournalFull, ErrTooManySignals, ErrOtherKey}
}

// ErrorNumber returns the number of an error of this package on the network; 0: it has none.
func ErrorNumber(err error) uint64 {
	return uint64(slices.IndexFunc(numberedErrors(), func(e error) bool { return errors.Is(err, e) }) + 1)
}

// ErrorFromNumber returns the error with a number; nil: there is none.
func ErrorFromNumber(number uint64) error {
	all := numberedErrors()
	if number == 0 || number > uint64(len(all)) {
		return nil
	}
	return all[number-1]
}
