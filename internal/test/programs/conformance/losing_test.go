//go:build linux && (amd64 || arm64)

package conformance

// This file ends the stream of a member at a random byte, while a program of the corpus runs.

import (
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// namesLoss matches the messages with which a program may end after a loss.
var namesLoss = regexp.MustCompile(`was lost, and with it|of another process; |cannot resume in another process`)

// awaitsFinalizers matches the programs that wait for finalizers or cleanups. Those of a lost member never run.
var awaitsFinalizers = regexp.MustCompile(`cleanup|finalizer|^collection$`)

// mayEnd has the programs whose goroutines do what no checkpoint can cover, by the reason that a member gives.
// All others must survive.
var mayEnd = strings.Fields("" +
	" afterfunc contexttree pagedparts returnedstate selectprivate" + // the function of a timer
	" chdir lazysyscalls subprocess vectoredreads writeunusual" + // effects outside the program
	" closing goexit served waitgroup" + // deferred calls for a panic or Goexit
	" frames mapgrowth registered" + // a range over a map
	" pagedbank pagedkeys pagedlinks pagedmodel" + // a change of a paged map
	" assembly") // writes that no barrier sees

// loseMember runs a program undisturbed, and then once more with the loss of a member. The undisturbed run shows
// that no write goes missing when checkpoints pause or begin again.
func loseMember(r *run, p program) {
	name := filepath.Base(r.Binary)
	victim, mode := r.drawMember(), pick(r.random, protocol.ModeSurvive, protocol.ModeSurviveAlways, protocol.ModePauses)

	calm := drawRun(r.t, r.Binary, r.seed, r.number)
	p.prepare(calm)
	inMode(mode)(calm)
	length := calm.executeUpTo(victim, math.MaxInt64)
	p.check(calm)
	if awaitsFinalizers.MatchString(name) {
		return
	}

	inMode(mode)(r)
	r.executeUpTo(victim, 1+r.random.Int64N(length+1))

	// The launcher may report a member's panic although its last output was cut off.
	isNamed := namesLoss.MatchString(r.stderr.String())
	if r.exit != protocol.ExitFatal || !isNamed && p.exit != protocol.ExitFatal || !strings.HasPrefix(p.stdout, r.stdout.String()) {
		r.wantExit(p.exit)
		r.wantStdout(p.stdout)
		return
	}

	r.t.Logf("ended in the mode %s: %s", mode, explanation.ReplaceAllString(r.stderr.String(), ""))
	switch {
	case p.exit != 0, slices.Contains(mayEnd, name): // a member that is ending the program takes no checkpoint either
	case mode == protocol.ModeSurviveAlways:
		r.fatalf("the program has ended for a loss, and is not listed in mayEnd")
	default:
		r.wantLossByChoice()
	}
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
