// Command sweeps counts the ledger rounds that many small locks cost while three copies serve. The hub has a directory.
//
//	go run ./sweeps -sessions 1000 -dir /var/tmp
//
// It measures with so many sessions, and with ten times as many. Run it in bench/: it builds the command distgear and the
// server of the conformance tests.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
)

const serverFolder = "../internal/test/programs/conformance/testdata/copies/sweeps"

func main() {
	sessions := flag.Int("sessions", 1000, "the smaller `number` of sessions, at least 100")
	dir := flag.String("dir", os.TempDir(), "`folder` for the builds and the hub")
	tool := flag.String("distgear", "", "the absolute `path` of the command to measure (default: built from ../cmd)")
	flag.Parse()

	if err := run(*sessions, *dir, *tool); err != nil {
		fmt.Fprintln(os.Stderr, "sweeps:", err)
		os.Exit(1)
	}
}

func run(sessions int, parent, tool string) error {
	if sessions < 100 {
		return errors.New("-sessions is at least 100")
	}
	parent, err := filepath.Abs(parent)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(parent, "sweeps")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	s := &site{tool: tool, server: filepath.Join(dir, "server")}
	if tool == "" {
		s.tool = filepath.Join(dir, "distgear")
		err = execute("..", "go", "build", "-o", s.tool, "./cmd/distgear")
	}
	if err == nil {
		err = execute(serverFolder, s.tool, "build", "-buildvcs=false", "-o", s.server, ".")
	}
	if err != nil {
		return err
	}

	fmt.Println("| sessions | a copy's first sweep | the sweeps of three copies in turn, each | a request for a session after a sweep | a request with three locks from another copy |")
	fmt.Println("|---|---|---|---|---|")
	for _, n := range []int{sessions, 10 * sessions} {
		if err := s.measure(n, filepath.Join(dir, fmt.Sprint("hub", n))); err != nil {
			return err
		}
	}
	return nil
}

func execute(dir string, args ...string) error {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// A site is a hub and three copies. After its first error it does nothing.
type site struct {
	tool, server string
	gateway      string
	processes    []*exec.Cmd
	copies       []*bufio.ReadWriter
	err          error
}

// measure prints one row.
func (s *site) measure(sessions int, hubDir string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	defer s.stop()
	if err := s.start(ctx, hubDir); err != nil {
		return err
	}

	// All copies join before the count begins.
	for i := range s.copies {
		s.ask(i, "short", "ok")
	}
	s.ask(0, fmt.Sprint("fill map ", sessions), "ok")

	sweep := func(i int) { s.ask((i+1)%3, "sweep lock", fmt.Sprint(sessions, " ")) }
	first := s.roundsOfEach(1, sweep)
	inTurn := s.roundsOfEach(6, func(i int) { sweep(i + 1) })

	// Each of these requests changes its session, which takes one round by itself.
	request := func(id int) { s.ask(0, fmt.Sprint("touch ", id, " 1"), "ok") }
	s.roundsOfEach(100, request)
	sweep(0)
	afterSweep := s.roundsOfEach(100, request)

	chain := func(i int) { s.ask(i%3, "chain 1", "") }
	s.roundsOfEach(30, chain)
	inARow := s.roundsOfEach(90, chain)

	if s.err == nil {
		fmt.Printf("| %d | %.0f | %.0f | %.2f | %.2f |\n", sessions, first, inTurn, afterSweep, inARow)
	}
	return s.err
}

func (s *site) start(ctx context.Context, hubDir string) error {
	addresses, err := proc.FreeAddresses(ctx, 2)
	if err != nil {
		return err
	}
	s.gateway = "http://" + addresses[1]
	hub := exec.CommandContext(ctx, s.tool, "hub", "--listen", addresses[0], "--http", addresses[1], "--dir", hubDir)
	if err := hub.Start(); err != nil {
		return err
	}
	s.processes = append(s.processes, hub)
	if err := execute(".", s.tool, "ready", "--wait", "60s", "--gateway", s.gateway); err != nil {
		return err
	}

	for range 3 {
		cmd := exec.CommandContext(ctx, s.server)
		cmd.Env, cmd.Stderr = append(os.Environ(), "DISTGEAR_HUB=nats://"+addresses[0]), os.Stderr
		output, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			return err
		}
		s.processes = append(s.processes, cmd)

		address, err := bufio.NewReader(output).ReadString('\n')
		if err != nil {
			return fmt.Errorf("a copy has not printed its address: %w", err)
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimSpace(address))
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		s.copies = append(s.copies, bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn)))
	}
	return nil
}

// stop ends the hub last, so that the copies can leave it.
func (s *site) stop() {
	for i := len(s.processes) - 1; i >= 0; i-- {
		_ = s.processes[i].Process.Signal(syscall.SIGTERM) // it may have ended already
		_ = s.processes[i].Wait()
	}
	s.processes, s.copies = nil, nil
}

// ask sends a line to a copy, and checks the beginning of the answer.
func (s *site) ask(i int, line, want string) {
	if s.err != nil {
		return
	}
	_, _ = fmt.Fprintln(s.copies[i], line) // the read fails too
	_ = s.copies[i].Flush()
	if answer, err := s.copies[i].ReadString('\n'); err != nil || !strings.HasPrefix(answer, want) {
		s.err = errors.Join(fmt.Errorf("%s: got %q, want %q", line, answer, want), err)
	}
}

// roundsOfEach returns the mean ledger rounds of n requests, one after the other.
func (s *site) roundsOfEach(n int, request func(i int)) float64 {
	before := s.countRounds()
	for i := range n {
		request(i)
	}
	return (s.countRounds() - before) / float64(n)
}

var roundsMetric = regexp.MustCompile(`(?m)^distgear_ledger_rounds_total\S* (\S+)$`)

func (s *site) countRounds() float64 {
	response, err := http.Get(s.gateway + "/metrics")
	if err != nil {
		s.err = errors.Join(s.err, err)
		return 0
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	match := roundsMetric.FindSubmatch(text)
	if match == nil {
		s.err = errors.Join(s.err, err, errors.New("the gateway has no metric of ledger rounds"))
		return 0
	}
	rounds, err := strconv.ParseFloat(string(match[1]), 64)
	s.err = errors.Join(s.err, err)
	return rounds
}
