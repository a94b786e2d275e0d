//go:build linux && (amd64 || arm64)

package conformance

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// TestWoven runs testdata/rounds through a real hub, as processes that each have a launcher of their own.
func TestWoven(t *testing.T) {
	t.Parallel()
	binary := filepath.Join(build(t, woven, "testdata", "rounds"), "rounds")

	tests := map[string]func(*testing.T, *programHub, string){
		"late joiners": wovenLateJoiners, "short cuts": wovenShortCuts, "restart": wovenRestart, "lasting cut, survival off": wovenLastingCutEnds,
	}
	if hasSurvival() {
		tests["lasting cut, survival on"], tests["lasting cut amid rounds"] = wovenLastingCutIsSurvived, wovenLastingCutAmidRounds
	}
	for name, test := range tests {
		for kind, durable := range map[string]bool{"memory": false, "durable": true} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				test(t, newProgramHub(t, durable), binary)
			})
		}
	}

	for name, test := range map[string]func(*testing.T, *programHub, string){
		"outage": wovenOutage, "patient behind a cut": wovenPatientBehindACut, "end during an outage": wovenEndDuringOutage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newProgramHub(t, true)
			h.run.TTL, h.run.Patience = outageLease, time.Hour
			test(t, h, binary)
		})
	}
}

// A programHub is a hub with a token and a directory, and the configuration of a program run on it.
type programHub struct {
	*hub.Hub
	cfg hub.Config
	run relay.Config
}

func newProgramHub(t *testing.T, durable bool) *programHub {
	address := testkit.FreeAddrs(t, 1)[0]
	h := &programHub{
		cfg: hub.Config{Listen: address, Token: "secret", Dir: t.TempDir(), TTL: testkit.TTL, Logger: slog.New(slog.DiscardHandler)},
		run: relay.Config{Hub: address, Token: "secret", Name: "render", Build: "one", Durable: durable},
	}
	h.start(t)
	t.Cleanup(func() { h.Close() }) // the hub may have been replaced by then
	return h
}

func (h *programHub) start(t *testing.T) {
	started, err := hub.Start(t.Context(), h.cfg)
	must(t, err)
	h.Hub = started
}

func wovenLateJoiners(t *testing.T, h *programHub, binary string) {
	home := startWoven(t, binary, h.run, 0)
	all := []*wovenProcess{home}
	for len(all) < 4 {
		home.roundsDuring(func() { all = append(all, startWoven(t, binary, h.run, 0)) })
		for processes := 1; processes < len(all); {
			if processes = home.round(); processes == 0 {
				t.Fatal("the program has ended")
			}
		}
	}
	expectExits(t, 0, all...)
}

func wovenShortCuts(t *testing.T, h *programHub, binary string) {
	link := testnats.NewLink(t, h.cfg.Listen)
	h.run.Hub = link.Addr()
	home := startWoven(t, binary, h.run, 2)
	select {
	case <-home.exited:
		t.Fatal("home did not wait for its members")
	case <-time.After(500 * time.Millisecond): // long enough to be mistaken for a deadlock
	}

	a, b := startWoven(t, binary, h.run, 0), startWoven(t, binary, h.run, 0)
	for range testkit.Sized(3, 20) {
		home.roundsDuring(func() { link.Cut(); link.Heal() })
	}
	if processes := home.round(); processes != 3 {
		t.Errorf("%d processes are left", processes)
	}
	expectExits(t, 0, home, a, b)
}

// A farRun has home and two members. The test can cut the link of the far one, which has a short lease.
type farRun struct {
	home, near, far *wovenProcess
	link            *testnats.Link
}

func startFarRun(t *testing.T, h *programHub, binary string, survive launch.Survival) farRun {
	r, remote := farRun{link: testnats.NewLink(t, h.cfg.Listen)}, h.run
	remote.Hub, remote.TTL = r.link.Addr(), testkit.ShortTTL
	r.home = startWovenWith(t, h.run, launch.Options{Binary: binary, Members: 2, Survive: survive})
	r.near, r.far = startWoven(t, binary, h.run, 0), startWoven(t, binary, remote, 0)
	return r
}

// cutHeldRound begins a round, and cuts the link once a worker of the far member has changed shared memory. It
// returns when that member has ended. The next call of round finishes the round.
func (r farRun) cutHeldRound(t *testing.T) {
	fmt.Fprintln(r.home.stdin, "hold 3")
	_, err := fmt.Fscanln(r.home.stdout)
	must(t, err)
	r.link.Cut()
	expectExits(t, protocol.ExitFatal, r.far)
}

// With the default setting, the far member's workers go on from their checkpoints.
func wovenLastingCutIsSurvived(t *testing.T, h *programHub, binary string) {
	r := startFarRun(t, h, binary, launch.SurviveAuto)
	r.cutHeldRound(t)
	if held, next := r.home.round(), r.home.round(); held != 3 || next != 2 {
		t.Errorf("the rounds have had %d and %d processes, want 3 and 2", held, next)
	}
	expectExits(t, 0, r.home, r.near)
}

func wovenLastingCutAmidRounds(t *testing.T, h *programHub, binary string) {
	r := startFarRun(t, h, binary, launch.SurviveAlways)
	r.home.round()
	r.home.roundsDuring(r.link.Cut)
	expectExits(t, protocol.ExitFatal, r.far)
	if r.home.round() == 0 {
		t.Error("the program has ended")
	}
	expectExits(t, 0, r.home, r.near)
}

func wovenLastingCutEnds(t *testing.T, h *programHub, binary string) {
	r := startFarRun(t, h, binary, launch.SurviveOff)
	r.cutHeldRound(t)
	if r.home.round() != 0 {
		t.Error("the program has finished a round without its lost workers")
	}

	expectExits(t, protocol.ExitFatal, r.home)
	if text := r.home.stderr.String(); !strings.Contains(text, "process 3 ("+hostname(t)+") was lost") || !strings.Contains(text, "main.worker (main.go:") {
		t.Errorf("the program does not say what was lost: %q", text)
	}
}

func wovenRestart(t *testing.T, h *programHub, binary string) {
	restarts, processes, exit := testkit.Sized(2, 10), 3, 0
	if !h.run.Durable {
		h.run.TTL = testkit.ShortTTL
		restarts, processes, exit = 1, 0, protocol.ExitFatal
	}
	home, a, b := startWoven(t, binary, h.run, 2), startWoven(t, binary, h.run, 0), startWoven(t, binary, h.run, 0)
	for range restarts {
		home.roundsDuring(func() { h.Close(); h.start(t) })
	}
	if got := home.round(); got != processes {
		t.Errorf("%d processes are left, want %d", got, processes)
	}
	expectExits(t, exit, home, a, b)
}

func wovenOutage(t *testing.T, h *programHub, binary string) {
	home, a, b := startWoven(t, binary, h.run, 2), startWoven(t, binary, h.run, 0), startWoven(t, binary, h.run, 0)
	home.roundsDuring(func() {
		h.Close()
		for _, p := range []*wovenProcess{home, a, b} {
			p.awaitStandstill()
		}
		testkit.Elapse(launch.DefaultLease + time.Second) // by then the launcher would have killed a member that an operator had stopped
		h.start(t)
	})

	if got := home.round(); got != 3 {
		t.Errorf("%d processes are left", got)
	}
	expectExits(t, 0, home, a, b)
}

// A program needs no hub to finish, but its members and the hub's record must not take that for the loss of home.
func wovenEndDuringOutage(t *testing.T, h *programHub, binary string) {
	home, member := startWoven(t, binary, h.run, 1), startWoven(t, binary, h.run, 0)
	home.round()

	h.Close()
	home.stdin.Close()
	member.awaitStandstill()
	testkit.Eventually(t, "home's lease is over", func() bool { return home.relay.LeaseLeft() < -time.Second || home.relay.Err() != nil })
	h.start(t)

	expectExits(t, 0, home, member)
	if code, text := member.relay.Result(); code != 0 || member.relay.Err() != nil {
		t.Errorf("the run has ended with %d, %q, %v; want 0", code, text, member.relay.Err())
	}
}

// The hub gives a process up as early as ever. The process learns that only when the link is back.
func wovenPatientBehindACut(t *testing.T, h *programHub, binary string) {
	link, remote := testnats.NewLink(t, h.cfg.Listen), h.run
	remote.Hub = link.Addr()
	home, member := startWoven(t, binary, remote, 1), startWoven(t, binary, h.run, 0)
	home.round()

	link.Cut()
	home.awaitStandstill()
	testkit.Receive(t, "the end of the run", member.exited)
	link.Heal()
	if expectExits(t, protocol.ExitFatal, home); !strings.Contains(home.stderr.String(), "the connection to the hub is lost") {
		t.Errorf("home says %q", &home.stderr)
	}
}

// wovenProcess is one launched process of testdata/rounds.
type wovenProcess struct {
	t             *testing.T
	run           relay.Config
	relay         *relay.Process
	pid           int
	stdin, stdout *os.File
	random        *rand.Rand // draws the moments of disturbances

	exited chan struct{} // closed when the fields below are final
	exit   int
	err    error
	stderr bytes.Buffer
}

// startWoven starts a process that, if it is home, waits for so many members.
func startWoven(t *testing.T, binary string, run relay.Config, members int) *wovenProcess {
	return startWovenWith(t, run, launch.Options{Binary: binary, Members: members})
}

func startWovenWith(t *testing.T, run relay.Config, options launch.Options) *wovenProcess {
	p := &wovenProcess{t: t, run: run, random: rand.New(rand.NewPCG(testkit.Seed(t), 0)), exited: make(chan struct{})}
	var input, output *os.File
	input, p.stdin = filePipe(t)
	p.stdout, output = filePipe(t)

	started := make(chan struct{})
	options.Hub, options.Spread = p, []string{"all"}
	options.Stdin, options.Stdout, options.Stderr = input, output, &p.stderr
	options.Started = func(_ int, process *os.Process) { p.pid = process.Pid; close(started) }
	go func() {
		defer close(p.exited)
		ctx, cancel := context.WithTimeout(t.Context(), 2*testkit.Patience)
		defer cancel()
		p.exit, p.err = launch.Run(ctx, options)
		output.Close()
		if p.relay != nil {
			p.relay.Close()
		}
	}()
	t.Cleanup(func() {
		if <-p.exited; t.Failed() {
			t.Logf("a process ended with %d, %v\n%s", p.exit, p.err, &p.stderr)
		}
	})

	select {
	case <-started:
	case <-p.exited:
		t.Fatal("a process did not start")
	}
	return p
}

// Attach implements launch.Hub.
func (p *wovenProcess) Attach(ctx context.Context, conn net.Conn) (_ launch.Link, err error) {
	p.relay, err = relay.Attach(ctx, p.run, conn)
	return p.relay, err
}

func (p *wovenProcess) awaitStandstill() { awaitStop(p.t, p.pid) }

// awaitStop waits until a signal has stopped a process.
func awaitStop(t *testing.T, pid int) {
	testkit.Eventually(t, "a process is stopped", func() bool {
		stat, _ := os.ReadFile(fmt.Sprint("/proc/", pid, "/stat"))
		return strings.Contains(string(stat), ") T ")
	})
}

// round checks the sum of one round and returns its number of processes, or 0 if the program ends.
func (p *wovenProcess) round() (processes int) {
	var sum int
	fmt.Fprintln(p.stdin)
	if _, err := fmt.Fscanln(p.stdout, &sum, &processes); err == nil && sum != 338350 {
		p.t.Errorf("the sum is %d", sum)
	}
	return processes
}

// roundsDuring keeps the program busy, and calls disturb at a random moment.
func (p *wovenProcess) roundsDuring(disturb func()) {
	ctx, stop := context.WithCancel(p.t.Context())
	stopped := make(chan struct{})
	defer func() { stop(); <-stopped }()
	go func() {
		defer close(stopped)
		for ctx.Err() == nil {
			if p.round() == 0 {
				return
			}
		}
	}()

	testkit.Elapse(time.Duration(p.random.Int64N(int64(50 * time.Millisecond))))
	disturb()
}

// expectExits ends the input of each process and waits for its exit.
func expectExits(t *testing.T, want int, processes ...*wovenProcess) {
	t.Helper()
	for _, p := range processes {
		p.stdin.Close()
		if <-p.exited; p.exit != want || p.err != nil {
			t.Errorf("process %d ended with %d, %v; want %d", p.relay.Number(), p.exit, p.err, want)
		}
	}
}

func filePipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}
