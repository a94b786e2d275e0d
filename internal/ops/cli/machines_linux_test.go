package cli

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A background is a command that runs until the test ends, at the latest.
type background struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	exited chan struct{}

	mu     sync.Mutex
	output bytes.Buffer // of both streams
}

func startBackground(t *testing.T, env []string, args ...string) *background {
	t.Helper()
	return startBackgroundIn(t, "", env, args...)
}

// startBackgroundIn starts a command whose working directory is dir.
func startBackgroundIn(t *testing.T, dir string, env []string, args ...string) *background {
	t.Helper()
	b := &background{t: t, cmd: exec.CommandContext(t.Context(), args[0], args[1:]...), exited: make(chan struct{})}
	b.cmd.Env, b.cmd.Stdout, b.cmd.Stderr, b.cmd.WaitDelay = append(os.Environ(), env...), b, b, testkit.Patience
	b.cmd.Dir, b.cmd.SysProcAttr = dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

	var err error
	if b.stdin, err = b.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}

	started := make(chan error)
	go func() {
		defer close(b.exited)
		runtime.LockOSThread() // Linux kills the command when the thread that started it ends
		defer runtime.UnlockOSThread()

		err := b.cmd.Start()
		if started <- err; err == nil {
			_ = b.cmd.Wait()
		}
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if <-b.exited; t.Failed() {
			t.Logf("%s\n%s", strings.Join(args, " "), b)
		}
	})
	return b
}

func (b *background) Write(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.output.Write(data)
}

func (b *background) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.output.String()
}

// await waits until the command has printed text.
func (b *background) await(text string) {
	b.t.Helper()
	testkit.Eventually(b.t, fmt.Sprintf("%s prints %q", b.cmd.Args[:min(len(b.cmd.Args), 2)], text), func() bool { return strings.Contains(b.String(), text) })
}

// expect ends the command's input, and checks its exit code and that it has printed all the texts.
func (b *background) expect(code int, texts ...string) {
	b.t.Helper()
	_ = b.stdin.Close()
	<-b.exited
	if got := b.cmd.ProcessState.ExitCode(); got != code {
		b.t.Errorf("the exit code is %d, want %d", got, code)
	}
	for _, text := range texts {
		if !strings.Contains(b.String(), text) {
			b.t.Errorf("it has not printed %q", text)
		}
	}
}

// field returns the rest of the line that begins with prefix, once the command has printed that.
func (b *background) field(prefix string) string {
	b.t.Helper()
	b.await(prefix)
	_, rest, _ := strings.Cut(b.String(), prefix)
	line, _ := bufio.NewReader(strings.NewReader(rest)).ReadString('\n')
	return strings.TrimSpace(line)
}

// processesFrom returns the IDs of the processes whose executable lies in dir, or was there.
func processesFrom(dir string) (pids []int) {
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, link := range links {
		if path, _ := os.Readlink(link); strings.HasPrefix(path, dir+"/") {
			var pid int
			_, _ = fmt.Sscanf(link, "/proc/%d/", &pid)
			pids = append(pids, pid)
		}
	}
	return slices.Clip(pids)
}

// stay is a program that prints in how many processes it runs, and stays in them until its input ends.
const stay = "./testdata/stay"

// warmUp builds the program, which takes minutes if the woven Go has to be prepared.
func warmUp(t *testing.T, distgear string) {
	t.Helper()
	startBackground(t, nil, distgear, "run", "-spread", "all", stay).expect(0, "processes: 2\n")
}

// TestWorkers has a hub with a rights file, and standing workers.
func TestWorkers(t *testing.T) {
	testkit.Long(t, "it builds a program and sends it to workers")
	t.Parallel()
	dir := t.TempDir()
	const anna, viewer, machine = "anna-0123456789abcdef", "viewer-0123456789abcdef", "machine-0123456789abcdef"
	rights := fmt.Sprintf("anna: {may: upload, token: %s}\nviewer: {may: operate, token: %s}\nmachines: {may: join, token: %s}\n", anna, viewer, machine)
	if err := os.WriteFile(filepath.Join(dir, "rights.yaml"), []byte(rights), 0o600); err != nil {
		t.Fatal(err)
	}
	hub := startBackground(t, nil, "distgear", "hub", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--ttl", testkit.TTL.String(), "--rights", filepath.Join(dir, "rights.yaml"))
	hub.await("\nledger ")
	url, gateway := hub.field("hub      "), hub.field("gateway  ")

	as := func(token string, args ...string) *background {
		return startBackground(t, []string{"DISTGEAR_TOKEN=" + token, "DISTGEAR_HUB=" + url, "DISTGEAR_GATEWAY=" + gateway}, append([]string{"distgear"}, args...)...)
	}
	startWorker := func(token, name string) *background {
		return as(token, "worker", "--run", "st*", "--name", name, "--dir", filepath.Join(dir, name))
	}

	startWorker(viewer, "w0").expect(3, "worker w0: ", "needs the right join")
	as(machine, "run", "-workers", "1", stay).expect(3, "cannot ask for workers", "needs the right upload")
	as(machine, "worker").expect(2, "give --run")
	as(machine, "worker", "--run", "*", "--dir", filepath.Join(dir, "rights.yaml")).expect(3, "cannot write to the directory", "--dir")

	w1 := startWorker(machine, "w1")
	w1.await("waiting for runs")

	// The second worker cannot store the program, and the third takes its place.
	warmUp(t, "distgear")
	first := as(anna, "run", "-workers", "2", "-spread", "all", stay)
	first.await(`waiting for workers that take "stay": 1 of 2 have come`)
	second := as(anna, "run", "-workers", "1", "-spread", "all", stay)
	second.await("processes: 2\n") // the pool is too small for the first run, which therefore does not hold it up

	w2 := startWorker(machine, "w2")
	w2.await("waiting for runs")
	first.await("busy with other runs (stay-2): 1")
	if err := os.Remove(filepath.Join(dir, "w2")); err != nil || os.WriteFile(filepath.Join(dir, "w2"), nil, 0o600) != nil {
		t.Fatal("cannot spoil the folder of a worker:", err)
	}
	second.expect(0, `this run is named "stay-2"`)
	first.await("distgear: worker w2 on ")
	w3 := startWorker(machine, "w3")
	first.await("processes: 3\n")

	as(viewer, "audit").expect(0, "anna, says ", "UPLOAD sha256:", "stay-2")

	// A member ends with its worker.
	_ = w3.cmd.Process.Signal(syscall.SIGTERM)
	w3.await("leaving the run")
	first.expect(0, "cannot write to the directory")
	w3.expect(0)

	// The first worker gets this build as a difference from the one that it has.
	third := as(anna, "run", "-ldflags=-s -w -buildid=new", "-workers", "1", "-spread", "all", stay)
	third.await("processes: 2\n")
	_ = w1.cmd.Process.Kill()
	testkit.Eventually(t, "no member is left", func() bool { return len(processesFrom(dir)) == 0 })
}
