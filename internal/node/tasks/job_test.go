package tasks_test

import (
	"context"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// heldBody is the body of a job that is slow to take its result.
type heldBody struct {
	tasks.Body

	arrived, release chan struct{}
}

// AppendInput appends the number 1, with the tag of JSON.
func (heldBody) AppendInput(b []byte) ([]byte, error) { return append(b, "j1"...), nil }

func (b heldBody) SetResult([]byte) error {
	close(b.arrived)
	<-b.release
	return nil
}

// A task ends before its job does. Await and the watchers of a batch wait for the job.
func TestQueue_WaitsForJobsToEnd(t *testing.T) {
	node := nodeapi.Of(testcluster.New(t, geartest.Nodes{Count: 1}).Here())
	limits := tasks.Limits{Capacity: 1}
	for name, q := range map[string]tasks.Queue{
		"fast":    tasks.NewFastQueue(node, "fast", limits, false, time.Minute),
		"durable": tasks.NewDurableQueue(node, durableName, limits, false),
	} {
		t.Run(name, func(t *testing.T) {
			leave := q.AddWorker(tasks.NewWorker(node, 1, map[string]any{double.Name: double}, false))
			defer leave(t.Context())

			var j tasks.Job
			body := heldBody{arrived: make(chan struct{}), release: make(chan struct{})}
			j.Init(&tasks.Spec{Kind: double.Name, Batch: "b"}, "", nil, body)
			if err := q.Submit(t.Context(), &j); err != nil {
				t.Fatal(err)
			}
			<-body.arrived

			impatient, cancel := context.WithCancel(t.Context())
			cancel()
			if q.Await(impatient) == nil {
				t.Error("Await has returned before the job ended")
			}
			jobEnded := make(chan bool, 1) // the watcher is called once, and must not block
			_, err := q.WatchBatch(t.Context(), "b", func(tasks.BatchEnd) { jobEnded <- j.HasEnded() })
			close(body.release)
			if err != nil {
				t.Fatal(err)
			}

			if !<-jobEnded {
				t.Error("the batch has ended before its job")
			}
			if err := q.Await(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}
