package programs

// This file lets `distgear init` run the server: it tries a plan on two copies, and plans again with what they have shown.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/trial"
	"github.com/distgear/distgear/internal/program/witness"
)

const (
	// mostRounds bounds the builds of one proof. A round adds at least one setting, and tests that fail early reveal
	// their state a part at a time.
	mostRounds = 10

	// proofCopies is the least number with which one copy can miss what another has done.
	proofCopies = 2

	// proofSeed makes init repeatable.
	proofSeed = 1
)

// A proof says how far a plan is verified. The zero value stands for a plan that was not run.
type proof struct {
	hasRun, hasTests bool
	hasServed        bool // the copies have begun to serve

	failure string   // a clause; empty if the copies have passed
	doubt   string   // why the passed tests prove nothing, or empty
	log     *copyLog // of the last trial
	caches  []string // the entries of accept for the changes that are taken for no state
}

// A prover holds what the rounds so far have shown.
type prover struct {
	*app
	goArgs
	server  *check.Server
	builder *build.Builder
	targets []string
	config  trial.Config // without the binary, the front and the streams
	earlier []byte       // the file that the plan replaces

	state  []witness.Change
	join   string
	whyOne string // a reason that the source does not show

	planned     *check.Plan // by the source, for the first plannedWith changes of state
	plannedWith int

	full       *check.Plan // the last plan that was not narrow, once one is
	fullResult proof

	hasWorked bool // the server has served and passed its tests once, so a failure is that of the settings
	isNarrow  bool // the plan with all that the source suggests has failed
}

// prove returns the plan with which the rounds have ended. Its error means that they could not be tried.
func (a *app) prove(ctx context.Context, server *check.Server, parsed goArgs, flags initFlags, earlier []byte) (*check.Plan, proof, error) {
	builder, err := build.New(ctx, build.Config{Dir: parsed.dir, Flags: parsed.flags, Stdout: a.Errs, Stderr: a.Errs})
	if err != nil {
		return nil, proof{}, err
	}
	defer builder.Close()
	if builder.Toolchain().IsCross() {
		return nil, proof{}, fmt.Errorf("copies for %s cannot run on this machine: run this command there, or leave out -run and -test", builder.Toolchain().Platform())
	}

	// A trial that a signal has ended must not pass for one that has failed. The command's context knows only two signals.
	ctx, stop := signal.NotifyContext(ctx, endingSignals()...)
	defer stop()
	signals := signalsOfTrial()
	defer signal.Stop(signals)

	targets, args := splitProgram(parsed.rest)
	p := &prover{app: a, goArgs: parsed, server: server, builder: builder, targets: targets, earlier: earlier, config: trial.Config{
		Options: launch.Options{Args: args, Dir: parsed.dir, Processes: proofCopies, Env: environmentOfCopies(nil)},
		Command: flags.test, Timeout: flags.limit, Env: []string{withoutTestCache(ctx, parsed.dir)}, Signals: signals,
	}}
	return p.converge(ctx)
}

func (p *prover) converge(ctx context.Context) (*check.Plan, proof, error) {
	plan := p.plan()
	for round := 1; ; round++ {
		p.warnf("trying two copies with %s", describePlan(plan))
		result, private, err := p.try(ctx, plan)
		if err != nil {
			return nil, result, err
		}

		next := p.plan()
		isSettled := reflect.DeepEqual(next.Copies(), plan.Copies())
		if isSettled && result.failure != "" {
			if err := p.tryAlone(ctx); err != nil {
				return nil, result, err
			}
		}
		if isSettled && p.retreat(plan, result, private) {
			next, isSettled = p.plan(), false
		}

		// If neither has worked, the cause lies elsewhere, and the full plan is the better start for the user.
		if (isSettled || round == mostRounds) && result.failure != "" && p.isNarrow {
			p.warnf("that failed too: %s", result.failure)
			return p.full, p.fullResult, nil
		}
		if isSettled {
			next.Findings = addObservations(next.Findings, private)
			return next, result, nil
		}
		if round == mostRounds {
			result.failure = cmp.Or(result.failure, fmt.Sprintf("each of %d runs has shown further state", mostRounds))
			return next, result, nil
		}
		plan = next
	}
}

// tryAlone returns an error if the server or its tests also fail as one copy that shares nothing. No settings can help then.
func (p *prover) tryAlone(ctx context.Context) error {
	if p.hasWorked {
		return nil
	}
	p.warnf("trying one copy that shares nothing, to see whether the settings are at fault")
	s, err := settingsOfText("active: one\nshutdown: own\n")
	if err != nil {
		return err
	}
	config, err := p.buildTrial(ctx, s)
	if err != nil {
		return err
	}

	config.Options.Processes = 1
	result, _, err := p.observe(ctx, config)
	if err == nil && !p.hasWorked {
		p.printTrial(result)
		err = command.Errorf(command.Failed, "no settings can help, since this fails with a single copy too: %s", result.failure)
	}
	return err
}

// retreat gives up a choice that rests on the source alone, and reports whether there was one. All that was observed is in
// the plan, so what is still wrong may come from such a choice.
func (p *prover) retreat(plan *check.Plan, result proof, private []check.Observation) bool {
	switch {
	case len(plan.WhyOneActive) == 0 && len(private) > 0:
		p.whyOne = "no root can share " + private[0].Name
		return true
	case len(plan.WhyOneActive) == 0 && result.failure != "" && result.hasServed:
		p.whyOne = "with all copies serving, " + result.failure
		return true
	case result.failure != "" && result.hasTests && !p.isNarrow:
		p.isNarrow, p.planned, p.full, p.fullResult = true, nil, plan, result
		p.full.Findings = addObservations(plan.Findings, private)
		p.warnf("that failed: %s; from here on, only what requests are seen to change is shared", result.failure)
		return true
	}
	return false
}

func (p *prover) plan() *check.Plan {
	// To plan a large program takes a minute.
	if p.planned == nil || p.plannedWith != len(p.state) {
		if p.plannedWith = len(p.state); p.isNarrow {
			p.planned = p.server.NarrowPlan(p.state)
		} else {
			p.planned = p.server.Plan(p.state)
		}
	}

	plan := new(*p.planned)
	plan.Findings = slices.Clone(plan.Findings)
	if p.join != "" {
		plan.Join = check.Choice{Name: p.join, Why: "startup was seen to change the state after the first Accept"}
	}
	if p.whyOne != "" && len(plan.WhyOneActive) == 0 {
		plan.WhyOneActive = []string{p.whyOne}
	}
	return plan
}

func describePlan(plan *check.Plan) string {
	text := "no roots"
	if roots := plan.Copies().Roots; len(roots) > 0 {
		const most = 4
		if text = "the roots " + strings.Join(roots[:min(len(roots), most)], ", "); len(roots) > most {
			text += fmt.Sprintf(" and %d more", len(roots)-most)
		}
	}
	if len(plan.WhyOneActive) > 0 {
		text += ", and one active"
	}
	return text
}

// addObservations adds a finding for each observation that has none yet.
func addObservations(findings []check.Finding, observations []check.Observation) []check.Finding {
	for _, o := range observations {
		if slices.ContainsFunc(findings, func(f check.Finding) bool { return f.Name == o.Name && f.IsFault() }) {
			continue
		}
		findings = append(findings, check.Finding{
			File: o.File, Line: o.Line, Column: 1, Kind: check.Lost, Code: observedState, Name: o.Name,
			What: "requests were seen to change " + o.Name + ", which these settings leave outside the state",
			Do:   cmp.Or(o.Do, describeEdits(o.Lines)),
		})
	}
	return findings
}

// try builds and runs a plan, and notes what that shows. private is the state that the plan has left outside the roots.
func (p *prover) try(ctx context.Context, plan *check.Plan) (result proof, private []check.Observation, err error) {
	result = proof{hasRun: true, hasTests: p.config.Command != ""}
	s, err := settingsOfText(formatPlan(plan, proof{}, p.dir, p.earlier))
	if err != nil {
		return result, nil, err
	}

	// `distgear build` would refuse the settings, whatever the trial shows.
	if i := slices.IndexFunc(plan.Findings, check.Finding.RefusesBuild); i >= 0 && result.hasTests && !p.isNarrow {
		result.failure = "the build refuses them: " + plan.Findings[i].What
		return result, nil, nil
	}

	config, err := p.buildTrial(ctx, s)
	if ctx.Err() != nil {
		return result, nil, command.Errorf(command.Failed, "%w", context.Cause(ctx))
	} else if err != nil {
		result.failure = "the build fails"
		if !errors.As(err, new(build.ExitError)) { // otherwise the compiler has said why
			result.failure += ": " + err.Error()
		}
		return result, nil, nil
	}

	result, survey, err := p.observe(ctx, config)
	if err != nil {
		return result, nil, err
	}
	p.heed(strings.Join(result.log.warnings, "\n"), survey.HasServed)

	state, others := sortChanges(survey, plan)
	known := len(p.state)
	p.state = witness.Merge(p.state, state)
	if private, err = p.faultsAmong(s.Copies, state); err != nil {
		return result, nil, err
	}
	caches, err := p.faultsAmong(s.Copies, others)
	if err != nil {
		return result, nil, err
	}
	for _, o := range caches {
		result.caches = append(result.caches, observedState+":"+o.Name)
	}

	isFinal := len(p.state) == known || reflect.DeepEqual(p.plan().Copies(), plan.Copies())
	if result.failure == "" && result.hasTests && isFinal {
		err = p.tryFaults(ctx, config, &result)
	}
	return result, private, err
}

// buildTrial builds the server with some settings.
func (p *prover) buildTrial(ctx context.Context, s settings.Settings) (config trial.Config, err error) {
	config = p.config
	config.Sharing, config.Options.Grace = launch.Sharing(s.Copies), s.Grace
	config.Options.Binary, err = p.builder.ExecutableOfCopies(ctx, p.targets, build.NamesOf(s.Copies))
	return config, err
}

// observe runs the tests without faults, and then replaces the copies.
func (p *prover) observe(ctx context.Context, config trial.Config) (result proof, survey trial.Survey, err error) {
	result = proof{hasRun: true, hasTests: config.Command != ""}
	if result.log, err = connectTrial(ctx, &config); err != nil {
		return result, survey, err
	}
	if survey, err = trial.Observe(ctx, config); err != nil {
		return result, survey, command.Errorf(command.Failed, "%w", err)
	}

	result.failure, result.hasServed = failureOf(survey, result), survey.HasServed
	p.hasWorked = p.hasWorked || survey.HasServed && survey.Exit == 0 && (survey.HasClients || !result.hasTests)
	return result, survey, nil
}

// heed follows the remedies that the copies have printed.
func (p *prover) heed(warnings string, haveServed bool) {
	p.join = cmp.Or(witness.JoinRemedy(warnings), p.join)

	// The source cannot show which parts of the server these arguments switch off.
	if root := witness.UnmadeRoot(warnings); root != "" && !haveServed {
		p.warnf("startup did not create %s, so it cannot be a root", root)
		p.server.RuleOut(root)
		p.planned = nil
	}
}

// tryFaults runs the tests while copies are stopped and killed. Only that shows state which the looks cannot see, such as
// a key that each copy has drawn at its start.
func (p *prover) tryFaults(ctx context.Context, config trial.Config, result *proof) error {
	log, err := connectTrial(ctx, &config)
	if err != nil {
		return err
	}
	config.Faults, config.Seed = []trial.Kind{trial.Kill, trial.Stop}, proofSeed

	// Tests that keep their connections meet no fault, and that is no failure of the settings.
	config.OnUnproven = func(why string) { result.doubt = why }

	switch exit, err := trial.Run(ctx, config); {
	case ctx.Err() != nil:
		return command.Errorf(command.Failed, "%w", context.Cause(ctx))
	case err != nil:
		result.failure, result.log = err.Error(), log
	case exit != 0:
		result.failure, result.log = "the tests fail when copies are stopped and killed", log
	}
	return nil
}

func (p *prover) faultsAmong(s settings.Copies, changes []witness.Change) ([]check.Observation, error) {
	if len(changes) == 0 {
		return nil, nil
	}
	observations, err := p.server.Explain(*copiesToCheck(s), changes)
	return slices.DeleteFunc(observations, func(o check.Observation) bool { return !o.IsFault() }), err
}

// connectTrial gives a trial its front, and a log in place of the terminal.
func connectTrial(ctx context.Context, config *trial.Config) (log *copyLog, err error) {
	log = &copyLog{}
	config.Options.Stdout, config.Options.Stderr = log, log
	config.Front, err = new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	return log, err
}

func failureOf(s trial.Survey, result proof) string {
	isLate := func(warning string) bool { return strings.HasPrefix(warning, witness.LateStart) }
	switch {
	case s.Failure != nil:
		return s.Failure.Error()
	case result.hasTests && !s.HasClients:
		return "no client connected; let the tests connect to $" + trial.EnvFront
	case s.Exit != 0:
		return fmt.Sprintf("the tests exit with code %d", s.Exit)
	case slices.ContainsFunc(result.log.warnings, isLate):
		return "startup changes the state after the copy has joined"
	}
	return ""
}

// sortChanges separates state from the clocks and caches of libraries. A clock changes without requests, and a cache is
// full after the first run of the tests. In the user's own packages every change counts.
func sortChanges(s trial.Survey, plan *check.Plan) (state, others []witness.Change) {
	for _, c := range witness.Merge(nil, slices.Concat(s.Idle, s.First, s.Repeat)) {
		isOwn := c.Place().Package == "main" || strings.HasPrefix(c.Place().Package+"/", plan.Module+"/")
		if isOwn || witness.Contains(s.Repeat, c) && !witness.Contains(s.Idle, c) {
			state = append(state, c)
		} else {
			others = append(others, c)
		}
	}
	return state, others
}

// settingsOfText reads a plan as the build will read its file.
func settingsOfText(text string) (settings.Settings, error) {
	dir, err := os.MkdirTemp("", "distgear-init-")
	if err != nil {
		return settings.Settings{}, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory

	file := filepath.Join(dir, distgear.ConfigFile)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return settings.Settings{}, err
	}
	return settings.OfFile(file)
}

// String returns the sentence about the proof for the file and for the terminal.
func (p proof) String() string {
	switch {
	case !p.hasRun:
		return "These settings are unverified, because the server was not run. To verify them, run `distgear init -force -test COMMAND PACKAGE ARGUMENTS`."
	case p.failure != "":
		return "These settings have failed their trial: " + p.failure + "."
	case !p.hasTests:
		return "With these settings, two copies have joined and failed over. The roots are unverified, because there were no requests: give init a command with -test."
	case p.doubt != "":
		return "These settings are unverified. Two copies have joined and failed over, and the tests have passed, but that proves nothing: " + p.doubt + "."
	}
	return "With these settings, two copies have joined, passed the tests and failed over. State that the tests do not change is known from the source only."
}
