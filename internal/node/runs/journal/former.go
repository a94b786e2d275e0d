package journal

import (
	"slices"
	"strings"
)

// WithFormerKinds returns the current plan with the names under which p has its actions and events. It returns current
// itself if none of them was renamed since p began.
func (p *PlanHistory) WithFormerKinds(current *CurrentPlan) *CurrentPlan {
	if current.Formerly == nil {
		return current
	}

	recorded := map[string]bool{}
	isRecorded := func(kind string) bool {
		has, known := recorded[kind]
		if !known {
			has = slices.ContainsFunc(p.Shape.Steps, func(s Step) bool { return s.Kind == kind })
			recorded[kind] = has
		}
		return has
	}

	renamed := current
	for i := range current.Plan.Steps {
		former := current.Formerly(i)
		at := slices.IndexFunc(former, isRecorded)
		if at < 0 || isRecorded(current.Plan.Steps[i].Kind) {
			continue
		}

		if renamed == current {
			copied, plan := *current, *current.Plan
			plan.Steps = slices.Clone(plan.Steps)
			copied.Plan, renamed = &plan, &copied
		}
		s := &renamed.Plan.Steps[i]
		if s.Unnamed { // it is named after its kind
			s.Name = former[at] + strings.TrimPrefix(s.Name, s.Kind)
		}
		s.Kind = former[at]
	}
	return renamed
}
