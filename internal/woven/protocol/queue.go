package protocol

// Memory gives blocks to a Queue.
type Memory interface {
	// Take returns an empty block with room for at least size bytes, and usually for many frames.
	Take(size int) []byte

	// Give takes a block back.
	Give(block []byte)
}

// A Queue holds frames in blocks. It grows without copying what it has, and shrinks as its frames are
// taken, so it never needs much more memory than they do. The zero value with a Memory is empty.
//
// Each frame lies within one block. Only the last block may end with an unfinished frame.
type Queue struct {
	Memory Memory

	blocks [][]byte
	taken  int // the offset of the next frame in the first block
	whole  int // the offset at which the whole frames of the last block end
}

// largestKept is the size in bytes of the largest block that an empty Queue keeps for its next frames.
const largestKept = 2 << 20

// Empty reports whether the queue has no frame, not even the beginning of one.
func (q *Queue) Empty() bool {
	size := 0
	for _, block := range q.blocks {
		size += len(block)
	}
	return size == q.taken
}

// Room returns the place for the next bytes of a stream of frames, which is not empty. Fill must follow.
func (q *Queue) Room() []byte {
	size := HeaderSize
	if unfinished := q.unfinished(); len(unfinished) >= HeaderSize {
		size = int(FrameSize(unfinished))
	}

	last := q.reserve(size)
	return (*last)[len(*last):cap(*last)]
}

// Fill adds the first size bytes of Room to the queue.
func (q *Queue) Fill(size int) {
	last := &q.blocks[len(q.blocks)-1]
	*last = (*last)[:len(*last)+size]
	for rest := q.unfinished(); len(rest) >= HeaderSize && FrameSize(rest) <= int64(len(rest)); rest = q.unfinished() {
		q.whole += int(FrameSize(rest))
	}
}

func (q *Queue) unfinished() []byte {
	if len(q.blocks) == 0 {
		return nil
	}
	return q.blocks[len(q.blocks)-1][q.whole:]
}

// reserve returns the last block, once the unfinished frame can grow to a size there.
func (q *Queue) reserve(size int) *[]byte {
	last := len(q.blocks) - 1
	if last >= 0 && q.whole+size <= cap(q.blocks[last]) {
		return &q.blocks[last]
	}

	block := append(q.Memory.Take(size), q.unfinished()...)
	if last >= 0 {
		q.blocks[last] = q.blocks[last][:q.whole]
	}
	q.blocks, q.whole = append(q.blocks, block), 0
	return &q.blocks[last+1]
}

// Next takes the next whole frame, or returns nil. The frame is valid until the next call of Next or Clear.
func (q *Queue) Next() []byte {
	for len(q.blocks) > 1 && q.taken == len(q.blocks[0]) {
		q.Memory.Give(q.blocks[0])
		q.blocks, q.taken = q.blocks[1:], 0
	}

	if len(q.blocks) > 1 || q.taken < q.whole {
		rest := q.blocks[0][q.taken:]
		size := int(FrameSize(rest))
		q.taken += size
		return rest[:size:size]
	}

	// Starting over keeps the frames in the processor's cache, and most of the block untouched.
	if q.taken > 0 {
		q.blocks[0] = append(q.blocks[0][:0], q.unfinished()...)
		q.taken, q.whole = 0, 0
	}
	if q.Empty() && len(q.blocks) > 0 && cap(q.blocks[0]) > largestKept {
		q.Clear()
	}
	return nil
}

// Each visits the whole frames, and leaves them in the queue.
func (q *Queue) Each(visit func(frame []byte)) {
	for i, rest := range q.blocks {
		if i == len(q.blocks)-1 {
			rest = rest[:q.whole]
		}
		if i == 0 {
			rest = rest[q.taken:]
		}

		for ; len(rest) > 0; rest = rest[FrameSize(rest):] {
			visit(rest[:FrameSize(rest)])
		}
	}
}

// Clear drops all frames, and gives all blocks back.
func (q *Queue) Clear() {
	for _, block := range q.blocks {
		q.Memory.Give(block)
	}
	*q = Queue{Memory: q.Memory}
}
