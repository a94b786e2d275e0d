// Package coordinator is the hub's side of package protocol: a pure state machine that orders the
// commits of a woven program's processes, passes tokens between them, and decides what the loss
// of a process means. Package heap keeps their objects.
//
//	m := coordinator.New(send)
//	home := m.Join()
//	m.Receive(home, frame)
//	m.Lose(home)
//
// The same calls in the same order send the same frames, so a machine can be replicated. A process
// that breaks the protocol ends the run with protocol.ExitFatal. A copy of a server ends only itself.
package coordinator

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Send takes one frame for a process. The frame is valid only during the call, which must not
// call the Machine.
//
// With mayWait the process does not wait for the frame, and waking it would be wasted. The frame may
// then be kept back until the next one without mayWait, but for no more than a fraction of a second.
// That next frame is empty if the process only needs what was kept back. The order never changes.
type Send func(to uint32, frame []byte, mayWait bool)

// maxScratch is the size in bytes of the largest encoding buffer that a Machine keeps.
const maxScratch = 1 << 20

// Machine is the state of one run. It is not safe for concurrent use.
//
// Between calls, until the run has ended:
//   - A token has one writer and no readers, or no writer. Only live processes hold or want it.
//   - The writer of a token has been sent a Recall that covers every Want.
//   - If a token without a writer meets a Want, an Invalidate is still unanswered.
//   - Every recorded goroutine is in a live member. Those at home need no record, since the run
//     does not outlive home.
//
// A Grant carries no data. It follows the commits of all earlier writers in the receiver's stream,
// which is why all processes' messages must pass through one order.
type Machine struct {
	output  Send
	scratch []byte

	lastNumber uint32
	processes  []*process // the live ones, by number
	tokens     tokenTable
	packer     packer
	goroutines map[uint64]goroutine

	heap       *heap.Machine // nil until a process needs it
	config     heap.Config
	unfinished input // the commit whose records the heap is applying, without these
	queue      []input
	queued     int // bytes

	copiesState
	rolesState
	statisticsState
	operator operatorState

	ended bool
	code  int
	text  string

	// These are not part of the stored state.
	traffic Traffic
	moves   moveCounter
}

// process is a live process.
type process struct {
	number  uint32
	sent    uint64 // messages, including those held back
	stuckAt uint64 // the Count of its last Stuck
	idle    uint64 // processors that want goroutines
	joining bool   // it waits for its Greeting
	held    []byte // frames that follow the Greeting
	partial []byte // the beginning of its next frame

	dismissed bool // a copy that was sent its End, and has yet to be lost
	retired   bool // a copy that has left its role, and has yet to be lost
	candidacy
	statistics   statisticsUser
	knowsGuesses bool // a copy that has said protocol.KnowsGuesses

	listens bool // every frame is to wake the process; stored only with a heap, which sends it more
	behind  bool // its last frame may have been kept back; not stored

	ignoresPauses bool // a copy that has not said protocol.CanPause since it came; not stored
}

// New returns a run without processes.
func New(send Send) *Machine {
	return &Machine{output: send, goroutines: map[uint64]goroutine{}}
}

// Next returns the number that the next Join gives out.
func (m *Machine) Next() uint32 { return m.lastNumber + 1 }

// Join adds a process and returns its number. The first is home. After the end of the run the
// process receives Welcome and End.
func (m *Machine) Join() uint32 {
	m.lastNumber++
	p := &process{number: m.lastNumber, ignoresPauses: m.ofCopies}
	m.deliver(p, m.encode(&protocol.Message{Kind: protocol.Welcome, Process: p.number}), false)
	if m.ended {
		m.send(p, m.endMessage())
		return p.number
	}

	p.joining = p.number != protocol.Home && !m.ofCopies
	m.processes = append(m.processes, p)
	if m.heap != nil {
		m.heap.Join(p.number)
	}

	if m.ofCopies {
		m.deliver(p, m.encode(&protocol.Message{Kind: protocol.Names, Body: m.Catalogue()}), false)
		return p.number
	}

	m.broadcast(&protocol.Message{Kind: protocol.Joined, Process: p.number})
	for _, other := range m.processes {
		if other.idle > 0 {
			m.send(p, &protocol.Message{Kind: protocol.Idle, Process: other.number, Count: other.idle})
		}
	}
	return p.number
}

// Receive applies one whole frame from a process, and keeps no reference to it. It ignores frames
// of lost processes, and all frames once the run has ended.
func (m *Machine) Receive(from uint32, frame []byte) {
	if len(frame) == 0 {
		frame = []byte{0} // as malformed, and not taken for a loss
	}
	m.accept(func(take func(input)) { take(input{from, frame}) })
}

func (m *Machine) receive(p *process, frame []byte) {
	from := p.number
	m.traffic.In.add(frame)

	var message protocol.Message
	if !message.Parse(frame) {
		m.blame(p, "sent a malformed message")
		return
	}
	if m.ofCopies && !m.screen(p, &message) {
		return
	}

	switch message.Kind {
	case protocol.Commit:
		m.commit(p, &message)
	case protocol.Changes:
		m.beginChanges(p, &message)
	case protocol.Piece:
		m.needHeap()
		m.heap.Piece(from, message.Count, message.Body)
	case protocol.Want:
		if message.Key.Object == 0 && m.ofCopies {
			m.wantStatistics(p, &message)
		} else {
			m.want(from, &message)
		}
	case protocol.Forget:
		m.forget(message.Finished)
	case protocol.Greeting:
		m.forwardGreeting(from, message.Process, frame)
	case protocol.Notice:
		if m.ofCopies {
			m.takeAnswer(p, &message)
		} else {
			m.forwardNotice(from, &message)
		}
	case protocol.Enter:
		m.enter(p, &message)
	case protocol.Role:
		m.setPhase(p, &message)
	case protocol.Retire:
		m.retire(p)
	case protocol.Names:
		m.addNames(p, message.Body)
	case protocol.Idle:
		m.setIdle(p, message.Count)
	case protocol.Sync:
		m.send(p, &protocol.Message{Kind: protocol.Sync, Count: message.Count})
	case protocol.Stuck:
		p.stuckAt = message.Count
		m.endIfStuck()
	case protocol.End:
		m.End(int(message.Count), string(message.Body))
	default:
		m.fail("process %d sent a message of kind %d, which only the hub may send", from, message.Kind)
	}
}

// endIfStuck reports a deadlock, unless the heap has something to say: freeing may run a finalizer.
func (m *Machine) endIfStuck() {
	switch {
	case len(m.processes) == 0 || slices.ContainsFunc(m.processes, func(p *process) bool { return p.stuckAt != p.sent }):
	case m.hasWork() || m.NeedsTick():
		m.heap.Hurry()
	default:
		m.End(protocol.ExitFatal, "fatal error: all goroutines are asleep - deadlock!\n")
	}
}

// Leave asks a member to exit once nothing would be lost with it. Home and copies are not asked.
func (m *Machine) Leave(number uint32) {
	p := m.find(number)
	if p == nil || number == protocol.Home || m.ofCopies {
		return
	}

	// The request is not held back: home sends no Greeting while it waits for other members.
	p.sent++
	m.emit(number, m.encode(&protocol.Message{Kind: protocol.Leave}), false)
}

// Lose removes a process. Its tokens become free and its goroutines start again at home. The run
// ends if the process is home, or if one of the goroutines cannot start again. The loss of a
// member counts behind its frames.
func (m *Machine) Lose(number uint32) {
	if number == protocol.Home {
		m.apply(input{from: number})
	} else {
		m.accept(func(take func(input)) { take(input{from: number}) })
	}
}

func (m *Machine) lose(number uint32) {
	lost := m.find(number)
	m.processes = slices.DeleteFunc(m.processes, func(p *process) bool { return p.number == number })
	if number == protocol.Home {
		m.fail("process %d was lost, and with it main.main", number)
		return
	}

	orphans := m.removeGoroutines(number)
	if m.failIfIrreplaceable(number, orphans) {
		return
	}
	if m.heap != nil {
		m.heap.Lose(number)
	}
	m.broadcast(&protocol.Message{Kind: protocol.Left, Process: number})
	m.freeTokens(number)
	m.withdrawFromStatistics(lost)
	m.loseRole(lost)
	m.serveStatistics()
	m.stopAwaiting(number)
	m.restartAtHome(orphans)
}

// End ends the run, unless it has ended. A member that still waits for its Greeting receives the
// End in its place, since home may never send one.
func (m *Machine) End(code int, text string) {
	if m.ended {
		return
	}
	m.ended, m.code, m.text = true, code, text

	frame := m.encode(m.endMessage())
	for _, p := range m.processes {
		m.emit(p.number, frame, false)
	}
	m.processes, m.tokens, m.goroutines = nil, tokenTable{}, nil
	m.heap, m.unfinished, m.queue, m.queued = nil, input{}, nil, 0
}

// EndFor is End on behalf of a process. For a member it counts behind its frames, which may have output.
// A copy ends only itself.
func (m *Machine) EndFor(number uint32, code int, text string) {
	if !m.ofCopies && (number == protocol.Home || !m.isBehind()) {
		m.End(code, text)
		return
	}
	m.Receive(number, (&protocol.Message{Kind: protocol.End, Count: uint64(code), Body: []byte(text)}).Append(nil))
}

// Ended reports whether the run has ended.
func (m *Machine) Ended() bool { return m.ended }

// Result returns the exit code of a run that has ended, and the text for its standard error.
func (m *Machine) Result() (code int, text string) { return m.code, m.text }

// Held returns the number of bytes that are held back until home sends a Greeting.
func (m *Machine) Held() (size int) {
	for _, p := range m.processes {
		size += len(p.held)
	}
	return size
}

func (m *Machine) commit(from *process, message *protocol.Message) {
	woken, wakesAll := message.Wakes()
	if len(message.Body) > 0 {
		frame := m.encode(&protocol.Message{Kind: protocol.Commit, Process: from.number, Body: message.Body})
		for _, p := range m.processes {
			inGreeting := p.joining && from.number == protocol.Home
			if p != from && !inGreeting {
				m.sendFrame(p, frame, !wakesAll)
			}
		}
	}
	m.wake(woken)
	m.setListening(from, message.Needs)

	m.markSeen(from.number, message.Seen)
	m.recordCheckpoints(from, message.Checkpoints)
	m.start(message.Starts)
	if m.ended {
		return
	}
	m.forgetIgnored(message.Checkpoints)
	for _, id := range message.Finished {
		delete(m.goroutines, id)
		m.forgetNames(id)
	}
	for _, release := range message.Releases {
		if release.Key.Object == 0 && m.ofCopies {
			m.releaseStatistics(from, release)
		} else {
			m.release(from.number, release)
		}
	}
}

func (m *Machine) forwardGreeting(from, to uint32, frame []byte) {
	p := m.find(to)
	if from != protocol.Home || p != nil && !p.joining {
		m.fail("process %d sent a greeting that nobody asked for", from)
		return
	}
	if p == nil {
		return
	}

	held := bytes.NewBuffer(p.held)
	p.joining, p.held = false, nil
	if m.heap != nil {
		m.heap.Greeted(to)
	}
	m.deliver(p, frame, false)
	for held.Len() > 0 {
		m.emit(to, held.Next(int(protocol.FrameSize(held.Bytes()))), false)
	}
}

// forwardNotice drops a notice for a process that is gone. Its sender gets, or has got, the Left of that process.
func (m *Machine) forwardNotice(from uint32, notice *protocol.Message) {
	if to := m.find(notice.Process); to != nil {
		m.send(to, &protocol.Message{Kind: protocol.Notice, Process: from, Body: notice.Body})
	}
}

func (m *Machine) setIdle(p *process, processors uint64) {
	p.idle = processors

	// A process that is idle itself has no goroutines to give away. Home may be waiting for members.
	frame := m.encode(&protocol.Message{Kind: protocol.Idle, Process: p.number, Count: processors})
	for _, other := range m.processes {
		if other != p {
			m.sendFrame(other, frame, other.idle > 0 && other.number != protocol.Home)
		}
	}

	// The process may have goroutines to give away now, and must know which others are idle.
	if processors == 0 {
		m.wakeProcess(p)
	}
}

func (m *Machine) fail(format string, args ...any) {
	m.End(protocol.ExitFatal, "distgear: "+fmt.Sprintf(format, args...)+"\n")
}

func (m *Machine) endMessage() *protocol.Message {
	return &protocol.Message{Kind: protocol.End, Count: uint64(m.code), Body: []byte(m.text)}
}

// find returns a live process, or nil.
func (m *Machine) find(number uint32) *process {
	i, ok := slices.BinarySearchFunc(m.processes, number, func(p *process, n uint32) int { return cmp.Compare(p.number, n) })
	if !ok {
		return nil
	}
	return m.processes[i]
}

// broadcast sends a message to all but the process that it names.
func (m *Machine) broadcast(message *protocol.Message) {
	frame := m.encode(message)
	for _, p := range m.processes {
		if p.number != message.Process {
			m.sendFrame(p, frame, false)
		}
	}
}

func (m *Machine) send(to *process, message *protocol.Message) {
	m.sendFrame(to, m.encode(message), false)
}

// sendFrame sends a frame behind all that the heap has for the process. An empty frame only wakes that.
func (m *Machine) sendFrame(to *process, frame []byte, mayWait bool) {
	if m.heap != nil {
		m.heap.Post(to.number, frame, mayWait)
	} else {
		m.deliver(to, frame, mayWait)
	}
}

func (m *Machine) deliver(to *process, frame []byte, mayWait bool) {
	if to.dismissed {
		return
	}
	if len(frame) == 0 {
		if to.behind {
			to.behind = false
			m.emit(to.number, nil, false)
		}
		return
	}

	to.sent++
	if to.joining {
		to.held = append(to.held, frame...)
		return
	}

	mayWait = mayWait && !to.listens
	to.behind = mayWait
	m.emit(to.number, frame, mayWait)
}

// encode returns a frame that is valid until the next call.
func (m *Machine) encode(message *protocol.Message) []byte {
	frame := message.Append(m.scratch[:0])
	if cap(frame) <= maxScratch {
		m.scratch = frame
	}
	return frame
}
