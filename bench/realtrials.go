package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

// trial runs the program on one side, and compares its output with that of the plain program.
func (p *realProgram) trial(sp spec, o options) (map[string]float64, error) {
	if isWoven(sp.Side) && p.digest == nil { // -sides has left out plain Go
		if _, err := p.trial(spec{Side: "go"}, o); err != nil {
			return nil, err
		}
	}

	command, stdin, err := p.prepare(sp.Side, o.programs)
	if err != nil {
		return nil, err
	}
	v, digest, err := timeProgram(command, stdin)
	if err != nil {
		return nil, err
	}

	if p.digest == nil {
		p.digest = digest
	}
	if !bytes.Equal(digest, p.digest) {
		return nil, errors.New("the output differs from the first one of the plain program")
	}
	return v, nil
}

// prepare builds the program and writes its inputs, once. It returns the side's command, and the
// file for standard input or "".
func (p *realProgram) prepare(side string, built *programs) (command []string, stdin string, err error) {
	launcher, err := built.build("launcher")
	if err != nil {
		return nil, "", err
	}

	dir, name := filepath.Join(p.folder, p.Dir), realPrefix+p.Name
	var binary string
	if isWoven(side) {
		binary = filepath.Join(built.dir, name+"-woven")
		err = createOnce(binary, dir, launcher, "weave", binary, p.Package)
	} else {
		binary, err = built.buildOnce("go", dir, p.Package, name)
	}

	errs := []error{err}
	expand := func(name string) string {
		if name == "output" {
			return filepath.Join(built.dir, name)
		}
		path, err := p.input(name, built)
		errs = append(errs, err)
		return path
	}

	processesAndProcessors := map[string][]string{goOnOne: {"1", "1"}, "go": {"1", "2"}, "distgear": {"2", "1"}, surviveOff: {"2", "1"}}[side]
	command = slices.Concat([]string{launcher, "run"}, processesAndProcessors, []string{binary})
	if side == surviveOff {
		command = slices.Insert(command, 1, "-survive-off")
	}
	for _, arg := range p.Args {
		command = append(command, os.Expand(arg, expand))
	}
	stdin = os.Expand(p.Stdin, expand)
	return command, stdin, errors.Join(errs...)
}

// input returns the path of an input, which it writes once.
func (p *realProgram) input(name string, built *programs) (string, error) {
	path := filepath.Join(built.dir, filepath.Base(p.folder)+"-input-"+name)
	return path, createOnce(path, p.folder, "go", "run", "./inputs", name, path)
}

// createOnce runs a command in dir, unless the file that it creates exists.
func createOnce(path, dir string, command ...string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	_, err := execute(command, dir, buildTimeout)
	return err
}

// timeProgram runs a command, and returns its time from exec to exit, the CPU time of all its
// processes, the number of the launcher's strikes, and a digest of its standard output.
func timeProgram(command []string, stdin string) (v map[string]float64, digest []byte, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), workloadTimeout)
	defer cancel()

	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = proc.CleanEnv(), &stdout, &stderr, time.Second
	if stdin != "" {
		f, err := os.Open(stdin)
		if err != nil {
			return nil, nil, err
		}
		defer f.Close()
		cmd.Stdin = f
	}

	start := time.Now()
	if err := cmd.Run(); err != nil {
		return nil, nil, fmt.Errorf("%w\n%.1000s", errors.Join(err, ctx.Err()), stderr.Bytes())
	}
	took, cpu := time.Since(start), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()

	sum := sha256.Sum256(stdout.Bytes())
	strikes := bytes.Count(stderr.Bytes(), []byte("struck: "))
	return map[string]float64{"seconds": took.Seconds(), "cpu": cpu.Seconds(), "strikes": float64(strikes)}, sum[:], nil
}
