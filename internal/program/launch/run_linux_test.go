package launch

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// TestMain lets the test binary stand in for a woven program, and for a launcher of it.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 3 && os.Args[1] == "program":
		os.Exit(actAsProgram(os.Args[2]))
	case len(os.Args) == 3 && os.Args[1] == "launcher":
		o := options(os.Args[2])
		o.Stdin, o.Stdout, o.Stderr, o.Signals = os.Stdin, os.Stdout, os.Stderr, true
		o.Started = func(_ int, p *os.Process) { fmt.Fprintln(os.Stderr, p.Pid) }
		if os.Args[2] == "no room" {
			o.Hub, o.Processes = deafHub{InProcess{host.New()}}, 1
		}
		exit, _ := Run(context.Background(), o)
		os.Exit(exit)
	}

	testkit.SetParallel(8) // the parallel tests only wait
	os.Exit(m.Run())
}

func options(script string) Options {
	return Options{Binary: os.Args[0], Args: []string{"program", script}, Processes: 2, Lease: testkit.ShortTTL}
}

// actAsProgram plays one process of a script. Home exits when it hears of the member's end.
func actAsProgram(script string) int {
	fd, _ := strconv.Atoi(os.Getenv(protocol.EnvLink))
	link := os.NewFile(uintptr(fd), "link")
	if receive(link).Process != protocol.Home {
		return actAsMember(script, link)
	}

	switch script {
	case "echo":
		_, _ = io.Copy(os.Stdout, os.Stdin)
		return 7
	case "3", "4", "5", "9":
		descriptor, _ := strconv.Atoi(script)
		_, _ = io.CopyN(os.Stdout, os.NewFile(uintptr(descriptor), "extra"), int64(len("inherited")))
		return 0
	case "home is killed":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "no room":
		signal.Ignore(syscall.SIGTERM)
		_ = syscall.Kill(os.Getppid(), syscall.SIGTERM)
	case "wait":
		terminated := make(chan os.Signal, 1)
		signal.Notify(terminated, syscall.SIGTERM)
		fmt.Println("waiting")
		<-terminated
		return 9
	}

	for {
		switch m := receive(link); m.Kind {
		case protocol.Joined:
			_, _ = link.Write((&protocol.Message{Kind: protocol.Greeting, Process: m.Process}).Append(nil))
		case protocol.Commit:
			fmt.Printf("%s\n", m.Body)
		case protocol.Left:
			fmt.Println("left", m.Process)
			return 0
		case protocol.End:
			fmt.Printf("end: %s", m.Body)
			return int(m.Count)
		}
	}
}

func actAsMember(script string, link *os.File) int {
	switch script {
	case "member is killed":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "member is stopped":
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	case "member is cut off":
		link.Close()
	case "member reads":
		_, _ = io.Copy(os.Stdout, os.Stdin)
		return 0
	case "member complains":
		fmt.Fprintln(os.Stderr, "complaint")
		return 0
	case "member leaves":
		return 0
	case "member commits":
		receive(link)
		_, _ = link.Write((&protocol.Message{Kind: protocol.Commit, Body: []byte("commit")}).Append(nil))
	case "member panics":
		receive(link)
		_, _ = link.Write((&protocol.Message{Kind: protocol.Commit, Body: []byte("last commit")}).Append(nil))
		fmt.Fprintln(os.Stderr, "panic: no")
		return protocol.ExitFatal
	}

	for { // deaf to the end of the link, so that only the launcher can end it
		_ = syscall.Pause()
	}
}

func receive(link io.Reader) (m protocol.Message) {
	var frame bytes.Buffer
	if _, err := io.CopyN(&frame, link, protocol.HeaderSize); err != nil {
		panic(err)
	}
	if _, err := io.CopyN(&frame, link, protocol.FrameSize(frame.Bytes())-protocol.HeaderSize); err != nil || !m.Parse(frame.Bytes()) {
		panic(err)
	}
	return m
}

func TestRun_ReportsOutputThatItCannotCopy(t *testing.T) {
	for path, want := range map[string]int{os.DevNull: 0, "/dev/full": protocol.ExitFatal} {
		stderr, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { stderr.Close() })

		o := options("member complains")
		o.Stderr, o.Lease = stderr, time.Hour
		if exit, err := Run(t.Context(), o); err != nil || exit != want {
			t.Errorf("%s: got %d, %v; want %d", path, exit, err, want)
		}
	}
}

func TestRun(t *testing.T) {
	for _, c := range []struct {
		script, output string
		exit           int
		lease          time.Duration
	}{
		{"echo", "input", 7, time.Hour},
		{"home is killed", "signal: killed\n", 137, time.Hour},
		{"member is killed", "left 2\n", 0, time.Hour},
		{"member leaves", "left 2\n", 0, time.Hour},
		{"member panics", "last commit\nend: panic: no\n", 2, time.Hour},
		{"member is stopped", "left 2\n", 0, testkit.ShortTTL},
		{"member is cut off", "left 2\n", 0, testkit.ShortTTL},
	} {
		t.Run(c.script, func(t *testing.T) {
			t.Parallel()
			var output bytes.Buffer
			var pids []int
			o := options(c.script)
			o.Stdin, o.Stdout, o.Stderr, o.Lease = strings.NewReader("input"), &output, &output, c.lease
			o.Started = func(_ int, p *os.Process) { pids = append(pids, p.Pid) }

			exit, err := Run(t.Context(), o)
			if err != nil || exit != c.exit || output.String() != c.output {
				t.Errorf("got %d, %q, %v; want %d, %q", exit, &output, err, c.exit, c.output)
			}
			for _, pid := range pids {
				if state := readStat(pid).state; state != "" {
					t.Errorf("a process is left in state %s", state)
				}
			}
		})
	}
}

func TestRun_Cancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := options("wait")
	o.Started = func(process int, _ *os.Process) {
		if process == o.Processes {
			cancel()
		}
	}
	if _, err := Run(ctx, o); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// fullHub admits one process and lets all others wait, as a real hub does once the run has ended.
type fullHub struct {
	InProcess
	full bool
}

func (h *fullHub) Attach(ctx context.Context, conn net.Conn) (Link, error) {
	if h.full {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	h.full = true
	return h.InProcess.Attach(ctx, conn)
}

func TestRun_EndsWhileMemberWaits(t *testing.T) {
	local := host.New()
	defer local.Close()
	o := options("echo")
	o.Hub = &fullHub{InProcess: InProcess{local}}
	if exit, err := Run(t.Context(), o); exit != 7 || err != nil {
		t.Errorf("got %d, %v", exit, err)
	}
}

// deafHub is never done with what a process has sent, like a hub that waits for room on its disk.
type deafHub struct{ InProcess }

type deafLink struct{ Link }

func (deafLink) Drained() <-chan struct{} { return nil }
func (deafLink) WaitsForRoom() bool       { return true }

func (h deafHub) Attach(ctx context.Context, conn net.Conn) (Link, error) {
	link, err := h.InProcess.Attach(ctx, conn)
	return deafLink{link}, err
}

func TestRun_EndsWhileHubReadsNothing(t *testing.T) {
	t.Parallel()
	local := host.New()
	defer local.Close()
	o := options("echo")
	o.Hub = deafHub{InProcess{local}}
	if exit, err := Run(t.Context(), o); exit != 7 || err != nil {
		t.Errorf("got %d, %v", exit, err)
	}
}

func TestRun_InterruptedWhileHubHasNoRoom(t *testing.T) {
	t.Parallel()
	launcher := exec.CommandContext(t.Context(), os.Args[0], "launcher", "no room")
	output, err := launcher.CombinedOutput()
	if launcher.ProcessState.ExitCode() != exitBySignal+int(syscall.SIGKILL) || !strings.Contains(string(output), "while it waits for space") {
		t.Errorf("got %v and %q", err, output)
	}
}

func TestRun_MissingBinary(t *testing.T) {
	if _, err := Run(t.Context(), Options{Binary: t.TempDir() + "/none", Processes: 2}); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}

func TestRun_InheritedDescriptor(t *testing.T) {
	for _, descriptor := range []int{3, 4, 5, 9} { // those below it are closed
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(w, "inherited")
		w.Close()

		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		launcher := exec.CommandContext(ctx, os.Args[0], "launcher", strconv.Itoa(descriptor))
		launcher.ExtraFiles = make([]*os.File, descriptor-firstExtraFile+1)
		launcher.ExtraFiles[descriptor-firstExtraFile] = r
		if output, err := launcher.Output(); err != nil || string(output) != "inherited" {
			t.Errorf("descriptor %d: got %q, %v", descriptor, output, err)
		}
		cancel()
		r.Close()
	}
}

func TestRun_MemberInheritsInput(t *testing.T) {
	launcher := exec.Command(os.Args[0], "launcher", "member reads")
	launcher.Stdin = strings.NewReader("input\n")
	if output, err := launcher.Output(); err != nil || string(output) != "input\nleft 2\n" {
		t.Errorf("got %q, %v", output, err)
	}
}

// startLauncher starts a launcher as a shell's job, and returns when its home waits for SIGTERM.
func startLauncher(t *testing.T) (launcher *exec.Cmd, home, member int) {
	t.Helper()
	launcher = exec.CommandContext(t.Context(), os.Args[0], "launcher", "wait")
	launcher.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stdout, outErr := launcher.StdoutPipe()
	stderr, errErr := launcher.StderrPipe()
	if err := errors.Join(outErr, errErr, launcher.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = launcher.Wait() })

	if _, err := fmt.Fscan(stderr, &home, &member); err != nil {
		t.Fatal(err)
	}
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	return launcher, home, member
}

func awaitState(t *testing.T, pid int, states ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("the state of a process is one of %q", states), func() bool {
		return slices.Contains(states, readStat(pid).state)
	})
}

func send(t *testing.T, pid int, s syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, s); err != nil {
		t.Fatal(err)
	}
}

func TestRun_LauncherKilled(t *testing.T) {
	launcher, home, member := startLauncher(t)
	send(t, launcher.Process.Pid, syscall.SIGKILL)
	awaitState(t, home, "", "Z")
	awaitState(t, member, "", "Z")
}

// A job that is stopped for longer than a lease goes on with its member, and still gets signals.
func TestRun_JobStopped(t *testing.T) {
	t.Parallel()
	launcher, home, member := startLauncher(t)
	job := launcher.Process.Pid

	send(t, -job, syscall.SIGTSTP)
	for _, pid := range []int{job, home, member} {
		awaitState(t, pid, "T")
	}
	testkit.Elapse(2 * testkit.ShortTTL)
	send(t, -job, syscall.SIGCONT)
	awaitState(t, member, "S")

	send(t, job, syscall.SIGTERM)
	if err := launcher.Wait(); launcher.ProcessState.ExitCode() != 9 {
		t.Errorf("got %v, want home's exit code 9", err)
	}
}

func TestEnvironment_Processors(t *testing.T) {
	for _, c := range []struct {
		processes, processors int
		env, want             string
	}{
		{3, 8, "", "3 3 2"},
		{3, 2, "", "1 1 1"},
		{2, 8, "GOMAXPROCS=5", "5 5"},
		{1, 8, "", ""},
	} {
		var shares []string
		o := Options{Processes: c.processes, Env: []string{c.env}, Hub: InProcess{}}
		for i := range c.processes {
			for _, v := range environment(&o, i, c.processors) {
				if share, ok := strings.CutPrefix(v, "GOMAXPROCS="); ok {
					shares = append(shares, share)
				}
			}
		}
		if got := strings.Join(shares, " "); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
