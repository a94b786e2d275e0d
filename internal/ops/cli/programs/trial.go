package programs

// This file has the flags with which `distgear run` tests copies behind one address.

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/trial"
)

// defaultTestTimeout is that of `go test`.
const defaultTestTimeout = 10 * time.Minute

// trialFlags are those flags as the user has typed them.
type trialFlags struct {
	test, front, seed, timeout string
	faults                     listFlag
	strict                     bool
}

func (t *trialFlags) addTo(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&t.test, "test", "", "with -copies: a shell `command` that tests the copies through the address in $"+trial.EnvFront+", and determines the exit code")
	f.StringVar(&t.front, "front", "", "with -copies: `address` of a proxy for all copies (default with -test: a free port)")
	f.Var(&t.faults, "faults", "with -test or -front: faults to inject into the copies: stop, kill, restart, cut")
	f.StringVar(&t.seed, "seed", "", "with -faults: `number` that seeds the choice of faults (default a new one)")
	f.BoolVar(&t.strict, "strict", false, "with -test: fail if requests change state outside the roots")
	f.StringVar(&t.timeout, "timeout", "", "with -test: `time` limit for the command, or 0 for none (default 10m)")
}

// refuseIdleTrialFlags refuses each flag of a trial that lacks the one which it depends on.
func refuseIdleTrialFlags(c *cobra.Command) error {
	for _, row := range [][]string{{"test", "copies"}, {"front", "copies"}, {"faults", "test", "front"}, {"seed", "faults"}, {"timeout", "test"}, {"strict", "test"}} {
		if c.Flags().Changed(row[0]) && !slices.ContainsFunc(row[1:], c.Flags().Changed) {
			return usageErrorf(c, "-%s needs -%s, as in `distgear run -copies 3 -faults stop,kill -test 'go test ./e2e' .`", row[0], strings.Join(row[1:], " or -"))
		}
	}
	return nil
}

// prepareTrial checks the flags, and opens the front, which the caller must close. It returns nil if no trial is wanted.
func (a *app) prepareTrial(c *cobra.Command, p *programCall) (config *trial.Config, err error) {
	flags, given := &p.trial, c.Flags().Changed
	if !given("test") && !given("front") {
		return nil, nil //nolint:nilnil // copies need no trial
	}

	config = &trial.Config{Command: flags.test, Timeout: defaultTestTimeout, Seed: rand.Uint64N(1_000_000), Strict: flags.strict}
	if given("test") && strings.TrimSpace(flags.test) == "" {
		return nil, usageErrorf(c, "-test is empty: want a command, such as 'go test ./e2e'")
	}
	if given("faults") {
		if config.Faults, err = trial.ParseKinds(flags.faults.String()); err != nil {
			return nil, usageErrorf(c, "-faults: %w", err)
		}
	}
	if given("seed") {
		if config.Seed, err = strconv.ParseUint(strings.TrimSpace(flags.seed), 10, 64); err != nil {
			return nil, usageErrorf(c, "-seed is %.40q: want a non-negative whole number, such as 7", flags.seed)
		}
	}
	if given("timeout") {
		if config.Timeout, err = parseTestTimeout(c, flags.timeout); err != nil {
			return nil, err
		}
	}
	if given("test") && p.settings.Hub != "" && !given("name") {
		// A shell that is set up for a server in use would lead the tests into its state.
		return nil, usageErrorf(c, "-test would change a state at the hub %s: give it a new one with -name, or run without a hub", address.Redact(p.settings.Hub))
	}
	config.Repeat = repeatingLine(c, p, config.Seed)
	config.Env = []string{withoutTestCache(c.Context(), p.dir)}

	if p.settings.Probe != "" {
		a.warnf("DISTGEAR_PROBE has no effect: the front lets clients wait until a copy serves")
		p.settings.Probe = ""
	}
	if !given("front") {
		flags.front = "0"
	}
	config.Front, err = openFront(c, strings.TrimSpace(flags.front))
	return config, err
}

func parseTestTimeout(c *cobra.Command, text string) (time.Duration, error) {
	timeout, err := durations.Parse(strings.TrimSpace(text))
	if err != nil || timeout < 0 {
		return 0, usageErrorf(c, "-timeout is %.40q: want a time such as 30m, or 0 for none", text)
	}
	return timeout, nil
}

// withoutTestCache returns the variable that keeps `go test` from repeating an earlier result, whatever the server has become.
func withoutTestCache(ctx context.Context, dir string) string {
	// The variable hides what `go env -w` has set. If Go fails here, the build says why.
	goEnv := exec.CommandContext(ctx, "go", "env", "GOFLAGS")
	goEnv.Dir = dir
	flags, _ := goEnv.Output()
	return strings.TrimSpace("GOFLAGS=-count=1 " + string(flags))
}

// openFront takes a bare port for one of the loopback interface, since a server under test is not meant for others.
func openFront(c *cobra.Command, text string) (net.Listener, error) {
	at := strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
	if !strings.Contains(at, ":") {
		at = "127.0.0.1:" + at
	}
	_, port, _ := net.SplitHostPort(at)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return nil, usageErrorf(c, "-front is %.100q: want one address for all copies, such as 127.0.0.1:8080", text)
	}

	listener, err := new(net.ListenConfig).Listen(c.Context(), "tcp", at)
	if err != nil {
		return nil, command.Errorf(command.NeverRan, "-front: %w; choose another address, or leave -front out to give -test a free port", err)
	}
	return listener, nil
}

// launcherOfTrial returns what runs copies under a trial.
func launcherOfTrial(config trial.Config) copyLauncher {
	return func(ctx context.Context, o launch.Options, sharing launch.Sharing) (int, error) {
		signals := signalsOfTrial()
		defer signal.Stop(signals)

		config.Options, config.Sharing, config.Signals = o, sharing, signals
		return trial.Run(ctx, config)
	}
}

// signalsOfTrial returns a channel for the signals that end a trial, which the caller must stop.
func signalsOfTrial() chan os.Signal {
	signals := make(chan os.Signal, 1) // only the first counts
	signal.Notify(signals, endingSignals()...)
	return signals
}

// endingSignals leaves out those that are ignored, as under nohup. It is never empty, since Go ignores no SIGTERM by itself.
func endingSignals() []os.Signal {
	return slices.DeleteFunc([]os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}, signal.Ignored)
}

// repeatingLine returns the command line with its seed. It leaves out secrets, since it ends up in logs.
func repeatingLine(c *cobra.Command, p *programCall, seed uint64) string {
	words := strings.Fields(c.CommandPath())
	if p.dir != "" {
		words = append(words, "-C", p.dir)
	}

	c.Flags().VisitAll(func(f *pflag.Flag) {
		switch value := f.Value.String(); {
		case !f.Changed || f.Name == "token" || f.Name == "seed":
		case f.Name == "faults":
			words = append(words, "-faults", value, "-seed", strconv.FormatUint(seed, 10))
		case f.Name == "hub":
			words = append(words, "-hub", address.Redact(value))
		case f.NoOptDefVal != "":
			words = append(words, "-"+f.Name+"="+value)
		default:
			words = append(words, "-"+f.Name, value)
		}
	})

	words = slices.Concat(words, p.flags, p.rest)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

// plainWord matches what a shell takes as it is.
var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)
