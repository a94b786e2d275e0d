// Package geartest starts clusters and injects faults for tests of programs that use DistGear.
// Nodes run in the test's process, or in child processes that the test can kill and pause. A
// [Proxy] cuts and delays connections, a [Network] isolates hosts, and [Leaks] finds leaked
// goroutines.
//
//	func TestMain(m *testing.M) { geartest.Main(m, geartest.Roles{"shop": geartest.NodeRole(handlers)}) }
//
//	func TestLostWorker(t *testing.T) {
//		c := geartest.StartCluster(t, geartest.Nodes{Count: 3, Handlers: handlers, Role: "shop"})
//		f, err := Order.Raise(t.Context(), c.Here(), order)
//		c.Process("node-2").Kill()
//		c.Await("node-2", cluster.Lost)
//		receipt, err := f.Wait(t.Context())
//	}
//
// A [Scenario] is a self-checking program that several nodes run concurrently. [RunScenarios] runs it
// alone, on nodes and in processes, with and without faults. [Same] runs a whole program as one
// process and as several, and compares the output. The subpackage history checks the responses that
// clients received against a model; crash and replay test durable events (docs/library/testing.md).
//
// Nodes.EncodeAll reveals within one process what sending does to values: a pointer is no longer
// shared, a result is too large.
//
// A test fails if `distgear check` has findings in the package of a durable handler that one of its
// nodes has in this process. Handlers in test files are not checked.
//
// # Guarantees
//
// A child process does not outlive its test. The test's cleanup kills it, and on Linux the kernel
// does if the test process dies first. Kill, Pause and Cut return once they have taken effect. A
// test's processes, listeners and network namespaces are removed when the test ends.
//
// # Failures
//
// An error in one of these helpers fails the test and logs the output of its children. Pause needs
// Unix. Network uses network namespaces if it has Linux, root and the ip command, and proxies
// otherwise, so that the same test runs everywhere.
package geartest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// Roles maps names to the functions that a child process of a test can run. A role should return
// when ctx ends, which [Process.Stop] causes. If it returns an error, the process exits with code 1.
type Roles map[string]func(ctx context.Context, args []string) error

// roleEnv is the environment variable that tells the test binary which role to run as a child.
const roleEnv = "GEARTEST_ROLE"

// Main is called from TestMain and does not return. In a child process it runs the child's role.
// Otherwise it runs the tests, and fails if goroutines are left at the end.
func Main(m *testing.M, roles Roles) {
	name, child := os.LookupEnv(roleEnv)
	if !child {
		goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
			http.DefaultClient.CloseIdleConnections()
			os.Exit(code)
		}))
		return
	}

	if err := runRole(roles, name, os.Args[1:]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func runRole(roles Roles, name string, args []string) error {
	run := roles[name]
	if name == builtinHubRole {
		run = HubsRole
	}
	if run == nil {
		return errors.New("no such role: is it in the Roles that TestMain gives to geartest.Main?")
	}

	// A program that starts itself again must not inherit the role.
	if err := os.Unsetenv(roleEnv); err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return run(ctx, args)
}

// Ready notifies the test that this child is serving; [Start] waits for that. The words, such as an
// address or a name, become the result of [Process.Ready]. A role calls Ready once.
func Ready(words ...any) {
	fmt.Println(strings.TrimSuffix("ready "+fmt.Sprintln(words...), "\n"))
}

// Eventually polls cond on the calling goroutine until it returns true. If that takes longer than
// within, the test fails with a message that includes what. A zero within means 30 s.
func Eventually(t testing.TB, within time.Duration, what string, cond func() bool) {
	t.Helper()
	if within == 0 {
		within = defaultTimeout
	}
	if !poll(within, cond) {
		t.Fatalf("after %v still not: %s", within, what)
	}
}

// defaultTimeout limits the wait for something that should happen at once. It allows for a machine
// that is busy with other tests.
const defaultTimeout = 30 * time.Second

// poll reports whether cond became true in time. It calls cond once more when the time is up.
func poll(within time.Duration, cond func() bool) bool {
	if cond() {
		return true
	}

	deadline := time.NewTimer(within)
	defer deadline.Stop()
	interval := time.Millisecond
	retry := time.NewTimer(interval)
	defer retry.Stop()

	for {
		select {
		case <-deadline.C:
			return cond()
		case <-retry.C:
			if cond() {
				return true
			}
			interval = min(interval*2, 50*time.Millisecond)
			retry.Reset(interval)
		}
	}
}

// Leaks fails the test if goroutines that the test started still run after its cleanups. Call it
// first in the test. Do not use it in parallel tests: it would see the goroutines of the others.
func Leaks(t testing.TB) {
	t.Helper()
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		if err := goleak.Find(before); err != nil {
			t.Errorf("goroutines left: %v", err)
		}
	})
}
