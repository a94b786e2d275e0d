// Package program is the ledger's machine for the name of a woven program. It admits sessions to
// the name's present run, and carries the byte streams between them and the run's coordinator. It
// is pure.
//
//	var m program.Machine
//	m.Attach(session, program.First, build)
//	m.Write(session, data)
//	m.Flush(emit)
//
// # Guarantees
//
// A name has at most one run, whose processes all have the same build. The name is free as soon as
// the run has ended. At most Window bytes are under way in each direction of a session, so that a
// frame may be larger than the session's outbox.
//
// In place of a run with a home, a name may have a state of copies. That admits any build, and never ends.
//
// # Failures
//
// The process of a session that ends is lost. Operations of a session that is not attached to the
// present run have no effect on it.
package program

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Role says which process of a run a session wants to be. The numbers are stored in the ledger.
type Role uint8

// The roles.
const (
	First  Role = iota // home if there is no run, and otherwise a member
	Home               // refused if there is a run
	Member             // waits until there is a run
	Copy               // a copy of a server, which shares the name's state: see copies.go

	// Importer makes a new state, from feature level 10 on. It is for Import, and not for Attach.
	Importer
)

// The codes of outputs.
const (
	Admitted = machine.Granted // the session is the process Num
	Rejected = machine.Recall  // the session is not attached, for the reason in Data
	Stream   = machine.Message // Data is the next part of the stream to the process
	Credit   = machine.Wake    // the session may write Num more bytes
	Ended    = machine.Broken  // the run, or this copy, has ended with exit code Num and the text Data; Stream may follow
	Paused   = machine.Changed // the run waits for the reason in Data, or goes on if that is empty
)

// Sizes in bytes.
const (
	Window     = 2 << 20    // under way in one direction of a session
	CreditStep = Window / 4 // the least for which credit is returned
	MaxChunk   = 128 << 10  // the data of one operation or output
	maxBacklog = 4 << 20    // may wait for one process before the run's credit is withheld
	maxQueued  = 1 << 20    // may wait within the coordinator before that

	keptBacklog = 1 << 20 // the largest buffer that is kept for the next backlog
)

// Output is a message to a session.
type Output struct {
	To   machine.Session
	Code machine.Code
	Num  uint64
	Data []byte

	// MayWait is set for a Stream that the process does not wait for: see coordinator.Send. A Stream
	// without Data is not for the session, and only ends the wait of those before it.
	//
	// Neither changes what a session receives, so replicas need not agree on them.
	MayWait bool
}

// Machine is the state of one name. The zero value has no run. A Machine must not be copied, and
// Flush must follow each call that changes it.
type Machine struct {
	run     *coordinator.Machine // nil between runs
	build   string               // of the run; for a state see import.go
	links   []*link              // in the order of their arrival
	notices []Output             // for the next Flush

	// These are not part of the stored state.
	storage   heap.Config
	paused    bool
	pausedFor string
}

type phase uint8

const (
	waiting  phase = iota // for home
	running               // a process of the present run
	draining              // its run has ended; it still receives its backlog
)

// link is an attached session.
type link struct {
	session machine.Session
	phase   phase
	build   string
	process uint32

	backlog  bytes.Buffer // for the process, beyond the window
	inFlight uint64       // bytes put out that the session has not reported as consumed
	owed     uint64       // bytes written by the session for which it has no new credit yet

	// These are not part of the stored state.
	awaited bool // the process waits for what the next Flush puts out
	heldUp  bool // the last Flush has left a backlog
}

// Attach adds a session, which receives Admitted or Rejected. It ignores one that is attached.
func (m *Machine) Attach(session machine.Session, role Role, build string) {
	if m.find(session) != nil {
		return
	}
	l := &link{session: session, build: build}
	m.links = append(m.links, l)

	switch {
	case role == Copy:
		m.attachCopy(l)
	case m.IsState():
		m.reject(l, NameHasState)
	case m.run != nil && role == Home:
		m.reject(l, "it is running already; wait for its end, or choose another name")
	case m.run != nil:
		m.admit(l)
	case role != Member:
		m.run, m.build = coordinator.New(m.enqueue), build
		m.configureRun()
		m.admit(l)
		for _, early := range slices.Clone(m.links) {
			if early.phase == waiting {
				m.admit(early)
			}
		}
	}
}

func (m *Machine) admit(l *link) {
	if l.build != m.build && !m.IsState() {
		m.reject(l, fmt.Sprintf("it runs build %.100q, and this is build %.100q; start the same binary everywhere", m.build, l.build))
		return
	}
	l.phase, l.process = running, m.run.Next()
	m.notices = append(m.notices, Output{To: l.session, Code: Admitted, Num: uint64(l.process)})
	m.run.Join()
}

func (m *Machine) reject(l *link, reason string) {
	m.notices = append(m.notices, Output{To: l.session, Code: Rejected, Data: []byte(reason)})
	m.Detach(l.session)
}

// Write applies the next part of the stream from a session's process.
func (m *Machine) Write(session machine.Session, data []byte) {
	l := m.find(session)
	if l == nil {
		return
	}
	l.owed += uint64(len(data))
	if l.phase == running {
		m.run.Feed(l.process, data)
	}
}

// Consumed records that a session has passed on size more bytes to its process.
func (m *Machine) Consumed(session machine.Session, size uint64) {
	if l := m.find(session); l != nil {
		l.inFlight -= min(size, l.inFlight)
	}
}

// Leave asks the process of a session to exit once nothing would be lost with it.
func (m *Machine) Leave(session machine.Session) {
	if l := m.find(session); l != nil && l.phase == running {
		m.run.Leave(l.process)
	}
}

// End ends the run of a session. Of a state it ends only the session's copy.
func (m *Machine) End(session machine.Session, code int, text string) {
	if l := m.find(session); l != nil && l.phase == running {
		m.run.EndFor(l.process, code, text)
	}
}

// Detach removes a session. Its process is lost.
func (m *Machine) Detach(session machine.Session) {
	gone := m.find(session)
	m.links = slices.DeleteFunc(m.links, func(l *link) bool { return l == gone })
	if gone != nil && gone.phase == running {
		m.run.Lose(gone.process)
	}
	if m.IsState() && m.run.IsReservedBy(uint64(session)) {
		m.run.Unreserve()
	}
}

// Flush calls emit with each output that is due. The Data is valid only during the call.
func (m *Machine) Flush(emit func(Output)) {
	if m.run != nil && m.run.Ended() {
		m.retireRun()
	}
	if m.IsState() {
		m.tendState()
	}
	for _, notice := range m.notices {
		emit(notice)
	}
	m.notices = nil

	congested := m.paused || m.run != nil && m.run.Queued() > maxQueued
	for _, l := range m.links {
		l.flushBacklog(emit)
		congested = congested || l.phase == running && l.backlog.Len() > maxBacklog+m.allowedLag()
	}

	for _, l := range m.links {
		if l.owed < CreditStep {
			continue
		}
		// Held frames wait for a Snapshot, for which home needs credit.
		if l.phase == running && (congested || l.process != protocol.Home && m.run.Held() > maxBacklog) {
			continue
		}
		emit(Output{To: l.session, Code: Credit, Num: l.owed})
		l.owed = 0
	}
}

func (l *link) flushBacklog(emit func(Output)) {
	if l.awaited && (l.backlog.Len() == 0 || l.inFlight >= Window) {
		emit(Output{To: l.session, Code: Stream})
	}

	// What the window has held up may have been awaited, and is late already.
	mayWait := !l.awaited && !l.heldUp
	l.awaited = false
	for l.backlog.Len() > 0 && l.inFlight < Window {
		n := min(uint64(l.backlog.Len()), MaxChunk, Window-l.inFlight)
		emit(Output{To: l.session, Code: Stream, Data: l.backlog.Next(int(n)), MayWait: mayWait})
		l.inFlight += n
	}

	// While much is in flight, the next slice of a transfer is likely to need the buffer again.
	if l.heldUp = l.backlog.Len() > 0; !l.heldUp && l.inFlight < CreditStep && l.backlog.Cap() > keptBacklog {
		l.backlog = bytes.Buffer{}
	}
}

// retireRun notifies the sessions of a run that has ended, and frees the name.
func (m *Machine) retireRun() {
	code, text := m.run.Result()
	data := []byte(text[:min(len(text), MaxChunk)])
	for _, l := range m.links {
		if l.phase == running {
			l.phase = draining
			m.notices = append(m.notices, Output{To: l.session, Code: Ended, Num: uint64(code), Data: data})
		}
	}
	m.run, m.build = nil, ""
	m.paused = false
}

// Count returns the number of processes in the present run, and of members that wait for one.
func (m *Machine) Count() (processes, early int) {
	for _, l := range m.links {
		switch l.phase {
		case running:
			processes++
		case waiting:
			early++
		case draining:
		}
	}
	return processes, early
}

// Processes returns the sessions of the present run, by the numbers of their processes.
func (m *Machine) Processes() map[uint32]machine.Session {
	sessions := map[uint32]machine.Session{}
	for _, l := range m.links {
		if l.phase == running {
			sessions[l.process] = l.session
		}
	}
	return sessions
}

// Build returns the build ID of the present run.
func (m *Machine) Build() string { return m.build }

// Running reports whether the name has a run or a state.
func (m *Machine) Running() bool { return m.run != nil }

// IsHome reports whether a session is the home of the present run.
func (m *Machine) IsHome(session machine.Session) bool {
	l := m.find(session)
	return l != nil && l.phase == running && l.process == protocol.Home
}

// Idle reports whether the machine is like a new one.
func (m *Machine) Idle() bool { return len(m.links) == 0 && m.run == nil }

// enqueue takes a frame from the coordinator.
func (m *Machine) enqueue(to uint32, frame []byte, mayWait bool) {
	if l := m.findProcess(to); l != nil {
		l.backlog.Write(frame)
		l.awaited = l.awaited || !mayWait
	}
}

func (m *Machine) findProcess(number uint32) *link {
	for _, l := range m.links {
		if l.process == number && l.phase == running {
			return l
		}
	}
	return nil
}

func (m *Machine) find(session machine.Session) *link {
	for _, l := range m.links {
		if l.session == session {
			return l
		}
	}
	return nil
}
