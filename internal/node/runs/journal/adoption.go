package journal

import "strings"

// Prefixes, before the name of a plan, of the Value records that set PlanHistory.PassedOver and clear it.
const (
	passedOverValue = "passed over plan "
	reachedValue    = "reached plan "
)

// SetPassedOver sets PassedOver, and returns the record of that.
func (p *PlanHistory) SetPassedOver(passed bool) *Record {
	if p.PassedOver = passed; passed {
		return &Record{Kind: Value, Name: passedOverValue + p.Shape.Name}
	}
	return &Record{Kind: Value, Name: reachedValue + p.Shape.Name}
}

// IsAwaited reports whether the handler has yet to reach the plan, and must.
func (p *PlanHistory) IsAwaited() bool { return !p.Claimed && !p.PassedOver && !p.Optional }

// addPassedOver applies a record of SetPassedOver, and reports whether the name is that of one.
func (h *History) addPassedOver(name string) bool {
	plan, passed := strings.CutPrefix(name, passedOverValue)
	plan, reached := strings.CutPrefix(plan, reachedValue)
	if !passed && !reached {
		return false
	}

	if at := h.Find(plan); at >= 0 {
		h.Plans[at].PassedOver = passed
	}
	return true
}
