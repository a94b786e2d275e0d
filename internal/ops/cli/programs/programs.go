// Package programs implements the commands for unchanged programs: run, build, test, init, check,
// attach, jobs and worker, and the hidden commands by which these start themselves again.
//
//	root.AddCommand(programs.Commands(env)...)
//
// The commands run, build and test have the output and exit code of the program or of the go
// command. Their help texts are in package cli, with all others.
//
// # Files
//
//   - call.go, goflags.go: what run, build and test share; Go's flags
//   - run.go, build.go, init.go, check.go, check_state.go, worker.go: the commands
//   - warnings.go, build_findings.go: what they say about settings and servers that they do not refuse
//   - hub.go, direct.go, machines.go, slurm.go: runs at a hub, and their hosts and workers
//   - copies.go, copies_hub.go, deployed.go, probe.go: copies of a server, and built files
//   - platform.go: what they say on a Mac, or for another architecture
//   - job_*.go, jobs*.go: runs that outlive the command; the commands attach and jobs
//   - trial.go: the flags of run that test copies behind one address
//
// Every other file has the setting that it is named for.
package programs

import (
	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/progress"
)

// app gives the commands of this package their streams and global flags.
type app struct {
	*command.Env

	// onProgress, unless nil, gets the progress of a run about once a second, in place of the terminal. Its calls do
	// not overlap, and the last follows the program's end.
	onProgress func(progress.Snapshot)

	// drawsProgress is set by `distgear run`. A built program and a test leave the terminal alone.
	drawsProgress bool
}

// Commands returns the commands of this package. They read env when they run, after the global
// flags have been parsed into it.
func Commands(env *command.Env) []*cobra.Command {
	a := &app{Env: env}
	return []*cobra.Command{
		a.runProgramCmd(), a.buildProgramCmd(), a.testProgramCmd(), a.initCmd(), a.checkCmd(), a.workerCmd(), a.attachCmd(), a.jobsCmd(),
		a.testBinaryCmd(), a.agentCmd(), a.guardCmd(), a.memberCmd(), a.guestCmd(), a.clerkCmd(), a.keeperCmd(),
	}
}
