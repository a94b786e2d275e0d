//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A task takes two operations. Home performs each, which takes a request and an outcome, and each of
// those wakes one process. With tokens or offers a task takes at least twice as many messages, and if
// commits woke all processes, each would count eleven times. In a range loop that ends with the send, one
// request has both operations.
func TestPools_MessagesForATask(t *testing.T) {
	const processes, tasks = 12, 600
	binary := filepath.Join(build(t, woven, corpus+"/probes", "pool"), "pool")

	for kind, most := range map[string]float64{"unbuffered": 6, "buffered": 6, "atomic": 6, "range": 3} {
		t.Run(kind, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.spreadAll()
				r.Processes, r.Env, r.Args = processes, []string{"GOMAXPROCS=1"}, []string{kind, strconv.Itoa(tasks)}
				var warmFrames, warmWakes uint64
				r.Stdout = onWrite(sync.OnceFunc(func() {
					warm := r.host.Traffic()
					warmFrames, warmWakes = warm.In.Frames, warm.Wakes
				}))
				r.execute()
				r.wantExit(0)

				end := r.host.Traffic()
				frames, wakes := float64(end.In.Frames-warmFrames)/tasks, float64(end.Wakes-warmWakes)/tasks
				t.Logf("for each task: %.1f frames to the hub, %.1f wakes", frames, wakes)
				if frames > most || wakes > most {
					r.fatalf("a task takes %.1f frames to the hub and %.1f wakes, want at most %.0f of each", frames, wakes, most)
				}
			})
		})
	}
}

// Home may have taken a task for the worker, so without a checkpoint the program must not go on.
func TestPools_LossOfAServedWorkerEndsTheProgram(t *testing.T) {
	binary := filepath.Join(build(t, woven, corpus+"/probes", "pool"), "pool")
	repeat(t, binary, 1, func(r *run) {
		r.spreadAll()
		r.Processes, r.Env, r.Args = 2, []string{"GOMAXPROCS=1"}, []string{"unbuffered", "forever"}
		r.Survive = launch.SurviveOff

		member := make(chan *os.Process, 1)
		r.Started = func(number int, p *os.Process) {
			if number != protocol.Home {
				member <- p
			}
		}

		// On a busy machine home's worker may have done the warm-up alone, and the member's may start
		// again. Each task of the member takes four frames.
		stop := make(chan struct{})
		var killer sync.WaitGroup
		r.Stdout = onWrite(sync.OnceFunc(func() {
			killer.Go(func() {
				for ticks := time.Tick(time.Millisecond); r.host.Traffic().In.Frames < 200; {
					select {
					case <-ticks:
					case <-stop:
						return
					}
				}
				_ = (<-member).Kill()
			})
		}))
		r.execute()
		close(stop)
		killer.Wait()

		r.wantExit(protocol.ExitFatal)
		r.wantStderr(`process 2 \(.+\) was lost, and with it goroutines that cannot start again`)
	})
}
