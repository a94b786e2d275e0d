package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/distgear/distgear/bench/proc"
)

const (
	copies = 3

	hubPort, gatewayPort, probePort = 4222, 8422, 9081

	longLease = 30 * time.Second // a busy machine does not end it
)

var allCopies = []int{0, 1, 2}

// A site is a hub with a directory, and three machines that each run one copy of a server. With options.plain
// it has no hub, and one process has the addresses of all copies. One goroutine starts and stops the copies.
type site struct {
	options
	launch

	shift    int // of all its ports: see openNeighbour
	token    string
	hub      *process
	machines [copies]*machine
	running  [copies]*process // nil for a copy that the site has stopped
	hubs     [copies]string   // the address at which each copy finds the hub
	states   int              // the number of earlier states, which reset has left behind
}

// A launch says how to start a server, and how to see that it serves.
type launch struct {
	port      int
	args, env []string               // {copy} in them stands for the number of the copy
	prepare   func(dir string) error // writes files into the working directory; may be nil
	greeting  string                 // bytes after which the server sends some

	// startsInTurn is for a server whose first start makes the tables of a database that all copies use.
	startsInTurn bool
}

func openSite(o options, l launch) (_ *site, err error) {
	s := &site{options: o, launch: l, token: rand.Text()}
	if err := makeBridge(); err != nil {
		return nil, err
	}
	for i := range copies {
		if s.machines[i], err = newMachine(i); err != nil {
			return nil, err
		}
		s.hubs[i] = s.hubAddress()
	}
	if l.prepare != nil {
		if err := l.prepare(o.dir); err != nil {
			return nil, err
		}
	}
	if o.plain {
		return s, nil
	}

	if err := s.startHub(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// openNeighbour opens a second site on the same machines. Its server must listen on the port in PORT.
func (s *site) openNeighbour() (*site, error) {
	n := &site{options: s.options, launch: s.launch, shift: 1, token: s.token, machines: s.machines}
	n.dir, n.port = filepath.Join(s.dir, "neighbour"), s.port+n.shift
	n.env = append(slices.Clip(s.env), fmt.Sprint("PORT=", n.port))
	for i := range copies {
		n.hubs[i] = n.hubAddress()
	}

	if err := os.MkdirAll(n.dir, 0o755); err != nil {
		return nil, err
	}
	if err := n.startHub(); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (s *site) hubAddress() string     { return fmt.Sprint(bridgeHost, ":", hubPort+s.shift) }
func (s *site) gatewayAddress() string { return fmt.Sprint("127.0.0.1:", gatewayPort+s.shift) }
func (s *site) gatewayURL() string     { return "http://" + s.gatewayAddress() }

func (s *site) hubFolder() string { return filepath.Join(s.dir, "hub") }

func (s *site) startHub() (err error) {
	hub := s.command(s.distgear, "hub", "--listen", s.hubAddress(), "--http", s.gatewayAddress(), "--dir", s.hubFolder())
	if s.hub, err = startProcess(hub, filepath.Join(s.dir, "hub.log")); err != nil {
		return err
	}
	return s.operate("ready", "--wait", s.startPatience().String())
}

func (s *site) close() {
	for _, p := range append(s.running[:], s.hub) {
		if p != nil {
			p.signalAll(syscall.SIGKILL)
			<-p.exited
		}
	}
}

// startPatience is how long a process may take to start or to end.
func (s *site) startPatience() time.Duration { return 3 * s.patience }

func (s *site) command(path string, args ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Dir, cmd.Env = s.dir, append(proc.CleanEnv(), "DISTGEAR_TOKEN="+s.token)
	return cmd
}

// operate runs a command of distgear at the site's gateway.
func (s *site) operate(args ...string) error {
	cmd := s.command(s.distgear, args...)
	cmd.Env = append(cmd.Env, "DISTGEAR_GATEWAY="+s.gatewayURL())
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("distgear %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

func (s *site) state() string { return fmt.Sprint("judged", s.states) }

func (s *site) logOf(i int) string { return filepath.Join(s.dir, fmt.Sprintf("copy%d.log", i)) }

// note writes a line into each copy's log, to show what the judge was doing.
func (s *site) note(text string) {
	for i := range copies {
		if log, err := os.OpenFile(s.logOf(i), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644); err == nil {
			fmt.Fprintf(log, "── %s %s\n", time.Now().Format("15:04:05.000"), text)
			log.Close()
		}
	}
}

func (s *site) address(i int) string {
	if s.plain {
		i = 0
	}
	return net.JoinHostPort(s.machines[i].host, strconv.Itoa(s.port))
}

func (s *site) start(build int, which ...int) error {
	if s.plain && s.running[0] != nil {
		return s.awaitServing() // stop has only broken its connections
	}
	if s.plain {
		which = which[:1]
	}
	for _, i := range which {
		cmd := s.command(s.builds[min(build, len(s.builds)-1)], numbered(s.args, i)...)
		cmd.Env = slices.Concat(cmd.Env, numbered(s.env, i), []string{fmt.Sprint("COPY=", i)})
		if !s.plain {
			cmd.Env = append(cmd.Env, "DISTGEAR_HUB=nats://"+s.hubs[i], "DISTGEAR_STATE="+s.state(),
				"DISTGEAR_LEASE="+s.lease.String(), "DISTGEAR_TTL="+s.lease.String(), fmt.Sprint("DISTGEAR_PROBE=:", probePort+s.shift))
		}
		err := s.machines[i].run(func() (err error) {
			s.running[i], err = startProcess(cmd, s.logOf(i))
			return err
		})
		if err == nil && s.startsInTurn {
			err = s.awaitServing()
		}
		if err != nil {
			return err
		}
	}
	return s.awaitServing()
}

// numbered returns the words with the number of a copy in place of {copy}.
func numbered(words []string, i int) (result []string) {
	for _, word := range words {
		result = append(result, strings.ReplaceAll(word, "{copy}", strconv.Itoa(i)))
	}
	return result
}

// awaitServing waits until each running copy is ready and answers a client.
func (s *site) awaitServing() error {
	for i, p := range s.running {
		if p == nil {
			continue
		}
		err := eventually(s.startPatience(), func() error {
			if p.hasExited() {
				return nil
			}
			return s.checkServing(i)
		})
		if crash := s.crashed(); crash != nil {
			return crash
		}
		if err != nil {
			return fmt.Errorf("copy %d does not serve: %w", i, err)
		}
	}
	return nil
}

func (s *site) checkServing(i int) error {
	if !s.plain {
		if status, text, err := s.probe(i, "/readyz"); err != nil || status != http.StatusOK {
			return errors.Join(err, fmt.Errorf("/readyz: %d %s", status, text))
		}
	}
	return s.greet(s.address(i), s.patience)
}

// greet returns nil if the server at the address responds to the greeting.
func (l launch) greet(address string, patience time.Duration) error {
	conn, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	io.WriteString(conn, l.greeting)
	_, err = conn.Read(make([]byte, 4096))
	return err
}

func (s *site) probe(i int, path string) (status int, text string, err error) {
	return s.get("http://" + net.JoinHostPort(s.machines[i].host, strconv.Itoa(probePort+s.shift)) + path)
}

func (s *site) get(url string) (status int, text string, err error) {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return 0, "", err
	}
	request.Header.Set("Authorization", "Bearer "+s.token)

	client := http.Client{Timeout: s.patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response.StatusCode, strings.TrimSpace(string(body)), err
}

// stop sends the signal to the process that a user starts. A plain process would lose its state, so it only loses
// its connections.
func (s *site) stop(signal syscall.Signal, which ...int) error {
	if err := s.crashed(); err != nil {
		return err
	}
	if s.plain {
		return breakConnectionsTo(s.machines[0].host)
	}
	for _, i := range which {
		s.running[i].cmd.Process.Signal(signal)
	}
	for _, i := range which {
		if err := s.awaitExit(i); err != nil {
			return err
		}
	}
	return nil
}

// awaitExit waits until a copy has exited and its port is free.
func (s *site) awaitExit(i int) error {
	select {
	case <-s.running[i].exited:
	case <-time.After(s.startPatience()):
		return fmt.Errorf("copy %d has not ended within %v", i, s.startPatience())
	}
	s.running[i] = nil

	// After SIGKILL the server ends a moment later than its launcher.
	return eventually(s.patience, func() error {
		return s.machines[i].run(func() error {
			listener, err := net.Listen("tcp", fmt.Sprint(":", s.port))
			if err == nil {
				listener.Close()
			}
			return err
		})
	})
}

func (s *site) crashed() error {
	for i, p := range s.running {
		if p != nil && p.hasExited() {
			return fmt.Errorf("copy %d has ended by itself (%v): %s", i, p.cmd.ProcessState, lastWords(s.logOf(i)))
		}
	}
	return nil
}

// lastWords returns the line of a log that most likely says why its process ended.
func lastWords(log string) string {
	text, _ := os.ReadFile(log)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, line := range slices.Backward(lines) {
		if strings.HasPrefix(line, "distgear:") || strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:") {
			return line
		}
	}
	return lines[len(lines)-1]
}

func (s *site) reset() error {
	for i, p := range s.running {
		if p != nil {
			p.signalAll(syscall.SIGKILL)
			if err := s.awaitExit(i); err != nil {
				return err
			}
		}
	}
	s.states++
	return nil
}

// cpuTime returns the CPU time so far of the hub and the running copies, with all their processes.
func (s *site) cpuTime() (sum time.Duration) {
	for _, p := range append(s.running[:], s.hub) {
		if p == nil {
			continue
		}
		for _, pid := range descendants(p.cmd.Process.Pid) {
			var used unix.Timespec
			clock := int32(^pid<<3 | 2) // what clock_getcpuclockid returns
			if unix.ClockGettime(clock, &used) == nil {
				sum += time.Duration(used.Nano())
			}
		}
	}
	return sum
}

func (s *site) serving(from int) (i int, err error) {
	if s.plain {
		return from, nil
	}
	err = eventually(s.patience, func() error {
		for n := range copies {
			i = (from + n) % copies
			if status, _, _ := s.probe(i, "/active"); status == http.StatusOK {
				return nil
			}
		}
		return errors.New("no copy is active")
	})
	return i, err
}

// servedBy says which copies run the server, as their probes tell it.
func (s *site) servedBy() string {
	if s.plain {
		return "one plain process"
	}
	for i := range copies {
		if status, _, _ := s.probe(i, "/active"); status == http.StatusServiceUnavailable {
			return "one copy"
		}
	}
	return "all copies"
}
