package program

// This file passes on the calls that only a run with a heap needs. The builds of release 0.2 have none.

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Configure says where runs keep their heaps. It must precede all other calls, and outlasts Restore.
// The machine supplies Congested itself.
func (m *Machine) Configure(storage heap.Config) { m.storage = storage }

func (m *Machine) configureRun() {
	config := m.storage
	config.Congested = func(process uint32) bool {
		l := m.findProcess(process)
		return l != nil && l.inFlight+uint64(l.backlog.Len()) >= Window+uint64(m.allowedLag())
	}
	m.run.Configure(config)
}

// Busy reports whether Work would make progress.
func (m *Machine) Busy() bool { return m.run != nil && !m.paused && m.run.Busy() }

// Work does a slice of a large commit or transfer, if the machine is Busy.
func (m *Machine) Work() {
	if m.Busy() {
		m.run.Work()
	}
}

// NeedsTick reports whether Tick should be called within about 50 ms.
func (m *Machine) NeedsTick() bool { return m.run != nil && !m.paused && m.run.NeedsTick() }

// Tick does what the run has put off, if the machine NeedsTick. That includes a slice of Work.
func (m *Machine) Tick() {
	if m.NeedsTick() {
		m.run.Tick()
	}
}

// Fetch answers a request of protocol/chunks.go. Neither windows nor credit delay it.
func (m *Machine) Fetch(session machine.Session, request, answer []byte) []byte {
	l := m.find(session)
	if l == nil || l.phase != running {
		return binary.LittleEndian.AppendUint32(answer, protocol.NoChunk)
	}
	return m.run.Fetch(l.process, request, answer)
}

// Pause makes the run wait for the given reason, or go on if that is empty. A paused run gets no
// credit and does no work, so it grows by no more than its windows. That is not part of the stored
// state: a replicated machine must not be paused.
func (m *Machine) Pause(reason string) {
	if m.run == nil || m.paused == (reason != "") {
		return
	}

	m.paused, m.pausedFor = reason != "", reason
	for _, l := range m.links {
		if l.phase == running {
			m.notices = append(m.notices, Output{To: l.session, Code: Paused, Data: []byte(reason)})
		}
	}
}

// LimitUnsaved bounds the bytes that Save has to write for the present run. Zero ends the bound.
func (m *Machine) LimitUnsaved(bytes int64) {
	if m.run != nil {
		m.run.LimitUnsaved(bytes)
	}
}

// Save writes the heap's changes to its store. The store and AppendBinary are then the whole state.
func (m *Machine) Save() {
	if m.run != nil {
		m.run.Save()
	}
}

// HeapUsage returns the size of the present run's heap.
func (m *Machine) HeapUsage() heap.Usage {
	if m.run == nil {
		return heap.Usage{}
	}
	return m.run.HeapUsage()
}
