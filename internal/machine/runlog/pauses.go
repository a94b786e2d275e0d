package runlog

import (
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// DurablePrefix begins the kind by which a node announces that it handles an event durably. The event's name follows.
const DurablePrefix = "_durable:"

// PausesLabel is the label in the offer of each owner. Without it, a hub of 0.5.0 reports that the owner ignores pauses.
const PausesLabel = "distgear:pauses"

// A PauseTarget is what a pause holds back: an event or an action, a key, or one of the first two with a key.
type PauseTarget struct {
	Event  string `json:"event,omitempty"`
	Action string `json:"action,omitempty"`
	Key    string `json:"key,omitempty"`
}

// maxTargetName is the length of the longest kind or key of a task, in bytes.
const maxTargetName = 512

// IsValid reports whether a pause can have the target.
func (t PauseTarget) IsValid() bool {
	return t != PauseTarget{} && (t.Event == "" || t.Action == "") && max(len(t.Event), len(t.Action), len(t.Key)) <= maxTargetName
}

// String describes the target for people, as in "event order with key ann". It is empty for the zero value.
func (t PauseTarget) String() string {
	var parts []string
	for _, field := range [...][2]string{{"event ", t.Event}, {"action ", t.Action}, {"key ", t.Key}} {
		if field[1] != "" {
			parts = append(parts, field[0]+field[1])
		}
	}
	return strings.Join(parts, " with ")
}

// AppendPauseTarget appends a target.
func AppendPauseTarget(b []byte, t PauseTarget) []byte {
	return binenc.AppendBytes(binenc.AppendBytes(binenc.AppendBytes(b, t.Event), t.Action), t.Key)
}

// ReadPauseTarget is the inverse of AppendPauseTarget.
func ReadPauseTarget(r *binenc.Reader) PauseTarget {
	return PauseTarget{Event: r.Text(), Action: r.Text(), Key: r.Text()}
}

// A PauseSet is a list of targets as sets for the queues of runs and of tasks. A key alone is in both.
type PauseSet struct{ Events, Actions *taskqueue.Pauses }

// NewPauseSet returns the set of the targets.
func NewPauseSet(targets []PauseTarget) PauseSet {
	var events, actions []taskqueue.Selector
	for _, t := range targets {
		if t.Action == "" {
			events = append(events, taskqueue.Selector{Kind: t.Event, Key: t.Key})
		}
		if t.Event == "" {
			actions = append(actions, taskqueue.Selector{Kind: t.Action, Key: t.Key})
		}
	}
	return PauseSet{taskqueue.NewPauses(events), taskqueue.NewPauses(actions)}
}

// OfStep returns the pause that holds back a step of a run, and reports whether there is one.
func (p *PauseSet) OfStep(event, runKey, action, stepKey string) (PauseTarget, bool) {
	if s, ok := p.Events.Find(event, runKey); ok {
		return PauseTarget{Event: s.Kind, Key: s.Key}, true
	}
	s, ok := p.Actions.Find(action, stepKey)
	return PauseTarget{Action: s.Kind, Key: s.Key}, ok
}

const waitResumePrefix = "\x00resume "

// WaitResume returns the wait of a run for the end of a pause.
func WaitResume(t PauseTarget) string { return string(AppendPauseTarget([]byte(waitResumePrefix), t)) }

// ParseWaitResume is the inverse of WaitResume. ok is false for any other wait.
func ParseWaitResume(wait string) (t PauseTarget, ok bool) {
	rest, ok := strings.CutPrefix(wait, waitResumePrefix)
	if !ok {
		return t, false
	}
	r := binenc.NewReader([]byte(rest))
	return ReadPauseTarget(&r), true
}

// tagViewPause is the tag of a pause in the ViewExtension.
const tagViewPause = 70

// AppendPauseView appends the description of the pause that holds a run back, if any, to the extension of its view.
func AppendPauseView(b []byte, pause string) []byte {
	if pause == "" {
		return b
	}
	return binenc.AppendField(b, tagViewPause, pause)
}

// PauseField is the inverse of AppendPauseView.
func PauseField(extension []byte) string {
	pause, _ := binenc.Field(extension, tagViewPause)
	return string(pause)
}
