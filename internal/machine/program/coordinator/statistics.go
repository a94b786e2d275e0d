package coordinator

// This file hands out the right to use a state's statistics: see protocol/statistics.go.
//
// Between calls:
//   - All copies that have a use have the same one, and only one copy has protocol.UseAlone.
//   - A copy that has a use which the others' lists no longer allow, or which the oldest Want excludes, is recalled.
//   - No copy gets its turn to join while the lists differ and a copy still counts without the tokens of words.
//
// The last is why the hub knows of statistics at all. With an ordinary token, nothing would stop a build without the
// list from storing a number while the differences of other copies are under way, and each would then have another.

import (
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// statisticsState is the part of a Machine that only copies with statistics use.
type statisticsState struct {
	counting      []uint32 // the copies with an open Want, the oldest first
	strangerWaits bool     // the first of entering has not been sent its turn
}

// A statisticsUser is what the hub knows of a copy's statistics. The zero value has none.
type statisticsUser struct {
	list         uint64 // a digest
	holds, wants protocol.Use
	isRecalled   bool
}

// wantStatistics handles a Want whose key has no object.
func (m *Machine) wantStatistics(p *process, message *protocol.Message) {
	if p.retired {
		return
	}
	if message.Key.Offset == 0 || message.Count > uint64(protocol.UseAlone) || p.statistics.wants != protocol.NoUse || p.phase != 0 {
		m.blame(p, "sent a malformed request for the statistics")
		return
	}

	p.statistics.list, p.statistics.wants = message.Key.Offset, protocol.Use(message.Count)
	if p.statistics.wants != protocol.NoUse {
		m.counting = append(m.counting, p.number)
	}
	m.serveStatistics()
}

// holdsTurnBack precedes an Enter to a copy, and reports whether that has to wait for releases.
func (m *Machine) holdsTurnBack() bool {
	m.strangerWaits = !m.countsByWord() && m.needsTokensOfWords()
	return m.strangerWaits
}

// releaseStatistics handles a Release whose key has no object.
func (m *Machine) releaseStatistics(p *process, release protocol.Release) {
	user := &p.statistics
	if release.KeepRead && user.holds == protocol.UseAlone {
		user.holds = protocol.UseToAdd
	} else {
		user.holds = protocol.NoUse
	}
	user.isRecalled = false
	m.serveStatistics()
}

// withdrawFromStatistics is a part of the loss or the retirement of a copy. serveStatistics must follow, once the copy has
// left the queue for the turn too.
func (m *Machine) withdrawFromStatistics(p *process) {
	p.statistics = statisticsUser{}
	m.counting = slices.DeleteFunc(m.counting, func(number uint32) bool { return number == p.number })
}

// serveStatistics grants the oldest Wants, recalls what is in the way of the next, and begins a turn that has waited.
func (m *Machine) serveStatistics() {
	if !m.usesStatistics() {
		return
	}

	needsWords := m.needsTokensOfWords()
	for _, p := range m.processes {
		if holds := p.statistics.holds; holds != protocol.NoUse && (holds == protocol.UseByWord) != needsWords {
			m.recallStatistics(p, false)
		}
	}

	for len(m.counting) > 0 {
		next := m.find(m.counting[0])
		use := next.statistics.wants
		if needsWords {
			use = protocol.UseByWord
		}
		if !m.makeWayFor(next, use) {
			break
		}

		next.statistics.holds, next.statistics.wants = use, protocol.NoUse
		m.counting = slices.Delete(m.counting, 0, 1)
		m.send(next, &protocol.Message{Kind: protocol.Grant, Count: uint64(use)})
	}

	hasWaited := m.strangerWaits
	if m.strangerWaits = false; hasWaited && len(m.entering) > 0 {
		m.beginTurn()
	}
}

// makeWayFor recalls the uses of other copies that exclude one, and reports whether it can be granted now. It cannot
// while a release of the next holder itself is outstanding, because that would undo the Grant.
func (m *Machine) makeWayFor(next *process, use protocol.Use) (isFree bool) {
	isFree = !next.statistics.isRecalled
	for _, p := range m.processes {
		if holds := p.statistics.holds; p != next && holds != protocol.NoUse && (holds != use || use == protocol.UseAlone) {
			m.recallStatistics(p, use == protocol.UseToAdd)
			isFree = false
		}
	}
	return isFree
}

func (m *Machine) recallStatistics(p *process, mayAdd bool) {
	if !p.statistics.isRecalled {
		p.statistics.isRecalled = true
		m.send(p, &protocol.Message{Kind: protocol.Recall, Write: !mayAdd})
	}
}

// needsTokensOfWords reports whether the copies that have joined, or want to, have different lists.
func (m *Machine) needsTokensOfWords() bool {
	var first *process
	for _, p := range m.processes {
		switch {
		case p.retired, p.statistics.list == 0 && !slices.Contains(m.entering, p.number) && !m.heap.HoldsRoot(p.number):
		case first == nil:
			first = p
		case p.statistics.list != first.statistics.list:
			return true
		}
	}
	return false
}

// countsByWord reports whether each operation on a counter needs the token of its word now, as that on any other word does.
func (m *Machine) countsByWord() bool {
	return !slices.ContainsFunc(m.processes, func(p *process) bool {
		return p.statistics.holds == protocol.UseToAdd || p.statistics.holds == protocol.UseAlone
	})
}

// usesStatistics reports whether the state has anything that writeStatistics must keep.
func (m *Machine) usesStatistics() bool {
	return m.strangerWaits || slices.ContainsFunc(m.processes, func(p *process) bool { return p.statistics.list != 0 })
}

func (m *Machine) writeStatistics(w *protocol.Writer) {
	for _, p := range m.processes {
		w.Uint(p.statistics.list)
		w.Byte(byte(p.statistics.holds))
		w.Byte(byte(p.statistics.wants))
		w.Bool(p.statistics.isRecalled)
	}
	w.Uint(uint64(len(m.counting)))
	for _, number := range m.counting {
		w.Uint(uint64(number))
	}
	w.Bool(m.strangerWaits)
}

// readStatistics reads what writeStatistics writes, and reports whether that was well formed.
func (m *Machine) readStatistics(r *protocol.Reader) bool {
	for _, p := range m.processes {
		p.statistics = statisticsUser{list: r.Uint(), holds: protocol.Use(r.Byte()), wants: protocol.Use(r.Byte()), isRecalled: r.Bool()}
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		m.counting = append(m.counting, uint32(r.Uint()))
	}
	m.strangerWaits = r.Bool()
	return !slices.ContainsFunc(m.counting, func(number uint32) bool { return m.find(number) == nil })
}
