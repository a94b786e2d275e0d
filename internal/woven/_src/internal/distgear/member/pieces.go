package member

// This file sends a large commit in pieces, so that neither its sender nor the hub ever holds it whole.
//
// A piece is a commit without any effect: its receivers put it aside. The commit proper names the pieces,
// and they take effect with it, at its place in the hub's order. If the sender is lost before that, the
// receivers drop them. A member that joins meanwhile gets them from home. The hub knows nothing of this.
//
// There are two kinds. Most are records from a section of the draft, which wait in a queue. But the
// numbers in a large new object go straight to their place: nothing leads there before the commit.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// pieceSize is the number of bytes from which a section or a new object is sent ahead.
	pieceSize = 96 << 10

	// manyTwins is the number of unused twins that are worth dropping to make room for pieces.
	manyTwins = 8192
)

// largeSections are those of the draft that are sent in pieces. A piece names its section by the index.
var largeSections = [...]*protocol.Writer{&draft.objects, &draft.memory, &draft.maps, &draft.channels}

// outgoing describes the commit or snapshot that is being made. It is zero whenever the lock is free,
// but for the capacity of piece.
var outgoing struct {
	sentAhead [len(largeSections)]bool
	piece     protocol.Writer
}

// incoming has the pieces of other processes' commits that have yet to arrive.
var incoming struct {
	sections map[uint32]*[len(largeSections)]protocol.Queue // by sender
	bytes    uint64                                         // in these
	objects  map[uint64]object                              // by ID; private, and not in the table
}

// sendFullSections is called between two records of a commit. It keeps the lock, but may wait for the hub.
func sendFullSections() {
	for i, section := range &largeSections {
		if len(*section) >= pieceSize {
			sendSection(i)
		}
	}
}

func sendSection(i int) {
	outgoing.sentAhead[i] = true
	latestChange.object = 0 // its record is gone
	sendRecords(self, i, largeSections[i])
}

// sendRecords sends a piece of a section on behalf of a process, and empties records.
func sendRecords(sender uint32, section int, records *protocol.Writer) {
	w := &outgoing.piece
	w.Byte(recordPiece)
	w.Uint(uint64(sender))
	w.Byte(byte(section))
	w.Uint(uint64(len(*records)))
	sendPiece(takeBody(w, records))
}

func sendPiece(body []byte) {
	if joiner != 0 {
		sendToJoiner(snapshotPieceName, body)
	} else {
		send(&protocol.Message{Kind: protocol.Commit, Body: body})
		countCommit(self)
	}
	write()
}

// finishPieces follows the last record of a commit. In each section that has pieces, it leaves only the
// record that names them.
func finishPieces() {
	declared.latest = 0 // a member that joins next knows no earlier declaration

	for i, section := range &largeSections {
		if !outgoing.sentAhead[i] {
			continue
		}
		if len(*section) > 0 {
			sendSection(i)
		}

		outgoing.sentAhead[i] = false
		section.Byte(recordPieces)
		section.Byte(byte(i))
	}
}

// goesAhead reports whether the content of a new object is sent before its declaration.
func (s *shape) goesAhead() bool {
	return s.size >= pieceSize && s.kind == memoryObject && s.layout.plain
}

// sendAhead sends the content of an object that goes ahead. read returns the chunk at an offset.
func (o *object) sendAhead(read func(low uintptr) unsafe.Pointer) {
	w := &outgoing.piece
	for low := uintptr(0); low < o.size; {
		w.Byte(recordAhead)
		writeObject(w, o)
		writeType(w, o.layout.typ)
		w.Uint(uint64(o.size))

		empty, first := len(*w), low
		for ; low < o.size && len(*w) < pieceSize; low += chunkSize {
			encodeNonZero(w, read(low), low, min(chunkSize, o.size-low))
		}
		if len(*w) == empty {
			*w = (*w)[:0] // the rest is zeroes
			return
		}
		w.Byte(changeEnd)

		// Where the content is dense, the next huge page is likely to be filled too.
		w.Bool(low-first < 2*pieceSize)
		w.Uint(uint64(low))
		sendPiece(takeBody(w))
	}
}

// applyAhead reads what sendAhead writes.
func applyAhead(r *protocol.Reader) {
	id, l, size := readID(r), layoutOf(readType(r)), uintptr(r.Uint())
	o, known := incoming.objects[id]
	if !known {
		o = object{id: id, address: runtime.DGNew(l.typ, size), shape: memoryShape(l, size)}
		if incoming.objects == nil {
			incoming.objects = map[uint64]object{}
		}
		incoming.objects[id] = o
	}
	decodeValue(r, o.address)

	if dense, done := r.Bool(), uintptr(r.Uint()); dense {
		if gap := -(uintptr(o.address) + done) % runtime.DGBlockSize; gap < 2*pieceSize && done+gap+runtime.DGBlockSize <= size {
			runtime.DGWillFill(unsafe.Add(o.address, done+gap), runtime.DGBlockSize)
		}
	}
}

// newCopy returns the memory for an object that is being declared, with the content that has come ahead.
func newCopy(id uint64, s *shape) unsafe.Pointer {
	if s.goesAhead() {
		if o, arrived := incoming.objects[id]; arrived {
			delete(incoming.objects, id)
			return o.address
		}
	}
	return runtime.DGNew(s.layout.typ, s.size)
}

// keepPiece reads what sendRecords writes, and puts the records aside.
func keepPiece(r *protocol.Reader) {
	sender, section, records := uint32(r.Uint()), r.Byte(), r.Bytes()
	queues := incoming.sections[sender]
	if queues == nil {
		queues = new([len(largeSections)]protocol.Queue)
		for i := range queues {
			queues[i].Memory = blockMemory{}
		}
		if incoming.sections == nil {
			incoming.sections = map[uint32]*[len(largeSections)]protocol.Queue{}
		}
		incoming.sections[sender] = queues
	}
	queues[section].Put(records)
	incoming.bytes += uint64(len(records))

	// Pieces and idle twins together are not to take more room than the shared memory itself.
	if twins := runtime.DGCoolTwins(); twins > manyTwins && uint64(twins)*runtime.DGCardSize+incoming.bytes > table.bytes {
		dropAllIdleTwins()
	}
}

// applyPieces applies the pieces that a section of a commit names. Each block is freed once it is read.
func applyPieces(from uint32, r *protocol.Reader) {
	queue := &incoming.sections[from][r.Byte()]
	for frame := queue.Next(); frame != nil; frame = queue.Next() {
		incoming.bytes -= uint64(len(frame) - protocol.HeaderSize)
		applyEachRecord(from, &protocol.Reader{Rest: frame[protocol.HeaderSize:]})
	}
	queue.Clear()
}

// dropPiecesOf forgets the unfinished commit of a process that is gone.
func dropPiecesOf(process uint32) {
	if queues := incoming.sections[process]; queues != nil {
		for i := range queues {
			queues[i].Each(func(frame []byte) { incoming.bytes -= uint64(len(frame) - protocol.HeaderSize) })
			queues[i].Clear()
		}
		delete(incoming.sections, process)
	}

	for id := range incoming.objects {
		if protocol.Maker(id) == process {
			delete(incoming.objects, id)
		}
	}
}

// forwardPieces gives a new member the pieces that others have sent before it joined.
func forwardPieces() {
	for sender, queues := range incoming.sections {
		for section := range queues {
			queues[section].Each(func(frame []byte) {
				records := protocol.Writer(frame[protocol.HeaderSize:])
				sendRecords(sender, section, &records)
			})
		}
	}

	for _, o := range incoming.objects {
		o.sendAhead(func(low uintptr) unsafe.Pointer { return unsafe.Add(o.address, low) })
	}
}
