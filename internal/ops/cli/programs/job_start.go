package programs

// This file is `distgear run` with -at or -detach, on the user's machine.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/filetree"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// A jobStart holds the flags that make a run a job, and what prepareJob makes of them.
type jobStart struct {
	at, dir          string
	detach           bool
	env, send, fetch []string

	parcel  jobs.Parcel
	plan    jobPlan
	starter *jobs.Starter // nil unless the run is a job
}

func (j *jobStart) addTo(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&j.at, "at", "", "`machine` on which home runs, as a job that outlives this command")
	f.BoolVar(&j.detach, "detach", false, "return as soon as the job has started; without -at, it runs on this machine")
	f.StringVar(&j.dir, "dir", "", "with -at: the program's working `directory` on that machine (default a new one in the job's directory)")
	f.StringArrayVar(&j.env, "env", nil, "with -at: environment `variable` to pass, as NAME or NAME=VALUE")
	f.StringArrayVar(&j.send, "send", nil, "with -at: `path` of a file or directory to copy into the working directory")
	f.StringArrayVar(&j.fetch, "fetch", nil, "with -at: `path` of a file or directory to copy back if the job succeeds")
}

func (j *jobStart) close() {
	if j.starter != nil {
		j.starter.Close()
	}
}

// checkFlags refuses the flags that do not fit together.
func (j *jobStart) checkFlags(c *cobra.Command, p *programCall) (err error) {
	given := c.Flags().Changed
	if given("at") {
		if j.at, err = parseHost(j.at); err != nil {
			return usageErrorf(c, "-at: %w", err)
		}
	}
	for _, name := range []string{"dir", "env", "send", "fetch"} {
		if given(name) && !given("at") {
			return usageErrorf(c, "-%s needs -at", name)
		}
	}

	switch {
	case given("dir") && j.dir == "" || slices.Contains(j.fetch, ""):
		return usageErrorf(c, "a path is empty")
	case j.detach && given("fetch"):
		return usageErrorf(c, "-fetch waits for the job's end, and -detach does not: use `distgear jobs fetch` afterwards")
	case isJob(c) && (p.hasCopies() || given("copies")):
		return usageErrorf(c, "copies of a server cannot be a job: deploy the file that `distgear build` writes")
	}
	return nil
}

// isJob reports whether the flags of a command ask for a job.
func isJob(c *cobra.Command) bool {
	detach, _ := c.Flags().GetBool("detach") // only the command run has it
	return c.Flags().Changed("at") || detach
}

// prepareJob comes before the build of every run. For a job it checks all that it can, and then asks the host for its architecture.
func (a *app) prepareJob(c *cobra.Command, p *programCall, j *jobStart, hosts hostFlags) (err error) {
	if err := j.checkFlags(c, p); err != nil {
		return err
	}
	if j.at == sshconn.Here {
		if err := refuseLocalRun(); err != nil || !j.detach {
			return err
		}
		if j.dir, err = filepath.Abs(p.dir); err != nil {
			return err
		}
	}

	j.parcel = jobs.Parcel{Spec: jobs.Spec{Name: p.name, Dir: j.dir, Detached: j.detach}, CacheDir: hosts.dir}
	if err := jobs.CheckName(p.name); err != nil && c.Flags().Changed("name") {
		return usageErrorf(c, "-name: %w", err)
	}
	if j.parcel.Env, err = parseVariables(j.env); err != nil {
		return usageErrorf(c, "-env: %w", err)
	}
	if j.at == sshconn.Here { // the job inherits these through a sh, which has variables of its own
		j.parcel.Env = os.Environ()
	}
	if j.parcel.Inputs, err = filetree.List(p.dir, j.send); err != nil {
		return usageErrorf(c, "-send: %w", err)
	}
	for _, note := range j.parcel.Inputs.LeftOut {
		a.PrintNote("distgear: %s", note)
	}
	if !isDevice(a.In) {
		j.parcel.Stdin = a.In
	}
	if j.plan, err = a.planJob(c, p, hosts); err != nil {
		return err
	}

	if j.starter, err = a.jobHost(j.at).Dial(c.Context(), j.detach); err != nil {
		return command.Errorf(command.NeverRan, "%w", onHost(c.Context(), j.at, err))
	}
	p.arch = j.starter.Arch()
	return nil
}

// isDevice reports whether standard input is a terminal, or the unreadable /dev/null that nohup puts in its place.
func isDevice(stdin io.Reader) bool {
	file, ok := stdin.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// parseVariables returns NAME=VALUE for each value of -env.
func parseVariables(flags []string) (env []string, err error) {
	for _, flag := range flags {
		names, _, hasValue := strings.Cut(flag, "=")
		if strings.TrimSpace(names) == "" || hasValue && strings.ContainsAny(names, ", \t\r\n") {
			return nil, fmt.Errorf("%.100q is not a variable name: want NAME or NAME=VALUE", names)
		}
		if hasValue {
			env = append(env, flag)
			continue
		}

		for _, name := range settings.SplitList(names) {
			value, isSet := os.LookupEnv(name)
			if !isSet {
				return nil, fmt.Errorf("%.100s is not set here: export it, or write NAME=VALUE", name)
			}
			env = append(env, name+"="+value)
		}
	}
	return env, nil
}

// planJob returns where the members of a job come from.
func (a *app) planJob(c *cobra.Command, p *programCall, hosts hostFlags) (jobPlan, error) {
	s := &p.settings
	plan := jobPlan{Hosts: hosts.list, HostDir: hosts.dir, AllowMissing: hosts.allowMissing}
	if _, err := hosts.parse(); err != nil {
		return plan, err
	}
	remote, err := a.chooseHub(c, p, hosts)
	if remote == nil || err != nil {
		return plan, err
	}

	// Home is on a server, which the members can reach as a rule, and a direct run outlives its hub.
	isChosen := s.Run.Direct != ""
	isDirect := remote.direct.isWanted || c.Flags().Changed("at") && !isChosen && !remote.config.Durable

	plan.Hub = &hubPlan{
		URLs: s.Hub, Cluster: s.Cluster, Run: remote.config.Name, Patience: remote.config.Patience,
		Members: strconv.Itoa(remote.members), Workers: strconv.Itoa(remote.workers),
		Durable: strconv.FormatBool(remote.config.Durable), Direct: strconv.FormatBool(isDirect),
	}
	return plan, remote.requireHome("a job")
}

// runJob builds the program, starts it as a job, and follows that unless it is detached.
func (a *app) runJob(c *cobra.Command, builder *build.Builder, j *jobStart, targets []string, options launch.Options) error {
	ctx := c.Context()
	if j.at != sshconn.Here {
		options.ProcessName = j.at
	}
	hasOthers := j.at != sshconn.Here || len(j.plan.Hosts) > 0 || j.plan.Hub != nil && j.plan.Hub.Workers != "0"
	if hasOthers && !c.Flags().Changed("processes") {
		options.Processes = 1
	}
	j.plan.Options = options
	if err := j.pack(ctx, builder, targets); err != nil {
		return err
	}

	// The host is noted first, since this command may be killed just when the job has started.
	rememberHost(j.at)
	f := &jobs.Follower{Host: a.jobHost(j.at), Stdout: a.Out, Stderr: a.Errs}
	if err := j.starter.Start(ctx, &j.parcel, f); errors.Is(err, jobs.ErrMayHaveStarted) {
		return command.Errorf(command.Unknown, "%w: see `distgear jobs`", onHost(context.WithoutCancel(ctx), j.at, err))
	} else if err != nil {
		return command.Errorf(command.NeverRan, "%w%s", onHost(ctx, j.at, err), j.adviceOn(err))
	}

	job := jobAddress{j.at, f.Status.Name}
	a.PrintNote("distgear: job %s runs on %s, in %s", job, f.Status.Machine, f.Status.Dir)
	if j.detach {
		// Some hosts end all processes of a login with it. If the host does not answer, the start is the latest news.
		if s, _ := f.Host.Status(ctx, job.name); s.State == jobs.Stopped || s.State == jobs.Lost {
			return command.Errorf(command.Failed, "%s", describeJob(job, &s))
		} else if s.State == jobs.Failed {
			a.PrintNote("distgear: %s", describeJob(job, &s))
		}
		a.PrintNote("distgear: `distgear attach %s` shows its output", show.ShellQuote(job.String()))
		return a.PrintResult(job.String())
	}
	if err := a.followJob(ctx, job, f); err != nil || len(j.fetch) == 0 {
		return err
	}
	return a.fetchResults(ctx, job, j.fetch, cmp.Or(options.Dir, "."))
}

// pack builds the program and the agent, and completes the parcel.
func (j *jobStart) pack(ctx context.Context, builder *build.Builder, targets []string) error {
	// The program is woven even for one process, so that hosts can be added.
	binary, err := builder.Executable(ctx, build.Woven, targets)
	if err != nil {
		return err
	}
	if j.parcel.Program, err = readProgram(binary); err != nil {
		return err
	}
	if j.parcel.Agent, err = builder.Agent(ctx); err != nil {
		return err
	}

	var plan bytes.Buffer
	err = gob.NewEncoder(&plan).Encode(j.plan)
	j.parcel.Plan, j.parcel.Command = plan.Bytes(), append([]string{filepath.Base(binary)}, j.plan.Options.Args...)
	return err
}

// adviceOn says whose credentials count, after the keeper of a job has named the hosts or the hub that have failed.
func (j *jobStart) adviceOn(err error) (advice string) {
	if j.at == sshconn.Here || err.Error() != jobs.NotStarted {
		return ""
	}
	if len(j.plan.Hosts) > 0 {
		advice = "\n\t" + j.at + " dials the hosts itself, with its own ssh configuration"
		if j.detach {
			advice += " and keys; a forwarded agent does not count, since it ends with this command"
		}
	}
	if j.plan.Hub != nil {
		advice += "\n\t" + j.at + " dials the hub itself; it gets your access token only with -env DISTGEAR_TOKEN"
	}
	return advice
}

// readProgram returns an executable for other machines.
func readProgram(path string) (*ship.File, error) {
	program, err := ship.ReadProgram(path)
	if err != nil {
		return nil, err
	}
	if history, err := cacheFolder(ship.HistoryFolder); err == nil { // without one, each build is sent whole
		program.KeepIn(history)
	}
	return program, nil
}
