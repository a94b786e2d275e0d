//go:build unix

package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

const token = "the token of the test"

// A cluster is one hub or three, and a record of what they have acknowledged.
type cluster struct {
	t      *testing.T
	dir    string // the working directory of all commands
	random *rand.Rand
	hubs   []*hub

	hubTLS, clientTLS string // folders; empty without TLS
	batches           int    // see store

	env []string // further variables of all commands
}

// A hub is the settings of a hub, and its latest process.
type hub struct {
	c                   *cluster
	name, dir           string // dir is empty for a hub in memory
	listen, http, route string
	flags               []string

	process *os.Process
	exited  chan struct{} // nil before the first start
}

// newCluster returns a cluster of n hubs that have not been started.
func newCluster(t *testing.T, n int) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), random: randomFor(t)}
	t.Cleanup(c.showLogs)

	var dirs []string
	for i := range n {
		dirs = append(dirs, fmt.Sprint("h", i+1))
	}
	c.useDirs(dirs...)
	return c
}

// newFilledCluster returns a running cluster of n hubs, each of which has all data.
func newFilledCluster(t *testing.T, n int) *cluster {
	c := newCluster(t, n)
	c.fill()
	return c
}

func (c *cluster) fill() {
	c.t.Helper()
	c.startIn(together)
	c.store()
	c.awaitReady(c.hubs...)
}

// useDirs replaces the hubs, which have stopped, by one for each directory. They get new addresses.
func (c *cluster) useDirs(dirs ...string) {
	c.hubs = nil
	for i, dir := range dirs {
		h := &hub{c: c, name: fmt.Sprint("h", i+1), dir: dir}
		h.move()
		c.hubs = append(c.hubs, h)
	}
}

func (c *cluster) named(name string) *hub {
	return c.hubs[slices.IndexFunc(c.hubs, func(h *hub) bool { return h.name == name })]
}

// urls returns the addresses of the running hubs, as nodes take them.
func (c *cluster) urls() string {
	var urls []string
	for _, h := range c.hubs {
		if h.runs() {
			urls = append(urls, "nats://"+h.listen)
		}
	}
	return strings.Join(urls, ",")
}

func (c *cluster) command(ctx context.Context, tls string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, *program, args...)
	cmd.Dir = c.dir
	cmd.Env = []string{"HOME=" + c.dir, "TMPDIR=" + c.dir, "DISTGEAR_TOKEN=" + token, "DISTGEAR_TLS=" + tls}
	cmd.Env = append(cmd.Env, c.env...)
	return cmd
}

// try runs the command distgear, and returns its standard output. The error has the other output.
func (c *cluster) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.Patience)
	defer cancel()

	var errs strings.Builder
	cmd := c.command(ctx, c.clientTLS, args...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("distgear %s: %w\n%s%s", strings.Join(args, " "), err, out, &errs)
	}
	return string(out), err
}

// run is try for a command that must succeed.
func (c *cluster) run(args ...string) string {
	c.t.Helper()
	out, err := c.try(args...)
	must.OK(c.t, err)
	return out
}

// restore runs `distgear restore`, and gives the cluster a hub for each directory that it prints.
func (c *cluster) restore(args ...string) {
	c.t.Helper()
	c.useDirs(strings.Fields(c.run(append([]string{"restore"}, args...)...))...)
}

// awaitReady waits until `distgear ready` succeeds at each hub. It fails at once if one has exited.
func (c *cluster) awaitReady(hubs ...*hub) {
	c.t.Helper()
	for _, h := range hubs {
		testkit.Eventually(c.t, h.name+" is ready", func() bool {
			if i := slices.IndexFunc(hubs, func(h *hub) bool { return !h.runs() }); i >= 0 {
				c.t.Fatalf("%s has exited", hubs[i].name)
			}
			_, err := c.try("ready", "--wait", "5s", "--gateway", h.gateway())
			return err == nil
		})
	}
}

// The signals that end a hub.
const (
	stop = syscall.SIGTERM
	kill = syscall.SIGKILL
)

// end sends a signal to all these hubs, and then waits until they have exited.
func (c *cluster) end(signal syscall.Signal, hubs ...*hub) {
	c.t.Helper()
	for _, h := range hubs {
		must.OK(c.t, h.process.Signal(signal))
	}
	for _, h := range hubs {
		testkit.Receive(c.t, "the exit of "+h.name, h.exited)
	}
}

// lose removes the directories of hubs that have exited.
func (c *cluster) lose(hubs ...*hub) {
	c.t.Helper()
	for _, h := range hubs {
		must.OK(c.t, os.RemoveAll(c.path(h.dir)))
	}
}

func (c *cluster) path(elements ...string) string {
	return filepath.Join(c.dir, filepath.Join(elements...))
}

func (c *cluster) showLogs() {
	if !c.t.Failed() {
		return
	}
	for _, h := range c.hubs {
		c.t.Logf("the log of %s:\n%s", h.name, h.log())
	}
}

// move gives the hub new addresses, as on another machine.
func (h *hub) move() {
	addrs := testkit.FreeAddrs(h.c.t, 3)
	h.listen, h.http, h.route = addrs[0], addrs[1], addrs[2]
}

func (h *hub) start() {
	c := h.c
	c.t.Helper()
	args := append([]string{"hub", "--name", h.name, "--dir", h.dir, "--listen", h.listen, "--http", h.http}, h.flags...)
	if len(c.hubs) > 1 {
		args = append(args, "--route", h.route, "--peers", c.hubs[0].route+","+c.hubs[1].route+","+c.hubs[2].route)
	}

	log, err := os.OpenFile(c.path(h.name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must.OK(c.t, err)
	defer log.Close()
	_, err = fmt.Fprintln(log, "$ distgear", strings.Join(args, " "))
	must.OK(c.t, err)

	cmd := c.command(c.t.Context(), c.hubTLS, args...) // the end of the test kills it
	cmd.Stdout, cmd.Stderr = log, log
	must.OK(c.t, cmd.Start())

	exited := make(chan struct{})
	h.process, h.exited = cmd.Process, exited
	go func() {
		_ = cmd.Wait() // the log has the reason
		close(exited)
	}()
	c.t.Cleanup(func() { <-exited })
}

func (h *hub) runs() bool {
	select {
	case <-h.exited:
		return false
	default:
		return h.exited != nil
	}
}

// awaitRoute waits until the other hubs can connect to this one.
func (h *hub) awaitRoute() {
	t := h.c.t
	t.Helper()
	testkit.Eventually(t, h.name+" listens for other hubs", func() bool {
		if !h.runs() {
			t.Fatalf("%s has exited", h.name)
		}
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", h.route)
		return err == nil && conn.Close() == nil
	})
}

// expectRefusal starts the hub, which must exit and log text.
func (h *hub) expectRefusal(text string) {
	t := h.c.t
	t.Helper()
	before := h.log()
	h.start()
	testkit.Receive(t, "the refusal of "+h.name, h.exited)
	if !strings.Contains(strings.TrimPrefix(h.log(), before), text) {
		t.Fatalf("%s has exited without saying %q", h.name, text)
	}
}

func (h *hub) gateway() string {
	if h.c.hubTLS != "" {
		return "https://" + h.http
	}
	return "http://" + h.http
}

func (h *hub) log() string {
	text, _ := os.ReadFile(h.c.path(h.name + ".log")) // a hub that was never started has none
	return string(text)
}
