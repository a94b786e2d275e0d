//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// startFamily starts a shell with one child. Both end with the test.
//
// They are detached from this process, whose descendants `make frozen` would stop and continue too.
func startFamily(t *testing.T) (parent, child int) {
	output, err := exec.CommandContext(t.Context(), "sh", "-c", "(sleep 600 & wait) >/dev/null 2>&1 & echo $!").Output()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscan(string(output), &parent); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, pid := range family(parent) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})

	testkit.Eventually(t, "the shell has a child", func() bool { return len(family(parent)) == 2 })
	return parent, family(parent)[1]
}

func awaitRunning(t *testing.T, pid int, want bool) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("running is ", want), func() bool { return readStatus(pid).running == want })
}

func TestFreeze_StopsOnlyItsVictims(t *testing.T) {
	parent, child := startFamily(t)
	freeze(parent, []int{child}, func() {
		awaitRunning(t, child, false)
		awaitRunning(t, parent, true)
	})
	awaitRunning(t, child, true)

	freeze(parent, family(parent), func() {
		awaitRunning(t, child, false)
		awaitRunning(t, parent, false)
	})
	awaitRunning(t, child, true)
	awaitRunning(t, parent, true)
}

func TestFreeze_KeepsTheStopsOfTheTest(t *testing.T) {
	parent, child := startFamily(t)
	freeze(parent, []int{child}, func() {
		awaitRunning(t, child, false)
		_ = syscall.Kill(child, syscall.SIGSTOP)
	})
	if readStatus(child).running {
		t.Fatal("a stop during the freeze was undone")
	}

	freeze(parent, family(parent), func() {})
	if readStatus(child).running {
		t.Error("a stop before the freeze was undone")
	}
}
