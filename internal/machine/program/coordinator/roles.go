package coordinator

// This file elects the active copy of a state.
//
// Between calls:
//   - The active copy is live, and keeps its role until it is lost or retires. A dismissal does not end the role,
//     because the copy may answer clients until its lease is over.
//   - While a copy is active, no other has joined, and none has the turn to join.
//   - If no copy is active, none has joined and none wants to, then no copy stands by.
//
// Copies that serve all at once have no flag for having joined. A snapshot below feature level 8 could not keep one,
// so the heap tells: such a copy holds a root.

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// maxFailedBuilds is the number of builds that the hub remembers for having died on taking over.
const maxFailedBuilds = 8

// rolesState is the part of a Machine that only copies with one active copy use.
type rolesState struct {
	active       uint32   // 0: none
	failedBuilds []string // the oldest first
}

// A candidacy is what the hub knows of a copy that serves only as the active one.
type candidacy struct {
	protocol.Candidate
	phase protocol.Phase // 0 for any other process
}

// Roles says who serves a state.
type Roles struct {
	Active   uint32 // the number of the active copy, or 0
	Label    string // of that copy
	Standbys int    // the copies that could take over now

	TakesOver, Drains bool // the active copy does not serve yet, or any more
}

// Roles returns who serves a run of copies.
func (m *Machine) Roles() (roles Roles) {
	if p := m.find(m.active); p != nil {
		roles = Roles{Active: p.number, Label: p.Label, TakesOver: p.phase < protocol.Serves, Drains: p.phase == protocol.Drains}
	}
	for _, p := range m.processes {
		if m.standsBy(p) {
			roles.Standbys++
		}
	}
	return roles
}

// HandOver asks the active copy to give up its role, and reports whether it has. It does not unless a copy stands by.
func (m *Machine) HandOver() bool {
	if m.active == 0 || m.bestStandby() == nil {
		return false
	}
	m.deliver(m.find(m.active), m.encode(&protocol.Message{Kind: protocol.Role, Write: true}), false)
	return true
}

// setPhase handles a Role.
func (m *Machine) setPhase(p *process, message *protocol.Message) {
	phase := protocol.Phase(message.Count)
	if !m.mayEnterPhase(p, message.Count) {
		m.blame(p, fmt.Sprintf("went from phase %d to phase %d", p.phase, message.Count))
		return
	}

	if phase == protocol.Starting {
		r := protocol.Reader{Rest: bytes.Clone(message.Body)}
		candidate := r.Candidate()
		if r.Failed || len(message.Body) > protocol.MaxCandidate {
			m.blame(p, "sent a malformed candidate")
			return
		}
		p.Candidate = candidate
	}
	if phase == protocol.Settled {
		m.forgiveBuild(p.Build)
	}

	if p.phase = phase; phase <= protocol.StandsBy {
		m.elect()
	}

	// Only a join changes what the roots say about their objects.
	for _, other := range m.processes {
		if phase == protocol.Serves || phase == protocol.Starting && other == p {
			m.showRoots(other)
		}
	}
}

// showRoots lets a copy that waits behind the active one find out whether it could take over.
func (m *Machine) showRoots(p *process) {
	if m.active != 0 && p.number != m.active && (p.phase == protocol.Starting || p.phase == protocol.StandsBy) {
		m.send(p, &protocol.Message{Kind: protocol.Role, Needs: protocol.ShowsRoots, Body: m.heap.Roots()})
	}
}

func (m *Machine) mayEnterPhase(p *process, phase uint64) bool {
	switch {
	case !m.ofCopies || phase <= uint64(p.phase) || phase > uint64(protocol.Drains):
		return false
	case phase == uint64(protocol.Starting):
		return !p.retired && !slices.Contains(m.entering, p.number) && !m.heap.HoldsRoot(p.number)
	case phase == uint64(protocol.StandsBy):
		return p.phase == protocol.Starting
	}
	return p.number == m.active || p.retired && p.phase != 0
}

// leaveRole makes a live copy no longer count as joined or active, and passes the turn on.
func (m *Machine) leaveRole(p *process) {
	p.retired = true
	m.vacateRole(p.number)
}

// loseRole is leaveRole for a copy that has just been removed.
func (m *Machine) loseRole(p *process) {
	// A standby whose machine was lost before its turn has not said that it takes over, and is not to blame.
	if p.number == m.active && (p.phase == protocol.TakesOver || p.phase == protocol.Serves) {
		m.forgiveBuild(p.Build)
		m.failedBuilds = append(m.failedBuilds[max(0, len(m.failedBuilds)+1-maxFailedBuilds):], p.Build)
	}
	m.vacateRole(p.number)
}

func (m *Machine) forgiveBuild(build string) {
	m.failedBuilds = slices.DeleteFunc(m.failedBuilds, func(b string) bool { return b == build })
}

func (m *Machine) vacateRole(number uint32) {
	if number != m.active {
		m.endTurn(number)
		return
	}

	// Copies of both modes may wait. The one that started last says which mode is being deployed.
	m.active = 0
	standby := m.bestStandby()
	if len(m.entering) > 0 && standby != nil && standby.number > slices.Max(m.entering) {
		m.activate(standby)
	} else if len(m.entering) > 0 {
		m.beginTurn()
	}
	m.elect()
}

// elect fills a vacant role if it can, and tells all candidates who serves.
func (m *Machine) elect() {
	if !slices.ContainsFunc(m.processes, func(p *process) bool { return p.phase != 0 }) {
		return
	}

	serving := m.countServingAtOnce()
	if standby := m.bestStandby(); m.active == 0 && serving == 0 && standby != nil {
		m.activate(standby)
	}

	var doors protocol.Writer
	for _, p := range []*process{m.find(m.active), m.bestStandby()} {
		if p == nil {
			doors.Bytes(nil)
		} else {
			doors.Bytes(p.Door)
		}
	}
	for _, p := range m.processes {
		role := protocol.Message{Kind: protocol.Role, Process: m.active, Count: uint64(serving), Body: doors}
		if m.active != 0 && m.find(m.active).Build != p.Build && slices.Contains(m.failedBuilds, p.Build) {
			role.Needs = protocol.PassedOver
		}
		if p.phase != 0 {
			m.send(p, &role)
		}
	}
}

func (m *Machine) activate(p *process) {
	m.active = p.number
	if !m.postponesTurn() {
		m.send(p, &protocol.Message{Kind: protocol.Enter, Body: m.heap.Roots()})
	}
}

// countServingAtOnce returns the number of copies that have joined or are joining, without wanting to be the only one.
func (m *Machine) countServingAtOnce() (count int) {
	if m.active != 0 {
		return 0
	}
	for _, p := range m.processes {
		if p.phase == 0 && !p.retired && (slices.Contains(m.entering, p.number) || m.heap.HoldsRoot(p.number)) {
			count++
		}
	}
	return count
}

func (m *Machine) standsBy(p *process) bool {
	return p.phase == protocol.StandsBy && p.number != m.active && !p.dismissed && !p.retired
}

// bestStandby returns the copy that is to take over next, or nil. That is the one which started last, so that the role
// moves only once in a rolling upgrade. A build that has died on taking over comes behind all others, and is not
// barred: the cause may have been a kill.
func (m *Machine) bestStandby() (best *process) {
	for _, p := range m.processes {
		if m.standsBy(p) && (best == nil || slices.Index(m.failedBuilds, p.Build) <= slices.Index(m.failedBuilds, best.Build)) {
			best = p
		}
	}
	return best
}

// usesRoles reports whether the state has anything that only a snapshot of versionWithRoles can keep.
func (m *Machine) usesRoles() bool {
	return len(m.failedBuilds) > 0 || slices.ContainsFunc(m.processes, func(p *process) bool { return p.phase != 0 || p.retired })
}

func (m *Machine) writeRoles(w *protocol.Writer) {
	for _, p := range m.processes {
		w.Bool(p.retired)
		w.Byte(byte(p.phase))
		w.Candidate(p.Candidate)
	}
	w.Uint(uint64(m.active))
	w.Uint(uint64(len(m.failedBuilds)))
	for _, build := range m.failedBuilds {
		w.Text(build)
	}
}

// readRoles reads what writeRoles writes, and reports whether that was well formed.
func (m *Machine) readRoles(r *protocol.Reader) bool {
	for _, p := range m.processes {
		p.retired, p.phase, p.Candidate = r.Bool(), protocol.Phase(r.Byte()), r.Candidate()
		p.Door = bytes.Clone(p.Door)
	}
	m.active = uint32(r.Uint())
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		m.failedBuilds = append(m.failedBuilds, r.Text())
	}
	return m.active == 0 || m.find(m.active) != nil
}
