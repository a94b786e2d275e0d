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
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

var (
	runs = flag.Int("runs", 0, "run every program this many times; 0 leaves it to the length of the tests")
	from = flag.Uint64("from", 0, "number of the first run, which is drawn from that number and the seed")
	busy = flag.Int("busy", 0, "threads that spin while the tests run")
	hang = flag.Duration("hang", time.Minute, "time without output after which a run counts as hung")

	third = flag.Bool("third", false, "at whole length, make a third of the runs of tests that repeat a disturbance; the seed chooses them")

	release = flag.String("release", "", "the Go that builds the programs: a name for GOTOOLCHAIN, or the absolute path of a GOROOT")
	arm64   = flag.Bool("arm64", false, "build the programs for arm64, and run them with qemu-aarch64-static")
)

// placementCycle is the number of consecutive runs of which the last has the default placement.
// The others, and so a single run without -from, spread all goroutines.
const placementCycle = 4

// nearLimit is how many times slower a busy machine may make a run. A run that would then count as
// hung is logged.
const nearLimit = 6

func TestMain(m *testing.M) {
	if !testkit.Whole() {
		testkit.SetParallel(plainParallel)
		debug.SetGCPercent(400) // this process is the hub and the checker, and its data is small at this length
	}
	flag.Parse()
	if err := selectRelease(*release); err != nil {
		log.Fatal(err)
	}
	if *arm64 {
		if err := os.Setenv("GOARCH", "arm64"); err != nil {
			log.Fatal(err)
		}
	}
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + *busy)

	var err error
	ownBinaries, err = os.MkdirTemp("", "conformance")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(ownBinaries) //nolint:errcheck // a temporary folder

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
	number uint64 // among the runs of its test
	random *rand.Rand

	patience time.Duration // how long it may print nothing
	watchdog *watchdog
	host     *host.Host
	joinable bool                    // it has a hub even as one process
	quota    int64                   // bytes at which its disk is full
	wrap     func(net.Conn) net.Conn // unless nil, stands between the hub and each process
	links    sync.Map                // of link, by number of the process; Attach adds while others start

	wrapChunks func(net.Conn) net.Conn // the same as wrap, for the second socket

	exit           int
	stdout, stderr strings.Builder
}

// repeat calls body with as many runs as -runs says, or else with count.
func repeat(t *testing.T, binary string, count int, body func(*run)) {
	count = cmp.Or(*runs, count)
	seed := testkit.Seed(t)
	for i := range uint64(count) {
		body(drawRun(t, binary, seed, *from+i))
	}
}

// repeatSized is repeat with a count for each length of the tests. See the flag -third.
func repeatSized(t *testing.T, binary string, plain, whole uint64, body func(*run)) {
	if !*third || !testkit.Whole() || *runs > 0 {
		repeat(t, binary, int(testkit.Sized(plain, whole)), body)
		return
	}

	seed := testkit.Seed(t)
	for i := range (whole + 2) / 3 {
		body(drawRun(t, binary, seed, *from+(seed%whole+i)%whole))
	}
}

func drawRun(t *testing.T, binary string, seed, number uint64) *run {
	random := rand.New(rand.NewPCG(seed, number<<32|uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	r := &run{t: t, seed: seed, number: number, random: random, patience: *hang, Options: launch.Options{
		Binary:    binary,
		Processes: 2 + random.IntN(3),
		Env:       []string{"GOMAXPROCS=" + pick(random, "1", "2", "4"), "GOGC=" + pick(random, "1", "10", "100", "100")},
		Lease:     testkit.TTL,
		Modes:     []string{protocol.ModeExplain},
		Stdout:    io.Discard,
		Stderr:    io.Discard,
		Started:   func(int, *os.Process) {},
	}}
	if number%placementCycle != placementCycle-1 {
		r.spreadAll()
	}
	return r
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (r *run) spreadAll() { r.Spread = []string{"all"} }

// execute runs the binary to its end. If it hangs, the test fails with the stacks of its processes.
func (r *run) execute() {
	r.t.Helper()
	r.wantEnded(r.launch())
}

// wantEnded fails the test if the run has hung, or launch has returned an error.
func (r *run) wantEnded(err error) {
	r.t.Helper()
	if verdict := r.watchdog.verdict(); verdict != nil {
		stacks, stderr := r.stacks()
		r.t.Fatalf("hung: %v\n%s\n%send of stdout:\n%s\nend of stderr:\n%s",
			verdict, r.settings(), stacks, lastLines(r.stdout.String()), lastLines(stderr))
	}
	if err != nil {
		r.fatalf("%v", err)
	}
}

// launch runs the binary until it ends, or until the watchdog has ended it.
func (r *run) launch() (err error) {
	r.t.Helper()
	r.watchdog = newWatchdog(r.patience)

	options := r.Options
	options.Dir = r.t.TempDir()
	options.Env = append(os.Environ(), r.Env...)
	options.Stdout = io.MultiWriter(&r.stdout, onWrite(r.watchdog.noteProgress), r.Stdout)
	options.Stderr = io.MultiWriter(&r.stderr, r.Stderr)
	options.Started = func(number int, p *os.Process) {
		r.watchdog.addProcess(number, p)
		r.Started(number, p)
	}
	if r.Processes > 1 || r.joinable {
		r.host, options.Hub = host.New(), r
		r.host.SetQuota(r.quota)
		defer r.host.Close()
	}

	ctx, cancel := context.WithCancel(r.t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		r.watchdog.quitIfHung(ctx)
		cancel()
	})
	r.exit, err = launch.Run(ctx, options)
	silence := r.watchdog.stop()
	cancel()
	watching.Wait()

	if silence > r.patience/nearLimit && r.watchdog.verdict() == nil {
		r.t.Logf("close to the limit: no output for %v of %v", silence.Round(time.Millisecond), r.patience)
	}
	return err
}

// stacks returns the compact stacks of a hung run that has ended, and its standard error without
// those of home.
func (r *run) stacks() (stacks, stderr string) {
	traces := maps.Clone(r.watchdog.traces)
	stderr = r.stderr.String()
	if i := strings.LastIndex(stderr, "SIGABRT: abort"); i >= 0 {
		stderr, traces[protocol.Home] = stderr[:i], stderr[i:]
	}
	return compactStacks(traces), stderr
}

func lastLines(text string) string {
	const count = 8
	lines := slices.Collect(strings.Lines(text))
	return strings.Join(lines[max(len(lines)-count, 0):], "")
}

// Attach implements launch.Hub.
func (r *run) Attach(_ context.Context, conn net.Conn) (launch.Link, error) {
	if r.wrap != nil {
		conn = r.wrap(conn)
	}
	l := link{Link: r.host.Attach(conn), conn: conn, run: r}
	l.gone, l.noteGone = context.WithCancel(context.Background())
	r.links.Store(int(l.Number()), l)
	return l, nil
}

// A link is the hub's side of a process.
type link struct {
	launch.Link
	conn net.Conn
	run  *run

	gone     context.Context // ends when the hub knows that the process is lost or has left
	noteGone context.CancelFunc
}

// Lost implements launch.Link.
func (l link) Lost() {
	l.Link.Lost()
	l.noteGone()
}

// Left implements launch.Link.
func (l link) Left() {
	l.Link.Left()
	l.noteGone()
}

// ServeChunks implements launch.Link.
func (l link) ServeChunks(conn net.Conn) {
	if l.run.wrapChunks != nil {
		conn = l.run.wrapChunks(conn)
	}
	l.Link.ServeChunks(conn)
}

// End records the stacks of a hung run's member. Ending the program would lose those of the others.
func (l link) End(code int, text string) {
	if l.Number() != protocol.Home && l.run.watchdog.verdict() != nil {
		l.run.watchdog.addTrace(int(l.Number()), text)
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
	r.t.Fatalf("%s\n%s\nstdout:\n%s\nstderr:\n%s", fmt.Sprintf(format, args...), r.settings(), &r.stdout, &r.stderr)
}

// settings describes the run, and how to draw it again.
func (r *run) settings() string {
	return fmt.Sprintf("%d processes, %v, spread %v, modes %v\n"+
		"replay: DISTGEAR_SEED=%d go test ./internal/test/programs/conformance -run '^%s$' -from %d -runs 1 -busy %d",
		r.Processes, r.Env, r.Spread, r.Modes, r.seed, strings.ReplaceAll(r.t.Name(), "/", "$/^"), r.number, *busy)
}
