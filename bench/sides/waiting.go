package sides

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// waitingRole sets up a process of the row durable-waiting. The caller raises runs that wait for a
// signal; the worker owns each run until it is suspended at the hub.
func waitingRole(sp spec, n *distgear.Node, rl *role) error {
	w := &waitingSide{sp: sp, node: n}
	w.event = &distgear.Event[int, int]{Name: "waiting", Durable: true, On: w.handle}
	rl.Answers["heap"] = heapAnswer(sp)

	if sp.Role == "worker" {
		rl.Answers["rest"] = func(string) (reply, error) { return reply{}, w.awaitSuspended() }
		return n.Handle(w.event)
	}

	rl.Answers["fill"] = func(string) (reply, error) { return w.fill() }
	rl.Answers["wake"] = func(string) (reply, error) { return reply{}, w.wake() }
	return nil
}

// waitingSide is the state of a process of the row durable-waiting.
type waitingSide struct {
	sp        spec
	node      *distgear.Node
	event     *distgear.Event[int, int]
	suspended atomic.Int64
}

// handle waits for the signal and returns the sum of its value and the input.
func (w *waitingSide) handle(ctx context.Context, r *distgear.Run, in int) (int, error) {
	var add int
	err := testkit.ReceiveSignal(ctx, r, "go", &add)
	if err != nil { // suspended; wake would expose any other error
		w.suspended.Add(1)
	}
	return in + add, err
}

func (w *waitingSide) awaitSuspended() error {
	for end := time.Now().Add(20 * time.Minute); w.suspended.Load() < int64(w.sp.Count); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("%d of %d runs rest", w.suspended.Load(), w.sp.Count)
		}
	}
	return nil
}

func (w *waitingSide) id(i int) record.RunID { return record.RunID(fmt.Sprint("waiting-", i)) }

// atOnce is how many runs are raised at the same time.
const atOnce = 1000

// fill raises sp.Count runs.
func (w *waitingSide) fill() (reply, error) {
	var wg sync.WaitGroup
	var next atomic.Int64
	failed := make(chan error, atOnce)
	for range atOnce {
		wg.Go(func() {
			for i := int(next.Add(1)) - 1; i < w.sp.Count; i = int(next.Add(1)) - 1 {
				if _, err := w.event.Raise(context.Background(), w.node, i, distgear.ID(string(w.id(i)))); err != nil {
					failed <- err
					return
				}
			}
		})
	}

	wg.Wait()
	close(failed)
	return reply{}, <-failed
}

// wake signals a sample of the runs and checks their results.
func (w *waitingSide) wake() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	for i := 0; i < w.sp.Count; i += max(w.sp.Count/100, 1) {
		if err := w.node.TellRun(ctx, w.id(i), distgear.Signal{Name: "go", Value: 7}); err != nil {
			return err
		}
		f, err := w.event.Find(ctx, w.node, w.id(i))
		if err != nil {
			return err
		}
		if err := awaitRun(f, i+7); err != nil {
			return fmt.Errorf("run %d: %w", i, err)
		}
	}
	return nil
}
