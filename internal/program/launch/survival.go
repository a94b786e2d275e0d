package launch

import (
	"debug/buildinfo"
	"fmt"
	"go/version"
	"runtime"
	"slices"
	"strings"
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

// WhyNoSurvival returns why a build cannot take checkpoints, or "" if it can.
//
// A checkpoint copies frames, whose layout is private to Go's runtime, and a mistake there could give a wrong
// result. So a release or an architecture is added here only when it has passed the conformance suite in
// protocol.ModeMoves.
func WhyNoSurvival(goVersion, arch string, modes []string) string {
	passed := []string{"go1.27"}

	release, _, _ := strings.Cut(goVersion, " ") // experiments may follow
	switch {
	case arch != "amd64":
		return "it has passed its tests only on amd64, and this build is for " + arch
	case !slices.Contains(passed, version.Lang(release)):
		return fmt.Sprintf("it has passed its tests only with %s, and this build is of %s", strings.Join(passed, ", "), release)
	case slices.Contains(modes, protocol.ModeRace):
		return "it does not work together with -race"
	}
	return ""
}

// Without returns the line for the user, or the error, if survival is impossible for a reason. It returns
// neither if the reason is empty.
func (s Survival) Without(reason string) (line string, err error) {
	switch {
	case reason == "" || s == SurviveOff:
		return "", nil
	case s == SurviveAlways:
		return "", fmt.Errorf("survive is always, but survival is not possible: %s; with survive auto or off the program runs without it", reason)
	}
	return "distgear: survival is off, so the loss of a member may end the program: " + reason + "\n", nil
}

// whyNoSurvival is WhyNoSurvival for the binary.
func (o *Options) whyNoSurvival() string {
	build, err := buildinfo.ReadFile(o.Binary)
	if err != nil {
		return "the program does not record its Go version: " + err.Error()
	}

	arch := runtime.GOARCH
	for _, setting := range build.Settings {
		if setting.Key == "GOARCH" {
			arch = setting.Value
		}
	}

	return WhyNoSurvival(build.GoVersion, arch, o.Modes)
}

// modesOfHome returns Modes together with those of Survive and of Attended. The members get them from home.
func (o *Options) modesOfHome() ([]string, error) {
	modes := slices.Clone(o.Modes)
	if o.Attended {
		modes = append(modes, protocol.ModeLosses)
	}
	if o.Survive == SurviveOff {
		return modes, nil
	}

	switch line, err := o.Survive.Without(o.whyNoSurvival()); {
	case err != nil:
		return nil, err
	case line == "" && o.Survive == SurviveAlways:
		modes = append(modes, protocol.ModeSurviveAlways)
	case line == "":
		modes = append(modes, protocol.ModeSurvive)
	case o.Attended:
		_, _ = fmt.Fprint(o.Stderr, line)
	}
	return modes, nil
}
