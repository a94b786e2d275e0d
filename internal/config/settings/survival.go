package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/distgear/distgear/internal/base/durations"
)

// namesOfSurvival are both keys and variables.
var namesOfSurvival = []string{"survive", "repeat", "grace", "losses"}

// Survive says whether the members of a woven program take checkpoints. It is empty if it is not set.
type Survive string

// The values of Survive.
const (
	SurviveAuto   Survive = "auto"
	SurviveAlways Survive = "always"
	SurviveOff    Survive = "off"
)

// Set implements pflag.Value.
func (s *Survive) Set(text string) error {
	switch value := Survive(strings.ToLower(strings.TrimSpace(text))); value {
	case "", SurviveAuto, SurviveAlways, SurviveOff:
		*s = value
	case "false", "no": // tools for YAML 1.1 take off for a boolean, and write it back as one
		*s = SurviveOff
	default:
		return fmt.Errorf("want auto, always or off, not %q", text)
	}
	return nil
}

// String implements pflag.Value.
func (s *Survive) String() string { return string(*s) }

// Type implements pflag.Value.
func (s *Survive) Type() string { return "mode" }

func (s *Survive) read(n *yaml.Node) error {
	text, err := readValue(n, false)
	if err != nil {
		return err
	}
	return s.Set(text)
}

// CheckRepeat refuses entries that take the setting repeat for a switch or a count. They would match no
// goroutine, and the user would learn that only from the loss of a member.
func CheckRepeat(entries []string) error {
	for _, entry := range entries {
		if slices.Contains([]string{"true", "yes", "on", "always", "*"}, strings.ToLower(entry)) || strings.Trim(entry, "0123456789") == "" {
			return fmt.Errorf("%q names no goroutines: want functions (main.fetch), packages, go statements (main.go:31), or all", entry)
		}
	}
	return nil
}

func (f *rawSettings) readSurvivalVariables() error {
	f.Grace, f.Losses = os.Getenv(envPrefix+"GRACE"), os.Getenv(envPrefix+"LOSSES")
	if repeat := os.Getenv(envPrefix + "REPEAT"); repeat != "" {
		f.Repeat = SplitList(repeat)
	}

	var faults []error
	if err := f.Survive.Set(os.Getenv(envPrefix + "SURVIVE")); err != nil {
		faults = append(faults, fmt.Errorf("%sSURVIVE: %w", envPrefix, err))
	}
	if err := CheckRepeat(f.Repeat); err != nil {
		faults = append(faults, fmt.Errorf("%sREPEAT: %w", envPrefix, err))
	}
	if _, err := parseGrace(f.Grace); err != nil {
		faults = append(faults, fmt.Errorf("%sGRACE: %w", envPrefix, err))
	}
	if _, err := parseLosses(f.Losses); err != nil {
		faults = append(faults, fmt.Errorf("%sLOSSES: %w", envPrefix, err))
	}
	return errors.Join(faults...)
}

func (s *Settings) mergeSurvival(f *rawSettings, from string) error {
	grace, err := parseGrace(f.Grace)
	if err != nil {
		return fmt.Errorf("grace in %s: %w", from, err)
	}
	losses, err := parseLosses(f.Losses)
	if err != nil {
		return fmt.Errorf("losses in %s: %w", from, err)
	}

	s.Survive, s.Grace, s.Losses = cmp.Or(s.Survive, f.Survive), cmp.Or(s.Grace, grace), cmp.Or(s.Losses, losses)
	if s.Repeat == nil {
		s.Repeat = f.Repeat
	}
	return nil
}

// parseGrace returns zero, which stands for the default, only for an empty text.
func parseGrace(text string) (time.Duration, error) {
	if strings.TrimSpace(text) == "" {
		return 0, nil
	}
	grace, err := durations.Parse(text)
	if err != nil {
		return 0, err
	}
	return max(grace, time.Millisecond), durations.Check("the time", grace, durations.Max32)
}

// parseLosses returns zero, which stands for the default, only for an empty text.
func parseLosses(text string) (int, error) {
	if text = strings.TrimSpace(text); text == "" {
		return 0, nil
	}
	losses, err := strconv.Atoi(text)
	if err != nil || losses < 1 {
		return 0, fmt.Errorf("want a whole number of 1 or more, not %q", text)
	}
	return losses, nil
}
