// Command statefiles measures `distgear state import` and `state export` for sessions of 1 KiB, at a hub with a directory. A
// copy answers one request after the other meanwhile: of another state during the import, and of the exported one during the
// export. It needs Linux.
//
//	go run ./statefiles -sessions 1000000
//
// The memory of the hub is resident anonymous memory, which leaves out the files that the kernel caches for it.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

const sessionSize = 1024

type trial struct {
	sessions  int
	dir, tool string
	env       []string
	hub       *exec.Cmd
	processes []*exec.Cmd
}

func main() {
	var t trial
	flag.IntVar(&t.sessions, "sessions", 1_000_000, "`number` of sessions")
	flag.StringVar(&t.dir, "dir", os.TempDir(), "`folder` on a disk")
	flag.StringVar(&t.tool, "distgear", "", "`file` of the command (default: it is built)")
	flag.Parse()

	if err := t.run(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "statefiles:", err)
		os.Exit(1)
	}
}

func (t *trial) run(ctx context.Context) (err error) {
	if t.dir, err = os.MkdirTemp(t.dir, "statefiles"); err != nil {
		return err
	}
	defer os.RemoveAll(t.dir)
	defer t.stopAll()
	if err := errors.Join(t.build(ctx), t.startHub(ctx)); err != nil {
		return err
	}

	// A state with one session is the pattern of the file.
	small, err := t.startCopy(ctx, "small")
	if err != nil {
		return err
	}
	if _, err := small.visit("first"); err != nil {
		return err
	}
	file, err := t.writeFile(ctx)
	if err != nil {
		return err
	}
	defer file.Close()

	fmt.Println("| command | sessions | seconds | CPU of the hub, s | command, MiB | hub, MiB | hub / content | requests | slowest request, ms |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|")
	importing := t.command(ctx, "state", "import", "large", "--edited")
	importing.Stdin = file
	if err := t.measure(importing, func() (string, error) { return small.visit("first") }); err != nil {
		return err
	}
	return t.measureExport(ctx)
}

func (t *trial) measureExport(ctx context.Context) error {
	large, err := t.startCopy(ctx, "large")
	if err != nil {
		return err
	}
	if visits, err := large.visit(keyOf(t.sessions - 1)); visits != "8" {
		return errors.Join(fmt.Errorf("the last session has %q visits", visits), err)
	}

	var lines lineCounter
	exporting := t.command(ctx, "state", "export", "large")
	exporting.Stdout = &lines
	err = t.measure(exporting, func() (string, error) { return large.visit(keyOf(rand.IntN(t.sessions))) })
	if err == nil && int(lines) < t.sessions {
		err = fmt.Errorf("the export has %d lines", lines)
	}
	return err
}

type lineCounter int

func (c *lineCounter) Write(b []byte) (int, error) {
	*c += lineCounter(bytes.Count(b, []byte{'\n'}))
	return len(b), nil
}

func keyOf(i int) string { return fmt.Sprintf("%026x", uint64(i)*0x9e3779b97f4a7c15) }

func (t *trial) command(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, t.tool, args...)
	c.Env, c.Stderr = append(os.Environ(), t.env...), os.Stderr
	return c
}

func (t *trial) build(ctx context.Context) error {
	if t.tool == "" {
		t.tool = filepath.Join(t.dir, "distgear")
		if out, err := exec.CommandContext(ctx, "go", "build", "-C", "..", "-o", t.tool, "./cmd/distgear").CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}

	c := t.command(ctx, "build", "-o", filepath.Join(t.dir, "server"), ".")
	c.Dir = filepath.Join("statefiles", "server")
	return c.Run()
}

func (t *trial) startHub(ctx context.Context) error {
	addresses, err := proc.FreeAddresses(ctx, 2)
	if err != nil {
		return err
	}

	listen, gateway := addresses[0], addresses[1]
	t.hub = t.command(ctx, "hub", "--dir", filepath.Join(t.dir, "hub"), "--listen", listen, "--http", gateway)
	t.hub.Stderr = nil
	t.env = []string{"DISTGEAR_HUB=nats://" + listen, "DISTGEAR_GATEWAY=http://" + gateway}
	if err := t.hub.Start(); err != nil {
		return err
	}
	t.processes = append(t.processes, t.hub)

	for range 300 {
		list := t.command(ctx, "state", "list")
		if list.Stderr = nil; list.Run() == nil {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.New("the hub does not start")
}

func (t *trial) stopAll() {
	for _, c := range t.processes {
		_ = c.Process.Kill() // it may have ended
		_ = c.Wait()
	}
}

type client struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (t *trial) startCopy(ctx context.Context, state string) (*client, error) {
	c := exec.CommandContext(ctx, filepath.Join(t.dir, "server"))
	c.Env, c.Stderr = append(append(os.Environ(), t.env...), "DISTGEAR_STATE="+state), os.Stderr
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		return nil, err
	}
	t.processes = append([]*exec.Cmd{c}, t.processes...)

	address, _ := bufio.NewReader(out).ReadString('\n') // the dial reports a failure
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimSpace(address))
	return &client{conn, bufio.NewReader(conn)}, err
}

func (c *client) visit(key string) (visits string, err error) {
	if _, err = fmt.Fprintln(c.conn, key); err == nil {
		visits, err = c.answers.ReadString('\n')
	}
	return strings.TrimSpace(visits), err
}

// writeFile writes the export of the state small, with many sessions in place of its one. Their bytes are random.
func (t *trial) writeFile(ctx context.Context) (*os.File, error) {
	pattern, err := t.command(ctx, "state", "export", "small").Output()
	if err != nil {
		return nil, err
	}
	file, err := os.Create(filepath.Join(t.dir, "sessions.jsonl"))
	if err != nil {
		return nil, err
	}

	w, random, data := bufio.NewWriterSize(file, 1<<20), rand.NewChaCha8([32]byte{}), make([]byte, sessionSize)
	for line := range strings.Lines(string(pattern)) {
		beginning, _, isEntry := strings.Cut(line, `"key":"first"`)
		if !isEntry {
			_, _ = w.WriteString(line) // Flush reports a failure
			continue
		}
		for i := range t.sessions {
			_, _ = random.Read(data)
			fmt.Fprintf(w, `%s"key":%q,"value":{"visits":7,"seen":"2027-01-02T03:04:05.6Z","data":{"$base64":"%s"}}}`+"\n", beginning, keyOf(i), base64.StdEncoding.EncodeToString(data))
		}
	}

	err = errors.Join(w.Flush(), file.Sync())
	_, seekErr := file.Seek(0, io.SeekStart)
	return file, errors.Join(err, seekErr)
}

// measure runs a command beside requests, and prints its row.
func (t *trial) measure(c *exec.Cmd, request func() (string, error)) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	var watching sync.WaitGroup
	var peak, requests int
	var slowest time.Duration
	var failure error
	watching.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			peak = max(peak, anonymousMemory(t.hub.Process.Pid))
		}
	})
	watching.Go(func() {
		for ; ctx.Err() == nil && failure == nil; time.Sleep(time.Millisecond) {
			began := time.Now()
			_, failure = request()
			slowest, requests = max(slowest, time.Since(began)), requests+1
		}
	})

	began, cpu := time.Now(), cpuSeconds(t.hub.Process.Pid)
	err := c.Run()
	took := time.Since(began)
	cancel()
	if watching.Wait(); err != nil || failure != nil {
		return errors.Join(err, failure)
	}

	fmt.Printf("| %s | %d | %.1f | %.1f | %d | %d | %.2f | %d | %d |\n", c.Args[2], t.sessions, took.Seconds(), cpuSeconds(t.hub.Process.Pid)-cpu,
		c.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10, peak>>20, float64(peak)/float64(t.sessions*sessionSize), requests, slowest.Milliseconds())
	return nil
}

// anonymousMemory returns bytes, or 0 for a process that has ended.
func anonymousMemory(pid int) (size int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	_, _ = fmt.Sscan(rest, &size)
	return size << 10
}

func cpuSeconds(pid int) float64 {
	const ticksPerSecond = 100

	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, rest, _ := strings.Cut(string(stat), ") ")
	var user, system float64
	if fields := strings.Fields(rest); len(fields) > 12 {
		_, _ = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	}
	return (user + system) / ticksPerSecond
}
