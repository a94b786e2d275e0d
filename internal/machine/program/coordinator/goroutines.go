package coordinator

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// fullStart is the number of bytes of bodies after which a Start takes no more goroutines. All checkpoints
// of a lost member together might not fit into a frame.
const fullStart = 16 << 20

// goroutine is the record of an unfinished goroutine in the member To.
type goroutine struct {
	protocol.Goroutine
	seen bool // it has had an effect since its start or its last checkpoint; its Body is no longer kept
}

func (m *Machine) markSeen(in uint32, seen []protocol.Goroutine) {
	if in == protocol.Home {
		return
	}
	for _, g := range seen {
		name := cmp.Or(g.Name, m.goroutines[g.ID].Name)
		m.goroutines[g.ID] = goroutine{Goroutine: protocol.Goroutine{ID: g.ID, To: in, Name: name}, seen: true}
		m.forgetNames(g.ID)
	}
}

// recordCheckpoints records the states from which goroutines go on if their member is lost.
func (m *Machine) recordCheckpoints(in *process, checkpoints []protocol.Goroutine) {
	if in.number == protocol.Home {
		return
	}

	for _, checkpoint := range checkpoints {
		record, known := m.goroutines[checkpoint.ID]
		switch appends := checkpoint.Pinned; {
		case known && record.To != in.number:
			// The goroutine runs twice.
			m.blame(in, fmt.Sprintf("sent a checkpoint of %s, which runs in process %d", record.Name, record.To))
			return
		case !appends:
			record.ID, record.To, record.seen = checkpoint.ID, in.number, false
			record.Name, record.Body = cmp.Or(checkpoint.Name, record.Name), bytes.Clone(checkpoint.Body)
		case known && !record.seen:
			record.Body = append(record.Body, checkpoint.Body...)
		default:
			continue
		}
		m.goroutines[record.ID] = record
	}
}

// forgetIgnored forgets the names of checkpoints that were not recorded. It follows the commit's other
// checkpoints and its starts, which may need the same RecordCarry.
func (m *Machine) forgetIgnored(checkpoints []protocol.Goroutine) {
	for _, checkpoint := range checkpoints {
		if record, known := m.goroutines[checkpoint.ID]; !known || record.seen {
			m.forgetNames(checkpoint.ID)
		}
	}
}

// forgetNames lets the heap free what a goroutine has led to that will not be started again.
func (m *Machine) forgetNames(id uint64) {
	if m.heap != nil {
		m.heap.Forget(id)
	}
}

// start hands goroutines to their processes, usually with one Start for each process. It reorders starts.
func (m *Machine) start(starts []protocol.Goroutine) {
	slices.SortStableFunc(starts, func(a, b protocol.Goroutine) int { return cmp.Compare(a.To, b.To) })
	for len(starts) > 0 && !m.ended {
		n, size := 1, len(starts[0].Body)
		for n < len(starts) && starts[n].To == starts[0].To && size < fullStart {
			size += len(starts[n].Body)
			n++
		}
		m.startIn(starts[0].To, starts[:n])
		starts = starts[n:]
	}
}

func (m *Machine) startIn(number uint32, starts []protocol.Goroutine) {
	for _, g := range starts {
		if number == protocol.Home {
			delete(m.goroutines, g.ID)
			continue
		}
		g.Body = bytes.Clone(g.Body)
		m.goroutines[g.ID] = goroutine{Goroutine: g, seen: m.goroutines[g.ID].seen}
	}

	p := m.find(number)
	if p == nil {
		if orphans := m.removeGoroutines(number); !m.failIfIrreplaceable(number, orphans) {
			m.restartAtHome(orphans)
		}
		return
	}

	for i := 0; m.heap != nil && i < len(starts); i++ {
		if m.heap.Hand(number, starts[i].ID); number == protocol.Home {
			m.heap.Forget(starts[i].ID)
		}
	}
	m.send(p, &protocol.Message{Kind: protocol.Start, Starts: starts})
	if p.idle > 0 {
		m.setIdle(p, 0)
	}
}

// removeGoroutines removes the goroutines of a process and returns them in the order of their IDs.
func (m *Machine) removeGoroutines(number uint32) (orphans []goroutine) {
	for id, g := range m.goroutines {
		if g.To == number {
			orphans = append(orphans, g)
			delete(m.goroutines, id)
		}
	}
	slices.SortFunc(orphans, func(a, b goroutine) int { return cmp.Compare(a.ID, b.ID) })
	return orphans
}

// failIfIrreplaceable ends the run if one of a lost process's goroutines cannot start again, and
// reports whether it did.
func (m *Machine) failIfIrreplaceable(number uint32, orphans []goroutine) bool {
	var names []string
	counts := map[string]int{}
	for _, g := range orphans {
		if !g.seen && !g.Pinned {
			continue
		}
		if counts[g.Name]++; counts[g.Name] == 1 {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return false
	}

	for i, name := range names {
		if counts[name] > 1 {
			names[i] = fmt.Sprintf("%s, %d times", name, counts[name])
		}
	}
	m.fail("process %d was lost, and with it goroutines that cannot start again:\n\t%s", number, strings.Join(names, "\n\t"))
	return true
}

func (m *Machine) restartAtHome(orphans []goroutine) {
	starts := make([]protocol.Goroutine, len(orphans))
	for i, g := range orphans {
		starts[i] = g.Goroutine
		starts[i].To = protocol.Home
	}
	m.start(starts)
}
