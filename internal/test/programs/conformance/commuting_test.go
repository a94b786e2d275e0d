//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
)

const (
	commutingProcesses = 6   // each has one worker
	commutingRounds    = 200 // of each worker, between the probe's "begin" and "end"

	// framesAroundRounds bounds what one process sends for the start and the end of its worker.
	framesAroundRounds = 20
)

// Additions whose results are unused, and read locks, cost no message once every process has made some.
func TestCommuting_CostsNoMessage(t *testing.T) {
	binary := buildProbe(t, woven, "commuting")
	for kind, want := range map[string]string{"add": "true true true\n", "read": "true\n"} {
		t.Run(kind, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				frames := r.countFramesOf(kind)
				r.wantStdout("begin\nend\n" + want)
				if most := uint64(commutingProcesses * framesAroundRounds); frames > most {
					r.fatalf("the processes sent %d messages, want at most %d", frames, most)
				}
			})
		})
	}
}

// An addition with a load behind it costs one move of the token: a Want, and a commit that releases it.
func TestCommuting_ALoadBehindEachAdditionCostsNoMore(t *testing.T) {
	repeat(t, buildProbe(t, woven, "commuting"), 1, func(r *run) {
		frames := r.countFramesOf("addAndLoad")

		// The token may leave between the two, and the load then moves it once more.
		if most := uint64(commutingProcesses * (4*commutingRounds + framesAroundRounds)); frames > most {
			r.fatalf("the processes sent %d messages, want at most %d", frames, most)
		}
	})
}

// countFramesOf runs the probe, and returns the messages to the hub between its first two lines.
func (r *run) countFramesOf(kind string) uint64 {
	r.spreadAll()
	r.Processes, r.Modes = commutingProcesses, nil
	r.Args = []string{kind, strconv.Itoa(commutingProcesses)}
	r.Env = append(r.Env, "GOGC=off") // collections have messages of their own

	input := r.openInput()
	var counts []uint64
	r.Stdout = onWrite(func() {
		counts = append(counts, r.host.Traffic().In.Frames)
		fmt.Fprintln(input)
	})

	r.execute()
	r.wantExit(0)
	r.t.Logf("%s: %d messages", kind, counts[1]-counts[0])
	return counts[1] - counts[0]
}

// A member that joins while others add to a word, and hold read locks, counts with them.
func TestCommuting_ALateMemberTakesPart(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "commuting"), 1, 4, func(r *run) {
		r.spreadAll()
		r.Args, r.Modes = []string{"join", strconv.Itoa(r.Processes)}, nil
		input := r.openInput()

		ctx, cancel := context.WithCancel(t.Context())
		var late sync.WaitGroup
		defer late.Wait()
		defer cancel()

		options := launch.Options{Binary: r.Binary, Hub: r, Env: append(os.Environ(), r.Env...)}
		options.Started = func(_ int, p *os.Process) { fmt.Fprintln(input, p.Pid) }
		r.Stdout = onWrite(sync.OnceFunc(func() {
			late.Go(func() { _, _ = launch.Run(ctx, options) }) // home reports what becomes of it
		}))

		r.execute()
		r.wantExit(0)
		r.wantStdout("join\ntrue true true\n")
	})
}

// No sum lacks the additions of a member that was killed or has left, unless the program ends for the loss.
func TestCommuting_ALostMemberLeavesNoWrongSum(t *testing.T) {
	t.Parallel()
	binary := filepath.Join(build(t, woven, corpus, "sums"), "sums")
	for _, what := range sample(t, 1, []mishap{killed, left}) {
		t.Run(string(what), func(t *testing.T) {
			t.Parallel()
			testMishap(t, binary, loadProgram(t, "sums").stdout, what)
		})
	}
}
