package context

import "runtime"

// dgBeforeCancel gives a context that a copy's shutdown code cancels a channel of its own, by which that makes shutdown
// code of others. Otherwise it would get the closed one that all contexts share, and that no state can store.
func (c *cancelCtx) dgBeforeCancel() {
	if runtime.DGHasLearntOfSignal() || runtime.DGInherits {
		c.DoneNative()
	}
}
