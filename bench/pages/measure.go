package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The files of a folder of results.
const (
	rowsFile       = "rows.json"
	batchFile      = "batch.json" // the rows of the batch jobs, which may come from another machine
	growthFile     = "growth.txt"
	largeMapFile   = "largemap.txt"
	endedFile      = "ended.txt"
	backlogFile    = "backlog.txt"
	sleepersFile   = "sleepers.txt"
	backupsFile    = "backups.txt"
	fleetFile      = "fleet.txt"
	threeFleetFile = "fleet-three.txt"
	owingFile      = "owing.txt"
	heirsFile      = "inheriting.txt"
	manyHeirsFile  = "inheriting-million.txt"
	outboxFile     = "outbox.txt"
	searchFile     = "search.txt"
	rateFile       = "rate.txt"
	tenantFile     = "tenant.txt"
	roundsFile     = "rounds.txt"
	sweepsFile     = "sweeps.txt"
	costFile       = "coordinator.txt"
	modelFile      = "model.txt"
	countingFile   = "counting.txt"
	stateFilesFile = "statefiles.txt"
	hubMemoryFile  = "statememory.txt"
	churnFile      = "statechurn.txt"
	versionsFile   = "versions.txt" // of the rivals that are modules of their own
	commitsFile    = "commits.txt"  // at which each row, and each other file, was measured
)

// bigcacheVar names the folder with the two builds of bigcache's server: see ../README.md.
const bigcacheVar = "BIGCACHE"

const allSides = "distgear,nats,grpc,etcd,redsync,go,pond,ants,asynq,asynq-memory,river,one-hub,jetstream,go-one,survive-off,redis,dbos,goworkflows,temporal,dask"

// A measurement is one run of the programs of bench.
type measurement struct {
	to, dir    string
	rows, file string // the only rows, or the only file, to measure; all if both are empty
	rounds     int
	quick      bool
	benchFlags []string
}

// A step is one program of a measurement.
type step struct {
	file  string   // receives its standard output
	args  []string // follow "go run"
	quick []string // follow args with -quick
	kind  string   // for servers/: follows all flags
}

// rowsStep returns the step that runs bench, with further flags.
func (m measurement) rowsStep(flags ...string) step {
	args := []string{".", "-json", "-n", strconv.Itoa(m.rounds), "-sides", allSides}
	return step{rowsFile, slices.Concat(args, flags, m.benchFlags), []string{"-quick"}, ""}
}

func (m measurement) steps() []step {
	steps := []step{
		m.rowsStep(),
		{growthFile, []string{"./growth"}, []string{"-max", "10", "-probes", "200"}, ""},
		{largeMapFile, []string{"./largemap"}, []string{"-entries", "1000"}, ""},
		{endedFile, []string{"./manyruns", "-run", "ended"}, []string{"-base", "10", "-ended", "100", "-settle", "0"}, ""},
		{backlogFile, []string{"./manyruns", "-run", "backlog"}, []string{"-backlog", "100"}, ""},
		{sleepersFile, []string{"./manyruns", "-run", "sleepers"}, []string{"-sleepers", "100", "-sleep", "15s", "-settle", "0"}, ""},
		{backupsFile, []string{"./backups"}, []string{"-store", "directory", "-disasters", "1", "-moments", "2", "-history", "5s", "-turns", "1", "-burst", "500ms"}, ""},
		{outboxFile, []string{"./outbox"}, []string{"-bursts", "1", "-burst", "200ms"}, ""},
		{searchFile, []string{"./manyruns", "-run", "search"}, []string{"-ended", "1000", "-repaired", "100"}, ""},
		{rateFile, []string{"./limits", "-run", "rate"}, []string{"-time", "2s"}, ""},
		{tenantFile, []string{"./limits", "-run", "tenant"}, []string{"-backlog", "1000"}, ""},
		{roundsFile, []string{"./rounds"}, []string{"-rounds", "2000"}, ""},
		{sweepsFile, []string{"./sweeps"}, []string{"-sessions", "100"}, ""},
		{costFile, []string{"./machines", "-run", "cost"}, []string{"-members", "2", "-time", "100ms"}, ""},
		{modelFile, []string{"./machines", "-run", "model"}, []string{"-members", "2", "-time", "1s", "-only", "errgroup"}, ""},
		{fleetFile, []string{"./fleet", "-nodes", "10,100,1000"}, []string{"-nodes", "10", "-idle", "100ms"}, ""},
		{threeFleetFile, []string{"./fleet", "-hubs", "3", "-nodes", "500", "-locks", "100000", "-phases", "takeover"}, []string{"-nodes", "10", "-locks", "20"}, ""},
		{stateFilesFile, []string{"./largestate", "-run", "files"}, []string{"-sessions", "5000"}, ""},
		{hubMemoryFile, []string{"./largestate", "-run", "memory"}, []string{"-sessions", "5000"}, ""},
		{churnFile, []string{"./largestate", "-run", "churn", "-sessions", "5000000", "-size", "64"}, []string{"-sessions", "5000"}, ""},
		{owingFile, []string{"./servers"}, []string{"-n", "50"}, "owing"},
		{heirsFile, []string{"./servers"}, []string{"-size", "100"}, "inheriting"},
		{manyHeirsFile, []string{"./servers", "-size", "1000000"}, []string{"-size", "100"}, "inheriting"},
	}

	// The batch jobs have no small size.
	if !m.quick {
		batch := m.rowsStep("-batch")
		batch.file = batchFile
		steps = append(steps, batch)
	}

	// That server is the code of others, which the user builds.
	if os.Getenv(bigcacheVar) != "" {
		steps = append(steps, step{countingFile, []string{"./servers"}, []string{"-size", "100", "-n", "100"}, "counting"})
	}
	return steps
}

// run runs one step after another, also after one has failed.
func (m measurement) run() error {
	if _, err := os.Stat("largemap"); err != nil {
		return fmt.Errorf("run this in bench/: %w", err)
	}
	if err := os.MkdirAll(m.to, 0o755); err != nil {
		return err
	}

	commit, err := currentCommit()
	if err != nil {
		return err
	}

	steps := m.steps()
	switch {
	case m.rows != "":
		return m.renewRows(m.rows, commit)
	case m.file != "":
		i := slices.IndexFunc(steps, func(s step) bool { return s.file == m.file })
		if i < 0 {
			return fmt.Errorf("a measurement has no file %s", m.file)
		}
		return m.runStep(steps[i], commit)
	}

	errs := []error{m.recordVersions()}
	for _, s := range steps {
		errs = append(errs, m.runStep(s, commit))
	}
	return errors.Join(errs...)
}

// runStep replaces the file of a step, and records the commit of its figures.
func (m measurement) runStep(s step, commit string) error {
	// The file is emptied first, so that no figure of an earlier run stays beside those of this one.
	out, err := os.Create(filepath.Join(m.to, s.file))
	if err != nil {
		return err
	}
	var printed bytes.Buffer
	runErr := errors.Join(m.execute(s, io.MultiWriter(out, &printed)), out.Close())
	if s.file != rowsFile {
		return errors.Join(runErr, m.recordCommit(commit, s.file))
	}

	var report results
	if err := json.Unmarshal(printed.Bytes(), &report); err != nil {
		return errors.Join(runErr, fmt.Errorf("%s: %w", s.file, err))
	}
	var names []string
	for _, row := range report.Rows {
		names = append(names, row.Name)
	}
	return errors.Join(runErr, m.recordCommit(commit, names...))
}

// execute runs the program of a step.
func (m measurement) execute(s step, stdout io.Writer) error {
	args, env := append([]string{"run"}, s.args...), os.Environ()
	if m.quick {
		args = append(args, s.quick...)
	}
	switch {
	case s.file == roundsFile: // a million rounds, one after the other, would wait for the disk for hours
		args = append(args, "-dir", "/dev/shm")
	case s.kind == "":
		args = append(args, "-dir", m.dir)
	default:
		// The -dir of servers/ is the very folder that it fills.
		args, env = append(args, s.kind), append(env, "TMPDIR="+m.dir)
	}
	if s.file == countingFile {
		args = append(args, filepath.Join(os.Getenv(bigcacheVar), "copies"), filepath.Join(os.Getenv(bigcacheVar), "plain"))
	}
	fmt.Fprintln(os.Stderr, "go", strings.Join(args, " "))

	cmd := exec.Command("go", args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", s.file, err)
	}
	return nil
}

// recordVersions writes the versions of the rivals that bench builds from other modules. bench
// reports the other versions itself.
func (m measurement) recordVersions() error {
	var text strings.Builder
	for _, rival := range []struct{ folder, module string }{
		{"dbos", "github.com/dbos-inc/dbos-transact-golang"},
		{"goworkflows", "github.com/cschleiden/go-workflows"},
		{"server", "go.temporal.io/server"},
	} {
		goMod, err := os.ReadFile(filepath.Join("durable", rival.folder, "go.mod"))
		if err != nil {
			return err
		}
		words := strings.Fields(string(goMod))
		i := slices.Index(words, rival.module)
		if i < 0 {
			return fmt.Errorf("durable/%s/go.mod does not require %s", rival.folder, rival.module)
		}
		fmt.Fprintln(&text, rival.module, words[i+1])
	}
	return os.WriteFile(filepath.Join(m.to, versionsFile), []byte(text.String()), 0o644)
}
