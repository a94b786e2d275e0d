package launch

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// DefaultGrace is the grace of a member if Options has none. Kubernetes kills a pod 30 s after SIGTERM.
const DefaultGrace = 25 * time.Second

// Survival says whether members take checkpoints, from which their goroutines can go on elsewhere.
type Survival uint8

// The values of the setting "survive".
const (
	SurviveAuto   Survival = iota // while checkpoints cost little
	SurviveAlways                 // at any price
	SurviveOff
)

// modes returns Modes together with the mode of Survive.
func (o *Options) modes() []string {
	switch {
	case o.Survive == SurviveOff || slices.Contains(o.Modes, protocol.ModeRace):
		return o.Modes
	case o.Survive == SurviveAlways:
		return append(slices.Clone(o.Modes), protocol.ModeSurviveAlways)
	default:
		return append(slices.Clone(o.Modes), protocol.ModeSurvive)
	}
}
