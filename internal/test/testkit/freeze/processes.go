//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// freeze stops the victims, calls meanwhile, and continues them. The victims are among the family
// of the test's process.
//
// Tests stop their children too, and SIGCONT would undo that. So a victim that is stopped already is
// left alone, and so is one that gets a second SIGSTOP during the freeze: that signal stays pending.
// The test stands still while freeze looks at a victim and signals it, and so cannot come in between.
func freeze(test int, victims []int, meanwhile func()) {
	if !stop(test) {
		return
	}
	var held []int
	for _, pid := range victims {
		if pid != test && stop(pid) {
			held = append(held, pid)
		}
	}

	if slices.Contains(victims, test) {
		meanwhile()
	} else {
		resume(test)
		meanwhile()
		stop(test)
	}

	for _, pid := range held {
		if !readStatus(pid).stopPending {
			resume(pid)
		}
	}
	resume(test)
}

// stop stops a running process, and reports whether it did.
func stop(pid int) bool {
	if s := readStatus(pid); !s.running || s.stopPending || syscall.Kill(pid, syscall.SIGSTOP) != nil {
		return false
	}

	// The wait has a limit, because a process that waits in vfork for a stopped child never stops.
	for range 20 {
		if !readStatus(pid).running {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return true
}

func resume(pid int) { _ = syscall.Kill(pid, syscall.SIGCONT) } // fails if the process has ended

// A status is what /proc says of a process. It is zero for a process that has ended.
type status struct {
	running     bool // or sleeping, but neither stopped nor ended
	stopPending bool
}

func readStatus(pid int) (s status) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":\t")
		switch name {
		case "State":
			s.running = strings.ContainsAny(value[:1], "RSD")
		case "ShdPnd":
			pending, _ := strconv.ParseUint(value, 16, 64)
			s.stopPending = pending&(1<<(syscall.SIGSTOP-1)) != 0
		}
	}
	return s
}

// family returns a process and all its descendants, parents first.
func family(pid int) []int {
	children := map[int][]int{}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		text, _ := os.ReadFile(path)

		// The line is "PID (NAME) STATE PARENT …", and the name may contain anything.
		var child, parent int
		var state string
		line := string(text)
		numbers := filepath.Base(filepath.Dir(path)) + line[strings.LastIndexByte(line, ')')+1:]
		if _, err := fmt.Sscan(numbers, &child, &state, &parent); err == nil {
			children[parent] = append(children[parent], child)
		}
	}

	all := []int{pid}
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}
