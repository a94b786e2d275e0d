package executor

import (
	"time"

	"github.com/distgear/distgear/internal/node/tasks"
)

// LimitInfo describes the [distgear.Limits] in force for an event or an action, and the work under them.
type LimitInfo struct {
	Name           string  `json:"name"` // of the event or the action
	Concurrency    int     `json:"concurrency,omitempty"`
	Rate           float64 `json:"rate,omitempty"`
	KeyConcurrency int     `json:"key_concurrency,omitempty"`
	KeyRate        float64 `json:"key_rate,omitempty"`

	Running int       `json:"running"`         // runs or attempts that count for Concurrency
	Waiting int       `json:"waiting"`         // those that have not passed the limits; of one plan at most 100 for each key
	Oldest  time.Time `json:"oldest,omitzero"` // since when the first of them has waited
}

func limitInfos(e *tasks.ExecutorInfo) (all []LimitInfo) {
	for _, g := range e.Gates {
		all = append(all, LimitInfo{
			Name: g.Kind, Concurrency: g.Limits.Running, Rate: g.Limits.Rate, KeyConcurrency: g.Limits.KeyRunning, KeyRate: g.Limits.KeyRate,
			Running: g.Running, Waiting: g.Waiting, Oldest: timeAt(e.Zero, g.Oldest),
		})
	}
	return all
}
