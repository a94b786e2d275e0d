package fault

import "fmt"

// Taken returns an ErrConflict with a text of its own, for an ID that is not that of a run.
func Taken(text string) error { return takenError(text) }

// TaskConflict returns the ErrConflict for a task whose ID belongs to another task.
func TaskConflict(id string) error {
	return Taken(fmt.Sprintf("task %q has another action, input, Key or batch: submit with another ID, or as it was submitted", id))
}

type takenError string

func (e takenError) Error() string { return "distgear: " + string(e) }
func (e takenError) Unwrap() error { return ErrConflict }
