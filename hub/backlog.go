package hub

import (
	"cmp"
	"fmt"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
)

// Waiting work on disk must not fill that disk, because a hub that cannot log a lease or a take cannot drain the
// backlog either. So a hub refuses growth earlier, in the same way as when it lacks memory.

// backlogDiskShare is the part of the free disk that waiting work may take. The log needs as much again for the next
// snapshot, and for the rounds before it.
const backlogDiskShare = 3

// leastRoomForBacklog keeps a small backlog from being blamed for a disk that something else has filled.
const leastRoomForBacklog = 16 << 20

// backlogStage returns the stage of a backlog of so many bytes on a disk with so many free bytes.
func backlogStage(before memoryStage, onDisk, free int64) memoryStage {
	room := max(free/backlogDiskShare, leastRoomForBacklog)
	switch {
	case onDisk > room:
		return memoryShort
	case onDisk > room-room/16 && before == memoryShort: // the margin keeps the verdict from changing with each task
		return memoryShort
	case onDisk > room/2:
		return memoryWarned
	}
	return memoryFine
}

// judgeBacklog updates the stage of the waiting work on this hub's disk, and reports it to operators.
func (g *memoryGuard) judgeBacklog() {
	h, before := g.hub, g.backlog
	g.backlog = memoryFine

	var free int64
	if g.waitingOnDisk > leastRoomForBacklog/2 {
		if measured, known := broker.FreeBytes(h.cfg.Dir); known {
			free = cmp.Or(h.memory.freeDiskInTest.Load(), measured)
			g.backlog = backlogStage(before, g.waitingOnDisk, free)
		}
	}
	if g.backlog == memoryFine {
		if before != memoryFine {
			h.problems.set("large-backlog")
			h.log.Info("the hub has enough disk space for waiting work again")
		}
		return
	}

	effect := "it will refuse to store more when that is a third of the free space"
	if g.backlog == memoryShort {
		effect = "it refuses to store more, except for work that it has accepted"
	}
	text := fmt.Sprintf("waiting runs, tasks and items take %d MiB of the hub's disk, and %d MiB are free: %s", g.waitingOnDisk>>20, free>>20, effect)
	h.problems.set("large-backlog", ledger.Problem{Text: text, Remedy: backlogRemedy, Warning: g.backlog == memoryWarned})
	if g.backlog != before {
		h.log.Warn(text)
	}
}

const backlogRemedy = "enlarge the disk, or reduce the backlog: `distgear objects` shows what is large; start its consumers or workers, or cancel or purge it"

// ownPressure returns the pressure that this hub's memory and backlog cause.
func (g *memoryGuard) ownPressure() proto.Pressure { return max(g.gauge.stage, g.backlog).pressure() }
