package protocol

// This file is what a hub and its copies say about a pause, in which an operator changes the state.
// docs/adr/pauses.md has the reasons.
//
// Each message has one of the constants below as its Needs, and the number of the pause as its Count. A copy sends a Notice, and
// only in answer.

// AboutPause is the kind of the hub's messages. A copy of release 0.3.0 would die of a new kind, and ignores this one.
const AboutPause = Stuck

// The Needs of the messages about a pause.
const (
	// PauseAsked asks a copy to stand still. Key.Offset is how long it is to try, in nanoseconds. Body has one Text after
	// the other: the names of the obstacles that the operator has declared harmless.
	PauseAsked Needs = 1 + iota

	// PauseReached follows the copy's last commit. From then on no goroutine of its program runs, until PauseEnded.
	PauseReached

	// PauseGivenUp ends the pause for all, unless the change has come first. Body has an Obstacle, or is empty if the copy
	// has stood still for too long. Such a copy still waits for PauseEnded, because the change may be on its way.
	PauseGivenUp

	// PauseEnded follows the change, if there is one.
	PauseEnded
)

// CanPause is in the Needs of a copy's first Enter or Role if its build knows this file. The hub uses it only to explain
// a refusal.
const CanPause Needs = 0x80

// MaxObstacle is the greatest size of each text of an Obstacle, in bytes.
const MaxObstacle = 1000

// An Obstacle is what keeps a copy from standing still.
type Obstacle struct {
	Name string // of a lock or a function; empty if the operator cannot declare it harmless
	Text string // a clause for the operator
}

// Obstacle appends an obstacle, and cuts its texts short.
func (w *Writer) Obstacle(o Obstacle) {
	w.Text(o.Name[:min(len(o.Name), MaxObstacle)])
	w.Text(o.Text[:min(len(o.Text), MaxObstacle)])
}

// Obstacle reads an obstacle.
func (r *Reader) Obstacle() Obstacle { return Obstacle{Name: r.Text(), Text: r.Text()} }
