package record

import "time"

// A PauseTarget says what a pause holds back. Set Event, Action or Key, or one of the first two together with Key.
type PauseTarget struct {
	Event  string `json:"event,omitempty"`  // the runs of this durable event
	Action string `json:"action,omitempty"` // the durable tasks of this action, and its steps in durable runs
	Key    string `json:"key,omitempty"`    // the durable runs, steps and durable tasks that have this key
}

// A Pause holds back durable work until an operator resumes it. See [github.com/distgear/distgear.Node.Pause].
type Pause struct {
	PauseTarget

	Reason  string    `json:"reason"`
	By      string    `json:"by,omitempty"` // the operator, if known; see package audit
	Since   time.Time `json:"since"`
	Waiting int       `json:"waiting"` // the runs and tasks that could continue now, were it not for the pause
}

// A PauseRequest begins or ends a [Pause].
type PauseRequest struct {
	PauseTarget

	// Reason is shown with the pause, up to 200 bytes of it. Only a dry run and a resumption need none.
	Reason string

	// Force pauses an event, an action or a key that the cluster does not know.
	Force bool

	// DryRun changes nothing, and reports what would be done.
	DryRun bool
}

// A PauseResult is the result of a [PauseRequest].
type PauseResult struct {
	Pause   Pause `json:"pause"`   // the one that is in force, or that has ended
	Changed bool  `json:"changed"` // false if the target was paused already
}
