//go:build linux

package conformance

import (
	"context"
	"math"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// runJob runs a job of the probe jobs with the default placement. The probe ends only if that does what it should.
func runJob(t *testing.T, name string, processes int) *run {
	t.Helper()
	r := drawJob(t, name, processes)
	r.finishJob()
	return r
}

func drawJob(t *testing.T, name string, processes int) *run {
	t.Helper()
	r := drawRun(t, buildProbe(t, woven, "jobs"), testkit.Seed(t), *from)
	r.Args, r.Processes, r.Env, r.Spread = []string{name}, processes, []string{"GOMAXPROCS=1"}, nil
	return r
}

func (r *run) finishJob() {
	r.execute()
	r.wantExit(0)
	r.wantStdout("done\n")
}

// A worker that has started at home, because its table was too costly then, moves once the pool has paid for that.
func TestJobs_APoolSpreadsLate(t *testing.T) {
	runJob(t, "table", 2)
}

func TestJobs_PrivateLocksKeepNoRunningWorker(t *testing.T) {
	runJob(t, "keys", 2)
}

func TestJobs_AWorkerComesHomeIfItDoesNotPay(t *testing.T) {
	runJob(t, "chatty", 2)
}

// Each hand-over costs home little CPU time, but idles it for longer than the job takes.
func TestJobs_AWorkerComesHomeIfItsFeederWaits(t *testing.T) {
	r := drawJob(t, "one by one", 2)
	r.wrap = func(conn net.Conn) net.Conn { return distantConn{conn} }
	r.finishJob()
}

// A distantConn delays all that the hub sends.
type distantConn struct{ net.Conn }

func (c distantConn) Write(p []byte) (int, error) {
	elapses(context.Background(), 3*time.Millisecond)
	return c.Conn.Write(p)
}

func TestJobs_HomeSendsLittleToEmptyMembers(t *testing.T) {
	r := runJob(t, "finish at home", 2)
	if bytes := r.host.Traffic().In.Bytes; bytes > 125<<20 {
		r.fatalf("home has sent its buffer after %d of 500 uses", bytes>>20)
	}
}

// Forty jobs in members have a picture of 1 MiB each, and helpers for it.
func TestJobs_HelpersStayWithTheirJob(t *testing.T) {
	r := runJob(t, "helpers", 3)
	if traffic := r.host.Traffic(); traffic.In.Bytes+traffic.Out.Bytes > 1<<20 {
		r.fatalf("%d bytes have passed the hub, which is more than a picture", traffic.In.Bytes+traffic.Out.Bytes)
	}
	if strings.Contains(r.stderr.String(), "would not survive") {
		r.fatalf("a job was exposed")
	}
	r.wantStderr(`helpers .* at home, .* in members`)
}

// A job that moves with its output open sends its picture once, and not in a checkpoint for each write.
func TestJobs_AJobTakesItsFileAlong(t *testing.T) {
	r := runJob(t, "output", 2)
	if bytes := r.host.Traffic().In.Bytes; bytes > 3<<19 {
		r.fatalf("the hub has received %d bytes for a picture of 1 MiB", bytes)
	}
}

// prepareSheets lets the workers travel for certain, and leaves their helpers to placement.
func (r *run) prepareSheets(job string) {
	r.Args, r.Processes, r.Spread = []string{job}, 3, []string{"main.fillSheets"}
	r.Modes = append(r.Modes, protocol.ModeVerify, protocol.ModeSurvive)
}

// A job survives although its helpers add to shared memory, wherever the stream of its member ends.
func TestJobs_SurviveWithTheWritesOfTheirHelpers(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "jobs"), 2, 8, func(r *run) {
		const victim = 2
		calm := drawRun(t, r.Binary, r.seed, r.number)
		calm.prepareSheets("sheets")
		length := calm.executeUpTo(victim, math.MaxInt64)
		calm.wantExit(0)

		// A job waits only 5 ms for the end of its helpers. If a busy machine delays one for longer, the job
		// misses a checkpoint, and a loss at that moment ends the program with this reason.
		const missedCheckpoint, attempts = "cannot start again:.*\n.*shares private objects", 3
		limit := 1 + r.random.Int64N(length+1)
		for range attempts {
			r = drawRun(t, r.Binary, r.seed, r.number)
			r.prepareSheets("sheets")
			r.executeUpTo(victim, limit)
			if !regexp.MustCompile(missedCheckpoint).MatchString(r.stderr.String()) {
				break
			}
		}
		r.wantExit(0)
		r.wantStdout("done\n")
	})
}

// What a helper has written reaches a goroutine at home that another helper lets go on.
func TestJobs_AHelperPublishesTheWritesOfTheOthers(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "jobs"), 2, 8, func(r *run) {
		r.prepareSheets("sheets by way of a helper")
		r.execute()
		r.wantExit(0)
		r.wantStdout("done\n")
	})
}

// The step of a helper that waits does not hide what its job writes to the same memory later.
func TestJobs_AJobOverwritesWhatItsHelperHasWritten(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "jobs"), 2, 8, func(r *run) {
		r.prepareSheets("sheets after a helper")
		r.execute()
		r.wantExit(0)
		r.wantStdout("done\n")
	})
}

func TestJobs_WorkIsCPUTime(t *testing.T) {
	runJob(t, "sleep", 2).wantStderr(`work +([\d.]+ [nµ]s|\d(\.\d)? ms) at home`)
}
