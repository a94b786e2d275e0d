package runtime

// This function lists the entries of the lower half that the search for unused code cannot find.
// It is never compiled.
func _() {
	// The compiler emits calls of these: see cmd/compile/internal/ssagen.
	_ = []any{
		dgAnnounceStore, dgAnnounceLeaf, dgMayWriteNamed, dgMayReadThrough,
		dgBeforeStore, dgBeforeHashOfAny, dgBeginAssembly, dgBeginArithmetic, dgMayWriteRange, dgMayWriteAt, dgEffect,
		DGNoteDescriptor, dgBeforeSystemCall, dgBeginC, dgPassNumberToC, dgPassPointerToC, dgConvertOpaque,
		dgSendBeforeReceive, dg_newproc, dg_nanotime,
		dg_mapassign_fast32, dg_mapassign_fast32ptr, dg_mapassign_fast64, dg_mapassign_fast64ptr, dg_mapdelete_fast32, dg_mapdelete_fast64,
		dg_memmove, dg_memclrNoHeapPointers, dg_memclrHasPointers, dg_typedmemmove, dg_typedmemclr, dg_typedslicecopy,
	}

	// The compiler calls this in a critical section that only writes a line: see cmd/compile/internal/walk.
	_ = dgFinishLine

	// Go's main and sigpanic call these, and only assembly refers to those two.
	_ = []any{dgInit, dgFault}

	// Package iter reaches its caller by a linkname.
	_ = dgBeforeCoroutine
}
