package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

const batchTimeout = 5 * time.Minute // for one run of a batch job

// batchTrial runs a batch job once on one side.
func (p *realProgram) batchTrial(sp spec, o options) (map[string]float64, error) {
	return p.runChecked(sp, o, 0)
}

// killsTrial runs a batch job until o.Kills of its members were killed. A run that does not
// give the right output leaves no figure, even if it names its loss.
func (p *realProgram) killsTrial(sp spec, o options) (map[string]float64, error) {
	kills, runs := 0, 0
	for ; kills < o.Kills; runs++ {
		v, err := p.runChecked(sp, o, o.Kills-kills)
		if err != nil {
			return nil, fmt.Errorf("after %d kills in earlier runs: %w", kills, err)
		}
		if v["kills"] == 0 {
			return nil, errors.New("no member gets work")
		}
		kills += int(v["kills"])
	}
	return map[string]float64{"kills": float64(kills), "runs": float64(runs)}, nil
}

// runChecked runs a batch job, and compares its output and CPU time with the first plain run's.
func (p *realProgram) runChecked(sp spec, o options, kills int) (map[string]float64, error) {
	if isWoven(sp.Side) && p.digest == nil { // -run or -sides has left out plain Go
		if _, err := p.runChecked(spec{Side: "go"}, o, 0); err != nil {
			return nil, err
		}
	}

	job, err := p.prepareBatch(sp.Side, o.programs)
	defer job.remove()
	if err != nil {
		return nil, err
	}
	v, err := job.run(sp, o.programs, kills)
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, job.lastErrors())
	}

	digest := sha256.New()
	digest.Write(job.stdout.Bytes())
	written, err := hashFiles(digest, job.home.Dir)
	if err != nil {
		return nil, err
	}
	if p.digest == nil {
		p.digest, p.plainCPU = digest.Sum(nil), v["cpu"]
	}
	if !bytes.Equal(digest.Sum(nil), p.digest) {
		return nil, errors.New("the output differs from the first one of the plain program")
	}

	v["cpu-ratio"] = v["cpu"] / p.plainCPU
	v["bytes-ratio"] = v["bytes"] / float64(max(1, job.inputBytes+written+int64(job.stdout.Len())))
	return v, nil
}

// A batchJob is one run of a batch job, with an empty working directory and a database of its own.
type batchJob struct {
	home           *exec.Cmd // or the plain program
	stdout, stderr bytes.Buffer
	inputBytes     int64

	dir      string
	stdin    *os.File    // nil if the job has none
	database *proc.Child // likewise
	cancel   context.CancelFunc
}

// prepareBatch builds the program and writes its inputs, once, and returns a job that has not
// started. The caller removes the job, also after an error.
func (p *realProgram) prepareBatch(side string, built *programs) (*batchJob, error) {
	ctx, cancel := context.WithCancel(context.Background())
	job := &batchJob{cancel: cancel}

	builder := "go"
	if isWoven(side) {
		builder = "distgear"
	}
	tool, err := built.buildTool(builder)
	if err != nil {
		return job, err
	}
	binary, err := built.buildOnce(tool, filepath.Join(p.folder, p.Dir), p.Package, batchPrefix+p.Name+"-"+builder)
	if err != nil {
		return job, err
	}

	// The folder is not below built.dir, which PostgreSQL's user may not enter.
	if job.dir, err = os.MkdirTemp("", "distgear-batch-"); err != nil {
		return job, err
	}
	job.home = exec.CommandContext(ctx, binary)
	job.home.Dir, job.home.Env = filepath.Join(job.dir, "work"), proc.CleanEnv()
	job.home.Stdout, job.home.Stderr, job.home.WaitDelay = &job.stdout, &job.stderr, time.Second

	errs := []error{os.Mkdir(job.home.Dir, 0o755)}
	expand := func(name string) string {
		value, err := job.provide(name, p, built)
		errs = append(errs, err)
		return value
	}
	for _, arg := range p.Args {
		job.home.Args = append(job.home.Args, os.Expand(arg, expand))
	}
	if p.Stdin != "" {
		job.stdin, err = os.Open(os.Expand(p.Stdin, expand))
		job.home.Stdin = job.stdin
	}
	return job, errors.Join(append(errs, err)...)
}

// provide returns what $name stands for in the job's arguments.
func (j *batchJob) provide(name string, p *realProgram, built *programs) (string, error) {
	switch name {
	case "output":
		return filepath.Join(j.home.Dir, name), nil
	case "postgres":
		return j.startDatabase(built)
	}

	path, err := p.input(name, built)
	if err != nil {
		return "", err
	}
	size, err := hashFiles(sha256.New(), path) // which also brings the input into the page cache
	j.inputBytes += size
	return path, err
}

// startDatabase starts PostgreSQL, once, and returns its URL.
func (j *batchJob) startDatabase(built *programs) (string, error) {
	if j.database == nil {
		server, err := built.build("pgserver/serve")
		if err != nil {
			return "", err
		}
		dir := filepath.Join(j.dir, "postgres")
		if err := os.Mkdir(dir, 0o755); err != nil {
			return "", err
		}
		if j.database, err = proc.Start(exec.Command(server, dir), "PostgreSQL"); err != nil {
			return "", err
		}
	}
	return j.database.Ready.URL, nil
}

// run runs the job to its end on one side, and kills up to so many members meanwhile.
func (j *batchJob) run(sp spec, built *programs, kills int) (map[string]float64, error) {
	timeout := time.AfterFunc(batchTimeout, j.cancel)
	defer timeout.Stop()
	if isWoven(sp.Side) {
		return runApart(j.home, sp.Callers, kills, built)
	}

	start := time.Now()
	if err := startOn(j.home, 0, map[string]int{goOnOne: 1, "go": 2}[sp.Side]); err != nil {
		return nil, err
	}
	err := j.home.Wait()
	return map[string]float64{"seconds": time.Since(start).Seconds(), "cpu": usedSeconds(j.home)}, err
}

// lastErrors returns the end of the job's standard error, whose beginning may be a progress bar.
func (j *batchJob) lastErrors() []byte { return j.stderr.Bytes()[max(0, j.stderr.Len()-1000):] }

func (j *batchJob) remove() {
	j.cancel()
	if j.stdin != nil {
		j.stdin.Close()
	}
	if j.database != nil {
		j.database.Stop()
	}
	os.RemoveAll(j.dir)
}

// hashFiles adds the names and contents of a file, or of all files below a folder, to a digest. It
// returns their size.
func hashFiles(digest hash.Hash, root string) (size int64, err error) {
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()

		n, err := io.Copy(digest, f)
		fmt.Fprintf(digest, "\n%d bytes in %q\n", n, path[len(root):])
		size += n
		return err
	})
	return size, err
}
