// Package cli implements the distgear command. It runs a demo, starts a hub, and operates a
// cluster through its gateway. The commands for unchanged programs are in package programs, whose
// tests of whole commands are here, since they need the whole command line.
//
//	os.Exit(int(cli.Main(os.Args[1:])))
//
// # Guarantees
//
// Results go to standard output, everything else to standard error. With --json, every line of
// standard output is a JSON value. The exit codes are the constants of type command.Exit.
//
// # Files
//
//   - cli.go: the root command
//   - help.go, help_flags.go: help texts; flags grouped by purpose
//   - usage.go, complete.go: usage errors, shell completion
//   - client.go, watch.go: requests to the gateway; watches that reconnect
//   - client_failover.go, client_directory.go: several gateways; a program without one
//   - age.go, escape.go: ages in tables; escaping of users' text
//   - inspect.go: the commands locks, objects and queues, and the list code that others share
//   - durable.go, signal.go: the subcommands of runs that apply only to durable runs
//   - runs_filter.go, repair.go: the flags that select runs, and the subcommands that change many
//   - programruns.go: the command programs
//   - vettool.go: the binary as a tool of go vet
//
// Every other file has the command that it is named for.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/programs"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// Main runs the command with the given arguments and returns its exit code. The first interrupt
// stops the command gracefully, the second immediately. If go vet is the caller, Main does not return.
func Main(args []string) command.Exit {
	if isCalledByVet(args) {
		serveVet()
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	return Run(ctx, args, os.Stdin, os.Stdout, os.Stderr)
}

// Run is like Main, but uses the given context and standard streams.
func Run(ctx context.Context, args []string, in io.Reader, out, errs io.Writer) command.Exit {
	a := &app{Env: command.Env{In: in, Out: out, Errs: errs}, ctx: ctx}
	defer a.cleanUp()

	root := newRoot(a)
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errs)
	makeHelpStrict(root)
	addHelp(root)

	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return command.OK
	}

	exitErr, hasCode := errors.AsType[*command.Error](err)
	if !hasCode { // cobra refused the arguments
		err = fmt.Errorf("%w%s\nusage: %s", err, suggestSubcommands(cmd), usageLines(cmd))
	}
	if text := show.Escape(err.Error()); text != "" {
		fmt.Fprintf(errs, "distgear: %s\n", strings.TrimPrefix(text, "distgear: ")) //nolint:errcheck // a write error cannot be reported
	}

	if hasCode {
		return exitErr.Code
	}
	return command.Usage
}

// app gives the commands of this package their streams and global flags.
type app struct {
	command.Env
	gateway, dir string

	ctx      context.Context // of the command
	cleanups []func()        // called in reverse order when the command has ended

	lacksValues atomic.Bool // a gateway has left values out of an answer
}

func (a *app) cleanUp() {
	for _, cleanup := range slices.Backward(a.cleanups) {
		cleanup()
	}
}

func newRoot(a *app) *cobra.Command {
	root := &cobra.Command{
		Use:          "distgear",
		SilenceUsage: true, SilenceErrors: true, PersistentPreRunE: requireNonEmptyArgs,
	}

	f := root.PersistentFlags()
	f.BoolVar(&a.JSON, "json", false, "write JSON, one value per line")
	f.StringVar(&a.gateway, "gateway", "", usageOfSetting("gateway", "URLs"))
	f.StringVar(&a.dir, "dir", "", settings.Named("dir").UsageWith("`directory` of a running program that has Config.Dir and no hub; replaces --gateway", ""))
	f.StringVar(&a.Token, "token", "", settings.Named("token").Usage())
	f.StringVar(&a.TLS, "tls", "", usageOfSetting("tls", "directory"))

	root.AddCommand(programs.Commands(&a.Env)...)
	root.AddCommand(
		a.programRunsCmd(), a.stateCmd(),
		a.hubCmd(), a.consoleCmd(), a.nodesCmd(), a.doctorCmd(), a.quarantineCmd(), a.readyCmd(), a.backupCmd(), a.restoreCmd(), a.certsCmd(), a.keysCmd(),
		a.raiseCmd(), a.runsCmd(), a.schedulesCmd(), a.pauseCmd(), a.resumeCmd(), a.pausesCmd(),
		a.executorsCmd(), a.tasksCmd(), a.boardsCmd(),
		a.loginCmd(), a.logoutCmd(), a.whoamiCmd(), a.tokenCmd(), a.auditCmd(),
		a.objectsCmd(), a.locksCmd(), a.queuesCmd(), a.spacesCmd(),
		a.demoCmd(), a.demoWorkerCmd(), a.versionCmd(),
	)
	a.addCompletion(root)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
			cause := invalid.Unwrap()
			reason := command.FlagError(invalid.GetFlag(), invalid.GetValue(), cause)
			err = errors.New(strings.TrimSuffix(err.Error(), cause.Error()) + reason.Error())
		}
		return command.Errorf(command.Usage, "%w\nsee %s --help", err, c.CommandPath())
	})
	return root
}

// requireNonEmptyArgs refuses an empty string, typically an unset shell variable, for a required
// name. Required names are the upper-case words without brackets in the usage line.
func requireNonEmptyArgs(c *cobra.Command, args []string) error {
	for i, what := range strings.Fields(c.Use)[1:] {
		if i < len(args) && args[i] == "" && what == strings.ToUpper(what) && !strings.HasPrefix(what, "[") {
			return command.Errorf(command.Usage, "%s is empty\nusage: %s", what, c.UseLine())
		}
	}
	return nil
}

// resolveToken returns the token from the --token flag, the environment or distgear.yaml.
func (a *app) resolveToken() string {
	return strings.TrimSpace(a.resolveSettings().Token) // a secret written by echo ends with a newline
}

// resolveSettings returns the settings from the global flags, the environment and distgear.yaml.
func (a *app) resolveSettings() settings.Settings {
	s := settings.Settings{Token: cmp.Or(a.Token, os.Getenv("DISTGEAR_TOKEN")), TLS: cmp.Or(a.TLS, os.Getenv("DISTGEAR_TLS"))}
	_ = s.Fill(distgear.ConfigFile) // a faulty file stops a hub, in Join, but not a gateway's client
	return s
}
