//go:build linux && (amd64 || arm64)

package conformance

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/wire"
)

var (
	runs = flag.Int("runs", 0, "run every program this many times; 0 leaves it to the length of the tests")
	seed = flag.Uint64("seed", rand.Uint64N(1e9)*placementCycle, "seed of the first run; later runs count up from it")
	busy = flag.Int("busy", 0, "threads that spin while the tests run")
	hang = flag.Duration("hang", time.Minute, "time after which a run counts as hung")

	release = flag.String("release", "", "the Go that builds the programs: a name for GOTOOLCHAIN, or the absolute path of a GOROOT")
)

// placementCycle is the number of consecutive seeds of which the last has the default placement.
// The others, and so a single run without -seed, spread all goroutines.
const placementCycle = 4

func TestMain(m *testing.M) {
	flag.Parse()
	if err := selectRelease(*release); err != nil {
		log.Fatal(err)
	}
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + *busy)

	ctx, stop := context.WithCancel(context.Background())
	var spinners sync.WaitGroup
	for range *busy {
		spinners.Go(func() {
			for ctx.Err() == nil {
				continue
			}
		})
	}

	m.Run()
	stop()
	spinners.Wait()
}

// A run is one execution of a binary: its settings and, after execute, its outcome. Env holds only
// what is added to the test's environment.
type run struct {
	launch.Options
	t      *testing.T
	seed   uint64
	random *rand.Rand

	patience time.Duration
	deadline time.Time // after which the run counts as hung
	host     *host.Host
	quota    int64    // bytes at which its disk is full
	links    sync.Map // of link, by number of the process; Attach adds while others start

	exit           int
	stdout, stderr strings.Builder
}

// repeat calls body with as many runs as -runs says, or else with count, each drawn from its seed.
func repeat(t *testing.T, binary string, count int, body func(*run)) {
	count = cmp.Or(*runs, count)
	for i := range uint64(count) {
		body(drawRun(t, binary, *seed+i))
	}
	t.Logf("%d runs from seed %d", count, *seed)
}

func drawRun(t *testing.T, binary string, seed uint64) *run {
	random := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	r := &run{t: t, seed: seed, random: random, patience: *hang, Options: launch.Options{
		Binary:    binary,
		Processes: 2 + random.IntN(3),
		Env:       []string{"GOMAXPROCS=" + pick(random, "1", "2", "4"), "GOGC=" + pick(random, "1", "10", "100", "100")},
		Modes:     []string{wire.ModeExplain},
		Stdout:    io.Discard,
		Stderr:    io.Discard,
		Started:   func(int, *os.Process) {},
	}}
	if seed%placementCycle != placementCycle-1 {
		r.spreadAll()
	}
	return r
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (r *run) spreadAll() { r.Spread = []string{"all"} }

// execute runs the binary to its end. If it hangs, the test fails with the stacks of its processes.
func (r *run) execute() {
	r.t.Helper()
	const timeForStacks = 3 * time.Second
	ctx, cancel := context.WithTimeout(r.t.Context(), r.patience+2*timeForStacks)
	defer cancel()

	var alarms []*time.Timer
	options := r.Options
	options.Dir = r.t.TempDir()
	options.Env = append(os.Environ(), r.Env...)
	options.Stdout, options.Stderr = io.MultiWriter(&r.stdout, r.Stdout), io.MultiWriter(&r.stderr, r.Stderr)
	if r.Processes > 1 {
		r.host, options.Hub = host.New(), r
		r.host.SetQuota(r.quota)
		defer r.host.Close()
	}

	r.deadline = time.Now().Add(r.patience)
	options.Started = func(number int, p *os.Process) {
		patience := time.Until(r.deadline)
		if number == wire.Home {
			patience += timeForStacks // its exit ends the members
		}
		alarms = append(alarms, time.AfterFunc(patience, func() { _ = p.Signal(syscall.SIGQUIT) }))
		r.Started(number, p)
	}

	var err error
	r.exit, err = launch.Run(ctx, options)
	for _, alarm := range alarms {
		alarm.Stop()
	}

	if time.Now().After(r.deadline) {
		r.fatalf("hung for %v", r.patience)
	}
	if err != nil {
		r.fatalf("%v", err)
	}
}

// Attach implements launch.Hub.
func (r *run) Attach(_ context.Context, conn net.Conn) (launch.Link, error) {
	l := link{Link: r.host.Attach(conn), conn: conn, run: r}
	r.links.Store(int(l.Number()), l)
	return l, nil
}

// A link is the hub's side of a process.
type link struct {
	launch.Link
	conn net.Conn
	run  *run
}

// End logs the stacks of a hung run's member. Ending the program would lose those of the others.
func (l link) End(code int, text string) {
	if l.Number() != wire.Home && time.Now().After(l.run.deadline) {
		l.run.t.Logf("process %d:\n%s", l.Number(), text)
		return
	}
	l.Link.End(code, text)
}

func (r *run) wantExit(code int) {
	r.t.Helper()
	if r.exit != code {
		r.fatalf("exit code %d, want %d", r.exit, code)
	}
}

func (r *run) wantStdout(text string) {
	r.t.Helper()
	if r.stdout.String() == text {
		return
	}

	// The last element of each has no newline, so the two differ before either ends.
	got, want := strings.SplitAfter(r.stdout.String(), "\n"), strings.SplitAfter(text, "\n")
	i := 0
	for got[i] == want[i] {
		i++
	}
	r.fatalf("line %d of the output is %q, want %q", i+1, got[i], want[i])
}

func (r *run) wantStderr(patterns ...string) {
	r.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(r.stderr.String()) {
			r.fatalf("standard error does not match %q", pattern)
		}
	}
}

func (r *run) fatalf(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s\n%d processes, %v, spread %v, modes %v\n"+
		"replay: go test ./internal/program/conformance -run '^%s$' -seed %d -runs 1 -busy %d\nstdout:\n%s\nstderr:\n%s",
		fmt.Sprintf(format, args...), r.Processes, r.Env, r.Spread, r.Modes,
		strings.ReplaceAll(r.t.Name(), "/", "$/^"), r.seed, *busy, &r.stdout, &r.stderr)
}
