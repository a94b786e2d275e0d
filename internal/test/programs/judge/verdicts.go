package main

// This file runs the tests of a package, and reports the outcome of each.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// processes is home, the member that makes objects, and the member that uses them.
const processes = 3

type verdict int

const (
	passed     verdict = iota
	stayedHome         // it passed, and DistGear has said that the program cannot travel
	skipped            // by the test itself, mostly because of -short
	failsInGo          // so it says nothing about DistGear
	excepted           // it fails for a reason that is listed
	failed
)

// A tally counts tests.
type tally struct {
	verdicts  [failed + 1]int
	travelled int    // the tests that passed and had a call in a member
	calls     int    // the calls of those tests that ran in members, without -verify
	homebound string // why the first test stayed at home that did
}

func (t *tally) add(other tally) {
	for v, count := range other.verdicts {
		t.verdicts[v] += count
	}
	t.travelled += other.travelled
	t.calls += other.calls
	t.homebound = cmp.Or(t.homebound, other.homebound)
}

func (t tally) String() string {
	text := fmt.Sprintf("%d passed (%d with %d calls in members)", t.verdicts[passed], t.travelled, t.calls)
	for v, name := range []string{stayedHome: "stayed at home", skipped: "skipped", failsInGo: "fail in plain Go too", excepted: "excepted", failed: "FAILED"} {
		if name != "" && t.verdicts[v] > 0 {
			text += fmt.Sprintf(", %d %s", t.verdicts[v], name)
		}
	}
	return text
}

// A suite is the test binary of a package.
type suite struct {
	*judge
	pkg    *goPackage
	binary string

	// plainBinary has the unchanged tests, and is built at the first failure.
	plainBinary func() (string, error)
}

func (j *judge) judgePackage(ctx context.Context, p *goPackage) (sum tally, err error) {
	dir, err := os.MkdirTemp(j.keep, "judge-"+filepath.Base(p.ImportPath)+"-")
	if err != nil {
		return sum, err
	}
	if j.keep == "" {
		defer func() { _ = os.RemoveAll(dir) }()
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return sum, err
	}

	s := suite{judge: j, pkg: p}
	s.plainBinary = sync.OnceValues(func() (string, error) { return p.buildPlainTests(ctx, dir) })
	if s.binary, err = p.buildTests(ctx, dir); err != nil {
		return sum, err
	}
	list := s.execute(ctx, 1, nil, "-test.list=.")
	if list.failure != "" {
		return sum, fmt.Errorf("listing the tests: %s\n%s", list.failure, list.output)
	}

	for _, name := range testName.FindAllString(list.output, -1) {
		if ctx.Err() == nil && j.selected.MatchString(name) {
			sum.add(s.judgeTest(ctx, name))
		}
	}
	if sum.homebound != "" {
		j.printf("--- stays at home: %s: %s\n", p.ImportPath, sum.homebound)
	}
	return sum, nil
}

var (
	homeboundLine = regexp.MustCompile(`distgear: every goroutine stays at home: (.*)`)
	testName      = regexp.MustCompile(`(?m)^(Test|Example|Fuzz)\S*$`)
	hopLine       = regexp.MustCompile(`judge: hop (\d+)\n`)
)

// judgeTest runs one test in all ways, and prints what a reader must know of a failure.
func (s suite) judgeTest(ctx context.Context, name string) (one tally) {
	args := []string{"-test.run=^" + name + "$", "-test.short", "-test.v", "-test.paniconexit0"}
	except := s.exceptions.find(s.pkg.ImportPath, name)
	if except.subtest != "" {
		args = append(args, "-test.skip=^"+name+"$/^"+except.subtest+"$")
		s.printf("--- left out: %s %s/%s: %s\n", s.pkg.ImportPath, name, except.subtest, except.reason)
	}

	first := s.execute(ctx, processes, nil, args...)
	last, mode := first, ""
	if first.failure == "" && strings.Contains(first.output, "--- SKIP: "+name+" ") {
		one.verdicts[skipped]++
		return one
	}
	if first.failure == "" {
		last, mode = s.execute(ctx, processes, []string{protocol.ModeVerify}, args...), " with -verify"
	}

	switch {
	case last.failure == "" && homeboundLine.MatchString(first.output):
		one.verdicts[stayedHome]++
		one.homebound = homeboundLine.FindStringSubmatch(first.output)[1]
	case last.failure == "":
		one.verdicts[passed]++
		one.travelled, one.calls = min(first.calls, 1), first.calls
	case ctx.Err() != nil:
	case except.reason != "" && except.subtest == "":
		one.verdicts[excepted]++
		s.printf("--- excepted: %s %s%s: %s\n", s.pkg.ImportPath, name, mode, except.reason)
	case s.failsInPlainGo(ctx, args):
		one.verdicts[failsInGo]++
		s.printf("--- fails in plain Go too: %s %s: %s\n%s", s.pkg.ImportPath, name, last.failure, excerpt(last.output))
	default:
		one.verdicts[failed]++
		s.printf("--- FAILED: %s %s%s: %s\n%s", s.pkg.ImportPath, name, mode, last.failure, excerpt(last.output))
	}
	return one
}

func (s suite) failsInPlainGo(ctx context.Context, args []string) bool {
	var err error
	s.binary, err = s.plainBinary()
	return err == nil && s.execute(ctx, 1, nil, args...).failure != ""
}

// An outcome is what one run of a test binary gave.
type outcome struct {
	failure string // empty if the exit code is 0
	output  string // standard output, then standard error without the lines of hops
	calls   int    // those that ran in members
}

func (s suite) execute(ctx context.Context, count int, modes []string, args ...string) (o outcome) {
	// A run that is overdue first gets some seconds to print the stacks of home.
	ctx, cancel := context.WithTimeout(ctx, s.timeout+10*time.Second)
	defer cancel()
	overdue, stopQuit := time.Now().Add(s.timeout), func() bool { return false }

	// A test that calls the go command must get the ordinary one, and must download nothing.
	var stdout, stderr strings.Builder
	var members []string
	exit, err := launch.Run(ctx, launch.Options{
		Binary: s.binary, Args: args, Dir: s.pkg.Dir,
		Env:       append(os.Environ(), "GOROOT="+s.pkg.tools.Root, "GOPROXY=off"),
		Processes: count, Modes: modes, Spread: []string{"all"},
		Stdout: &stdout, Stderr: &stderr,
		Lease: time.Minute,
		Started: func(number int, p *os.Process) {
			if number == protocol.Home {
				stopQuit = time.AfterFunc(time.Until(overdue), func() { _ = p.Signal(syscall.SIGQUIT) }).Stop
			} else {
				members = append(members, strconv.Itoa(p.Pid))
			}
		},
	})
	stopQuit()

	switch {
	case time.Now().After(overdue):
		o.failure = fmt.Sprintf("no end after %v", s.timeout)
	case err != nil:
		o.failure = err.Error()
	case exit != 0:
		o.failure = fmt.Sprintf("exit code %d", exit)
	}

	// Each call reports the ID that the kernel gave its process, which DistGear cannot get wrong.
	for _, hop := range hopLine.FindAllStringSubmatch(stderr.String(), -1) {
		if slices.Contains(members, hop[1]) {
			o.calls++
		}
	}
	o.output = stdout.String() + hopLine.ReplaceAllString(stderr.String(), "")
	return o
}

var progressLine = regexp.MustCompile(`(?m)^\s*(=== [A-Z]+|--- PASS:|--- SKIP:) .*\n`)

// excerpt returns the start of what a failed test said, indented.
func excerpt(output string) string {
	const mostLines, mostBytes = 30, 200
	var text strings.Builder
	lines := slices.Collect(strings.Lines(progressLine.ReplaceAllString(output, "")))
	for _, line := range lines[:min(len(lines), mostLines)] {
		line = strings.TrimRight(line[:min(len(line), mostBytes)], "\n")
		text.WriteString("    " + strings.ToValidUTF8(line, "?") + "\n")
	}
	return text.String()
}
