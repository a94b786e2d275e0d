package coordinator

// This file lets an operator change a state while its copies stand still: see protocol/pauses.go.
//
// The operator is a process of the heap, so that new objects have a maker, but none of the Machine. Its inputs are in the
// one order with those of the copies:
//
//  1. Reserve. From then on no copy gets the turn to join or to take over.
//  2. AskForPause, as often as it takes. Each attempt ends with Still or GivenUp.
//  3. Change, which counts only if the attempt is Still when its turn comes, and only once.
//  4. Unreserve.
//
// Between calls:
//   - The copies in awaited are live, and are among those in asked.
//   - A Gathering pause awaits a copy. Each copy that was asked gets PauseEnded when the pause is neither that, nor Still,
//     nor Applying.
//   - While it is Still or Applying, every copy that gets changes has stood still since its last commit of memory.

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// MaxChange is the greatest size of an operator's change, in bytes. The copies stand still while it is stored and applied.
const MaxChange = 4 << 20

// A PausePhase says how far an attempt has come. The numbers are stored in the ledger.
type PausePhase uint8

// The phases.
const (
	NotAsked  PausePhase = iota
	Gathering            // copies have yet to stand still
	Still
	GivenUp // nothing is changed, and the copies go on
	Applying
	Changed
	ChangeRefused // the heap has found the change faulty, and has applied nothing of it
)

// A Pause is the latest attempt of an operator.
type Pause struct {
	Operator uint32 // the maker of its objects; 0: the state is not reserved
	Attempt  uint64
	Phase    PausePhase

	// Inputs counts the messages of copies while it was Gathering. A hub that is being deposed may see another history than
	// the one that its change meets, and this tells them apart.
	Inputs uint64

	Awaited []uint32 // the copies that have not stood still

	GivenUpBy uint32            // 0: by the operator
	Obstacle  protocol.Obstacle // of that copy; with ChangeRefused, its Text is the reason
}

// operatorState is the part of a Machine that is zero unless the state is reserved.
type operatorState struct {
	pause Pause
	owner uint64 // the caller's name for the operator; 0 from Unreserve on
	asked []uint32

	staged    []byte // the beginning of the next change
	turnWaits bool   // the active copy, or else the first that wants to join, is due an Enter
}

// Pause returns the operator's latest attempt.
func (m *Machine) Pause() Pause {
	pause := m.operator.pause
	pause.Awaited = slices.Clone(pause.Awaited)
	return pause
}

// Joiner returns the copy that is joining or taking over, or 0. It cannot stand still before it has finished.
func (m *Machine) Joiner() uint32 {
	switch {
	case m.operator.turnWaits, m.strangerWaits:
	case m.active != 0 && m.find(m.active).phase < protocol.Serves:
		return m.active
	case m.active == 0 && len(m.entering) > 0:
		return m.entering[0]
	}
	return 0
}

// OlderCopies returns the copies that use the state, and whose builds are known to ignore a pause. Unlike all else, it
// depends on when the machine was restored, so it is only for messages.
func (m *Machine) OlderCopies() (numbers []uint32) {
	for _, p := range m.processes {
		if p.ignoresPauses && m.usesState(p) {
			numbers = append(numbers, p.number)
		}
	}
	return numbers
}

// usesState reports whether a copy gets changes, or is about to.
func (m *Machine) usesState(p *process) bool {
	return !p.retired && (p.number == m.Joiner() || m.heap.HoldsRoot(p.number))
}

// Reserve admits an operator, and reports whether it has. There is one at a time.
func (m *Machine) Reserve(owner uint64) bool {
	if m.operator.pause.Operator != 0 || m.Next() > MaxProcess {
		return false
	}

	m.lastNumber++
	m.operator = operatorState{pause: Pause{Operator: m.lastNumber}, owner: owner}
	m.heap.Join(m.lastNumber)
	m.heap.SetOperator(m.lastNumber)
	return true
}

// IsReservedBy reports whether an operator may call the following methods.
func (m *Machine) IsReservedBy(owner uint64) bool { return owner != 0 && m.operator.owner == owner }

// AskForPause ends the latest attempt, and begins another. harmless is the Body of protocol.PauseAsked.
func (m *Machine) AskForPause(attempt uint64, patience time.Duration, harmless []byte) {
	m.operator.staged = nil
	m.operate(&protocol.Message{
		Kind: protocol.AboutPause, Needs: protocol.PauseAsked, Count: attempt, Key: protocol.Key{Offset: uint64(patience)}, Body: harmless,
	})
}

// GiveUpPause lets the copies go on.
func (m *Machine) GiveUpPause() {
	m.operate(&protocol.Message{Kind: protocol.AboutPause, Needs: protocol.PauseGivenUp})
}

// Stage takes the next part of a change, and reports false if that would exceed MaxChange. A change is Bytes with the Body of
// a protocol.Names, and then records.
func (m *Machine) Stage(part []byte) bool {
	if len(m.operator.staged)+len(part) > MaxChange {
		return false
	}
	m.operator.staged = append(m.operator.staged, part...)
	return true
}

// Change applies the staged change, if the pause still has the given Attempt and Inputs, and is Still.
func (m *Machine) Change(attempt, inputs uint64) {
	change := m.operator.staged
	m.operator.staged = nil
	m.operate(&protocol.Message{Kind: protocol.Changes, Count: attempt, Key: protocol.Key{Offset: inputs}, Body: change})
}

// Unreserve dismisses the operator, behind its change.
func (m *Machine) Unreserve() {
	m.operator.owner, m.operator.staged = 0, nil
	m.accept(func(take func(input)) { take(input{from: m.operator.pause.Operator}) })
}

func (m *Machine) operate(message *protocol.Message) {
	m.Receive(m.operator.pause.Operator, message.Append(nil))
}

// applyOperation applies an input of the operator.
func (m *Machine) applyOperation(frame []byte) {
	var message protocol.Message
	message.Parse(frame)

	switch pause := &m.operator.pause; {
	case len(frame) == 0:
		m.removeOperator()
	case pause.Phase > Applying: // an operator has one change
	case message.Needs == protocol.PauseAsked:
		m.beginPause(&message)
	case pause.Phase == Still && message.Kind == protocol.Changes && message.Count == pause.Attempt && message.Key.Offset == pause.Inputs:
		m.beginChange(message.Body)
	default:
		m.giveUpPause()
	}
}

func (m *Machine) beginPause(request *protocol.Message) {
	m.giveUpPause()

	o := &m.operator
	o.pause = Pause{Operator: o.pause.Operator, Attempt: request.Count, Phase: Gathering}
	request.Count = o.pause.number()
	for _, p := range m.processes {
		// A dismissed copy gets no message, and is awaited until it is lost: it may still answer clients.
		if m.usesState(p) {
			o.asked, o.pause.Awaited = append(o.asked, p.number), append(o.pause.Awaited, p.number)
			m.send(p, request)
		}
	}
	m.stopAwaiting(0)
}

// number returns what copies call the pause. No two of a state have the same.
func (p *Pause) number() uint64 { return protocol.ID(p.Operator, p.Attempt) }

// stopAwaiting follows a copy's PauseReached, its retirement and its loss.
func (m *Machine) stopAwaiting(number uint32) {
	pause := &m.operator.pause
	pause.Awaited = slices.DeleteFunc(pause.Awaited, func(n uint32) bool { return n == number })
	if pause.Phase == Gathering && len(pause.Awaited) == 0 {
		pause.Phase = Still
	}
}

// noteForPause looks at each message of a copy.
func (m *Machine) noteForPause(p *process, message *protocol.Message) {
	if m.operator.pause.Phase == Gathering {
		m.operator.pause.Inputs++
	}
	if (message.Kind == protocol.Enter || message.Kind == protocol.Role) && message.Needs&protocol.CanPause != 0 {
		p.ignoresPauses = false
	}
}

// answersPause reports whether a Notice is one that a copy may send.
func answersPause(message *protocol.Message) bool {
	return message.Needs == protocol.PauseReached || message.Needs == protocol.PauseGivenUp
}

// takeAnswer handles such a Notice. It may have crossed the end of its pause.
func (m *Machine) takeAnswer(p *process, message *protocol.Message) {
	switch pause := &m.operator.pause; {
	case message.Count != pause.number() || !pause.isOpen():
	case message.Needs == protocol.PauseReached:
		m.stopAwaiting(p.number)
	default:
		r := protocol.Reader{Rest: message.Body[:min(len(message.Body), 3*protocol.MaxObstacle)]}
		pause.GivenUpBy, pause.Obstacle = p.number, r.Obstacle()
		m.endPause(GivenUp)
	}
}

func (p *Pause) isOpen() bool { return p.Phase == Gathering || p.Phase == Still }

func (m *Machine) giveUpPause() {
	if m.operator.pause.isOpen() {
		m.endPause(GivenUp)
	}
}

// endPause lets the copies go on, behind all that the heap has for them.
func (m *Machine) endPause(phase PausePhase) {
	o := &m.operator
	o.pause.Phase = phase
	for _, number := range o.asked {
		if p := m.find(number); p != nil {
			m.send(p, &protocol.Message{Kind: protocol.AboutPause, Needs: protocol.PauseEnded, Count: o.pause.number()})
		}
	}
	o.asked = nil
}

// beginChange gives the heap the operator's commit. Copies must know its names before they get it, and names alone change
// nothing that they could see.
func (m *Machine) beginChange(change []byte) {
	r := protocol.Reader{Rest: change}
	added, ok := m.names.missing(r.Bytes())
	if !ok || r.Failed || len(m.names.encoded)+len(added.encoded) > maxCatalogue {
		m.refuseChange(fmt.Sprintf("its names are malformed, or the state's would take more than %d MiB", maxCatalogue>>20))
		return
	}
	m.publishNames(added)

	const clock = 0 // the operator has none
	m.operator.pause.Phase = Applying
	m.heap.Commit(m.operator.pause.Operator, append([]byte{clock}, r.Rest...))
}

// finishChange follows beginChange, once the heap is free.
func (m *Machine) finishChange() {
	if sender, reason := m.heap.TakeRefusal(); sender != 0 {
		m.refuseChange(reason)
	} else {
		m.endPause(Changed)
	}
}

func (m *Machine) refuseChange(reason string) {
	m.operator.pause.Obstacle.Text = reason
	m.endPause(ChangeRefused)
}

func (m *Machine) removeOperator() {
	m.giveUpPause()
	m.heap.Lose(m.operator.pause.Operator)
	m.heap.SetOperator(0)

	turnWaits := m.operator.turnWaits
	m.operator = operatorState{}
	switch {
	case !turnWaits:
	case m.active != 0:
		m.activate(m.find(m.active))
	case len(m.entering) > 0:
		m.beginTurn()
	}
}

// postponesTurn precedes an Enter to a copy, and reports whether that has to wait for Unreserve. Copies that crash again
// and again could otherwise keep every attempt from its end.
func (m *Machine) postponesTurn() bool {
	m.operator.turnWaits = m.operator.pause.Operator != 0
	return m.operator.turnWaits
}

func (m *Machine) writeOperator(w *protocol.Writer) {
	o := &m.operator
	for _, number := range []uint64{uint64(o.pause.Operator), o.pause.Attempt, uint64(o.pause.Phase), o.pause.Inputs, uint64(o.pause.GivenUpBy), o.owner} {
		w.Uint(number)
	}
	w.Text(o.pause.Obstacle.Name)
	w.Text(o.pause.Obstacle.Text)
	w.Bytes(o.staged)
	w.Bool(o.turnWaits)

	for _, list := range [][]uint32{o.pause.Awaited, o.asked} {
		w.Uint(uint64(len(list)))
		for _, number := range list {
			w.Uint(uint64(number))
		}
	}
}

// readOperator reads what writeOperator writes.
func (m *Machine) readOperator(r *protocol.Reader) {
	o := &m.operator
	o.pause = Pause{Operator: uint32(r.Uint()), Attempt: r.Uint(), Phase: PausePhase(r.Uint()), Inputs: r.Uint(), GivenUpBy: uint32(r.Uint())}
	o.owner, o.pause.Obstacle = r.Uint(), r.Obstacle()
	o.staged, o.turnWaits = bytes.Clone(r.Bytes()), r.Bool()

	for _, list := range []*[]uint32{&o.pause.Awaited, &o.asked} {
		for n := r.Uint(); n > 0 && !r.Failed; n-- {
			*list = append(*list, uint32(r.Uint()))
		}
	}
}
