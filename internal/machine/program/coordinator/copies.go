package coordinator

// This file admits copies of a server. Their run has no home, and nothing that a copy does ends it.

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// MaxProcess is the greatest number of a process that fits into the IDs of its objects.
const MaxProcess = 1<<24 - 1

// copiesState is the part of a Machine that only a run of copies uses.
type copiesState struct {
	ofCopies bool
	names    nameSet
	entering []uint32 // the live copies that want to join; it is the turn of the first, unless a copy is active

	dismissals []Dismissal // not part of the stored state
}

// A Dismissal is the End of a single copy.
type Dismissal struct {
	Process uint32
	Code    int
	Text    string
}

// AdmitCopies makes a new run one of copies.
func (m *Machine) AdmitCopies() {
	m.ofCopies, m.lastNumber = true, protocol.Home
	m.needHeap()
	m.heap.AdmitCopies()
}

// OfCopies reports whether the run is one of copies.
func (m *Machine) OfCopies() bool { return m.ofCopies }

// HasRoots reports whether a copy has ever joined a run of copies.
func (m *Machine) HasRoots() bool { return m.heap.HasRoots() }

// ListRoots returns the roots of a run of copies. The list is valid until the next input.
func (m *Machine) ListRoots() []protocol.Root { return m.heap.ListRoots() }

// IsVacant reports whether a run of copies has neither a copy nor a root.
func (m *Machine) IsVacant() bool { return len(m.processes) == 0 && !m.heap.HasRoots() }

// TakeDismissals returns the dismissals since its last call.
func (m *Machine) TakeDismissals() []Dismissal {
	taken := m.dismissals
	m.dismissals = nil
	return taken
}

// screen reports whether the message of a copy may take effect, and dismisses the copy otherwise.
func (m *Machine) screen(p *process, message *protocol.Message) bool {
	m.noteForPause(p, message)
	if message.Kind == protocol.Notice && answersPause(message) {
		return true
	}

	switch message.Kind {
	case protocol.Commit, protocol.Changes:
		message.Seen = nil // the loss of such a goroutine would end the run
		if len(message.Starts)+len(message.Checkpoints) > 0 {
			m.blame(p, "sent goroutines to another")
		}
	case protocol.Piece, protocol.Want, protocol.Enter, protocol.Role, protocol.Retire, protocol.Names, protocol.Sync:
	case protocol.End:
		m.dismiss(p, int(message.Count), string(message.Body))
	default:
		m.blame(p, fmt.Sprintf("sent a message of kind %d, which no copy may send", message.Kind))
	}
	return !p.dismissed
}

// blame deals with a process that has broken the protocol.
func (m *Machine) blame(p *process, deed string) {
	if m.ofCopies {
		m.expel(p, fmt.Sprintf("process %d %s", p.number, deed))
	} else {
		m.fail("process %d %s", p.number, deed)
	}
}

func (m *Machine) expel(p *process, reason string) {
	m.dismiss(p, protocol.ExitFatal, "distgear: the hub ends this copy, and keeps the state as it was: "+reason+
		"; upgrade the hub if it is older than this build, and look for a data race otherwise\n")
}

// expelIfRefused reports whether the heap has refused the last commit or piece, and expels its sender then.
func (m *Machine) expelIfRefused() bool {
	sender, reason := m.heap.TakeRefusal()
	if p := m.find(sender); p != nil && !p.dismissed {
		m.expel(p, reason)
	}
	return sender != 0
}

// dismiss sends a copy its End, and ignores it from then on. The copy keeps its tokens and its role until it is lost,
// because it may answer clients until it has read the End or its lease is over.
func (m *Machine) dismiss(p *process, code int, text string) {
	m.deliver(p, m.encode(&protocol.Message{Kind: protocol.End, Count: uint64(code), Body: []byte(text)}), false)
	p.dismissed = true
	m.dismissals = append(m.dismissals, Dismissal{p.number, code, text})
	m.endTurn(p.number)
}

// enter handles an Enter. Copies join one after the other, or two could each take itself for the first.
func (m *Machine) enter(p *process, message *protocol.Message) {
	if message.Needs&protocol.KnowsGuesses != 0 {
		p.knowsGuesses = true
	}

	switch {
	case !m.ofCopies:
		m.fail("process %d wants to join as a copy, and the run has a home", p.number)
	case p.phase != 0:
		m.blame(p, "wants to serve alone, and also with others")
	case message.Write:
		m.endTurn(p.number)
	case slices.Contains(m.entering, p.number):
		m.blame(p, "asked twice for the turn to join")
	case m.active != 0:
		if m.entering = append(m.entering, p.number); message.Count == protocol.UnderstandsRoles {
			m.send(p, &protocol.Message{Kind: protocol.Role, Process: m.active})
		}
	default:
		if m.entering = append(m.entering, p.number); len(m.entering) == 1 {
			m.beginTurn()
		}
		m.serveStatistics()
	}
}

func (m *Machine) endTurn(number uint32) {
	hadTurn := m.active == 0 && len(m.entering) > 0 && m.entering[0] == number
	m.entering = slices.DeleteFunc(m.entering, func(n uint32) bool { return n == number })
	if hadTurn && len(m.entering) > 0 {
		m.beginTurn()
	}
	m.elect()
}

func (m *Machine) beginTurn() {
	if m.strangerWaits = false; m.postponesTurn() || m.holdsTurnBack() {
		return
	}

	turn := protocol.Message{Kind: protocol.Enter, Body: m.heap.Roots()}
	for _, p := range m.processes {
		turn.Finished = append(turn.Finished, uint64(p.number))
	}
	m.send(m.find(m.entering[0]), &turn)
}
