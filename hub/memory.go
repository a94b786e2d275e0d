package hub

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
)

const (
	measureMemoryEvery = 50 * time.Millisecond

	// A flood can bring a tenth of the limit in that time. So the hub also measures whenever its log has grown by
	// this part of the limit.
	growthShare = 256

	// The pause after an estimate of the state, and after a forced collection, is so many times what it took.
	estimateRest   = 50
	collectionRest = 15

	// collectEvery is how old the latest collection may be while the hub refuses. An idle process would not
	// notice for two minutes that memory has become free.
	collectEvery = time.Second

	// pressureLasts is how long another hub's pressure counts after it was last heard.
	pressureLasts = 5 * time.Second
)

// pressureSubject is the suffix of the subject on which hubs report their pressure to each other. A message is a
// random number for the sender (8 bytes) and a proto.Pressure.
const pressureSubject = logSubject + ".memory"

// memoryStatus is what other goroutines may know of a hub's memory. Sizes are in bytes.
type memoryStatus struct {
	allowed     atomic.Int64 // by the machine and the control groups, for Go's runtime
	used, limit atomic.Int64
	pressure    atomic.Uint32 // the highest proto.Pressure of all hubs
	isShort     atomic.Bool   // this hub warns, or some hub refuses

	freeDiskInTest atomic.Int64 // replaces the measurement for judgeBacklog, unless it is 0
}

// memoryUse returns the bytes that the hub needs and may use. Both are 0 for a hub without a ledger.
func (h *instance) memoryUse() (used, limit int64) {
	return h.memory.used.Load(), h.memory.limit.Load()
}

// A memoryGuard keeps a hub within its memory (docs/adr/memory-limit.md). Its goroutine does this in each step:
//
//  1. It measures the process and the ledger's state, and has the gauge judge them.
//  2. It reports the stage to operators, and the pressure to the other hubs.
//  3. It gives the highest pressure of all hubs to the state, whose writer logs it.
type memoryGuard struct {
	hub   *instance
	id    uint64
	gauge memoryGauge

	unmeasured atomic.Int64  // bytes by which the log has grown since the latest step
	grown      chan struct{} // asks for a step; one request is enough

	waitingOnDisk int64       // as of the latest step
	backlog       memoryStage // see backlog.go

	stateBytes  int64     // the latest estimate
	estimateAt  time.Time // of the next one
	collectedAt time.Time // when the latest collection was noticed
	restUntil   time.Time // no collection is forced before

	mu    sync.Mutex
	heard map[uint64]heardPressure // by hub; only of those that have a pressure
}

type heardPressure struct {
	pressure proto.Pressure
	at       time.Time
}

// guardMemory starts the hub's memoryGuard, and fits the buffers of the log to the hub's memory. It is called before
// the ledger is opened, because the replay needs the collector's limit too.
func (h *instance) guardMemory(log *replica.Config) error {
	h.memory.allowed.Store(memlimit.ForHeap(systemMemory()))

	// The defaults are for hubs of a GiB or more.
	const bufferShare, defaultPending, defaultSnapshot, leastBuffer = 16, 32 << 20, 64 << 20, 4 << 20
	buffer := max(memoryLimit()/bufferShare, leastBuffer)
	log.MaxPending = int(min(buffer/2, defaultPending))
	log.SnapshotBytes = min(buffer, defaultSnapshot)
	log.LacksMemory = h.memory.isShort.Load

	g := &memoryGuard{hub: h, id: rand.Uint64(), grown: make(chan struct{}, 1), heard: map[uint64]heardPressure{}}
	stride := memoryLimit() / growthShare
	log.LogGrew = func(bytes int) { g.noteGrowth(bytes, stride) }
	unsubscribe, err := h.conn.Subscribe(h.prefix+pressureSubject, g.handlePressure)
	if err != nil {
		return err
	}

	h.wg.Go(func() {
		defer unsubscribe()
		tick := time.NewTicker(measureMemoryEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				g.gauge.settle(h.memory.limit.Load())
				g.step()
			case <-g.grown:
				g.step()
			case <-h.ctx.Done():
				return
			}
		}
	})
	return nil
}

// noteGrowth asks for a step once the log has grown by stride bytes. It runs on the ledger's goroutine.
func (g *memoryGuard) noteGrowth(bytes int, stride int64) {
	if g.unmeasured.Add(int64(bytes)) < stride {
		return
	}
	select {
	case g.grown <- struct{}{}:
	default:
	}
}

func (g *memoryGuard) step() {
	g.unmeasured.Store(0)

	h := g.hub
	heap, allowed := memlimit.ReadHeap(), h.memory.allowed.Load()
	limit := min(heap.Limit, allowed)

	// The collector belongs to the program around the hub, so it is left alone while the process is small.
	if heap.Resident > allowed/4 {
		memlimit.TellCollector(allowed)
	}

	h.mu.Lock()
	srv := h.ledgerServer
	h.mu.Unlock()
	if srv == nil { // the log is being read
		return
	}

	before, pressureBefore := g.gauge, g.ownPressure()
	g.gauge.update(heap, g.measureOwn(srv, heap, limit), limit)
	h.memory.used.Store(g.gauge.used)
	h.memory.limit.Store(limit)
	if g.gauge.cycles != before.cycles {
		g.collectedAt = time.Now()
	}

	g.report(before.stage, limit)
	g.judgeBacklog()
	if srv.multiHub && max(g.ownPressure(), pressureBefore) != proto.MemoryAmple {
		message := append(binary.LittleEndian.AppendUint64(nil, g.id), byte(g.ownPressure()))
		_ = h.conn.Publish(h.prefix+pressureSubject, message) // the next step sends another, or the pressure lapses
	}

	pressure := g.highestPressure()
	h.memory.pressure.Store(uint32(pressure))
	h.memory.isShort.Store(pressure != proto.MemoryAmple || g.gauge.stage != memoryFine)
	g.withState(srv, func() {
		srv.state.SetPressure(pressure)
		g.waitingOnDisk = srv.state.WaitingOnDisk()
	})

	g.collectIfStale()
}

// withState calls f on the ledger's goroutine, unless that is busy for long. The other hubs must keep hearing this one.
func (g *memoryGuard) withState(srv *ledgerServer, f func()) {
	ctx, cancel := context.WithTimeout(g.hub.ctx, pressureLasts/5)
	defer cancel()
	_ = srv.ledger.Do(ctx, f) // the next step tries again
}

// measureOwn returns the size of the hub's data. It does not look at a state that is too small to matter.
func (g *memoryGuard) measureOwn(srv *ledgerServer, heap memlimit.Heap, limit int64) (own ownMemory) {
	if heap.Resident < limit/(2*ownShare) && g.stateBytes == 0 {
		return own
	}

	if !time.Now().Before(g.estimateAt) {
		g.withState(srv, func() {
			began := time.Now()
			g.stateBytes = srv.state.Footprint()
			g.estimateAt = time.Now().Add(estimateRest * time.Since(began))
		})
	}

	own.state = g.stateBytes
	if h := g.hub; h.server != nil {
		own.log, own.objects = h.server.BytesInMemory(h.logName())
	}
	return own
}

// collectIfStale runs the collector if a refusal or a warning rests on an old collection.
func (g *memoryGuard) collectIfStale() {
	maxAge := collectEvery
	if g.gauge.stage == memoryWarned {
		maxAge *= 10
	}

	now := time.Now()
	if g.gauge.stage == memoryFine || now.Sub(g.collectedAt) < maxAge || now.Before(g.restUntil) {
		return
	}

	runtime.GC()
	g.restUntil = time.Now().Add(collectionRest * time.Since(now))
}

// handlePressure records a message of another hub. It runs on the connection's goroutine.
func (g *memoryGuard) handlePressure(message []byte) {
	if len(message) < 9 {
		return
	}
	from, pressure := binary.LittleEndian.Uint64(message), min(proto.Pressure(message[8]), proto.MemoryExhausted)
	if from == g.id {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.heard[from] = heardPressure{pressure, time.Now()}
}

func (g *memoryGuard) highestPressure() proto.Pressure {
	g.mu.Lock()
	defer g.mu.Unlock()

	highest := g.ownPressure()
	for id, other := range g.heard {
		if time.Since(other.at) > pressureLasts {
			delete(g.heard, id)
			continue
		}
		highest = max(highest, other.pressure)
	}
	return highest
}

// memoryRemedy is what an operator can do about a hub that is near its limit.
const memoryRemedy = "give the hub more memory, or free some: `distgear objects` and `distgear executors` show what is large; " +
	"start its consumers or workers, or use `distgear runs terminate`, `distgear tasks cancel`, `distgear queues purge`, " +
	"`distgear state drop`, or POST /v1/transactions to take items and delete keys"

// report updates the hub's problem, and logs when the stage has changed.
func (g *memoryGuard) report(before memoryStage, limit int64) {
	h, stage := g.hub, g.gauge.stage
	if stage == memoryFine {
		if before != memoryFine {
			h.problems.set("memory")
			h.log.Info("the hub has enough memory again")
		}
		return
	}

	var effect string
	switch stage {
	case memoryWarned:
		effect = fmt.Sprintf("at %d %% it will refuse to store more", stageBegins[memoryShort])
	case memoryShort:
		effect = "it refuses to store more, except for work that it has accepted"
	default:
		effect = "it refuses to store more, even for work that it has accepted"
	}

	text := fmt.Sprintf("the hub needs %d MiB of its memory limit of %d MiB: %s", g.gauge.used>>20, limit>>20, effect)
	h.problems.set("memory", ledger.Problem{Text: text, Remedy: memoryRemedy, Warning: stage == memoryWarned})
	if stage != before {
		h.log.Warn(text)
	}
}

// lacksMemory reports whether the hubs refuse growth even by accepted work. Large program runs must pause then.
func (h *instance) lacksMemory() bool {
	return proto.Pressure(h.memory.pressure.Load()) == proto.MemoryExhausted
}
