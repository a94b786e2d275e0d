package programs

import (
	"cmp"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/sshhosts"
	"github.com/distgear/distgear/internal/program/toolchain"
	"github.com/distgear/distgear/internal/program/worker"
)

func (a *app) workerCmd() *cobra.Command {
	var s settings.Settings
	var patterns listFlag
	var dir string
	c := &cobra.Command{
		Use: "worker", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			if err := a.fillSettings(&s, ""); err != nil {
				return err
			}
			switch {
			case len(patterns) == 0:
				return usageErrorf(c, "give --run the names of the runs that may use this machine, such as --run 'render*'")
			case s.Hub == "":
				return usageErrorf(c, "give the hub's address with --hub or DISTGEAR_HUB")
			case runtime.GOOS != "linux":
				return command.Errorf(command.NeverRan, "a worker needs Linux, and this is %s", runtime.GOOS)
			}

			config := worker.Config{
				Hub:  worker.Hub{URLs: s.Hub, Token: s.Token, Credentials: s.Credentials, TLS: s.TLS, Cluster: s.Cluster},
				Name: s.Name, Patterns: patterns, Logger: slog.New(slog.NewTextHandler(a.Errs, nil)), Stdout: a.Out, Stderr: a.Errs,
			}
			described, err := config.Describe()
			if err != nil {
				return usageErrorf(c, "%w", err)
			}
			if config.Cache.Dir, err = programsFolder(dir); err == nil {
				err = worker.Run(c.Context(), config)
			}
			if err != nil {
				return command.Errorf(command.NeverRan, "worker %s: %w", described.Name, err)
			}
			return nil
		},
	}

	f := c.Flags()
	f.Var(&patterns, "run", "names of the program runs to accept, in which * matches any text (required)")
	command.AddSettingFlags(f, &s, "hub", "cluster")
	command.AddSettingFlag(f, &s, "name", "name of this worker", "the host name")
	f.StringVar(&dir, "dir", "", "`directory` in which programs are cached and executed (default programs in $DISTGEAR_CACHE, or distgear/programs in the user's cache directory)")
	return c
}

// programsFolder returns the absolute path of a worker's cache. The default is that of a host too.
func programsFolder(flag string) (string, error) {
	if flag != "" {
		return filepath.Abs(flag)
	}

	dir, err := cacheFolder(ship.Folder)
	if err != nil {
		return "", command.Errorf(command.NeverRan, "%w: give a directory for programs with --dir", err)
	}
	return dir, nil
}

// cacheFolder returns the absolute path of a folder within DistGear's cache folder.
func cacheFolder(name string) (string, error) {
	user, err := os.UserCacheDir()
	base := os.Getenv(toolchain.EnvCache)
	if base == "" && err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(cmp.Or(base, filepath.Join(user, "distgear")), name))
}

// memberCmd returns the hidden command with which a worker starts the agent of a run.
func (a *app) memberCmd() *cobra.Command {
	return &cobra.Command{
		Use: worker.MemberCommand, Hidden: true, DisableFlagParsing: true, Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			s := settings.Settings{Run: settings.Run{Role: "member", Members: "0", Workers: "0", Direct: "false"}}
			if err := a.fillSettings(&s, ""); err != nil {
				return err
			}
			remote, err := newRemoteHub(&s, "")
			if err != nil {
				return err
			}

			remote.forWorker, remote.programHash = true, filepath.Base(args[0])
			return a.launchAtHub(c.Context(), remote, nil, "", launch.Options{Binary: args[0], Name: remote.config.Name, Lease: s.TTL, Grace: s.Grace})
		},
	}
}

// guestCmd returns the hidden command that a host of `run -hosts` executes.
func (a *app) guestCmd() *cobra.Command {
	return &cobra.Command{
		Use: sshhosts.GuestCommand, Hidden: true, DisableFlagParsing: true, Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return programError(c.Context(), sshhosts.Serve(c.Context(), a.In, a.Out, ship.Cache{Dir: args[0]}))
		},
	}
}
