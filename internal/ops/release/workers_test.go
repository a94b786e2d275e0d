//go:build linux

package main

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// buildApp returns a file of `distgear build` that spreads its goroutines and explains where they ran.
func (s *site) buildApp() string {
	app := filepath.Join(s.t.TempDir(), "app")
	run(s.t, root, nil, s.program, "build", "-buildvcs=false", "-ldflags=-s -w", "-spread", "all", "-explain", "-o", app, "./examples/unchanged/masterworker")
	return app
}

// checkApp runs a command that starts the file of buildApp. Members must get work, and the result
// must be printed once. checkApp returns the output of both streams.
func checkApp(t *testing.T, dir string, env []string, args ...string) string {
	ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.Patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, env, testkit.Patience
	out, err := cmd.CombinedOutput()
	if err != nil || bytes.Count(out, []byte("41538 primes below 500000\n")) != 1 || !bytes.Contains(out, []byte("runs in other processes")) {
		t.Fatalf("%s: %v\n%s", args[0], err, out)
	}
	return string(out)
}

// checkWorkers starts the workers at the site's hubs, runs home, and stops the workers.
func (s *site) checkWorkers(home *host, workers ...*host) {
	var started []*process
	for _, w := range workers {
		started = append(started, start(s.t, w.name, s.localize(w, w.env), s.localize(w, w.args)...))
	}

	checkApp(s.t, home.root, s.localize(home, home.env), s.buildApp())
	for _, p := range started {
		p.stop(s.t)
	}
}

// TestSlurm_Runs runs the script for sbatch, with a stand-in for srun that sets Slurm's variables.
func TestSlurm_Runs(t *testing.T) {
	testkit.InStep(t, "ship", "it builds the command and runs a deployment")
	t.Parallel()
	s, dir := newSite(t, "localhost"), t.TempDir()
	tools, err := filepath.Abs("testdata/slurm")
	must(t, err)
	path := strings.Join([]string{tools, filepath.Dir(s.program), os.Getenv("PATH")}, ":")

	// A batch script has these, too.
	job := []string{"PATH=" + path, "SLURM_JOB_ID=812", "SLURM_NTASKS=3", "SLURM_PROCID=0", "SLURMD_NODENAME=n7", "SLURM_EXPORT_ENV=PATH"}
	app, script := s.buildApp(), filepath.Join(tools, "../..", root, "deploy/slurm/job.sh")
	out := checkApp(t, dir, job, "bash", script, app)
	if strings.Count(out, `joining the run "masterworker-812.0"`) != 2 {
		t.Errorf("two tasks should be members of the step's run:\n%s", out)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the script has left %v: %v", left, err)
	}

	// The job has the exit code of the first task, whatever becomes of the others.
	for _, want := range []int{0, 7} {
		cmd := exec.CommandContext(t.Context(), "bash", script, "sh", "-c", `[ "$SLURM_PROCID" = 0 ] && exit "$0"; kill -9 $$`, strconv.Itoa(want))
		cmd.Dir, cmd.Env = dir, job
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("the job has ended with %v, want exit code %d:\n%s", err, want, out)
		}
	}

	// A member learns of a signal that only its task has got.
	const leaves = `[ "$SLURM_PROCID" = 0 ] && exit; trap 'echo asked to leave; kill -9 $!' TERM; sleep 60 & kill $PPID; wait`
	if out := run(t, dir, job, "bash", script, "sh", "-c", leaves); strings.Count(out, "asked to leave") != 2 {
		t.Errorf("two members print:\n%s", out)
	}

	// Without a hub, each task is the whole program.
	cmd := exec.CommandContext(t.Context(), filepath.Join(tools, "srun"), app)
	cmd.Env = job
	if out, err := cmd.CombinedOutput(); err != nil || bytes.Count(out, []byte("41538 primes")) != 3 || bytes.Count(out, []byte("each task runs the whole program")) != 1 {
		t.Errorf("three plain copies end with %v, and print:\n%s", err, out)
	}
}
