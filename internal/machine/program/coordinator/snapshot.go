package coordinator

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The first byte of a machine's stored state.
const (
	versionWithoutHeap = 1
	versionWithHeap    = 2
	versionOfCopies    = 3
	versionWithRoles   = 4 // only once copies have used what needs feature level 8
	versionOfChange    = 5 // only while an operator has reserved the state
	versionOfCounting  = 6 // only while a copy has statistics
	versionWithGuesses = 7 // only while a copy knows guesses
)

// ErrMalformed is the error for bytes that are not the state of a Machine.
var ErrMalformed = errors.New("coordinator: malformed state")

// leastVersion returns the first version that can keep the state. Each has all parts of those before it.
func (m *Machine) leastVersion() byte {
	switch {
	case m.heap == nil:
		return versionWithoutHeap
	case slices.ContainsFunc(m.processes, func(p *process) bool { return p.knowsGuesses }):
		return versionWithGuesses
	case m.usesStatistics():
		return versionOfCounting
	case m.operator.pause.Operator != 0:
		return versionOfChange
	case m.usesRoles():
		return versionWithRoles
	case m.ofCopies:
		return versionOfCopies
	}
	return versionWithHeap
}

// AppendBinary appends the machine's state to b. Equal states give equal bytes.
func (m *Machine) AppendBinary(b []byte) []byte {
	w, version := protocol.Writer(b), m.leastVersion()
	w.Byte(version)
	w.Uint(uint64(m.lastNumber))
	w.Bool(m.ended)
	w.Uint(uint64(m.code))
	w.Text(m.text)

	w.Uint(uint64(len(m.processes)))
	for _, p := range m.processes {
		w.Uint(uint64(p.number))
		w.Uint(p.sent)
		w.Uint(p.stuckAt)
		w.Uint(p.idle)
		w.Bool(p.joining)
		w.Bytes(p.held)
		w.Bytes(p.partial)
	}

	w.Uint(uint64(m.tokens.count))
	m.tokens.each(func(key protocol.Key, packed *packedToken) {
		w.Uint(key.Object)
		w.Uint(key.Offset)
		w = append(w, packed.encoded...)
	})

	w.Uint(uint64(len(m.goroutines)))
	for _, id := range slices.Sorted(maps.Keys(m.goroutines)) {
		g := m.goroutines[id]
		w.Uint(id)
		w.Uint(uint64(g.To))
		w.Bool(g.Pinned)
		w.Text(g.Name)
		w.Bytes(g.Body)
		w.Bool(g.seen)
	}

	if m.heap == nil {
		return w
	}
	if version >= versionOfCopies {
		m.writeCopies(&w)
	}
	if version >= versionWithRoles {
		m.writeRoles(&w)
	}
	if version >= versionOfChange {
		m.writeOperator(&w)
	}
	if version >= versionOfCounting {
		m.writeStatistics(&w)
	}
	if version >= versionWithGuesses {
		for _, p := range m.processes {
			w.Bool(p.knowsGuesses)
		}
	}
	return m.appendHeap(w)
}

func (m *Machine) writeCopies(w *protocol.Writer) {
	for _, p := range m.processes {
		w.Bool(p.dismissed)
	}
	w.Uint(uint64(len(m.entering)))
	for _, number := range m.entering {
		w.Uint(uint64(number))
	}
	w.Bytes(m.names.encoded)
}

// readCopies reads what writeCopies writes, and reports whether that was well formed.
func (m *Machine) readCopies(r *protocol.Reader) (ok bool) {
	m.ofCopies = true
	for _, p := range m.processes {
		p.dismissed = r.Bool()
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		m.entering = append(m.entering, uint32(r.Uint()))
	}

	m.names, ok = m.names.missing(r.Bytes())
	return ok && !slices.ContainsFunc(m.entering, func(number uint32) bool { return m.find(number) == nil })
}

func (m *Machine) appendHeap(w protocol.Writer) []byte {
	for _, p := range m.processes {
		w.Bool(p.listens)
	}
	w.Uint(uint64(len(m.queue)))
	for _, in := range append([]input{m.unfinished}, m.queue...) {
		w.Uint(uint64(in.from))
		w.Bytes(in.frame)
	}
	return m.heap.AppendBinary(w)
}

// restoreHeap reads what appendHeap writes, which is the rest of r.
func (m *Machine) restoreHeap(r *protocol.Reader) (err error) {
	for _, p := range m.processes {
		p.listens = r.Bool()
	}
	next := func() input { return input{uint32(r.Uint()), bytes.Clone(r.Bytes())} }
	count := r.Uint()
	for m.unfinished = next(); count > 0 && !r.Failed; count-- {
		in := next()
		m.queue, m.queued = append(m.queue, in), m.queued+len(in.frame)
	}

	m.heap, err = heap.Restore(r.Take(uint64(len(r.Rest))), (*heapOwner)(m))
	if err == nil {
		m.heap.SetOperator(m.operator.pause.Operator)
	}
	return err
}

func writeToken(w *protocol.Writer, t *token) {
	w.Uint(uint64(t.writer))
	w.Uint(uint64(t.lastWriter))
	w.Byte(byte(t.meets))
	w.Byte(byte(t.recalledNeeds))
	w.Bool(t.recalledWrite)

	w.Uint(uint64(len(t.readers)))
	for _, r := range t.readers {
		w.Uint(uint64(r.process))
		w.Bool(r.invalidated)
	}
	w.Uint(uint64(len(t.requests)))
	for _, r := range t.requests {
		w.Uint(uint64(r.process))
		w.Bool(r.write)
		w.Byte(byte(r.needs))
	}
}

// Restore returns the machine whose state AppendBinary wrote. It keeps no reference to state.
func Restore(state []byte, send Send) (*Machine, error) {
	r := &protocol.Reader{Rest: state}
	version := r.Byte()
	if version < versionWithoutHeap || version > versionWithGuesses {
		return nil, ErrMalformed
	}
	m := New(send)
	m.lastNumber, m.ended, m.code, m.text = uint32(r.Uint()), r.Bool(), int(r.Uint()), r.Text()

	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		m.processes = append(m.processes, &process{
			number: uint32(r.Uint()), sent: r.Uint(), stuckAt: r.Uint(), idle: r.Uint(),
			joining: r.Bool(), held: bytes.Clone(r.Bytes()), partial: bytes.Clone(r.Bytes()),
		})
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		key := protocol.Key{Object: r.Uint(), Offset: r.Uint()}
		m.storeToken(key, readToken(r))
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		g := protocol.Goroutine{ID: r.Uint(), To: uint32(r.Uint()), Pinned: r.Bool(), Name: r.Text(), Body: bytes.Clone(r.Bytes())}
		m.goroutines[g.ID] = goroutine{Goroutine: g, seen: r.Bool()}
	}

	if version >= versionOfCopies && !m.readCopies(r) || version >= versionWithRoles && !m.readRoles(r) {
		return nil, ErrMalformed
	}
	if version >= versionOfChange {
		m.readOperator(r)
	}
	if version >= versionOfCounting && !m.readStatistics(r) {
		return nil, ErrMalformed
	}
	if version >= versionWithGuesses {
		for _, p := range m.processes {
			p.knowsGuesses = r.Bool()
		}
	}
	if version >= versionWithHeap && m.restoreHeap(r) != nil {
		return nil, ErrMalformed
	}
	if r.Failed || len(r.Rest) > 0 || !m.processesValid() || !m.referencesValid() {
		return nil, ErrMalformed
	}
	return m, nil
}

func readToken(r *protocol.Reader) *token {
	t := &token{
		writer: uint32(r.Uint()), lastWriter: uint32(r.Uint()), meets: protocol.Needs(r.Byte()),
		recalledNeeds: protocol.Needs(r.Byte()), recalledWrite: r.Bool(),
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		t.readers = append(t.readers, reader{process: uint32(r.Uint()), invalidated: r.Bool()})
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		t.requests = append(t.requests, request{process: uint32(r.Uint()), write: r.Bool(), needs: protocol.Needs(r.Byte())})
	}
	return t
}

// processesValid reports whether the processes are in order, begin with home unless they are copies, and hold whole frames.
func (m *Machine) processesValid() bool {
	if m.ended || m.lastNumber == 0 {
		return len(m.processes) == 0
	}

	var previous uint32
	for _, p := range m.processes {
		held := p.held
		for len(held) >= protocol.HeaderSize && protocol.FrameSize(held) <= int64(len(held)) {
			held = held[protocol.FrameSize(held):]
		}
		if p.number <= previous || len(held) > 0 {
			return false
		}
		previous = p.number
	}
	return previous <= m.lastNumber && (m.find(protocol.Home) == nil) == m.ofCopies
}

// referencesValid reports whether tokens and goroutines name only live processes.
func (m *Machine) referencesValid() bool {
	states := map[*packedToken]bool{}
	m.tokens.each(func(_ protocol.Key, packed *packedToken) { states[packed] = true })
	for packed := range states {
		t := packed.unpack()
		if t.writer != 0 && m.find(t.writer) == nil ||
			slices.ContainsFunc(t.readers, func(r reader) bool { return m.find(r.process) == nil }) ||
			slices.ContainsFunc(t.requests, func(r request) bool { return m.find(r.process) == nil }) {
			return false
		}
	}
	for _, g := range m.goroutines {
		if m.find(g.To) == nil {
			return false
		}
	}
	return true
}
