package settings

import (
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
)

// DefaultPatience is how long a copy, or a process of a durable run, waits for its hub beyond its lease.
const DefaultPatience = 10 * time.Minute

// EffectivePatience returns Patience, or else that of a build, or else the default. Either may be nil.
func (s *Settings) EffectivePatience(built *time.Duration) time.Duration {
	switch {
	case s.Patience != nil:
		return *s.Patience
	case built != nil:
		return *built
	}
	return DefaultPatience
}

var patience = kind[*time.Duration]{name: "duration", parse: parsePatience, lazy: true}

func parsePatience(text string) (*time.Duration, error) {
	if text = strings.TrimSpace(text); strings.EqualFold(text, "off") {
		text = "0"
	}

	d, err := durations.Parse(text)
	if err != nil {
		return nil, err
	}
	if d < 0 || d > durations.Max32 {
		return nil, fmt.Errorf("want 0 to 49 days, not %v", d)
	}
	return &d, nil
}
