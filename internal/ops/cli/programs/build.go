package programs

import (
	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/bundle"
	"github.com/distgear/distgear/internal/program/launch"
)

func (a *app) buildProgramCmd() *cobra.Command {
	var p programCall
	var output string
	c := a.programCmd("build [flags] [PACKAGES|FILES]", &p, func(c *cobra.Command, builder *build.Builder) error {
		config := bundle.Config{
			Version: distgear.Version, Modes: p.modes(), Home: p.settings.Home, Spread: p.settings.Spread,
			Paged: p.settings.Paged, Memory: p.memory, Local: p.settings.Local, Patience: p.settings.Patience,
			Common: p.settings.Machines.Common, Commands: p.settings.Machines.Commands, CAnywhere: p.settings.Machines.CAnywhere,
		}
		a.announceTarget("building", builder.Toolchain())
		a.warnOfSettings(c.Context(), p.goArgs, p.rest)
		if !p.hasCopies() {
			if err := a.configureSurvival(builder, &p.settings, &config); err != nil {
				return err
			}
			return builder.Bundle(c.Context(), p.rest, output, config)
		}

		if err := a.configureCopies(c, p.dir, &config); err != nil {
			return err
		}
		defer a.checkBeside(c.Context(), builder, &p, p.rest)()
		return builder.Bundle(c.Context(), p.rest, output, config)
	})

	c.Flags().StringVarP(&output, "output", "o", "", "the `file` or directory to write (default the program's name)")
	command.AddSettingFlags(c.Flags(), &p.settings, "local", "common", "commands")
	return c
}

func (a *app) testProgramCmd() *cobra.Command {
	var p programCall
	c := a.programCmd("test [flags] [PACKAGES] [flags]", &p, func(c *cobra.Command, builder *build.Builder) error {
		if err := refuseLocalRun(); err != nil {
			return err
		}
		a.warnOfIgnoredRoots(c.Context(), p.goArgs)

		kind := build.Woven
		if p.processes == 1 && !p.pages() {
			kind = build.Plain
		}

		plan := build.TestPlan{
			Processes: p.processes, Modes: p.modes(), Home: p.settings.Home, Spread: p.settings.Spread, Paged: p.settings.Paged, Memory: p.memory,
			Survive: p.settings.Survive, Repeat: p.settings.Repeat, Grace: p.settings.Grace, Losses: p.settings.Losses, CAnywhere: p.settings.Machines.CAnywhere,
		}

		// Without -v, Go hides the output of a package that passes. The user's own -v=false comes later, and wins.
		args := p.rest
		if p.explain {
			args = append([]string{"-v"}, args...)
		}
		return builder.Test(c.Context(), kind, plan, args)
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
				return command.Errorf(command.Usage, "%w", err)
			}
			return a.launchProgram(c.Context(), launch.Options{
				Binary: args[0], Args: args[1:], Env: env,
				Processes: plan.Processes, Modes: plan.Modes, Home: plan.Home, Spread: plan.Spread, Paged: plan.Paged, Memory: plan.Memory,
				Survive: survivalOf(plan.Survive), Repeat: plan.Repeat, Grace: plan.Grace, Losses: plan.Losses, CAnywhere: plan.CAnywhere,
			})
		},
	}
}
