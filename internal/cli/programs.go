package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/bundle"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/settings"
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
	explain, verify, race bool
	settings              settings.Settings
	memory                int64 // settings.Memory, in bytes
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
	c.Flags().Var(foldersFlag{(*listFlag)(&s.Local)}, "local", "folders that each machine has for itself; all other paths mean home's files (default $DISTGEAR_LOCAL, or local in distgear.yaml)")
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

			builder, err := build.New(c.Context(), build.Config{Dir: p.dir, Flags: p.flags, Stdout: a.out, Stderr: a.errs})
			if err == nil {
				defer builder.Close()
				err = do(c, builder)
			}
			return programError(c.Context(), err)
		},
	}

	f := c.Flags()
	f.BoolVar(&p.explain, "explain", false, "say which goroutines travel, and why others stay at home")
	f.BoolVar(&p.verify, "verify", false, "end the program at a change of shared memory that DistGear has missed")
	f.BoolVar(&p.race, "race", false, "end the program at unsynchronised changes in different processes")
	f.Var((*listFlag)(&p.settings.Paged), "paged", "maps whose entries are kept on disk (default $DISTGEAR_PAGED, or paged in distgear.yaml)")
	f.StringVar(&p.settings.Memory, "memory", "", "`size` of memory that a process stays within by paging maps, such as 256MiB (default $DISTGEAR_MEMORY, or memory in distgear.yaml)")
	addPlacementFlags(c, &p.settings)
	return c
}

func addPlacementFlags(c *cobra.Command, s *settings.Settings) {
	f := c.Flags()
	f.Var((*listFlag)(&s.Home), "home", "goroutines that stay where they are started (default home in distgear.yaml)")
	f.Var((*listFlag)(&s.Spread), "spread", "goroutines that go to all processes in turn (default spread in distgear.yaml)")
	f.Var(&s.Survive, "survive", "whether the goroutines of a lost member go on elsewhere: auto, always or off (default $DISTGEAR_SURVIVE, survive in distgear.yaml, or auto)")
	f.Var(repeatFlag{(*listFlag)(&s.Repeat)}, "repeat", "goroutines whose effects outside the program may happen twice (default $DISTGEAR_REPEAT, or repeat in distgear.yaml)")
}

// fillSettings completes s from the environment and from the file in dir, and prints the warnings.
func (a *app) fillSettings(s *settings.Settings, dir string) error {
	s.Token, s.TLS = a.token, a.tls
	if err := s.Fill(filepath.Join(dir, distgear.ConfigFile)); err != nil {
		return exitErrorf(NeverRan, "%w", err)
	}
	for _, warning := range s.Warnings {
		_, _ = fmt.Fprintln(a.errs, "distgear:", warning)
	}
	return nil
}

// programError gives an error its exit code, unless it has one.
func programError(ctx context.Context, err error) error {
	if _, hasCode := errors.AsType[*exitError](err); hasCode || err == nil {
		return err
	}
	if ctx.Err() != nil {
		return exitErrorf(Failed, "%w", context.Cause(ctx))
	}
	if code, ok := errors.AsType[build.ExitError](err); ok {
		return exitErrorf(Exit(code), "")
	}
	return exitErrorf(NeverRan, "%w", err)
}

func (a *app) runProgramCmd() *cobra.Command {
	var p programCall
	var run hubRun
	var hosts hostFlags
	c := a.programCmd("run [flags] PACKAGE|FILES [ARGUMENTS]", &p, func(c *cobra.Command, builder *build.Builder) error {
		return a.runProgram(c, builder, &p, run, hosts)
	})

	f := c.Flags()
	f.IntVarP(&p.processes, "processes", "n", defaultProcesses, "`number` of processes on this machine; 1 with -hosts or -workers")
	f.IntVar(&p.copies, "copies", 1, "`number` of copies of a program with roots in distgear.yaml; "+launch.CopyNumber+" in its arguments is the number of each")
	f.StringArrayVar(&hosts.list, "hosts", nil, "`machines` that each run a member, through your ssh")
	f.BoolVar(&hosts.allowMissing, "allow-missing", false, "with -hosts: begin without the hosts that cannot take part")
	f.StringVar(&hosts.dir, "host-dir", "", "with -hosts: `folder` on the hosts in which programs are kept and executed (default ~/.cache/distgear/programs)")
	f.StringVar(&p.settings.Hub, "hub", "", "`URLs` of a hub, so that other machines can join (default $DISTGEAR_HUB, or no hub)")
	f.StringVar(&p.settings.Cluster, "cluster", "", "with a hub: `name` of the cluster (default $DISTGEAR_CLUSTER or \"default\")")
	f.StringVar(&run.name, "name", "", "with a hub: `name` of the program run, or of the state of copies (default $DISTGEAR_RUN or $DISTGEAR_STATE, or the program's name)")
	f.StringVar(&run.role, "role", "", "with a hub: the `role` home, member or auto (default $DISTGEAR_ROLE or home)")
	f.StringVar(&run.members, "members", "", "with a hub: `number` of members elsewhere to wait for (default $DISTGEAR_MEMBERS or 0)")
	f.StringVar(&run.workers, "workers", "", "with a hub: `number` of standing workers to send the program to, and to wait for (default $DISTGEAR_WORKERS or 0)")
	f.Bool("durable", false, "with a hub: keep the program run in the ledger, so that it outlives the hub (default $DISTGEAR_DURABLE)")
	addLocalFlag(c, &p.settings)
	return c
}

func (a *app) runProgram(c *cobra.Command, builder *build.Builder, p *programCall, run hubRun, hosts hostFlags) (result error) {
	ctx := c.Context()
	targets, args := splitProgram(p.rest)
	if len(targets) == 0 || targets[0] == "" {
		return usageErrorf(c, "give a package or Go files, such as `distgear run -n 3 .`")
	}
	options := launch.Options{
		Args: args, Dir: p.dir, Processes: p.processes, ProcessName: p.settings.Name, Lease: p.settings.TTL,
		Modes: p.modes(), Home: p.settings.Home, Spread: p.settings.Spread, Paged: p.settings.Paged, Memory: p.memory,
		Local: p.settings.Local, Survive: survivalOf(p.settings.Survive), Repeat: p.settings.Repeat, Grace: p.settings.Grace,
	}

	a.warnOfSettings(ctx, p.goArgs, targets)
	a.warnOfIdleState(&p.settings)
	if p.hasRoots() || c.Flags().Changed("copies") {
		return a.runCopies(c, builder, p, run, targets, options)
	}

	remote, err := a.chooseHub(c, &p.settings, run, hosts)
	if err != nil {
		return err
	}
	if remote != nil || len(hosts.list) > 0 {
		if !c.Flags().Changed("processes") && (len(hosts.list) > 0 || remote.workers > 0) {
			options.Processes = 1
		}
		hosts.grace = options.Grace
		m, err := a.callMachines(ctx, hosts, remote)
		if err != nil {
			return err
		}
		defer func() {
			if m.close(); result == nil {
				result = m.outputError()
			}
		}()

		if options.Binary, err = builder.Executable(ctx, build.Woven, targets); err != nil {
			return err
		}
		if remote == nil {
			return a.launchOnHosts(ctx, m, options)
		}
		return a.launchAtHub(ctx, remote, m, filepath.Base(options.Binary), options)
	}

	if p.processes > 1 && !builder.StartsGoroutines(ctx, targets) {
		options.Processes = 1
	}
	kind := build.Woven
	if options.Processes == 1 && !p.pages() {
		kind = build.Plain
	}
	if options.Binary, err = builder.Executable(ctx, kind, targets); err != nil {
		return err
	}
	if p.explain && options.Processes < p.processes {
		_, _ = fmt.Fprintln(a.errs, "distgear: the program starts no goroutine of its own, so it runs as one process")
	}
	return a.launchProgram(ctx, options)
}

// chooseHub returns the real hub of a run, or nil. It refuses the flags that do not fit the choice.
func (a *app) chooseHub(c *cobra.Command, s *settings.Settings, run hubRun, hosts hostFlags) (*remoteHub, error) {
	for _, name := range []string{"allow-missing", "host-dir"} {
		if c.Flags().Changed(name) && len(hosts.list) == 0 {
			return nil, usageErrorf(c, "-%s needs -hosts", name)
		}
	}

	if s.Hub != "" {
		if durable := c.Flag("durable"); durable.Changed {
			run.durable = durable.Value.String()
		}
		remote, err := newRemoteHub(s, run, "home")
		if err == nil && len(hosts.list) > 0 {
			err = remote.requireHome("-hosts")
		}
		return remote, err
	}

	if err := refuseFlagsOfHub(c); err != nil {
		return nil, err
	}
	if strings.EqualFold(strings.TrimSpace(os.Getenv("DISTGEAR_ROLE")), "member") {
		return nil, usageErrorf(c, "DISTGEAR_ROLE is member, but there is no hub: give its address with -hub, or unset the role to run the whole program here")
	}
	for _, variable := range []string{"DISTGEAR_MEMBERS", "DISTGEAR_WORKERS"} {
		if count, _ := strconv.Atoi(strings.TrimSpace(os.Getenv(variable))); count > 0 {
			_, _ = fmt.Fprintf(a.errs, "distgear: %s has no effect: without a hub no member can join\n", variable)
		}
	}
	return nil, nil //nolint:nilnil // a run needs no real hub
}

// refuseFlagsOfHub refuses the flags that mean nothing without a hub.
func refuseFlagsOfHub(c *cobra.Command) error {
	for _, name := range []string{"cluster", "name", "role", "members", "workers", "durable"} {
		if c.Flags().Changed(name) {
			return usageErrorf(c, "-%s needs a hub: start one with `distgear hub`, and give its address with -hub", name)
		}
	}
	return nil
}

// launchProgram runs a program with the command's streams and signals. The error has its exit code.
func (a *app) launchProgram(ctx context.Context, options launch.Options) error {
	options.Attended = true
	return a.launchWith(ctx, options, launch.Run)
}

func (a *app) launchWith(ctx context.Context, options launch.Options, run func(context.Context, launch.Options) (int, error)) error {
	if ctx.Err() != nil {
		return programError(ctx, ctx.Err())
	}

	// From here on the program decides what an interrupt means.
	options.Stdin, options.Stdout, options.Stderr, options.Signals = a.in, a.out, a.errs, true
	exit, err := run(context.WithoutCancel(ctx), options)
	switch {
	case err != nil:
		return exitErrorf(NeverRan, "%w", err)
	case exit != 0:
		return exitErrorf(Exit(exit), "")
	}
	return nil
}

func (a *app) buildProgramCmd() *cobra.Command {
	var p programCall
	var output string
	c := a.programCmd("build [flags] [PACKAGES|FILES]", &p, func(c *cobra.Command, builder *build.Builder) error {
		config := bundle.Config{
			Version: distgear.Version, Modes: p.modes(), Home: p.settings.Home, Spread: p.settings.Spread,
			Paged: p.settings.Paged, Memory: p.memory, Local: p.settings.Local, Patience: p.settings.Patience,
		}
		a.warnOfSettings(c.Context(), p.goArgs, p.rest)
		if !p.hasRoots() {
			if err := a.configureSurvival(builder, &p.settings, &config); err != nil {
				return err
			}
		} else if err := a.configureCopies(c, p.dir, &config); err != nil {
			return err
		}
		return builder.Bundle(c.Context(), p.rest, output, config)
	})

	c.Flags().StringVarP(&output, "output", "o", "", "the `file` or directory to write (default the program's name)")
	addLocalFlag(c, &p.settings)
	return c
}

func (a *app) testProgramCmd() *cobra.Command {
	var p programCall
	c := a.programCmd("test [flags] [PACKAGES] [flags]", &p, func(c *cobra.Command, builder *build.Builder) error {
		kind := build.Woven
		if p.processes == 1 && !p.pages() {
			kind = build.Plain
		}

		plan := build.TestPlan{
			Processes: p.processes, Modes: p.modes(), Home: p.settings.Home, Spread: p.settings.Spread, Paged: p.settings.Paged, Memory: p.memory,
			Survive: p.settings.Survive, Repeat: p.settings.Repeat, Grace: p.settings.Grace,
		}
		return builder.Test(c.Context(), kind, plan, p.rest)
	})

	c.Flags().IntVarP(&p.processes, "processes", "n", defaultProcesses, "`number` of processes for each package")
	return c
}

// testBinaryCmd returns the hidden command with which `go test` runs each test binary.
func (a *app) testBinaryCmd() *cobra.Command {
	return &cobra.Command{
		Use: build.TestCommand, Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			plan, env, err := build.EnterTest()
			if err != nil {
				return exitErrorf(Usage, "%w", err)
			}
			return a.launchProgram(c.Context(), launch.Options{
				Binary: args[0], Args: args[1:], Env: env,
				Processes: plan.Processes, Modes: plan.Modes, Home: plan.Home, Spread: plan.Spread, Paged: plan.Paged, Memory: plan.Memory,
				Survive: survivalOf(plan.Survive), Repeat: plan.Repeat, Grace: plan.Grace,
			})
		},
	}
}
