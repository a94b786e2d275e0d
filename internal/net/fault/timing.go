package fault

import "fmt"

// Blocked returns the ErrConflict for an extra run or task of a schedule whose last one has not ended. blocker is
// the ID of that one, or empty if it is not known.
func Blocked(schedule, blocker string) error {
	if blocker == "" {
		blocker = "what it has started"
	}
	return blockedError(fmt.Sprintf("distgear: schedule %q allows no overlap, and %s has not ended: wait for that, or cancel it", schedule, blocker))
}

// blockedError is ErrConflict without its text, which names another cause.
type blockedError string

func (e blockedError) Error() string { return string(e) }
func (e blockedError) Unwrap() error { return ErrConflict }

// JoinedError is the ErrNoRun for the ID of a debounced raise that has joined another run.
type JoinedError struct{ Raise, Run string }

func (e *JoinedError) Error() string {
	return fmt.Sprintf("%v: %s is a debounced raise that has joined run %s", ErrNoRun, e.Raise, e.Run)
}

func (e *JoinedError) Unwrap() error { return ErrNoRun }
