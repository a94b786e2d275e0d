package programs

// This file is `distgear check -hub`. The built program itself compares its types with the state's, so the
// verdict comes from the code that decides at a join.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A stateVerdict is the last line of `check -hub`. It has the keys by which scripts filter findings.
type stateVerdict struct {
	Kind    string   `json:"kind"` // compatible, incompatible or new
	Name    string   `json:"name"`
	What    string   `json:"what"`
	Reasons []string `json:"reasons,omitempty"`

	Warnings []string `json:"warnings,omitempty"` // what the first copy of a compatible build would say, or that the name was a guess
}

// wantsComparison reports whether the flags ask for one. A hub in the environment alone does not: a check of
// the source must not need a network.
func wantsComparison(c *cobra.Command, s *settings.Settings) (bool, error) {
	switch {
	case !c.Flags().Changed("hub"):
		return false, refuseFlagsOfHub(c)
	case s.Hub == "":
		return false, usageErrorf(c, "-hub is empty: give an address, such as nats://host:4222")
	case !s.Copies.AreMeant():
		return false, usageErrorf(c, "-hub compares a build with the state of its copies, and %s names no roots", distgear.ConfigFile)
	case runtime.GOOS != "linux":
		return false, command.Errorf(command.NeverRan, "-hub starts the program, which needs Linux, and this is %s: check without -hub here, and with it on a Linux machine", runtime.GOOS)
	}
	return true, nil
}

// nameState gives the state the program's name unless the user has chosen one. It returns the variable that tells a
// copy which of the two it is.
func nameState(s *settings.Settings, program string) string {
	if s.State != "" {
		return protocol.EnvDefaultState + "="
	}
	s.State = program
	return protocol.EnvDefaultState + "=" + program
}

// compareWithState prints whether the program can join its state, and returns an error unless it can.
func (a *app) compareWithState(ctx context.Context, args goArgs, s *settings.Settings) error {
	builder, err := build.New(ctx, build.Config{Dir: args.dir, Flags: args.flags, Stdout: a.Errs, Stderr: a.Errs})
	if err != nil {
		return err
	}
	defer builder.Close()

	targets := args.rest
	if len(targets) == 0 {
		targets = []string{"."}
	}
	binary, err := builder.ExecutableOfCopies(ctx, targets, build.NamesOf(s.Copies))
	if err != nil {
		return err
	}

	s.State = strings.TrimSpace(s.State)
	verdict, err := a.runComparison(ctx, s, binary)
	if err != nil {
		return err
	}
	return a.printVerdict(verdict)
}

func (a *app) runComparison(ctx context.Context, s *settings.Settings, binary string) (stateVerdict, error) {
	isNamed := s.State != ""
	variables := []string{protocol.EnvCompare + "=1", nameState(s, filepath.Base(binary))}
	v := stateVerdict{Name: s.State}
	h, err := newStateHub(s, binary, a.Errs)
	if err != nil {
		return v, err
	}
	h.config.NeedsState = true
	h.config.Patience = 0 // a check has nothing to save, and a pipeline waits for it

	var output strings.Builder
	options := launch.Options{Binary: binary, Hub: h, Env: withoutHub(append(os.Environ(), variables...)), Stderr: &output}
	exit, err := launch.RunCopy(ctx, options, launch.Sharing(s.Copies))

	switch state := fmt.Sprintf("state %q at %s", s.State, address.Redact(s.Hub)); {
	case errors.Is(err, relay.ErrNoState):
		v.Kind, v.What = "new", "there is no "+state+" yet, and this build would create it"
		if !isNamed {
			v.Warnings = []string{"nothing was compared; if your copies set DISTGEAR_STATE, give that name with -name"}
		}
	case err != nil:
		return v, err
	case exit == 0:
		v.Kind, v.What = "compatible", "this build can join the "+state
		for line := range strings.Lines(output.String()) {
			v.Warnings = append(v.Warnings, strings.TrimSpace(strings.TrimPrefix(line, "distgear: ")))
		}
	case exit == protocol.ExitRefused:
		v.Kind, v.What = "incompatible", "this build cannot join the "+state
		for line := range strings.Lines(output.String()) {
			if isHeading := strings.HasPrefix(line, "distgear: ") && strings.HasSuffix(line, ":\n"); !isHeading {
				v.Reasons = append(v.Reasons, strings.TrimSpace(line))
			}
		}
	default:
		return v, fmt.Errorf("the comparison with the %s has ended with exit code %d: %s", state, exit, strings.TrimSpace(output.String()))
	}
	return v, nil
}

func (a *app) printVerdict(v stateVerdict) error {
	text := v.Kind + ": " + v.What
	for _, reason := range slices.Concat(v.Reasons, v.Warnings) {
		text += "\n\t" + show.OneLine(reason)
	}
	if a.JSON {
		encoded, _ := json.Marshal(v) // strings cannot fail
		text = string(encoded)
	}

	if err := a.PrintResult(text); err != nil || v.Kind != "incompatible" {
		return err
	}
	return command.Errorf(command.Failed, "a copy of this build would be refused")
}
