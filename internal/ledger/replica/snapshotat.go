package replica

// SnapshotAt reports whether a record of a log is the last piece of a snapshot, and returns the
// sequence number of the record after which that snapshot was taken. It verifies no checksum.
func SnapshotAt(b []byte) (at uint64, ok bool) {
	if len(b) < headLen || !hasMagic(b) || kind(b[3]) != kindPiece || !validPiece(b[headLen:]) {
		return 0, false
	}
	h := parsePiece(b[headLen:])
	return h.at, h.part+1 == h.parts
}
