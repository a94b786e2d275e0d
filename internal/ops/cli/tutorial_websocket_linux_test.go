package cli

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestWebSocketTutorial is TestServerTutorial for docs/start/websocket.md.
// It has a stand-in for HAProxy: TestHandover_Wall in package conformance runs the real one.
func TestWebSocketTutorial(t *testing.T) {
	testkit.Long(t, "it builds and runs the tutorial's program")
	t.Parallel()
	root := filepath.Join("..", "..", "..")
	page, err := os.ReadFile(filepath.Join(root, "docs", "start", "websocket.md"))
	if err != nil {
		t.Fatal(err)
	}

	addrs := testkit.FreeAddrs(t, 9)
	var replacements []string
	for i, port := range []string{"4222", "8422", "8080", "8081", "8082", "8083", "9081", "9082", "9083"} {
		replacements = append(replacements, "127.0.0.1:"+port, addrs[i])
	}
	commands := commandsOfPage(strings.NewReplacer(replacements...).Replace(string(page)))
	build := slices.IndexFunc(commands, func(c shownCommand) bool { return strings.HasPrefix(c.line, "distgear build") })
	if build < 1 {
		t.Fatal("the page does not write the settings and build the server")
	}

	sh := &wallShell{proxy: addrs[2], servers: addrs[3:6], probes: addrs[6:], tutorialShell: tutorialShell{
		t: t, dir: t.TempDir(), hubAddr: addrs[0], gatewayAddr: addrs[1], jobs: map[string]*tutorialJob{},
		env: []string{"DISTGEAR_GATEWAY=http://" + addrs[1], fmt.Sprint("DISTGEAR_TTL=", testkit.TTL), fmt.Sprint("DISTGEAR_LEASE=", testkit.TTL)},
	}}
	if err := os.CopyFS(sh.dir, os.DirFS(filepath.Join(root, "examples", "unchanged", "wall"))); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(sh.dir, "distgear.yaml")); err != nil {
		t.Fatal(err)
	}
	runIn(t, sh.dir, "go mod init wall")

	for _, c := range commands {
		t.Log("$", c.line)
		sh.run(c)
	}

	written, err := os.ReadFile(filepath.Join(sh.dir, "distgear.yaml"))
	if !regexp.MustCompile(`(?ms)^active: one\b.*^roots:\s+- main\.main\.w\b.*^own:\s+- main\.wall\.clients\b`).Match(written) {
		t.Errorf("the page shows other settings than init has written: %v\n%s", err, written)
	}
}

// A wallShell interprets the commands that only this tutorial has.
type wallShell struct {
	tutorialShell

	proxy           string
	servers, probes []string
	goRun           *tutorialJob
}

func (sh *wallShell) run(c shownCommand) {
	words := strings.Fields(c.line)
	switch {
	case c.line == "kill %1":
		sh.killGoRun()
	case words[0] == "kill":
		for _, word := range words[1:] {
			if variable, ok := strings.CutPrefix(word, "$"); ok && variable != "proxy" {
				sh.kill(variable, words[1] == "-9")
			}
		}
	case words[0] == "haproxy":
		sh.startProxy()
	case strings.HasPrefix(c.line, "go run"):
		sh.goRun = sh.startJob(c, words[:len(words)-1])
		sh.t.Cleanup(sh.killGoRun)
	case words[0] == "./say":
		process := startBackgroundIn(sh.t, sh.dir, nil, words...)
		process.expect(0)
		sh.compare(c, process.String())
	case strings.HasPrefix(c.line, "DISTGEAR_NAME="):
		sh.startCopy(c, words)
	default:
		sh.tutorialShell.run(c)
	}
}

// killGoRun ends the server that the go command has started. A shell would signal the whole job.
func (sh *wallShell) killGoRun() {
	select {
	case <-sh.goRun.exited:
		return
	default:
	}

	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", sh.goRun.cmd.Process.Pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			if pid, err := strconv.Atoi(child); err == nil {
				_ = syscall.Kill(pid, syscall.SIGTERM)
			}
		}
	}
	testkit.Receive(sh.t, "go run exits", sh.goRun.exited)
}

// startCopy runs a line with two variables, a file, its address and "& NAME=$!", and waits until the copy is ready.
func (sh *wallShell) startCopy(c shownCommand, words []string) {
	exported := sh.env
	sh.env = slices.Concat(exported, words[:2])
	job := sh.startJob(c, words[2:4])
	sh.env, sh.jobs[strings.TrimSuffix(words[5], "=$!")] = exported, job

	job.shown.output += "…\n" // it may report a handover later
	testkit.Eventually(sh.t, c.line+" is ready", func() bool { return answersProbe(strings.TrimPrefix(words[1], "DISTGEAR_PROBE="), "/readyz") })
}

func answersProbe(address, path string) bool {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testkit.Patience}
	response, err := client.Get("http://" + address + path)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// startProxy does what haproxy.cfg says, until the end of the test.
func (sh *wallShell) startProxy() {
	listener, err := new(net.ListenConfig).Listen(sh.t.Context(), "tcp", sh.proxy)
	if err != nil {
		sh.t.Fatal(err)
	}

	var running sync.WaitGroup
	sh.t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server := sh.dialCopy()
			if server == nil {
				client.Close()
				continue
			}
			for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
				running.Go(func() {
					defer ends[0].Close()
					_, _ = io.Copy(ends[0], ends[1]) // the client reports what is missing
				})
			}
		}
	})
}

func (sh *wallShell) dialCopy() net.Conn {
	for _, path := range []string{"/active", "/readyz"} {
		if i := slices.IndexFunc(sh.probes, func(probe string) bool { return answersProbe(probe, path) }); i >= 0 {
			conn, _ := net.Dial("tcp", sh.servers[i]) // nil after an error
			return conn
		}
	}
	return nil
}
