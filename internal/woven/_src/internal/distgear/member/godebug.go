package member

// This file passes GODEBUG on: home's to a member that joins, and later every change.

import "runtime"

func init() {
	runtime.DGGodebugChanged = func() {
		if !role.sharesSurroundings() {
			return
		}
		lock()
		encodeGodebug()
		unlock()
	}
}

func encodeGodebug() {
	beginNote(ofGodebug).Text(runtime.DGGodebug())
	endNoteToAll(&draft.output)
}
