package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
)

const goesOn = "was lost; the program continues\n"

// A poolRun is home of testdata/pool.
type poolRun struct {
	*background
	total int
}

// work returns when every worker has done another task, and has kept its sum.
func (p *poolRun) work() {
	p.t.Helper()
	p.total++
	fmt.Fprintln(p.stdin, 1)
	p.await(fmt.Sprintf("total %d\n", p.total))
}

// signal sends a signal, waits until the woven member at or below that process is gone, and has the pool work.
func (p *poolRun) signal(s syscall.Signal, pid int) {
	p.t.Helper()
	member, began := findProcess(pid, launch.MemberTag), time.Now()
	if member == 0 || syscall.Kill(pid, s) != nil {
		p.t.Fatal("there is no such member")
	}

	testkit.Eventually(p.t, "the member is gone", func() bool { return findProcess(member, launch.MemberTag) == 0 })
	p.work()
	p.t.Logf("%v: all workers have run again after %v", s, time.Since(began))
}

func (p *poolRun) expectLosses(want int) {
	p.t.Helper()
	if p.expect(0); strings.Count(p.String(), goesOn) != want {
		p.t.Errorf("want %d lines about losses", want)
	}
}

// findProcess returns the process or one of its descendants whose command line has a text, or 0.
func findProcess(pid int, text string) int {
	if line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(line), text) {
		return pid
	}

	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for field := range strings.FieldsSeq(string(children)) {
			child, _ := strconv.Atoi(field)
			if found := findProcess(child, text); found != 0 {
				return found
			}
		}
	}
	return 0
}

// process waits until the command has started a process whose command line has a text.
func (b *background) process(text string) (pid int) {
	b.t.Helper()
	testkit.Eventually(b.t, "a process has "+text, func() bool {
		pid = findProcess(b.cmd.Process.Pid, text)
		return pid != 0
	})
	return pid
}

// TestSurvival kills and drains members in each form that they have. Every `go test` must include it,
// as the proof that `distgear run` works.
func TestSurvival(t *testing.T) {
	t.Parallel()
	startBackground(t, []string{"DISTGEAR_GRACE=soon"}, "distgear", "worker").expect(3, `DISTGEAR_GRACE: "soon" is not a duration`)

	built := filepath.Join(t.TempDir(), "pool")
	startBackground(t, []string{fastCompiler}, "distgear", "build", "-spread", "all", "-ldflags=-s -w", "-o", built, "./testdata/pool").expect(0)

	// Leases and graces are so long that a test fails if it waits for one.
	hub := startBackground(t, nil, "distgear", "hub", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--ttl", "10m")
	hub.await("\nledger ")
	start := func(t *testing.T, env string, args ...string) *background {
		common := []string{"DISTGEAR_HUB=" + hub.field("hub      "), "DISTGEAR_RUN=" + filepath.Base(t.Name()), "DISTGEAR_GRACE=1h"}
		return startBackground(t, append(common, strings.Fields(env)...), args...)
	}
	startHome := func(t *testing.T, env string) *poolRun {
		p := &poolRun{background: start(t, "DISTGEAR_ROLE=home "+env, built, "argument")}
		p.work()
		return p
	}
	startMember := func(t *testing.T) *background { return start(t, "DISTGEAR_ROLE=member", built, "ignored") }

	t.Run("run", func(t *testing.T) {
		p := &poolRun{background: start(t, "DISTGEAR_HUB=", "distgear", "run", "-n", "4", "-spread", "all", "./testdata/pool", "argument")}
		p.work()
		p.signal(syscall.SIGKILL, p.process(launch.MemberTag+"3"))
		p.signal(syscall.SIGTERM, p.process(launch.MemberTag+"2"))
		p.expectLosses(1)
		p.expect(0, "total 1\ndistgear: process 3 (", goesOn+"total 2\ntotal 3\n")
	})

	t.Run("built", func(t *testing.T) {
		a, b, c := startMember(t), startMember(t), startMember(t)
		p := startHome(t, "DISTGEAR_MEMBERS=3")
		p.signal(syscall.SIGKILL, a.process(launch.MemberTag))
		b.process("program-guard")
		p.signal(syscall.SIGKILL, b.cmd.Process.Pid)
		p.signal(syscall.SIGTERM, c.cmd.Process.Pid)
		c.expect(0)
		p.expectLosses(2)
	})

	t.Run("workers", func(t *testing.T) {
		dir := t.TempDir()
		startWorker := func(name string) *background {
			return start(t, "", "distgear", "worker", "--run", "workers", "--name", name, "--dir", dir)
		}
		a, b := startWorker("a"), startWorker("b")
		p := startHome(t, "DISTGEAR_WORKERS=2")
		a.process("program-guard")
		p.signal(syscall.SIGKILL, a.cmd.Process.Pid)
		p.signal(syscall.SIGTERM, b.cmd.Process.Pid)
		b.expect(0)
		p.expectLosses(1)
	})

	t.Run("off", func(t *testing.T) {
		member := start(t, "DISTGEAR_ROLE=member DISTGEAR_GRACE=0", built, "ignored")
		p := startHome(t, "DISTGEAR_MEMBERS=1 DISTGEAR_SURVIVE=off")
		_ = member.cmd.Process.Signal(syscall.SIGTERM)
		member.await("stays beyond its grace")
		_ = member.cmd.Process.Signal(syscall.SIGTERM)
		p.await("goroutines that cannot start again")
		p.expect(2)
	})

	t.Run("race", func(t *testing.T) {
		startHome(t, "DISTGEAR_MODES=race").expect(0, "survival is off", "-race")
		start(t, "DISTGEAR_MODES=race DISTGEAR_SURVIVE=always", built, "argument").expect(3, "survive is always", "-race")
	})
}
