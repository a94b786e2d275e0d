package fsm

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/table"
)

// diskState is the part of a State that concerns the disk (docs/adr/state-on-disk.md). Only the
// contents of tables are replicated.
type diskState struct {
	pool   *table.Pool
	tables map[*object]*table.Map
	codec  archive.Codec // of the executors' archives

	peakBytes int64 // bulkBytes of the last snapshot that was written or restored, or the most seen since

	readSamples map[*sharedMap][]readSample // of the maps that have been on disk, oldest first
}

// Shrinkage implements replica.Config.Shrinkage, for bulkBytes.
func (s *State) Shrinkage() int64 {
	now := s.bulkBytes()
	s.peakBytes = max(s.peakBytes, now)
	return s.peakBytes - now
}

// bulkBytes returns the size of all maps and tables, and of the waiting work on disk.
func (s *State) bulkBytes() int64 {
	bytes := s.maps.bulk + s.work.bulk
	for _, tbl := range s.tables {
		bytes += tbl.Bytes()
	}
	return bytes
}

// readSample is the number of entries that a map had read from disk at some time.
type readSample struct {
	at    time.Time
	reads uint64
}

// rateIntervals is the number of intervals between samples over which a rate is taken.
const rateIntervals = 5

// SampleReads records how many entries each map has read from disk, for the rates that Page
// reports. The hub calls it every second: the ledger's own time stands still while nothing changes.
func (s *State) SampleReads(now time.Time) {
	for x, samples := range s.readSamples {
		if len(samples) > rateIntervals {
			samples = slices.Delete(samples, 0, 1)
		}
		s.readSamples[x] = append(samples, readSample{now, x.Usage().DiskReads})
	}
}

// startSampling includes a map in SampleReads, which must not visit all objects.
func (s *State) startSampling(x *sharedMap) {
	if s.readSamples == nil {
		s.readSamples = map[*sharedMap][]readSample{}
	}
	if _, ok := s.readSamples[x]; !ok {
		s.readSamples[x] = nil
	}
}

// readRate returns the entries per second that a map has lately read from disk.
func (s *State) readRate(x *sharedMap) float64 {
	samples := s.readSamples[x]
	if len(samples) == 0 {
		return 0
	}

	first, last := samples[0], samples[len(samples)-1]
	return float64(last.reads-first.reads) / max(last.at.Sub(first.at).Seconds(), 1)
}

// Pool returns the pool that holds what the state has on disk. Restore replaces it. While it has an
// error, the caller should apply no further round, because the changes pile up in memory.
func (s *State) Pool() *table.Pool { return s.pool }

// table returns the key-value table of c.obj. It is part of the replicated state and of snapshots,
// and ends with the object. It does not keep an idle object from being dropped.
func (c *call) table() *table.Map { return c.tableOf(c.obj) }

func (s *State) tableOf(o *object) *table.Map {
	if s.tables[o] == nil {
		s.tables[o] = s.pool.NewMap()
	}
	return s.tables[o]
}

// dropTable empties the table of an object in constant time.
func (s *State) dropTable(o *object) {
	if tbl := s.tables[o]; tbl != nil {
		tbl.Drop()
		delete(s.tables, o)
	}
}

// freeDisk frees what an object that is removed has on disk.
func (s *State) freeDisk(o *object) {
	s.dropTable(o)
	switch x := o.stateMachine.(type) {
	case *wovenProgram:
		s.forgetHeap(x)
	case *sharedMap:
		x.DropTable()
		delete(s.readSamples, x)
	case *executor:
		x.DropShelf()
	}
	s.measureLater(o)
}

// backlog is a queue on disk for the bytes of a snapshot that the replica has not taken yet. Entries
// are written before they change, and they may change much faster than the log takes pieces.
type backlog struct {
	table      *table.Table // nil before the first push
	first, end uint64
}

const (
	maxUntaken   = 4 << 20   // bytes of a snapshot that wait in memory
	backlogBlock = 256 << 10 // bytes of an element of a backlog

	// maxUntakenWithoutFile replaces maxUntaken while the state has not used its Engine, which costs a file. A large
	// queue that is drained during a snapshot gets there.
	maxUntakenWithoutFile = 16 << 20
)

func (b *backlog) empty() bool { return b.first == b.end }

func (b *backlog) push(pool *table.Pool, data []byte) {
	if b.table == nil {
		b.table = pool.NewTable()
	}
	for block := range slices.Chunk(data, backlogBlock) {
		b.table.Put(table.NumberKey(b.end), string(block))
		b.end++
	}
}

func (b *backlog) pop() []byte {
	key := table.NumberKey(b.first)
	b.first++
	block, ok := b.table.Get(key)
	if !ok {
		panic("a part of a snapshot is missing on the hub's disk: check the disk and start the hub again")
	}
	b.table.Delete(key)
	return []byte(block)
}

func (b *backlog) drop() {
	if b.table != nil {
		b.table.Drop()
	}
	*b = backlog{}
}
