package syscall

// This file keeps what a member has read of home's files.
//
// The cache holds blocks with their hashes, and is never trusted. To read, a member names the blocks
// that it needs and the hashes that it has. Home reads the blocks, and sends those that differ. The
// size and times of a file would not do: they miss a change within one tick of the kernel's clock,
// and writes to a mapped file.
//
// The answer is a view, which serves further reads until the process may have heard of a change.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"sync"
)

const (
	dgBlockSize = 64 << 10
	dgMostAhead = 1 << 20

	// dgCacheSize limits the cache, in bytes. A block counts for dgBlockOverhead more than it holds.
	dgCacheSize     = 256 << 20
	dgBlockOverhead = 256

	// dgViewLasts is the time, in nanoseconds, after which a view ends without any news. Somebody
	// outside the program may have changed the file.
	dgViewLasts = 100e6
)

type dgFileID struct{ device, inode uint64 }

type dgBlockID struct {
	file  dgFileID
	index int64
}

// A dgHash is zero for a block that has not been fetched. Only home computes hashes.
type dgHash [2]uint64

type dgBlock struct {
	// mu is held while the block is fetched, so that it is fetched once. The blocks of a file are
	// locked in ascending order.
	mu   sync.Mutex
	data []byte // replaced, but never changed
	hash dgHash

	charged int // its part of dgCache.size, or 0 once it is evicted; dgCache guards it
}

var dgCache struct {
	sync.Mutex
	blocks map[dgBlockID]*dgBlock
	order  []dgBlockID // the oldest first
	size   int
}

// A dgView is a part of a file as it was at one moment. It is never changed.
type dgView struct {
	status Stat_t
	first  int64    // the index of blocks[0]
	blocks [][]byte // a short one is the last of the file

	news   uint64 // member.News, before home looked at the file
	madeAt int64
}

func (v *dgView) isFresh() bool {
	return v.news == member.News() && runtime.DGNow()-v.madeAt < dgViewLasts
}

func (v *dgView) has(index int64) bool {
	return v.first <= index && index < v.first+int64(len(v.blocks))
}

func (d *dgDescriptor) latestView() *dgView {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.view
}

// readAt reads like pread. If it has to ask for a new part of the file, it asks for ahead bytes more.
func (d *dgDescriptor) readAt(p []byte, offset, ahead int64) (n int, err Errno) {
	if n, ok := d.readMounted(p, offset); ok {
		return n, 0
	}

	view := d.latestView()
	for usable := view.isFresh(); n < len(p); usable = true {
		index := offset / dgBlockSize
		if !usable || !view.has(index) {
			length := int64(len(p) - n)
			if !view.has(index) {
				length += ahead
			}
			length = max(min(length, view.status.Size-offset, dgLongestPiece), 1)

			if view, err = d.fetch(index, (offset%dgBlockSize+length-1)/dgBlockSize+1); err != 0 && n == 0 {
				return 0, err
			} else if err != 0 {
				break // the next read finds the error again
			}
		}

		block := view.blocks[index-view.first]
		copied := copy(p[n:], block[min(int(offset%dgBlockSize), len(block)):])
		n, offset = n+copied, offset+int64(copied)
		if len(block) < dgBlockSize {
			break
		}
	}
	return n, 0
}

// fetch returns a view of count blocks, or of fewer if the file ends before. It has at least one.
func (d *dgDescriptor) fetch(first, count int64) (*dgView, Errno) {
	w := protocol.Writer{dgBlockRequest}
	w.Uint(uint64(d.atHome))
	w.Uint(d.ticket)
	w.Uint(uint64(first))

	blocks := dgCachedBlocks(d.file, first, count)
	for _, b := range blocks {
		b.mu.Lock()
		defer b.mu.Unlock()
		w.Uint(b.hash[0])
		w.Uint(b.hash[1])
	}

	view := &dgView{first: first, news: member.News()}
	r := protocol.Reader{Rest: member.AskHome(w, false)}
	view.madeAt = runtime.DGNow()
	if err := Errno(r.Uint()); err != 0 {
		return nil, err
	}
	copy(dgStatusBytes(&view.status), r.Bytes())

	learnt := false
	for _, b := range blocks {
		if len(r.Rest) == 0 {
			break
		}
		if differs := r.Bool(); differs {
			b.hash, b.data = dgHash{r.Uint(), r.Uint()}, append([]byte(nil), r.Bytes()...)
			b.charge()
			learnt = true
		}
		view.blocks = append(view.blocks, b.data)
	}

	// What one file holds may tell the program that another has changed.
	if learnt && member.AddNews() == view.news+1 {
		view.news++
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.view = view
	return view, 0
}

// dgCachedBlocks returns the entries of the cache for some blocks, and adds those that are missing.
func dgCachedBlocks(file dgFileID, first, count int64) []*dgBlock {
	dgCache.Lock()
	defer dgCache.Unlock()

	if dgCache.blocks == nil {
		dgCache.blocks = map[dgBlockID]*dgBlock{}
	}
	blocks := make([]*dgBlock, count)
	for i := range blocks {
		id := dgBlockID{file, first + int64(i)}
		if dgCache.blocks[id] == nil {
			dgCache.blocks[id] = &dgBlock{charged: dgBlockOverhead}
			dgCache.order, dgCache.size = append(dgCache.order, id), dgCache.size+dgBlockOverhead
		}
		blocks[i] = dgCache.blocks[id]
	}
	return blocks
}

// charge counts the new data of a block, and evicts the oldest blocks if the cache is full.
func (b *dgBlock) charge() {
	dgCache.Lock()
	defer dgCache.Unlock()

	if b.charged != 0 {
		dgCache.size += dgBlockOverhead + len(b.data) - b.charged
		b.charged = dgBlockOverhead + len(b.data)
	}

	// The ceiling is what paged maps may use: a part of the setting memory, or of home's machine.
	limit := dgCacheSize
	if ceiling := int(runtime.DGPaging.Ceiling); ceiling != 0 {
		limit = min(limit, ceiling/4)
	}
	for dgCache.size > limit {
		oldest := dgCache.blocks[dgCache.order[0]]
		delete(dgCache.blocks, dgCache.order[0])
		dgCache.order, dgCache.size, oldest.charged = dgCache.order[1:], dgCache.size-oldest.charged, 0
	}
}

// dgSeeds are the seeds of home's hashes.
var dgSeeds = sync.OnceValue(func() (seeds dgHash) {
	for i := range 4 {
		seeds[i/2] = seeds[i/2]<<32 | uint64(runtime.DGRandom(1<<32-1))
	}
	return seeds
})

// dgServeBlocks answers dgDescriptor.fetch.
func dgServeBlocks(r *protocol.Reader) []byte {
	// The program may close a lent file at any moment, so the check comes last.
	fd, ticket := int(r.Uint()), r.Uint()
	if answer := dgEncodeBlocks(fd, r); ticket == 0 || dgIsStillLent(fd, ticket) {
		return answer
	}

	var w protocol.Writer
	w.Uint(uint64(EBADF))
	return w
}

func dgEncodeBlocks(fd int, r *protocol.Reader) []byte {
	index := int64(r.Uint())
	var w protocol.Writer
	w.Uint(0)
	dgEncodeStatus(&w, fd)

	buffer := make([]byte, dgBlockSize)
	for ; len(r.Rest) > 0; index++ {
		block, err := dgReadBlock(fd, buffer, index)
		if err != nil {
			w = nil
			w.Uint(uint64(err.(Errno)))
			break
		}

		hash := dgHash{runtime.DGHashBytes(block, dgSeeds()[0]) | 1, runtime.DGHashBytes(block, dgSeeds()[1])}
		differs := hash != dgHash{r.Uint(), r.Uint()}
		if w.Bool(differs); differs {
			w.Uint(hash[0])
			w.Uint(hash[1])
			w.Bytes(block)
		}
		if len(block) < dgBlockSize {
			break
		}
	}
	return w
}

func dgReadBlock(fd int, buffer []byte, index int64) ([]byte, error) {
	filled := 0
	for filled < len(buffer) {
		n, err := pread(fd, buffer[filled:], index*dgBlockSize+int64(filled))
		if err == EINTR {
			continue
		} else if err != nil {
			return nil, err
		} else if n == 0 {
			break
		}
		filled += n
	}
	return buffer[:filled], nil
}
