package tasks

import "github.com/distgear/distgear/internal/net/runner"

// DelayTransfers leaves it to the caller to run the transfers of attempts' large inputs and results.
func (d *DurableQueue) DelayTransfers() <-chan runner.Task {
	transfers := make(chan runner.Task, 16) // more than a test causes: the sender may hold mu
	d.q.mu.Lock()
	defer d.q.mu.Unlock()
	d.q.startTransfer = func(t runner.Task) { transfers <- t }
	return transfers
}
