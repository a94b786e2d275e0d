package programs

// This file runs a program with roots as copies.

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/bundle"
	"github.com/distgear/distgear/internal/program/guard"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// versionWithCopies marks a built file with roots. An agent that knows no copies refuses it, and does not run it
// with a home.
const versionWithCopies = distgear.Version + "+copies"

// A copyLauncher is launch.RunCopies, launch.RunCopy, or that of a trial.
type copyLauncher func(context.Context, launch.Options, launch.Sharing) (int, error)

func (p *programCall) hasCopies() bool { return p.settings.Copies.AreMeant() }

// refuseFlagsOfHome refuses the flags that mean nothing for copies.
func refuseFlagsOfHome(c *cobra.Command) error {
	flags := []string{"processes", "hosts", "allow-missing", "host-dir", "explain", "race"}
	for _, setting := range settings.IgnoredByCopies() {
		flags = append(flags, setting.Flag)
	}

	for _, name := range flags {
		if c.Flags().Changed(name) {
			return usageErrorf(c, "-%s is not for copies, and %s names roots: use `distgear run -copies N`, or start a built file on each machine",
				name, distgear.ConfigFile)
		}
	}
	return nil
}

func (a *app) runCopies(c *cobra.Command, builder *build.Builder, p *programCall, targets []string, options launch.Options) (err error) {
	switch {
	case !p.hasCopies():
		return usageErrorf(c, "-copies needs to know what they share: `distgear init -test COMMAND` finds the roots, and writes them to %s", distgear.ConfigFile)
	case p.copies < 1 || p.copies > maxProcesses:
		return usageErrorf(c, "-copies is %d: want 1 to %d", p.copies, maxProcesses)
	}
	if err := refuseFlagsOfHome(c); err != nil {
		return err
	}
	s := &p.settings
	if s.Hub == "" {
		if err := refuseFlagsOfHub(c); err != nil {
			return err
		}
	}

	launcher := copyLauncher(launch.RunCopies)
	if config, err := a.prepareTrial(c, p); err != nil {
		return err
	} else if config != nil {
		defer config.Front.Close() // in case the build fails
		config.Explain = func(changes []witness.Change) []string { return explainChanges(c.Context(), p, targets, changes) }
		launcher = launcherOfTrial(*config)
	}

	defer a.checkBeside(c.Context(), builder, p, targets)()
	if options.Binary, err = builder.ExecutableOfCopies(c.Context(), targets, build.NamesOf(s.Copies)); err != nil {
		return err
	}
	options.Processes = p.copies
	s.State = cmp.Or(strings.TrimSpace(p.name), s.State)
	options.Env = append(options.Env, nameState(s, filepath.Base(options.Binary)))
	return a.launchCopies(c.Context(), s, options, launcher)
}

// configureCopies makes a bundle one of copies. It ignores the environment: a shell that is set up for a
// staging state must not leave that name in a release.
func (a *app) configureCopies(c *cobra.Command, dir string, config *bundle.Config) error {
	if err := refuseFlagsOfHome(c); err != nil {
		return err
	}
	s, err := settings.OfFile(filepath.Join(dir, distgear.ConfigFile))
	if s.Hub != "" {
		_, _ = fmt.Fprintf(a.Errs, "distgear: the built file ignores hub in %s: without DISTGEAR_HUB it runs alone, and shares nothing\n", distgear.ConfigFile)
	}
	config.Version, config.Copies = versionWithCopies, &bundle.Copies{Sharing: bundle.Sharing(s.Copies), State: s.State, Lease: s.Lease}
	config.Patience, config.Grace = s.Patience, s.Grace
	return err
}

// runBuiltCopy is runBundle for a program with roots.
func (a *app) runBuiltCopy(ctx context.Context, built *bundle.Config, s *settings.Settings, options launch.Options) error {
	// The compiled code knows only the roots of its build, whatever a file in the working directory says now.
	s.Copies = settings.Copies(built.Copies.Sharing)
	s.State, s.Lease = cmp.Or(s.State, built.Copies.State), cmp.Or(s.Lease, built.Copies.Lease)
	options.Env, options.Grace = append(options.Env, nameState(s, built.Name)), cmp.Or(s.Grace, built.Grace)

	hubOfFile := s.Hub
	if s.Hub = os.Getenv("DISTGEAR_HUB"); s.Hub != "" {
		// This process only relays. With more processors, each message wakes threads that find no work.
		runtime.GOMAXPROCS(1)
	} else if variable := variableOfState(); variable != "" {
		return refuseWithoutHub(variable)
	} else if hubOfFile != "" { // as the stub says, unless the file pages
		a.warnf("this server runs alone, and shares nothing: a built file ignores hub in %s; set DISTGEAR_HUB", distgear.ConfigFile)
	}
	return a.launchCopies(ctx, s, options, launch.RunCopy)
}

// refuseWithoutHub returns the error for a variable that shows that the user counts on a hub.
func refuseWithoutHub(variable string) error {
	return command.Errorf(command.Usage, "%s is set, but DISTGEAR_HUB is not, so the state would end with this command: set the hub's address, or unset %[1]s", variable)
}

// launchCopies is launchProgram for copies, with or without a hub. options.Env adds to the environment.
func (a *app) launchCopies(ctx context.Context, s *settings.Settings, options launch.Options, run copyLauncher) error {
	isDurable, err := parseDurable(s.Run.Durable)
	if err != nil {
		return command.Errorf(command.Usage, "%w", err)
	}
	if isDurable && s.Hub == "" {
		return refuseWithoutHub("DISTGEAR_DURABLE")
	}

	options.Env, options.ProcessName = environmentOfCopies(options.Env), s.Name
	if options.Standby, err = a.optionsOfStandby(s); err != nil {
		return err
	}
	if s.Hub != "" {
		h, err := newStateHub(s, options.Binary, a.Errs)
		if err != nil {
			return command.Errorf(command.NeverRan, "%w", err)
		}
		h.config.Durable = isDurable
		defer h.close()
		options.Hub, options.Started, options.Standby.Opened = h, h.guardCopy, h.addRole
		options.Stopping = func() { h.drains.Store(h.sharing.OwnsShutdown()) }
		options.Env = append(options.Env, protocol.EnvMustJoin+"="+variableOfState())

		if s.Probe != "" {
			copies := max(options.Processes, 1)
			private := &privateWatch{settings: s.Copies}
			options.Witnessed = private.add
			stop, err := serveProbe(ctx, s.Probe, func() string { return h.whyNotReady(copies) }, func() string { return h.whyNotActive(copies) }, private)
			if err != nil {
				return err
			}
			defer stop()
		}
	} else if s.Probe != "" {
		_, _ = fmt.Fprintln(a.Errs, "distgear: DISTGEAR_PROBE has no effect: these copies have no hub to wait for")
	}

	return a.launchWith(ctx, options, func(ctx context.Context, o launch.Options) (int, error) {
		return run(ctx, o, launch.Sharing(s.Copies))
	})
}

// environmentOfCopies returns that of this process with some additions, and without what names a hub or a state. A child
// of the server that executes the file again has no hub, and must not be refused for that.
func environmentOfCopies(additions []string) []string {
	return slices.DeleteFunc(withoutHub(append(os.Environ(), additions...)), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == "DISTGEAR_STATE" || name == "DISTGEAR_RUN" || name == "DISTGEAR_DURABLE"
	})
}

// optionsOfStandby checks the variables that are for one active copy.
func (a *app) optionsOfStandby(s *settings.Settings) (launch.Standby, error) {
	if !launch.Sharing(s.Copies).HasOneActive() {
		if s.Watchdog != "" { // the others do no harm, and stay set while a state changes its mode
			a.warnf("DISTGEAR_WATCHDOG has no effect: this server was built without active: one")
		}
		return launch.Standby{}, nil
	}

	parsed, err := url.Parse(strings.ReplaceAll(s.Watchdog, launch.CopyNumber, "1"))
	if s.Watchdog != "" && (err != nil || parsed.Scheme != "http" && parsed.Scheme != "https" || parsed.Host == "") {
		return launch.Standby{}, command.Errorf(command.Usage, "DISTGEAR_WATCHDOG is %.100q: want a URL of the server, such as http://127.0.0.1:8080/health", s.Watchdog)
	}
	return launch.Standby{Forward: s.Forward, Announce: s.Announce, Watchdog: s.Watchdog}, nil
}

// guardCmd returns the hidden command that a launcher of copies starts beside them.
func (a *app) guardCmd() *cobra.Command {
	return &cobra.Command{
		Use: guard.Command, Hidden: true, Args: cobra.NoArgs,
		Run: func(*cobra.Command, []string) { guard.Serve(a.In) },
	}
}
