package hub

import (
	"log/slog"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMemoryGauge_Stages(t *testing.T) {
	const limit = 1000
	var g memoryGauge
	for i, step := range []struct {
		live int64 // 0: no collection has ended since the step before
		own  ownMemory
		want memoryStage
	}{
		{900, ownMemory{state: 100}, memoryFine}, // the program around the hub has the memory
		{300, ownMemory{state: 200}, memoryFine},
		{0, ownMemory{state: 400}, memoryWarned}, // growth counts before the next collection
		{0, ownMemory{state: 500}, memoryShort},
		{800, ownMemory{state: 500}, memoryShort}, // buffers do not stop accepted work
		{860, ownMemory{state: 500}, memoryExhausted},
		{700, ownMemory{state: 500}, memoryShort},
		{750, ownMemory{state: 700}, memoryExhausted},
		{0, ownMemory{state: 670}, memoryExhausted}, // within the margin
		{0, ownMemory{state: 650}, memoryShort},
		{0, ownMemory{state: 300}, memoryFine},
		{450, ownMemory{state: 200, log: 200}, memoryShort}, // the log will double
		{650, ownMemory{state: 10, log: 600}, memoryFine},   // only further changes purge the log
		{750, ownMemory{state: 10, log: 10, objects: 700}, memoryExhausted},
	} {
		heap := memlimit.Heap{Live: step.live, Cycles: g.cycles}
		if step.live != 0 {
			heap.Cycles++
		}
		if g.update(heap, step.own, limit); g.stage != step.want {
			t.Errorf("step %d: stage %d with %d bytes, want %d", i, g.stage, g.used, step.want)
		}
	}
}

func TestMemoryGuard_GrowthAsksForAStep(t *testing.T) {
	const stride = 1000
	g := memoryGuard{grown: make(chan struct{}, 1)}
	for i, want := range []int{0, 0, 1, 1} { // the last must not block
		if g.noteGrowth(400, stride); len(g.grown) != want {
			t.Errorf("after %d bytes there are %d requests, want %d", 400*(i+1), len(g.grown), want)
		}
	}
}

// It is not parallel, because the collector's limit belongs to the process.
func TestMemory_TellsTheCollectorOfTheSystemsLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	h, err := startInstance(t.Context(), Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()

	// The ballast keeps the process above a quarter of the limit, whatever earlier tests have left.
	ballast := make([]byte, max(memlimit.ReadHeap().Resident, 64<<20))
	defer runtime.KeepAlive(ballast)
	allowed := 3 * int64(len(ballast))

	h.memory.allowed.Store(allowed)
	testkit.Eventually(t, "the collector has the limit", func() bool { return debug.SetMemoryLimit(-1) <= allowed })
}
