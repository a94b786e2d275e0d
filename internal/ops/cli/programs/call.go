package programs

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The number of processes on one machine. The limit keeps a slip of the finger from filling it.
const (
	defaultProcesses = 2
	maxProcesses     = 1024
)

// A programCall is one call of the command run, build or test.
type programCall struct {
	goArgs

	processes, copies     int
	name                  string // the flag -name of run, which names a job, a program run or a state
	trial                 trialFlags
	explain, verify, race bool
	settings              settings.Settings
	memory                int64 // settings.Memory, in bytes

	// prepare, unless nil, is called before there is a builder, and may set arch. end is called when the command ends.
	prepare func(*cobra.Command) (end func(), err error)
	arch    string // as in build.Config
}

func (p *programCall) modes() (modes []string) {
	if p.explain {
		modes = append(modes, protocol.ModeExplain)
	}
	if p.verify {
		modes = append(modes, protocol.ModeVerify)
	}
	if p.race {
		modes = append(modes, protocol.ModeRace)
	}
	return modes
}

// listFlag is a flag that collects names. Once it is given, it is not nil.
type listFlag []string

// Set implements pflag.Value.
func (l *listFlag) Set(text string) error {
	if *l == nil {
		*l = listFlag{}
	}
	*l = append(*l, settings.SplitList(text)...)
	return nil
}

// String implements pflag.Value.
func (l *listFlag) String() string { return strings.Join(*l, ",") }

// Type implements pflag.Value.
func (l *listFlag) Type() string { return "list" }

// programCmd returns a command that takes Go's flags. It fills p before it calls do.
func (a *app) programCmd(use string, p *programCall, do func(*cobra.Command, *build.Builder) error) *cobra.Command {
	c := &cobra.Command{
		Use: use, DisableFlagParsing: true, DisableFlagsInUseLine: true,
		PersistentPreRun: func(*cobra.Command, []string) {}, // a program's arguments may be empty
		RunE: func(c *cobra.Command, args []string) (err error) {
			if p.goArgs, err = parseGoArgs(c, args); err != nil {
				return err
			}
			if c.Flags().Changed("help") {
				return c.Help()
			}
			if c.Flags().Changed("processes") && (p.processes < 1 || p.processes > maxProcesses) {
				return usageErrorf(c, "-n is %d: want 1 to %d processes", p.processes, maxProcesses)
			}
			if err := a.fillSettings(&p.settings, p.dir); err != nil {
				return err
			}
			if p.memory, err = parseMemory(p.settings.Memory); err != nil {
				return err
			}

			if p.prepare != nil {
				end, err := p.prepare(c)
				if err != nil {
					return programError(c.Context(), err)
				}
				defer end()
			}

			builder, err := build.New(c.Context(), build.Config{Dir: p.dir, Flags: p.flags, Arch: p.arch, Stdout: a.Out, Stderr: a.Errs})
			if err == nil {
				defer builder.Close()
				err = do(c, builder)
			}
			return programError(c.Context(), err)
		},
	}

	f := c.Flags()
	f.BoolVar(&p.explain, "explain", false, "report which goroutines migrate, and why others stay at home")
	f.BoolVar(&p.verify, "verify", false, "exit if DistGear has missed a write to shared memory")
	f.BoolVar(&p.race, "race", false, "exit if different processes write to the same memory without synchronization")
	command.AddSettingFlags(f, &p.settings, "home", "spread", "survive", "repeat", "c_anywhere", "paged", "memory")
	return c
}

// fillSettings completes s from the environment and from the file in dir, and prints the warnings.
func (a *app) fillSettings(s *settings.Settings, dir string) error {
	s.Token, s.TLS = a.Token, a.TLS
	if err := s.Fill(filepath.Join(dir, distgear.ConfigFile)); err != nil {
		return command.Errorf(command.NeverRan, "%w", err)
	}
	for _, warning := range s.Warnings {
		_, _ = fmt.Fprintln(a.Errs, "distgear:", warning)
	}
	return nil
}

// programError gives an error its exit code, unless it has one.
func programError(ctx context.Context, err error) error {
	if _, hasCode := errors.AsType[*command.Error](err); hasCode || err == nil {
		return err
	}
	if ctx.Err() != nil {
		return command.Errorf(command.Failed, "%w", context.Cause(ctx))
	}
	if code, ok := errors.AsType[build.ExitError](err); ok {
		return command.Errorf(command.Exit(code), "")
	}
	return command.Errorf(command.NeverRan, "%w", err)
}
