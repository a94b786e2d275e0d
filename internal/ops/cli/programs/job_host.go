package programs

// This file has the hidden commands that run on the host of a job.

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A jobPlan has the settings of `distgear run` for the keeper of a job, which is of the same version. It travels as
// gob, since JSON would change arguments that are not UTF-8.
type jobPlan struct {
	Options launch.Options

	Hosts        []string // as typed
	HostDir      string
	AllowMissing bool

	Hub *hubPlan // nil without a hub
}

// A hubPlan has no credentials: the job finds those on its host.
type hubPlan struct {
	URLs, Cluster                          string
	Run, Members, Workers, Durable, Direct string // as in settings.Run
	Patience                               time.Duration
}

func (a *app) clerkCmd() *cobra.Command {
	return &cobra.Command{
		Use: jobs.ClerkCommand, Hidden: true, DisableFlagParsing: true, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return programError(c.Context(), jobs.Serve(c.Context(), a.In, a.Out, ship.Cache{Dir: args[0]}))
		},
	}
}

func (a *app) keeperCmd() *cobra.Command {
	return &cobra.Command{
		Use: jobs.KeeperCommand, Hidden: true, DisableFlagParsing: true, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return programError(c.Context(), jobs.Keep(c.Context(), a.In, a.Out, args[0], runWork))
		},
	}
}

// runWork is the jobs.RunFunc. It does what `distgear run` does after its build.
func runWork(ctx context.Context, w *jobs.Work) (exit int) {
	a := &app{Env: &command.Env{In: w.Stdin, Out: w.Stdout, Errs: w.Stderr}, onProgress: w.Progress}
	failure, hasFailed := errors.AsType[*command.Error](programError(ctx, a.launchWork(ctx, w)))
	if !hasFailed {
		return 0
	}
	if failure.Error() != "" {
		a.PrintNote("distgear: %v", failure)
	}
	return int(failure.Code)
}

func (a *app) launchWork(ctx context.Context, w *jobs.Work) (err error) {
	var plan jobPlan
	if err := gob.NewDecoder(bytes.NewReader(w.Plan)).Decode(&plan); err != nil {
		return err
	}

	var remote *remoteHub
	if hub := plan.Hub; hub != nil {
		s := settings.Settings{Hub: hub.URLs, Cluster: hub.Cluster, Name: plan.Options.ProcessName, Patience: &hub.Patience}
		s.Run = settings.Run{Name: hub.Run, Role: "home", Members: hub.Members, Workers: hub.Workers, Durable: hub.Durable, Direct: hub.Direct}
		if err := a.fillSettings(&s, ""); err != nil {
			return err
		}
		if remote, err = newRemoteHub(&s, ""); err != nil {
			return err
		}
		remote.mayRename = hub.Run == "" // as the job itself is numbered
	}

	options := plan.Options
	options.Dir, options.Started = w.Dir, func(number int, p *os.Process) {
		if number == protocol.Home {
			w.Started(p)
		}
	}
	hosts := hostFlags{list: plan.Hosts, dir: plan.HostDir, allowMissing: plan.AllowMissing, job: w}
	err = a.launchOnMachines(ctx, hosts, remote, options, func() (string, error) { return w.Program, nil })

	if errors.Is(err, os.ErrNotExist) { // the program is there, so its loader is not
		return command.Errorf(command.NeverRan, "%w; if the program needs a C library that is not there, link it statically, or set CGO_ENABLED=0", err)
	}
	return err
}
