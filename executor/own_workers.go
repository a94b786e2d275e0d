package executor

import (
	"context"
	"runtime"
	"sync"

	"github.com/distgear/distgear/internal/node/tasks"
)

// ownWorkers run the tasks of a durable executor in a process that is alone and has a directory.
//
// A process that is alone needs no call of Work. But the ledger stores only the name of a task's action,
// so each action gets a worker when it is first submitted. These workers give way to Work.
type ownWorkers struct {
	mu        sync.Mutex
	workCalls int                      // calls of Work that have not returned
	byAction  map[string]*tasks.Worker // empty while workCalls is positive
}

// serve starts a worker for an action, unless it has one or Work is running. It returns an error if the
// directory has the work of an unrelated action with that name.
func (o *ownWorkers) serve(e *core, name string, action any) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.workCalls > 0 || o.byAction[name] != nil {
		return nil
	}

	actions := map[string]any{name: action}
	release, err := e.api.ClaimActions(e.name, actions)
	if err != nil {
		return err
	}

	w := tasks.NewWorker(e.api, runtime.GOMAXPROCS(0), actions, false)
	if o.byAction == nil {
		o.byAction = make(map[string]*tasks.Worker)
	}
	o.byAction[name] = w

	// The node's Leave closes the worker, and waits until it is delisted.
	delist := w.Enlist()
	go func() {
		defer delist()
		defer release()
		detach := e.queue.AddWorker(w)
		<-w.Closed()

		// Config.Grace is for a process that stops. A task that merely began before Work may take as long as it needs.
		stopping := context.Background()
		if !e.api.IsLeaving() {
			_ = w.Await(stopping) // it fails only with its context
			var stop context.CancelFunc
			stopping, stop = context.WithCancel(stopping)
			stop()
		}
		w.Drain(stopping, e.cfg.grace())

		detachCtx, cancel := context.WithTimeout(context.Background(), detachTimeout)
		defer cancel()
		detach(detachCtx)
	}()
	return nil
}

// giveWay closes the workers, and starts no others until end is called.
func (o *ownWorkers) giveWay() (end func()) {
	o.mu.Lock()
	o.workCalls++
	workers := o.byAction
	o.byAction = nil
	o.mu.Unlock()

	for _, w := range workers {
		w.Close()
	}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.workCalls--
	}
}
