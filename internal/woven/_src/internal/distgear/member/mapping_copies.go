package member

// This file gives a member that is apart a copy of a file that home has mapped read-only.
//
// Home sends the copy ahead of the first goroutine for that member that leads to the mapping. The pieces
// travel like goroutines, so no other process gets them. The member collects them elsewhere, and then moves
// the copy to the mapping's address: a goroutine finds all of it there, or faults.
//
// A mapping shows every later change of its file, and nothing tells DistGear of a read of memory. So copies
// exist only while home has a lease on the file, with which the kernel holds up every writer. When one waits,
// home recalls the copies, and ends the lease after all members have dropped theirs. To refresh them instead
// would not do: the kernel does not report when an open file changes through a writable mapping.
//
// None of this releases the lock.

import (
	"internal/distgear/protocol"
	"runtime"
)

// The names that tell the messages about copies from goroutines. Each body begins with the mapping's address.
const (
	copyPieceName   = "a piece of a mapped file"
	copyRecallName  = "the recall of a mapped file"
	copyDroppedName = "the answer to the recall of a mapped file"
)

const (
	// mostCopied limits the bytes of all copies in one member.
	mostCopied = 1 << 30

	// leaseCheckGap is the least time between two looks at the leases. The longest is stuckAfter.
	leaseCheckGap = 10 * millisecond

	recalledAnchor = "the mapping of a changing file"
)

// Kernel is set by package syscall.
var Kernel CopyKernel

// CopyKernel makes the system calls for copies. Its methods are called with the lock held.
type CopyKernel interface {
	// Lease returns a lease on the file of a mapping, or else words that describe the file and say why not.
	Lease(mapping *Change) (lease Lease, hindrance string)

	// NewCopy returns memory outside the heap, or nil. PlaceCopy makes that read-only, and moves it to the
	// mapping's address. DropCopy lets every access to a range fault again.
	NewCopy(size int) []byte
	PlaceCopy(content []byte, start int) bool
	DropCopy(start, size int) bool
}

// A Lease keeps a mapped file from changing.
type Lease interface {
	// Size returns how many bytes of the mapping the file has. ReadAt reports whether it has filled p with some.
	Size() int
	ReadAt(p []byte, offset int) bool

	// IsWanted reports whether a writer waits.
	IsWanted() bool

	// End reports false if the kernel had already taken the lease away, as it does when a writer has waited long.
	End() (wasHeld bool)
}

// A copiedMapping is what home knows of the copies of one mapping. Every member that may have a copy is among
// the holders, and the lease is held for as long as there are any.
type copiedMapping struct {
	mapping  *Change
	lease    Lease
	holders  []uint32
	recalled bool // never cleared; no further copy is sent
}

var copies struct {
	// At home.
	sent    []*copiedMapping
	checkAt int64

	// In a member.
	arriving []byte
	recalled []*Change // the ranges of files that have changed, to explain a fault
}

func copiesOf(mapping *Change) *copiedMapping {
	for _, c := range copies.sent {
		if c.mapping == mapping {
			return c
		}
	}
	return nil
}

// needsCopy reports whether a process lacks the content of a mapping.
func needsCopy(process uint32, mapping *Change) bool {
	if !mapping.mapsFile() || !contains(apartMembers, process) {
		return false
	}
	c := copiesOf(mapping)
	return c == nil || c.recalled || !contains(c.holders, process)
}

// copyHindrance returns words that describe a mapped file of which a process is known to get no copy, or "".
func copyHindrance(process uint32, mapping *Change, unsent []*Change) string {
	room := mostCopied
	if ceiling := int(runtime.DGPaging.Ceiling); ceiling != 0 {
		room = min(room, ceiling/2)
	}
	for _, c := range copies.sent {
		if !c.recalled && contains(c.holders, process) {
			room -= c.lease.Size()
		}
	}
	for _, other := range unsent {
		room -= other.size()
	}

	switch {
	case mapping.wasWritten:
		return "that has been opened for writing"
	case !mapping.isWhole():
		return "of which a part is unmapped or changed"
	case mapping.size() > room:
		return "that is too large to copy"
	}
	return ""
}

// sendCopy sends a mapped file to a member, and may wait for the hub. If it cannot, it returns words that
// describe the file.
func sendCopy(to uint32, mapping *Change) (hindrance string) {
	c := copiesOf(mapping)
	if c == nil {
		c = &copiedMapping{mapping: mapping}
		if c.lease, hindrance = Kernel.Lease(mapping); hindrance != "" {
			return hindrance
		}
		copies.sent = append(copies.sent, c)
	}

	size, piece := c.lease.Size(), make([]byte, min(pieceSize, c.lease.Size()))
	var w protocol.Writer
	for offset := 0; offset < size; offset += len(piece) {
		if piece = piece[:min(len(piece), size-offset)]; !c.lease.ReadAt(piece, offset) {
			return "that cannot be read"
		}

		w = w[:0]
		w.Uint(uint64(mapping.start()))
		w.Uint(uint64(size))
		w.Uint(uint64(offset))
		w.Bytes(piece)
		sendAboutCopy(to, copyPieceName, w)
	}
	c.holders = append(c.holders, to)
	return ""
}

// sendAboutCopy sends a message to one process. It counts as finished at once, so the hub does not keep it.
func sendAboutCopy(to uint32, name string, body []byte) {
	g := protocol.Goroutine{ID: nextGoroutineID(), To: to, Name: name, Body: body}
	send(&protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{g}, Finished: []uint64{g.ID}})
	write()
}

// reviewCopies is a part of service on the link's goroutine. It recalls the copies of files that a writer
// waits for or that are no longer mapped, and ends the leases that no copy needs.
func reviewCopies(now int64) {
	if len(copies.sent) == 0 || now < copies.checkAt {
		return
	}
	copies.checkAt = now + leaseCheckGap

	copies.sent = filter(copies.sent, func(c *copiedMapping) bool {
		if isMapped := contains(changes, c.mapping); !c.recalled && (!isMapped || c.lease.IsWanted()) {
			c.mapping.wasWritten = isMapped
			c.recall()
		}

		c.holders = filter(c.holders, func(process uint32) bool { return contains(others, process) })
		if len(c.holders) > 0 {
			return true
		}
		if !c.lease.End() {
			fail("a mapped file may have changed while a member had a copy of it; keep the goroutines that read it at home, with -home")
		}
		return false
	})
}

func (c *copiedMapping) recall() {
	c.recalled = true

	var w protocol.Writer
	w.Uint(uint64(c.mapping.start()))
	w.Uint(uint64(c.mapping.size()))
	w.Bool(c.mapping.wasWritten)
	for _, holder := range c.holders {
		sendAboutCopy(holder, copyRecallName, w)
	}
}

// takeMessageAboutCopy reads what sendAboutCopy has sent.
func takeMessageAboutCopy(g *protocol.Goroutine) {
	r := protocol.Reader{Rest: g.Body}
	start := int(r.Uint())

	switch {
	case g.Name == copyDroppedName:
		for _, c := range copies.sent {
			if c.mapping.start() == start {
				c.holders = without(c.holders, protocol.Maker(g.ID))
			}
		}
		copies.checkAt = 0 // a writer may be waiting
	case isHome():
		// The hub returns what was meant for a member that is gone.
	case g.Name == copyPieceName:
		takePieceOfCopy(start, &r)
	default:
		dropCopy(start, &r)
	}
}

func takePieceOfCopy(start int, r *protocol.Reader) {
	size, offset, piece := int(r.Uint()), int(r.Uint()), r.Bytes()
	if offset == 0 {
		copies.arriving = Kernel.NewCopy(size)
	}

	ok := copies.arriving != nil
	if ok && offset+copy(copies.arriving[offset:], piece) == size {
		ok = Kernel.PlaceCopy(copies.arriving, start)
		copies.arriving = nil
	}
	if !ok {
		fail("process " + decimal(int(self)) + " has no memory for a mapped file; keep the goroutines that read it at home, with -home")
	}
}

func dropCopy(start int, r *protocol.Reader) {
	size, wasWritten := int(r.Uint()), r.Bool()
	if !Kernel.DropCopy(start, size) {
		fail("process " + decimal(int(self)) + " cannot drop its copy of a mapped file that is going to change")
	}
	if wasWritten {
		copies.recalled = append(copies.recalled, &Change{Numbers: []int{start, size}})
	}

	var w protocol.Writer
	w.Uint(uint64(start))
	sendAboutCopy(protocol.Home, copyDroppedName, w)
}

// describeMissingMapping names what a goroutine of a member has found missing at an address.
func describeMissingMapping(address uintptr) string {
	for _, c := range copies.recalled {
		if c.has(int(address)) {
			return recalledAnchor
		}
	}
	return "mapped memory"
}
