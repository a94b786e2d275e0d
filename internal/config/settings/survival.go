package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
)

// Survive says whether the members of a woven program take checkpoints. It is empty if it is not set.
type Survive string

// The values of Survive.
const (
	SurviveAuto   Survive = "auto"
	SurviveAlways Survive = "always"
	SurviveOff    Survive = "off"
)

// The kinds of the settings of survival.
var (
	survive = kind[Survive]{name: "mode", parse: parseSurvive}
	repeat  = listOf(parseRepeat)
	grace   = kind[time.Duration]{name: "duration", parse: parseGrace}
	losses  = kind[int]{name: "number", parse: parseLosses}
)

func parseSurvive(text string) (Survive, error) {
	switch value := Survive(strings.ToLower(strings.TrimSpace(text))); value {
	case "", SurviveAuto, SurviveAlways, SurviveOff:
		return value, nil
	case "false", "no": // tools for YAML 1.1 take off for a boolean, and write it back as one
		return SurviveOff, nil
	}
	return "", fmt.Errorf("want auto, always or off, not %q", text)
}

// parseRepeat refuses entries that take the setting repeat for a switch or a count. They would match no
// goroutine, and the user would learn that only from the loss of a member.
func parseRepeat(text string) ([]string, error) {
	entries := SplitList(text)
	for _, entry := range entries {
		if slices.Contains([]string{"true", "yes", "on", "always", "*"}, strings.ToLower(entry)) || strings.Trim(entry, "0123456789") == "" {
			return nil, fmt.Errorf("%q names no goroutines: want functions (main.fetch), packages, go statements (main.go:31), or all", entry)
		}
	}
	return entries, nil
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
