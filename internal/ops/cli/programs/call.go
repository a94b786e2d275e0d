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

// listFlag is a flag that collects names. Given empty, it still overrides distgear.yaml.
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

// foldersFlag is a listFlag for folders, whose names may contain spaces.
type foldersFlag struct{ *listFlag }

// Set implements pflag.Value.
func (f foldersFlag) Set(text string) error {
	*f.listFlag = append(append(listFlag{}, *f.listFlag...), settings.SplitFolders(text)...)
	return nil
}

// addLocalFlag is for the commands whose programs may run on several machines.
func addLocalFlag(c *cobra.Command, s *settings.Settings) {
	c.Flags().Var(foldersFlag{(*listFlag)(&s.Local)}, "local", "directories that are local to each machine; all other paths refer to home's files (default $DISTGEAR_LOCAL, or local in distgear.yaml)")
	addCommonFlags(c, s)
}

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
	f.Var((*listFlag)(&p.settings.Paged), "paged", "maps whose entries are kept on disk (default $DISTGEAR_PAGED, or paged in distgear.yaml)")
	f.StringVar(&p.settings.Memory, "memory", "", "memory `size`, such as 256MiB, that each process stays within by paging maps to disk (default $DISTGEAR_MEMORY, or memory in distgear.yaml)")
	addPlacementFlags(c, &p.settings)
	return c
}

func addPlacementFlags(c *cobra.Command, s *settings.Settings) {
	f := c.Flags()
	f.Var((*listFlag)(&s.Home), "home", "goroutines that stay in the process that starts them (default home in distgear.yaml)")
	f.Var((*listFlag)(&s.Spread), "spread", "goroutines to distribute round-robin over all processes (default spread in distgear.yaml)")
	f.Var(&s.Survive, "survive", "whether the goroutines of a lost member resume elsewhere: auto, always or off (default $DISTGEAR_SURVIVE, survive in distgear.yaml, or auto)")
	f.Var(repeatFlag{(*listFlag)(&s.Repeat)}, "repeat", "goroutines whose effects outside the program may happen twice (default $DISTGEAR_REPEAT, or repeat in distgear.yaml)")
	addCAnywhereFlag(c, s)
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
