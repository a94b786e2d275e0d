package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/distgear/distgear/bench/proc"
)

// programs builds the programs of the sides on first use, and starts them. The minimal programs and
// the rivals are separate binaries, because this one's imports would add to their memory and
// start-up time. The zero value is ready to use. It is not safe for concurrent use.
type programs struct {
	dir   string // empty until something is built
	paths programPaths

	taskSteps int // the steps of ordinary/ that take 1 ms; zero until measured
}

// programPaths maps a side to the program given with -program. It implements flag.Value.
type programPaths map[string]string

func (n programPaths) String() string { return fmt.Sprint(map[string]string(n)) }

// Set parses SIDE=PATH.
func (n *programPaths) Set(text string) error {
	side, path, ok := strings.Cut(text, "=")
	if !ok || titles[side] == "" && side != "rivals" || path == "" {
		return fmt.Errorf("SIDE=PATH is asked for, not %q", text)
	}

	if *n == nil {
		*n = programPaths{}
	}
	(*n)[side] = path
	return nil
}

func (p *programs) removeAll() {
	if p.dir != "" {
		os.RemoveAll(p.dir)
	}
}

// ensureDir creates the folder for the binaries, once.
func (p *programs) ensureDir() (err error) {
	if p.dir != "" {
		return nil
	}
	if p.dir, err = os.MkdirTemp("", "distgear-bench-"); err != nil {
		return err
	}
	return os.Mkdir(filepath.Join(p.dir, "empty"), 0o755)
}

// build builds a program of this module, once, unless -program names it.
func (p *programs) build(folder string) (bin string, err error) {
	if p.paths[folder] != "" {
		return p.paths[folder], nil
	}
	if err := p.ensureDir(); err != nil {
		return "", err
	}

	bin = filepath.Join(p.dir, filepath.Base(folder))
	if _, err := os.Stat(bin); err != nil {
		out, err := exec.Command("go", "build", "-o", bin, "github.com/distgear/distgear/bench/"+folder).CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("go build (run this in bench/): %w\n%s", err, out)
		}
	}
	return bin, nil
}

// startChild starts a process of a trial. Depending on the side, it runs this binary, the rivals'
// program, that of a module in durable/, or one given with -program.
func (p *programs) startChild(sp spec) (*proc.Child, error) {
	bin, err := p.locate(sp)
	if err != nil {
		return nil, err
	}
	return proc.StartProgram(bin, sp)
}

// locate returns the program of a process, and builds it if necessary.
func (p *programs) locate(sp spec) (bin string, err error) {
	switch {
	case sp.Side == "distgear", sp.Side == "jetstream":
		return os.Executable()
	case sp.Side == "dbos" && sp.Role == "hub": // PostgreSQL
		bin, err = p.build("rivals")
	case p.paths[sp.Side] != "":
		bin = p.paths[sp.Side]
	case sp.Side == "temporal":
		bin, err = p.buildTemporal()
	case sp.Side == "goworkflows", sp.Side == "dbos":
		bin, err = p.buildModule("durable/"+sp.Side, ".", sp.Side)
	default:
		bin, err = p.build("rivals")
	}
	return bin, err
}

// buildTemporal builds the program of Temporal's side and, beside it, Temporal's server. The server
// takes minutes and much disk space to build.
func (p *programs) buildTemporal() (bin string, err error) {
	if _, err := p.buildModule("durable/server", "github.com/temporalio/cli/cmd/temporal", "temporal"); err != nil {
		return "", err
	}
	return p.buildModule("durable", ".", "durable")
}

// buildModule builds a package in the folder of another module, once, as a binary of the given name.
func (p *programs) buildModule(folder, pkg, name string) (bin string, err error) {
	if err := p.ensureDir(); err != nil {
		return "", err
	}

	bin = filepath.Join(p.dir, name)
	if _, err := os.Stat(bin); err != nil {
		if out, err := exec.Command("go", "build", "-C", folder, "-o", bin, pkg).CombinedOutput(); err != nil {
			return "", fmt.Errorf("go build (run this in bench/): %w\n%s", err, out)
		}
	}
	return bin, nil
}

// startMinimal runs a side's minimal program in an empty folder, so that it finds no distgear.yaml.
func (p *programs) startMinimal(side, mode, url string) (*proc.Child, error) {
	bin, err := p.build("small/" + map[string]string{"distgear": "gear", "nats": "nats", "grpc": "grpc"}[side])
	if err != nil {
		return nil, err
	}
	return p.startBinary(bin, side, mode, url)
}

func (p *programs) startBinary(bin, side, mode, url string) (*proc.Child, error) {
	cmd := exec.Command(bin, mode, url)
	cmd.Dir, cmd.Env = filepath.Join(p.dir, "empty"), proc.CleanEnv()
	var log bytes.Buffer // a node logs every join; shown only if the program fails
	cmd.Stderr = &log

	c, err := proc.Start(cmd, side+" "+mode)
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, log.Bytes()) // safe to read: Start has waited for the program
	}
	return c, err
}
