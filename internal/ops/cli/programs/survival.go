package programs

import (
	"cmp"
	"fmt"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/bundle"
	"github.com/distgear/distgear/internal/program/launch"
)

func survivalOf(setting settings.Survive) launch.Survival {
	switch setting {
	case settings.SurviveAlways:
		return launch.SurviveAlways
	case settings.SurviveOff:
		return launch.SurviveOff
	default:
		return launch.SurviveAuto
	}
}

// configureSurvival writes the settings into a build, and says already now if it cannot take checkpoints.
func (a *app) configureSurvival(builder *build.Builder, s *settings.Settings, config *bundle.Config) error {
	config.Survive, config.Repeat, config.Grace = string(cmp.Or(s.Survive, settings.SurviveAuto)), s.Repeat, s.Grace
	config.Losses = s.Losses

	goVersion, arch := builder.Target()
	line, err := survivalOf(s.Survive).Without(launch.WhyNoSurvival(goVersion, arch, config.Modes))
	_, _ = fmt.Fprint(a.Errs, line)
	return err
}

// applySurvival sets the options of a built file from the settings at its start, or else from those of its build.
func (a *app) applySurvival(options *launch.Options, s *settings.Settings, built *bundle.Config) error {
	options.Survive = survivalOf(cmp.Or(s.Survive, settings.Survive(built.Survive), settings.SurviveOff))
	options.Repeat, options.Grace = s.Repeat, cmp.Or(s.Grace, built.Grace)
	options.Losses = cmp.Or(s.Losses, built.Losses)
	if s.Repeat == nil {
		options.Repeat = built.Repeat
	}
	if built.Survive != "" {
		return nil
	}

	line, err := options.Survive.Without("an earlier distgear built the file; build it again")
	if err != nil {
		return command.Errorf(command.NeverRan, "%w", err)
	}
	_, _ = fmt.Fprint(a.Errs, line)
	options.Survive = launch.SurviveOff
	return nil
}
