//go:build linux

package conformance

import (
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const checkpointSample = "condqueue contexts errgroup frames selects words zoo"

// A goroutine can go on from each of its checkpoints.
func TestMoving(t *testing.T) {
	testCorpus(t, woven, checkpointSample, 1, inMode(protocol.ModeMoves))
}

// namesLoss matches the messages with which a program may end after a loss.
var namesLoss = regexp.MustCompile(`was lost, and with it|of another process; |cannot go on in another process`)

// awaitsFinalizers matches the programs that wait for finalizers or cleanups. Those of a lost member never run.
var awaitsFinalizers = regexp.MustCompile(`cleanup|finalizer|^collection$`)

// Wherever the stream of a member ends, a program does what it does alone, or names what was lost and has printed
// nothing wrong. The undisturbed run shows that no write goes missing when checkpoints pause or begin again.
func TestLosing(t *testing.T) {
	eachProgram(t, woven, checkpointSample, 1, func(r *run, p program) {
		victim, mode := r.drawMember(), pick(r.random, protocol.ModeSurvive, protocol.ModeSurviveAlways, protocol.ModePauses)

		calm := drawRun(r.t, r.Binary, r.seed, r.number)
		p.prepare(calm)
		inMode(mode)(calm)
		length := calm.executeUpTo(victim, math.MaxInt64)
		if p.check(calm); awaitsFinalizers.MatchString(filepath.Base(r.Binary)) {
			return
		}

		inMode(mode)(r)
		r.executeUpTo(victim, 1+r.random.Int64N(length+1))

		// The launcher may report a member's panic although its last output was cut off.
		hasCause := namesLoss.MatchString(r.stderr.String()) || p.exit == protocol.ExitFatal
		if r.exit == protocol.ExitFatal && hasCause && strings.HasPrefix(p.stdout, r.stdout.String()) {
			r.t.Logf("ended in the mode %s: %s", mode, explanation.ReplaceAllString(r.stderr.String(), ""))
			return
		}
		r.wantExit(p.exit)
		r.wantStdout(p.stdout)
	})
}

// executeUpTo executes the run, and kills a member once the hub has read some bytes of it. It returns the number
// that the hub has read.
func (r *run) executeUpTo(victim int, limit int64) int64 {
	doomed := &doomedConn{limit: limit, process: make(chan *os.Process, 1)} // for the victim alone
	r.Started = func(number int, p *os.Process) {
		if number == victim {
			doomed.process <- p
		}
	}

	var attached atomic.Int32
	r.wrap = func(conn net.Conn) net.Conn {
		if int(attached.Add(1)) != victim {
			return conn
		}
		doomed.Conn = conn
		return doomed
	}
	r.execute()
	return doomed.read.Load()
}

type doomedConn struct {
	net.Conn
	limit   int64
	read    atomic.Int64
	process chan *os.Process
}

func (c *doomedConn) Read(p []byte) (int, error) {
	left := c.limit - c.read.Load()
	if left == 0 {
		_ = (<-c.process).Kill() // it may have ended
		return 0, io.EOF
	}

	n, err := c.Conn.Read(p[:min(int64(len(p)), left)])
	c.read.Add(int64(n))
	return n, err
}
