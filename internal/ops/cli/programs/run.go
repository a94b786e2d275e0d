package programs

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/launch"
)

func (a *app) runProgramCmd() *cobra.Command {
	var p programCall
	var hosts hostFlags
	var job jobStart
	p.prepare = func(c *cobra.Command) (end func(), err error) {
		return job.close, a.prepareJob(c, &p, &job, hosts)
	}
	c := a.programCmd("run [flags] PACKAGE|FILES [ARGUMENTS]", &p, func(c *cobra.Command, builder *build.Builder) error {
		a.drawsProgress = true
		return a.runProgram(c, builder, &p, &job, hosts)
	})

	f := c.Flags()
	f.IntVarP(&p.processes, "processes", "n", defaultProcesses, "`number` of processes on home's machine; 1 with -at, -hosts or -workers")
	f.IntVar(&p.copies, "copies", 1, "`number` of copies of a server with roots in distgear.yaml; "+launch.CopyNumber+" in its arguments is replaced by each copy's number")
	p.trial.addTo(c)
	job.addTo(c)
	f.StringArrayVar(&hosts.list, "hosts", nil, "`machines` that each run a member, over ssh")
	f.BoolVar(&hosts.allowMissing, "allow-missing", false, "with -hosts: start without the hosts that are unavailable")
	f.StringVar(&hosts.dir, "host-dir", "", "with -hosts or -at: `directory` on the hosts where programs are cached and executed (default ~/.cache/distgear/programs)")
	f.StringVar(&p.name, "name", "", "`name` of the job; with a hub, also of the program run or of the state of copies (default $DISTGEAR_RUN or $DISTGEAR_STATE, or the program's name)")
	command.AddSettingFlags(f, &p.settings, "hub", "cluster", "role", "members", "workers", "durable", "direct", "local", "common", "commands")
	return c
}

func (a *app) runProgram(c *cobra.Command, builder *build.Builder, p *programCall, job *jobStart, hosts hostFlags) error {
	ctx := c.Context()
	targets, args := splitProgram(p.rest)
	if len(targets) == 0 || targets[0] == "" {
		return usageErrorf(c, "give a package or Go files, such as `distgear run -n 3 .`")
	}
	if err := refuseIdleTrialFlags(c); err != nil {
		return err
	}
	options := launch.Options{
		Args: args, Dir: p.dir, Processes: p.processes, ProcessName: p.settings.Name, Lease: p.settings.TTL,
		Modes: p.modes(), Home: p.settings.Home, Spread: p.settings.Spread, Paged: p.settings.Paged, Memory: p.memory,
		Local: p.settings.Local, Survive: survivalOf(p.settings.Survive), Repeat: p.settings.Repeat, Grace: p.settings.Grace, Losses: p.settings.Losses,
		Common: p.settings.Machines.Common, Commands: p.settings.Machines.Commands, CAnywhere: p.settings.Machines.CAnywhere,
	}

	a.warnOfSettings(ctx, p.goArgs, targets)
	a.warnOfIdleState(&p.settings)
	if isJob(c) {
		return a.runJob(c, builder, job, targets, options)
	}
	if p.hasCopies() || c.Flags().Changed("copies") {
		return a.runCopies(c, builder, p, targets, options)
	}

	remote, err := a.chooseHub(c, p, hosts)
	if err != nil {
		return err
	}
	if remote != nil || len(hosts.list) > 0 {
		if !c.Flags().Changed("processes") && (len(hosts.list) > 0 || remote.workers > 0) {
			options.Processes = 1
		}
		return a.launchOnMachines(ctx, hosts, remote, options, func() (string, error) { return builder.Executable(ctx, build.Woven, targets) })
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
		_, _ = fmt.Fprintln(a.Errs, "distgear: the program starts no goroutine of its own, so it runs as one process")
	}
	return a.launchProgram(ctx, options)
}

// chooseHub returns the real hub of a run, or nil. It refuses the flags that do not fit the choice.
func (a *app) chooseHub(c *cobra.Command, p *programCall, hosts hostFlags) (*remoteHub, error) {
	for _, name := range []string{"allow-missing", "host-dir"} {
		if c.Flags().Changed(name) && len(hosts.list) == 0 && (name != "host-dir" || !isJob(c)) {
			return nil, usageErrorf(c, "-%s needs -hosts", name)
		}
	}

	s := &p.settings
	if s.Hub != "" {
		s.Run.Name = cmp.Or(p.name, s.Run.Name)
		remote, err := newRemoteHub(s, "home")
		if err == nil && len(hosts.list) > 0 {
			err = remote.requireHome("-hosts")
		}
		return remote, err
	}

	if err := refuseFlagsOfHub(c); err != nil {
		return nil, err
	}
	if strings.EqualFold(s.Run.Role, "member") {
		return nil, usageErrorf(c, "DISTGEAR_ROLE is member, but there is no hub: give its address with -hub, or unset the role to run the whole program here")
	}
	for _, count := range []struct{ variable, text string }{{"DISTGEAR_MEMBERS", s.Run.Members}, {"DISTGEAR_WORKERS", s.Run.Workers}} {
		if n, _ := strconv.Atoi(count.text); n > 0 {
			_, _ = fmt.Fprintf(a.Errs, "distgear: %s has no effect: without a hub no member can join\n", count.variable)
		}
	}
	return nil, nil //nolint:nilnil // a run needs no real hub
}

// refuseFlagsOfHub refuses the flags that mean nothing without a hub.
func refuseFlagsOfHub(c *cobra.Command) error {
	for _, name := range []string{"cluster", "name", "role", "members", "workers", "durable", "direct"} {
		if c.Flags().Changed(name) && (name != "name" || !isJob(c)) {
			return usageErrorf(c, "-%s needs a hub: start one with `distgear hub`, and give its address with -hub", name)
		}
	}
	return nil
}

// launchProgram runs a program with the command's streams and signals. The error has its exit code.
func (a *app) launchProgram(ctx context.Context, options launch.Options) error {
	options.Attended = true
	return a.launchWith(ctx, options, a.runWithProgress)
}

func (a *app) launchWith(ctx context.Context, options launch.Options, run func(context.Context, launch.Options) (int, error)) error {
	if ctx.Err() != nil {
		return programError(ctx, ctx.Err())
	}

	// From here on the program decides what an interrupt means.
	options.Stdin, options.Stdout, options.Stderr, options.Signals = a.In, a.Out, a.Errs, true
	exit, err := run(context.WithoutCancel(ctx), options)
	switch {
	case err != nil:
		return command.Errorf(command.NeverRan, "%w", err)
	case exit != 0:
		return command.Errorf(command.Exit(exit), "")
	}
	return nil
}
