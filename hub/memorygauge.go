package hub

import (
	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// A memoryStage says what a hub does about its memory.
type memoryStage uint8

const (
	memoryFine memoryStage = iota
	memoryWarned
	memoryShort
	memoryExhausted
)

// stageBegins is the percentage of the limit at which each stage begins. What remains above the last is for the
// collector, snapshots, the log's caches, messages in transit, and the replay at a restart.
var stageBegins = [...]int64{memoryWarned: 50, memoryShort: 60, memoryExhausted: 70}

// Draining a backlog fills buffers for some seconds, which must not fail the work that drains it. So they count for
// memoryExhausted only from this percentage on, or as they last.
const exhaustedWithBuffers = 85

// settleSteps is in how many calls of settle the lasting part of the unexplained memory can rise by the whole limit.
const settleSteps = 4000

// stageMargin is how many percent below its beginning a stage ends, so that it does not change with each operation.
const stageMargin = 4

// ownShare is the part of the limit that the hub's data may always take. If a process is near its limit and the hub
// has less, the memory is that of the program around the hub, and refusing would not help.
const ownShare = 8

// logCopies is how many times a log in memory holds the state: as a snapshot, and as the changes since. The third
// copy exists only while the next snapshot is written.
const logCopies = 2

func (s memoryStage) pressure() proto.Pressure {
	switch s {
	case memoryShort:
		return proto.MemoryShort
	case memoryExhausted:
		return proto.MemoryExhausted
	default:
		return proto.MemoryAmple
	}
}

// ownMemory is what a hub knows of its own data in memory, in bytes.
type ownMemory struct {
	state   int64 // an estimate
	log     int64 // 0 unless the log is in this process's memory
	objects int64 // large values; likewise
}

func (m ownMemory) present() int64 { return m.state + m.log + m.objects }

// lasting returns what the data take when the log has its usual size.
func (m ownMemory) lasting() int64 {
	if m.log == 0 {
		return m.state + m.objects
	}
	return m.state + logCopies*m.state + m.objects
}

// A memoryGauge turns measurements into a stage. It has no clock and does no I/O.
//
// Only a collection tells how much memory is live, and under a flood the next one may come too late. So the gauge
// takes from each collection what the hub's estimate does not explain, and follows the estimate in between.
type memoryGauge struct {
	stage memoryStage
	used  int64 // bytes

	cycles      uint64 // of the collection that unexplained is from
	unexplained int64  // bytes: buffers, the program around the hub, and the error of the estimate
	settled     int64  // follows unexplained down immediately, and up slowly
}

// settle lets the lasting part of the unexplained memory rise by one step. It is called at regular intervals.
func (g *memoryGauge) settle(limit int64) { g.settled += limit / settleSteps }

// update takes a measurement. limit is in bytes.
func (g *memoryGauge) update(heap memlimit.Heap, own ownMemory, limit int64) {
	if heap.Cycles != g.cycles {
		g.cycles, g.unexplained = heap.Cycles, heap.Live-own.present()
	}
	g.settled = min(g.settled, g.unexplained)

	data := max(own.present(), own.lasting())
	g.used = max(g.unexplained+data, 0)
	reaches := func(bytes, percent int64, stage memoryStage) bool {
		if g.stage >= stage {
			percent -= stageMargin
		}
		return bytes >= limit/100*percent
	}

	switch {
	case own.lasting() < limit/ownShare:
		g.stage = memoryFine
	case reaches(g.settled+own.lasting(), stageBegins[memoryExhausted], memoryExhausted), reaches(g.used, exhaustedWithBuffers, memoryExhausted):
		g.stage = memoryExhausted
	case reaches(g.used, stageBegins[memoryShort], memoryShort):
		g.stage = memoryShort
	case reaches(g.used, stageBegins[memoryWarned], memoryWarned):
		g.stage = memoryWarned
	default:
		g.stage = memoryFine
	}
}
