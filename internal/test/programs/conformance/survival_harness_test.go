//go:build linux && amd64

package conformance

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// strikeLease is how long a stopped member stays. A member that is only slow does not use up a lease.
const strikeLease = 40 * time.Millisecond

// A liveRun is a run in the background, with which a test talks while it takes members away and adds
// others. Only the test's goroutine calls its methods, and it reads the run's outcome only after end.
type liveRun struct {
	*run
	input  *os.File
	output *bufio.Scanner

	over      context.Context // ends when home has exited and err is set
	err       error
	launchers sync.WaitGroup
	started   chan liveProcess

	home    liveProcess
	members []liveProcess // not yet struck
	history []string      // the strikes so far, a line for each
}

type liveProcess struct {
	*os.Process
	link link
}

// goLive starts the run, and returns when its processes have started.
func (r *run) goLive() *liveRun {
	stdin, input := filePipe(r.t)
	output, stdout := filePipe(r.t)
	over, noteOver := context.WithCancel(context.Background())
	l := &liveRun{run: r, input: input, output: bufio.NewScanner(output), over: over}
	l.started = make(chan liveProcess, r.Processes) // no launcher waits for the test

	r.Stdin, r.Stdout, r.joinable = stdin, stdout, true
	r.Started = func(number int, p *os.Process) {
		attached, _ := r.links.Load(number)
		l.started <- liveProcess{p, attached.(link)}
	}
	l.launchers.Go(func() {
		l.err = r.launch()
		noteOver()
		stdin.Close()
		stdout.Close()
	})
	r.t.Cleanup(l.launchers.Wait)

	for range r.Processes {
		l.awaitProcess()
	}
	return l
}

// awaitProcess records the next process that starts, and returns its id, or 0 if the run is over.
func (l *liveRun) awaitProcess() (pid int) {
	select {
	case p := <-l.started:
		if p.link.Number() == protocol.Home {
			l.home = p
		} else {
			l.members = append(l.members, p)
		}
		return p.Pid
	case <-l.over.Done():
		return 0
	}
}

// addMember starts a member with a launcher of its own, as on another machine.
func (l *liveRun) addMember() (pid int) {
	options := launch.Options{Binary: l.Binary, Hub: l.run, Env: append(os.Environ(), l.Env...), Lease: l.Lease, Grace: l.Grace}
	options.Started = func(number int, p *os.Process) {
		l.watchdog.addProcess(number, p)
		l.Started(number, p)
	}
	l.launchers.Go(func() { _, _ = launch.Run(l.over, options) }) // home reports what becomes of it
	return l.awaitProcess()
}

// strike makes a mishap happen to a member, and waits until the hub knows that the member is gone.
func (l *liveRun) strike(what mishap, pid int) {
	i := slices.IndexFunc(l.members, func(p liveProcess) bool { return p.Pid == pid })
	if i < 0 {
		l.abort("no member has the id %d", pid)
	}
	p := l.members[i]
	l.members = slices.Delete(l.members, i, i+1)
	l.history = append(l.history, fmt.Sprintf("process %d: %s\n", p.link.Number(), what))

	what.strike(l.over, p.Process, p.link)
	select {
	case <-p.link.gone.Done():
	case <-l.over.Done():
	}
}

// strikeTwice replaces up to two members, each after a random time below limit, and returns how many
// it has struck before work ended. A third strike could end the program by the rule of three losses.
func (l *liveRun) strikeTwice(work context.Context, limit time.Duration, mishaps ...mishap) (struck int) {
	for struck < 2 && len(l.members) > 0 && elapses(work, time.Duration(l.random.Int64N(int64(limit)+1))) {
		l.strike(pick(l.random, mishaps...), pick(l.random, l.members...).Pid)
		l.addMember()
		struck++
	}
	return struck
}

func (l *liveRun) readLine() string {
	l.t.Helper()
	if !l.output.Scan() {
		l.abort("the program has ended early")
	}
	return l.output.Text()
}

func (l *liveRun) readNumber() int {
	l.t.Helper()
	n, err := strconv.Atoi(l.readLine())
	if err != nil {
		l.abort("%v", err)
	}
	return n
}

// end closes the program's input, waits for its exit, and returns the output that was not yet read.
func (l *liveRun) end() string {
	l.t.Helper()
	l.input.Close()
	var rest strings.Builder
	for l.output.Scan() {
		fmt.Fprintln(&rest, l.output.Text())
	}
	l.launchers.Wait()

	if l.exit != 0 {
		l.t.Logf("exit code %d after %d strikes; the last:\n%s", l.exit, len(l.history), lastLines(strings.Join(l.history, "")))
	}
	l.wantEnded(l.err)
	return rest.String()
}

// abort is fatalf for a program that may still be running.
func (l *liveRun) abort(format string, args ...any) {
	l.t.Helper()
	if l.home.Process != nil {
		_ = l.home.Kill()
	}
	l.end()
	l.t.Fatalf("%s\n%s\nstderr:\n%s", fmt.Sprintf(format, args...), l.settings(), &l.stderr)
}

// playRound runs one round of a shape, and calls disturb with a context that ends with the round. It
// checks the output, and returns the round's length and the number of goroutines that have moved.
func (l *liveRun) playRound(want string, disturb func(round context.Context)) (time.Duration, int) {
	l.t.Helper()
	var length time.Duration
	var moved int
	round, noteEnd := context.WithCancel(context.Background())
	began, got := time.Now(), ""
	go func() {
		defer noteEnd()
		for l.output.Scan() {
			if _, err := fmt.Sscanf(l.output.Text(), "moved %d", &moved); err == nil {
				length = time.Since(began)
				return
			}
			got += l.output.Text() + "\n"
		}
	}()

	_, _ = io.WriteString(l.input, "\n") // the output shows whether the program has ended
	disturb(round)
	<-round.Done()

	if length == 0 {
		l.abort("the program has ended within a round")
	}
	if got != want {
		l.abort("wrong output of a round:\n%swant:\n%s", got, want)
	}
	return length, moved
}
