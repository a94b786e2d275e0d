package context

import "runtime"

// dgBeforeCancel gives a context that a copy's shutdown code cancels a channel of its own, by which that makes shutdown
// code of others. Otherwise it would get the closed one that all contexts share.
func (c *cancelCtx) dgBeforeCancel() {
	if runtime.DGHasLearntOfSignal() {
		c.Done()
	}
}
