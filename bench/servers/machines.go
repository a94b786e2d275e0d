package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	isolatedVar = "BENCH_SERVERS_ISOLATED"

	// bridgeHost is the address of the hub and the clients. The network is private, and has no route to another.
	bridgeHost = "10.52.0.1"
)

// runIsolated runs this command again in a network namespace of its own, and returns its exit code. So fixed
// ports collide with nothing, no server can be reached from outside, and the links end with the command.
func runIsolated() (int, error) {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVar+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}

	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("a network namespace needs root, or user namespaces: %w", err)
	}
	cmd.Wait()
	return cmd.ProcessState.ExitCode(), nil
}

// ip runs commands of iproute2 in the calling thread's network namespace.
func ip(commands ...string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

func makeBridge() error {
	return ip("link set lo up", "link add hub type bridge", "addr add "+bridgeHost+"/24 dev hub", "link set hub up")
}

// A machine is a network namespace at the bridge. One thread stays in it until the command ends.
type machine struct {
	host, link string
	calls      chan func()
}

func newMachine(number int) (*machine, error) {
	m := &machine{host: fmt.Sprint("10.52.0.", 10+number), link: fmt.Sprint("copy", number), calls: make(chan func())}
	go func() {
		runtime.LockOSThread()
		for call := range m.calls {
			call()
		}
	}()

	var thread int
	err := m.run(func() error {
		thread = unix.Gettid()
		return unix.Unshare(unix.CLONE_NEWNET)
	})
	if err != nil {
		return nil, err
	}
	if err := ip(fmt.Sprintf("link add %s type veth peer name eth0 netns %d", m.link, thread), "link set "+m.link+" master hub up"); err != nil {
		return nil, err
	}
	return m, m.run(func() error { return ip("link set lo up", "addr add "+m.host+"/24 dev eth0", "link set eth0 up") })
}

// run calls f on the machine's thread. The processes that f starts are on the machine.
func (m *machine) run(f func() error) error {
	result := make(chan error)
	m.calls <- func() { result <- f() }
	return <-result
}

// breakConnectionsTo resets this process's TCP connections to the host, again and again for a tenth of a second.
func breakConnectionsTo(host string) error {
	for range 10 {
		descriptors, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			return err
		}
		for _, entry := range descriptors {
			fd, _ := strconv.Atoi(entry.Name())
			peer, _ := unix.Getpeername(fd)
			if peer, ok := peer.(*unix.SockaddrInet4); ok && netip.AddrFrom4(peer.Addr).String() == host {
				// Connecting to no address resets both ends. After a shutdown, a dial in progress would wait forever.
				nowhere := unix.RawSockaddr{Family: unix.AF_UNSPEC}
				unix.Syscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(&nowhere)), unsafe.Sizeof(nowhere))
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// A process is a started command, which does not outlive this one.
type process struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

// startProcess appends the command's output to the file log.
func startProcess(cmd *exec.Cmd, log string) (*process, error) {
	output, err := os.OpenFile(log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer output.Close()

	cmd.Stdout, cmd.Stderr = output, output
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	p := &process{cmd: cmd, exited: make(chan struct{})}
	go func() {
		cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// signalAll sends a signal to the process and all its descendants, as a failure of their machine would.
func (p *process) signalAll(signal syscall.Signal) error {
	if p.hasExited() {
		return errors.New("the process has exited")
	}
	for _, pid := range descendants(p.cmd.Process.Pid) {
		syscall.Kill(pid, signal)
	}
	return nil
}

// descendants returns a process's ID, followed by those of its descendants.
func descendants(pid int) []int {
	all := []int{pid}
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", pid, thread.Name()))
		for field := range strings.FieldsSeq(string(children)) {
			if child, err := strconv.Atoi(field); err == nil {
				all = append(all, descendants(child)...)
			}
		}
	}
	return all
}
