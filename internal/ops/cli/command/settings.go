package command

import (
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/internal/config/settings"
)

// AddSettingFlags defines the flags of the named settings, with the help that their table has. The flags store into s.
func AddSettingFlags(flags *pflag.FlagSet, s *settings.Settings, names ...string) {
	for _, name := range names {
		setting := settings.Named(name)
		flags.Var(setting.FlagValue(s), setting.Flag, setting.Usage())
	}
}

// AddSettingFlag defines the flag of a setting for a command in which it has its own meaning or default.
func AddSettingFlag(flags *pflag.FlagSet, s *settings.Settings, name, help, fallback string) {
	setting := settings.Named(name)
	flags.Var(setting.FlagValue(s), setting.Flag, setting.UsageWith(help, fallback))
}
