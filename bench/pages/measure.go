package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The files of a directory of results.
const (
	rowsFile       = "rows.json"
	batchFile      = "batch.json" // the rows of the batch jobs
	cloudFile      = "cloud.json" // the rows with emulated cloud disks and zones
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
	tenantFile     = "tenant.txt"
	costFile       = "coordinator.txt"
	modelFile      = "model.txt"
	countingFile   = "counting.txt"
	stateFilesFile = "statefiles.txt"
	hubMemoryFile  = "statememory.txt"
	churnFile      = "statechurn.txt"
	versionsFile   = "versions.txt" // of the rivals that are modules of their own
	commitsFile    = "commits.txt"  // at which each row, and each other file, was measured
)

// bigcacheVar names the directory with the two builds of bigcache's server: see ../methods/copies.md.
const bigcacheVar = "BIGCACHE"

// A measurement is one run of the programs of bench.
type measurement struct {
	suite      suite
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

// A rowGroup is a set of rows that one run of bench measures, because they need the same flags.
type rowGroup struct {
	file  string
	sides string // separated by commas
}

// fileOfRow returns the file of the results that holds a row.
func fileOfRow(row string) string {
	switch {
	case strings.HasPrefix(row, batchPrefix):
		return batchFile
	case strings.HasPrefix(row, "cloud-"):
		return cloudFile
	}
	return rowsFile
}

// steps returns the programs that measure what is needed, as far as -rows and -file select it.
func (m measurement) steps(needed needs) ([]step, error) {
	selected, err := regexp.Compile(m.rows)
	if err != nil {
		return nil, err
	}

	groups := map[rowGroup][]string{}
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		hasNoSmallSize := strings.HasPrefix(name, batchPrefix) || strings.HasPrefix(name, realPrefix)
		if len(needed[name]) == 0 || !selected.MatchString(name) || m.quick && hasNoSmallSize {
			continue
		}
		group := rowGroup{fileOfRow(name), strings.Join(needed[name], ",")}
		groups[group] = append(groups[group], name)
	}

	var steps []step
	for group, rows := range groups {
		steps = append(steps, m.rowsStep(group, rows))
	}
	slices.SortFunc(steps, func(a, b step) int { return slices.Compare(a.args, b.args) })

	for _, s := range textSteps() {
		if _, isNeeded := needed[s.file]; isNeeded && m.rows == "" {
			steps = append(steps, s)
		}
	}

	steps = slices.DeleteFunc(steps, func(s step) bool { return m.file != "" && s.file != m.file })
	if len(steps) == 0 {
		return nil, fmt.Errorf("%s shows no figure that -rows or -file selects; -series chooses between the pages", m.suite.parts[0].page)
	}
	return steps, nil
}

// rowsStep returns the step that runs bench for a group of rows.
func (m measurement) rowsStep(group rowGroup, rows []string) step {
	mode := map[string][]string{batchFile: {"-batch"}, cloudFile: {"-cloud"}}[group.file]
	flags := []string{"-json", "-n", strconv.Itoa(m.rounds), "-sides", group.sides, "-run", "^(" + strings.Join(rows, "|") + ")$"}
	return step{group.file, slices.Concat([]string{"."}, mode, flags, m.benchFlags), []string{"-quick"}, ""}
}

// textSteps returns the programs that print a file of text each.
func textSteps() []step {
	steps := []step{
		{growthFile, []string{"./growth"}, []string{"-max", "10", "-probes", "200"}, ""},
		{largeMapFile, []string{"./largemap"}, []string{"-entries", "1000"}, ""},
		{endedFile, []string{"./manyruns", "-run", "ended"}, []string{"-base", "10", "-ended", "100", "-settle", "0"}, ""},
		{backlogFile, []string{"./manyruns", "-run", "backlog"}, []string{"-backlog", "100"}, ""},
		{sleepersFile, []string{"./manyruns", "-run", "sleepers"}, []string{"-sleepers", "100", "-sleep", "15s", "-settle", "0"}, ""},
		{backupsFile, []string{"./backups"}, []string{"-store", "directory", "-disasters", "1", "-moments", "2", "-history", "5s", "-turns", "1", "-burst", "500ms"}, ""},
		{outboxFile, []string{"./outbox"}, []string{"-bursts", "1", "-burst", "200ms"}, ""},
		{searchFile, []string{"./manyruns", "-run", "search"}, []string{"-ended", "1000", "-repaired", "100"}, ""},
		{tenantFile, []string{"./limits", "-run", "tenant"}, []string{"-backlog", "1000"}, ""},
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

	needed, err := m.suite.needs()
	if err != nil {
		return err
	}
	steps, err := m.steps(needed)
	if err != nil {
		return err
	}

	var errs []error
	if m.rows+m.file == "" {
		errs = append(errs, m.recordVersions())
	}

	// Without -rows each report starts empty, so that no figure of an earlier run stays beside the new ones.
	reports := map[string][]byte{}
	for _, s := range steps {
		if filepath.Ext(s.file) == ".json" {
			errs = append(errs, m.runRows(s, commit, reports))
		} else {
			errs = append(errs, m.runText(s, commit))
		}
	}
	return errors.Join(errs...)
}

// runRows runs bench, merges its rows into the report of the step's file, and records their commit.
// reports has the text of each file that this measurement has written.
func (m measurement) runRows(s step, commit string, reports map[string][]byte) error {
	kept := reports[s.file]
	if kept == nil && m.rows != "" {
		text, err := readOptional(os.DirFS(m.to), s.file)
		if err != nil {
			return err
		}
		kept = []byte(text)
	}

	// After a failed trial, bench still prints its report, and the page shows the failure.
	var fresh bytes.Buffer
	runErr := m.execute(s, &fresh)
	if fresh.Len() == 0 {
		return runErr
	}

	merged, names, err := mergeRows(kept, fresh.Bytes())
	if err != nil {
		return errors.Join(runErr, fmt.Errorf("%s: %w", s.file, err))
	}
	reports[s.file] = merged
	return errors.Join(runErr, os.WriteFile(filepath.Join(m.to, s.file), merged, 0o644), m.recordCommit(commit, names...))
}

// runText replaces the file of a step with the program's output, and records its commit.
func (m measurement) runText(s step, commit string) error {
	out, err := os.Create(filepath.Join(m.to, s.file))
	if err != nil {
		return err
	}
	return errors.Join(m.execute(s, out), out.Close(), m.recordCommit(commit, s.file))
}

// execute runs the program of a step.
func (m measurement) execute(s step, stdout io.Writer) error {
	args, env := append([]string{"run"}, s.args...), os.Environ()
	if m.quick {
		args = append(args, s.quick...)
	}
	if s.kind == "" {
		args = append(args, "-dir", m.dir)
	} else {
		// The -dir of servers/ is the very directory that it fills.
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
	for _, rival := range []struct{ dir, module string }{
		{"dbos", "github.com/dbos-inc/dbos-transact-golang"},
		{"goworkflows", "github.com/cschleiden/go-workflows"},
		{"server", "go.temporal.io/server"},
	} {
		goMod, err := os.ReadFile(filepath.Join("durable", rival.dir, "go.mod"))
		if err != nil {
			return err
		}
		words := strings.Fields(string(goMod))
		i := slices.Index(words, rival.module)
		if i < 0 {
			return fmt.Errorf("durable/%s/go.mod does not require %s", rival.dir, rival.module)
		}
		fmt.Fprintln(&text, rival.module, words[i+1])
	}
	return os.WriteFile(filepath.Join(m.to, versionsFile), []byte(text.String()), 0o644)
}
