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

// mergePatience sets a patience that is not set yet from the text of a setting.
func (s *Settings) mergePatience(text, from string) error {
	switch text = strings.TrimSpace(text); {
	case s.Patience != nil || text == "":
		return nil
	case strings.EqualFold(text, "off"):
		text = "0"
	}

	patience, err := durations.Parse(text)
	if err != nil {
		return fmt.Errorf("patience in %s: %w", from, err)
	}
	if patience < 0 || patience > durations.Max32 {
		return fmt.Errorf("patience in %s is %v: want 0 to 49 days", from, patience)
	}
	s.Patience = &patience
	return nil
}
