package coordinator

// This file connects the run to its heap, which works in slices. What arrives while the heap is not free
// waits in a queue, so everything takes effect in the order of its arrival.

import (
	"bytes"
	"encoding/binary"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// An input is a frame from a process, or with an empty frame its loss.
type input struct {
	from  uint32
	frame []byte
}

// mostInputs bounds the frames that one slice takes from the queue. The heap counts only its own work.
const mostInputs = 2048

// Configure says where the heap is stored, and when it must pause. It follows New and Restore.
func (m *Machine) Configure(config heap.Config) {
	if m.config = config; m.heap != nil {
		m.heap.Configure(config)
	}
}

// needHeap makes the heap. The builds of release 0.2.0 never need it.
func (m *Machine) needHeap() {
	if m.heap != nil {
		return
	}

	m.heap = heap.New((*heapOwner)(m))
	m.heap.Configure(m.config)
	for _, p := range m.processes {
		if m.heap.Join(p.number); !p.joining {
			m.heap.Greeted(p.number)
		}
	}
	m.heap.BeginSlice()
}

// inSlice runs a change of the machine, and lets the heap work for one slice at most.
func (m *Machine) inSlice(change func()) {
	if m.heap != nil {
		m.heap.BeginSlice()
	}
	change()

	for n := 0; m.settle() && len(m.queue) > 0 && n < mostInputs; n++ {
		next := m.queue[0]
		m.queue[0] = input{}
		m.queue, m.queued = m.queue[1:], m.queued-len(next.frame)
		m.apply(next)
	}

	if m.heap != nil && m.heap.Err() != nil {
		m.fail("%v", m.heap.Err())
	}
	if m.heap != nil {
		m.heap.EndSlice()
		m.endIfStuck()
	}
}

// settle finishes the last input if it can, and reports whether the slice has room for the next.
func (m *Machine) settle() bool {
	for m.heap != nil {
		if !m.heap.Advance() {
			return false
		}
		if m.operator.pause.Phase == Applying {
			m.finishChange()
			continue
		}
		if m.ofCopies && m.expelIfRefused() {
			m.unfinished = input{}
			continue
		}
		if m.unfinished.frame == nil {
			m.heap.Collect(false)
			return m.heap.MayWork()
		}

		var rest protocol.Message
		rest.Parse(m.unfinished.frame)
		from := m.find(m.unfinished.from)
		m.unfinished = input{}
		m.finishChanges(from, &rest)
	}
	return true
}

// isBehind reports whether an earlier input has yet to take its whole effect.
func (m *Machine) isBehind() bool {
	return m.heap != nil && (len(m.queue) > 0 || m.unfinished.frame != nil || !m.heap.Free())
}

// accept lets offer pass inputs to take. If the machine is behind they are only queued, or a burst of small
// frames would cost a slice for each.
func (m *Machine) accept(offer func(take func(input))) {
	if m.isBehind() {
		offer(m.enqueue)
		return
	}
	m.inSlice(func() { offer(m.take) })

	// A burst of inputs that each just fit into a slice must not cost a slice for each either. An input
	// from no process keeps the machine behind until the next Work.
	if m.heap != nil && m.heap.WorkedLong() && !m.isBehind() {
		m.enqueue(input{})
	}
}

// take applies an input, or queues it.
func (m *Machine) take(in input) {
	if len(m.queue) == 0 && m.settle() {
		m.apply(in)
	} else {
		m.enqueue(in)
	}
}

func (m *Machine) enqueue(in input) {
	m.queue = append(m.queue, input{in.from, bytes.Clone(in.frame)})
	m.queued += len(in.frame)
}

func (m *Machine) apply(in input) {
	switch p := m.find(in.from); {
	case in.from != 0 && in.from == m.operator.pause.Operator:
		m.applyOperation(in.frame)
	case p == nil:
	case len(in.frame) == 0:
		m.lose(in.from)
	case !p.dismissed:
		m.receive(p, in.frame)
	}
}

// beginChanges gives the heap the records of a commit. The rest of it counts when those have taken effect.
func (m *Machine) beginChanges(from *process, message *protocol.Message) {
	m.needHeap()
	m.heap.Commit(from.number, message.Body)
	if message.Body = nil; !m.heap.Advance() {
		m.unfinished = input{from.number, message.Append(nil)}
	} else if !m.ofCopies || !m.expelIfRefused() {
		m.finishChanges(from, message)
	}
}

func (m *Machine) finishChanges(from *process, message *protocol.Message) {
	_, wakesAll := message.Wakes()
	for _, p := range m.processes {
		if p != from && (wakesAll || p.listens) {
			m.wakeProcess(p)
		}
	}
	m.commit(from, message)
}

// hasWork reports whether the machine will act without another input.
func (m *Machine) hasWork() bool { return m.isBehind() || m.heap != nil && m.heap.Collecting() }

// Busy reports whether Work would make progress now. It does not while a process is congested.
func (m *Machine) Busy() bool { return m.hasWork() && !m.heap.Stalled() }

// Work does one slice of what is left to do.
func (m *Machine) Work() { m.inSlice(m.collectIfIdle) }

func (m *Machine) collectIfIdle() {
	if m.settle() && m.heap != nil && len(m.queue) == 0 {
		m.heap.Collect(true)
	}
}

// NeedsTick reports whether Tick should be called within about 50 ms.
func (m *Machine) NeedsTick() bool { return m.heap != nil && m.heap.NeedsTick() }

// Tick is Work, and says that time has passed.
func (m *Machine) Tick() {
	m.inSlice(func() {
		if m.heap != nil {
			m.heap.Tick()
		}
		m.collectIfIdle()
	})
}

// Queued returns the bytes of the frames that wait for the heap.
func (m *Machine) Queued() int { return m.queued }

// Fetch appends the answer to a request of protocol/chunks.go. It waits for nothing.
func (m *Machine) Fetch(from uint32, request, answer []byte) []byte {
	if m.heap == nil {
		return binary.LittleEndian.AppendUint32(answer, protocol.NoChunk)
	}

	before := len(answer)
	answer = m.heap.Fetch(from, request, answer)
	m.traffic.In.add(request)
	m.traffic.Out.add(answer[before:])
	return answer
}

// LimitUnsaved is heap.Machine.LimitUnsaved.
func (m *Machine) LimitUnsaved(most int64) {
	if m.heap != nil {
		m.heap.LimitUnsaved(most)
	}
}

// Save completes the heap's Store, which together with AppendBinary is then the whole state.
func (m *Machine) Save() {
	if m.heap != nil {
		m.heap.Save()
	}
}

// HeapUsage returns the size of the heap.
func (m *Machine) HeapUsage() heap.Usage {
	if m.heap == nil {
		return heap.Usage{}
	}
	return m.heap.Usage()
}

// heapOwner is a Machine as a heap.Owner.
type heapOwner Machine

// Deliver implements heap.Owner.
func (o *heapOwner) Deliver(to uint32, frame []byte, mayWait bool) {
	m := (*Machine)(o)
	if p := m.find(to); p != nil { // an operator gets nothing
		m.deliver(p, frame, mayWait)
	}
}

// Dropped implements heap.Owner.
func (o *heapOwner) Dropped(process uint32, id uint64) { (*Machine)(o).takeTokens(process, id) }

// Freed implements heap.Owner.
func (o *heapOwner) Freed(id uint64) { o.tokens.forget(id) }
