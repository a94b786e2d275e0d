package program

// This file keeps the state of a server's copies, which is a run without a home and without an end.

import (
	"fmt"

	"github.com/distgear/distgear/internal/machine/program/coordinator"
)

// The reasons for which a name of one kind refuses a process of the other.
const (
	NameHasState = "copies of a server keep their state under this name, and this program has no roots; " +
		"choose another name, or remove the state with distgear state drop"
	NameHasHome = "a program without roots runs under this name, and this is a copy of a server; wait for its end, or choose another name"
)

// lagOfCopies is the number of bytes beyond its window by which a copy may fall behind before the others wait
// for it. At usual rates, the lease of a frozen copy ends first.
const lagOfCopies = 16 << 20

// IsState reports whether the name belongs to copies of a server.
func (m *Machine) IsState() bool { return m.run != nil && m.run.OfCopies() }

// HasRoots reports whether the name has a state that a copy has joined.
func (m *Machine) HasRoots() bool { return m.IsState() && m.run.HasRoots() }

// Traffic returns the bytes from and to the copies of a state, since it was begun or restored.
func (m *Machine) Traffic() (received, sent uint64) {
	traffic := m.run.Traffic()
	return traffic.In.Bytes, traffic.Out.Bytes
}

func (m *Machine) allowedLag() int {
	if m.IsState() {
		return lagOfCopies
	}
	return 0
}

func (m *Machine) attachCopy(l *link) {
	if m.IsImporting() {
		m.reject(l, NameIsImporting)
		return
	}
	if !m.IsState() {
		// The new link counts as one that waits.
		if processes, early := m.Count(); processes+early > 1 {
			m.reject(l, NameHasHome)
			return
		}
		m.beginState()
	}

	if m.run.Next() > coordinator.MaxProcess {
		m.reject(l, fmt.Sprintf("copies have started %d times with this state, which is the limit; "+
			"move its data to a state of another name", coordinator.MaxProcess-1))
		return
	}
	if m.admit(l); m.paused {
		m.notices = append(m.notices, Output{To: l.session, Code: Paused, Data: []byte(m.pausedFor)})
	}
}

func (m *Machine) beginState() {
	m.run = coordinator.New(m.enqueue)
	m.configureRun()
	m.run.AdmitCopies()
}

// tendState notifies the sessions of dismissed copies, and frees the name if all copies have left before one joined.
func (m *Machine) tendState() {
	for _, d := range m.run.TakeDismissals() {
		if l := m.findProcess(d.Process); l != nil {
			text := d.Text[:min(len(d.Text), MaxChunk)]
			m.notices = append(m.notices, Output{To: l.session, Code: Ended, Num: uint64(d.Code), Data: []byte(text)})
		}
	}

	if m.run.IsVacant() {
		m.run, m.build, m.paused = nil, "", false
	} else if m.run.HasRoots() {
		m.build = "" // an import is complete
	}
}
