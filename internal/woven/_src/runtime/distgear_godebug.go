package runtime

// This file gives all processes the settings of one GODEBUG. The environment is shared memory, but
// each process keeps what it has parsed from that variable.

import "internal/runtime/atomic"

// DGGodebugChanged is called after a goroutine of this process has changed GODEBUG.
var DGGodebugChanged func()

// dgGodebug counts the values that have come from other processes, and those of them that package
// internal/godebug has seen.
var dgGodebug struct{ received, notified atomic.Uint32 }

// DGGodebug returns the value of GODEBUG that is in force.
func DGGodebug() string {
	if value := godebugEnv.Load(); value != nil {
		return *value
	}
	return ""
}

// DGSetGodebug puts the value of another process in force. Package internal/godebug takes locks,
// which the caller must not wait for, so that package asks by DGRefreshGodebug.
func DGSetGodebug(value string) {
	if value != DGGodebug() {
		stored := new(string)
		*stored = value
		godebugEnv.Store(stored)
		reparsedebugvars(value)
		dgGodebug.received.Add(1)
	}
}

// DGRefreshGodebug precedes each look at a setting of the standard library.
func DGRefreshGodebug() {
	if received := dgGodebug.received.Load(); received != dgGodebug.notified.Load() {
		godebugNotify(false)
		dgGodebug.notified.Store(received)
	}
}
