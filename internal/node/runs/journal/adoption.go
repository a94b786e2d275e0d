package journal

import (
	"slices"
	"strings"
)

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

	at := h.Find(plan)
	if at < 0 {
		return true
	}

	// A plan that a retry has emptied begins where the handler has reached it again.
	x := h.Plans[at]
	if reached && x.PassedOver && len(x.Records) == 0 {
		h.Calls = slices.DeleteFunc(h.Calls, func(c *Call) bool { return c == &x.Call })
		h.addCall(&x.Call, PlanCall, x.Key)
		x.LooseBefore = 0
	}
	x.PassedOver = passed
	return true
}
