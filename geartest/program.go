package geartest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear"
)

// A Program describes a program for [Same]. It must print the same whether it runs as one process,
// with or without hosting the hub, or as several. The standard outputs of the processes are
// concatenated in order and compared byte for byte.
type Program struct {
	// Role names the one of Main's Roles that runs the program, typically
	// func(context.Context, []string) error { main(); return nil }.
	Role string

	// Processes is the number of processes in the distributed run; zero means 3.
	Processes int

	// Args returns the arguments of process i, counting from 0, in a run with the given number of
	// processes. Nil means no arguments.
	Args func(i, of int) []string

	// Keep reports whether a line is compared; nil means all are. Use it to drop lines that name
	// a process.
	Keep func(line string) bool

	// AnyOrder sorts the lines before they are compared and returned. Set it if a line may come
	// from any of the processes.
	AnyOrder bool

	// Leads is the number of processes, from the first on, that exit by themselves; zero means
	// all. Each other process must print a line once it works, and is stopped after the leads
	// have exited.
	Leads int
}

// Same runs a program three times: as one process that is alone, as one that hosts the hub, and as
// several with a separate hub. It returns the output of the first run. The test fails if another
// run prints something else, or if a process fails or does not exit in time. Each process has its
// own empty working directory.
func Same(t testing.TB, p Program) string {
	t.Helper()
	n := cmp.Or(p.Processes, 3)
	want := p.run(t, 1, "", "")
	hosting := p.run(t, 1, "", "127.0.0.1:0")
	got := p.run(t, n, StartHubs(t, Hubs{Role: builtinHubRole, Count: 1, TTL: 3 * time.Second}).URLs(), "")

	if hosting != want {
		t.Errorf("as one process that hosts the hub it printed other output than alone: %s", firstDifference(hosting, want))
	}
	if got != want {
		t.Errorf("as %d processes it printed other output than as one: %s", n, firstDifference(got, want))
	}
	return want
}

// run runs the program as count processes and returns the output to be compared.
func (p *Program) run(t testing.TB, count int, hub, serve string) string {
	t.Helper()
	all := make([]*Process, count)
	for i := range all {
		c := Child{Role: p.Role, Dir: t.TempDir(), Env: []string{"DISTGEAR_HUB=" + hub, "DISTGEAR_SERVE=" + serve}, keepStdout: true}
		c.Env = append(c.Env, "DISTGEAR_DIR="+distgear.InMemory) // see nodeapi.ForTest
		if count > 1 {
			c.Env = append(c.Env, fmt.Sprint("DISTGEAR_NAME=p", i))
		}
		if p.Args != nil {
			c.Args = p.Args(i, count)
		}
		var err error
		if all[i], err = startProcess(t, c); err != nil {
			t.Fatalf("starting %s: %v", p.Role, err)
		}
		all[i].name = fmt.Sprintf("%s, process %d of %d", p.Role, i+1, count)
	}

	var lines []string
	for i, proc := range all {
		if p.Leads > 0 && i >= p.Leads {
			_ = proc.Line("") // wait until it works
			proc.signal(syscall.SIGTERM)
		}
		if err := proc.Wait(); err != nil {
			t.Fatalf("%s: %v", proc.name, err)
		}
		for line := range strings.Lines(proc.out.fullStdout.String()) {
			if p.Keep == nil || p.Keep(strings.TrimRight(line, "\r\n")) {
				lines = append(lines, line)
			}
		}
	}

	if p.AnyOrder {
		slices.Sort(lines)
	}
	return strings.Join(lines, "")
}

// firstDifference describes where two texts begin to differ.
func firstDifference(got, want string) string {
	a, b := strings.SplitAfter(got, "\n"), strings.SplitAfter(want, "\n")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("line %d is %q, not %q", i+1, a[i], b[i])
		}
	}
	return fmt.Sprintf("it has %d lines, not %d", strings.Count(got, "\n"), strings.Count(want, "\n"))
}
