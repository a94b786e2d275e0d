package journal

import "encoding/json"

// Decision is an operator's resolution of a stuck step or undo, for a run that has no owner. It is
// stored as a signal until an owner takes it.
type Decision struct {
	Step   string
	How    uint8 // a plan.Resolution
	Reason string
}

// decisionSignal is the name of signals that carry a Decision. Users' names never begin with NUL.
const decisionSignal = "\x00decides"

// Signal encodes the decision as a signal.
func (d Decision) Signal() Signal {
	v, _ := json.Marshal(d) // cannot fail for two strings and a number
	return Signal{Name: decisionSignal, Value: v}
}

// Decision decodes the decision that s carries. ok is false for a user's signal.
func (s *Signal) Decision() (d Decision, ok bool) {
	return d, s.Name == decisionSignal && json.Unmarshal(s.Value, &d) == nil
}
