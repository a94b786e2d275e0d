package trial

// This file runs the user's command, and sees to it that none of its processes stays.

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/distgear/distgear/internal/program/launch"
)

// keeperScript leads the command's process group, and kills that when its input ends. So the group also ends if this
// process is killed, and its number cannot pass to another process while the trial uses it.
const keeperScript = `trap '' HUP INT QUIT TERM; echo; read -r line; kill -s KILL 0`

// runCommand returns the exit code of a line for the shell. When ctx ends, the command's processes get the signal that
// is the cause, or else SIGTERM, and are killed a moment later.
func runCommand(ctx context.Context, line string, env []string, o *launch.Options) (exit int, err error) {
	group, endGroup, err := startKeeper()
	if err != nil {
		return 0, err
	}
	defer endGroup()

	// The command has no input: outside the terminal's group, a read would stop it for ever.
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = o.Dir, env, o.Stdout, o.Stderr, lastWords
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	cmd.Cancel = func() error {
		if by, ok := errors.AsType[interrupt](context.Cause(ctx)); ok {
			return syscall.Kill(-group, by.signal)
		}
		return syscall.Kill(-group, syscall.SIGTERM)
	}

	if err := cmd.Run(); cmd.ProcessState == nil {
		return 0, err
	}
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return exitBySignal + int(status.Signal()), nil
	}
	return cmd.ProcessState.ExitCode(), nil
}

// startKeeper returns a new process group, and the function that kills all its processes.
func startKeeper() (group int, end func(), err error) {
	keeper := &exec.Cmd{Path: "/bin/sh", Args: []string{"sh", "-c", keeperScript}, SysProcAttr: &syscall.SysProcAttr{Setpgid: true}}
	input, err := keeper.StdinPipe()
	if err != nil {
		return 0, nil, err
	}
	output, err := keeper.StdoutPipe()
	if err == nil {
		err = keeper.Start()
	}
	if err != nil {
		return 0, nil, err
	}

	_, _ = output.Read(make([]byte, 1)) // from now on it ignores the signals to its group
	return keeper.Process.Pid, func() {
		_ = syscall.Kill(-keeper.Process.Pid, syscall.SIGKILL)
		_, _ = input.Close(), keeper.Wait() // it reports the kill
	}, nil
}

// killMarked kills the processes that have an entry in their environment. Those are what the command has started in
// other groups, and the children of copies.
func killMarked(entry string) {
	// A process may start another before it is killed. One that is dying has no environment any more.
	const mostRounds = 100
	for round, found := 0, true; found && round < mostRounds; round++ {
		found = false
		files, _ := filepath.Glob("/proc/[0-9]*/environ")
		for _, file := range files {
			if !hasEntry(file, entry) {
				continue
			}

			// The handle stays with its process, so the second look rules out that the ID has passed to another.
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			if p, err := os.FindProcess(pid); err == nil {
				found = hasEntry(file, entry) && p.Kill() == nil || found
				_ = p.Release()
			}
		}
	}
}

func hasEntry(environ, entry string) bool {
	entries, _ := os.ReadFile(environ) // the process is gone, or another user's
	return slices.Contains(strings.Split(string(entries), "\x00"), entry)
}

// isExiting reports whether a child of this process has begun to exit, or is gone.
func isExiting(pid int) bool {
	const fieldOfFlags, exiting = 6, 0x4 // PF_EXITING

	line, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := strings.Fields(string(line[bytes.LastIndexByte(line, ')')+1:]))
	if len(fields) <= fieldOfFlags {
		return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) // /proc may be missing
	}
	flags, _ := strconv.ParseUint(fields[fieldOfFlags], 10, 64)
	return flags&exiting != 0
}
