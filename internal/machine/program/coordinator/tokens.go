package coordinator

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// token is the state of a Key that some process has wanted or released.
type token struct {
	writer     uint32 // 0 if there is none
	lastWriter uint32
	meets      protocol.Needs // while there is no writer
	readers    []reader
	requests   []request // oldest first; of each process at most one to read and one to write

	// The sum of the Recalls sent to the present writer.
	recalledNeeds protocol.Needs
	recalledWrite bool
}

type reader struct {
	process     uint32
	invalidated bool // it has been sent an Invalidate
}

// request is a Want that waits.
type request struct {
	process uint32
	write   bool
	needs   protocol.Needs // 0 for a guess
}

// packedToken is a token between two messages, encoded as in a snapshot. A program may have millions
// of tokens, but in few different states. Those in one state share its bytes, so a token costs no
// more than its place in the table, even if it has readers.
type packedToken struct {
	encoded []byte // never changed
	unused  bool   // no process has or wants it
}

func (p *packedToken) unpack() *token { return readToken(&protocol.Reader{Rest: p.encoded}) }

// maxStates bounds the memory of a packer. Tokens in a state that it has forgotten keep their bytes.
const maxStates = 4096

// packer returns the same packedToken for tokens in the same state.
type packer struct {
	states  map[string]*packedToken
	scratch protocol.Writer
}

func (p *packer) pack(t *token) *packedToken {
	slices.SortFunc(t.readers, func(a, b reader) int { return cmp.Compare(a.process, b.process) }) // for fewer states
	p.scratch = p.scratch[:0]
	writeToken(&p.scratch, t)
	if packed := p.states[string(p.scratch)]; packed != nil {
		return packed
	}

	if p.states == nil || len(p.states) == maxStates {
		p.states = map[string]*packedToken{}
	}
	packed := &packedToken{slices.Clone(p.scratch), t.writer == 0 && len(t.readers)+len(t.requests) == 0}
	p.states[string(p.scratch)] = packed
	return packed
}

// token returns a copy of the state of a key, which at first is with the maker of the object.
func (m *Machine) token(key protocol.Key) *token {
	if packed := m.tokens.get(key); packed != nil {
		return packed.unpack()
	}

	t := &token{writer: protocol.Maker(key.Object)}
	if m.find(t.writer) == nil || m.heap != nil && m.heap.HasLeftItsMaker(key.Object) {
		t.free(protocol.Everything)
	}
	return t
}

func (m *Machine) storeToken(key protocol.Key, t *token) {
	m.tokens.set(key, m.packer.pack(t))
}

// hasLetGo reports whether a message about a token has crossed the answer to its sender's drop.
func (m *Machine) hasLetGo(from uint32, key protocol.Key) bool {
	return m.heap != nil && !m.heap.Holds(from, key.Object)
}

func (m *Machine) want(from uint32, message *protocol.Message) {
	if m.hasLetGo(from, message.Key) {
		return
	}
	t := m.token(message.Key)
	defer m.storeToken(message.Key, t)

	isReader := slices.ContainsFunc(t.readers, func(r reader) bool { return r.process == from })
	if t.writer == from || isReader && !message.Write {
		return
	}

	if message.Count == protocol.Guess {
		m.guess(from, message.Key, t, message.Write)
		return
	}
	t.forgetGuessesAgainst(from)

	needs := protocol.Always
	if message.Write {
		needs = message.Needs
	}
	if i := slices.IndexFunc(t.requests, func(r request) bool { return r.process == from && r.write == message.Write }); i >= 0 {
		t.requests[i].needs |= needs
	} else {
		t.requests = append(t.requests, request{process: from, write: message.Write, needs: needs})
	}
	m.serve(message.Key, t)
}

func (m *Machine) release(from uint32, release protocol.Release) {
	if m.hasLetGo(from, release.Key) {
		return
	}
	t := m.token(release.Key)
	switch {
	case t.writer == from:
		t.free(release.Meets)
		if release.KeepRead {
			t.readers = append(t.readers, reader{process: from})
			t.keepReader(from)
		}
	case release.KeepRead:
		t.keepReader(from)
	default:
		t.removeReader(from)
	}
	m.serve(release.Key, t)
	m.storeToken(release.Key, t)
}

// freeTokens takes a lost process out of all tokens.
func (m *Machine) freeTokens(lost uint32) {
	r := removal{machine: m, process: lost}
	for id := range m.tokens.objects() {
		if m.tokens.update(id, r.apply); m.ofCopies && m.find(protocol.Maker(id)) == nil {
			m.tokens.forgetIfUnused(id)
		}
	}
	r.serveWanted()
}

// takeTokens takes a process out of the tokens of an object that it has let go of.
func (m *Machine) takeTokens(process uint32, id uint64) {
	r := removal{machine: m, process: process}
	m.tokens.update(id, r.apply)
	if m.ofCopies && (m.find(protocol.Maker(id)) == nil || m.heap.HasLeftItsMaker(id)) {
		m.tokens.forgetIfUnused(id)
	}
	r.serveWanted()
}

// A removal takes a process out of many tokens. They are in few states, so it works out each only once.
type removal struct {
	machine *Machine
	process uint32
	results map[*packedToken]*packedToken // of the states without requests
	wanted  []protocol.Key                // the other tokens
}

func (r *removal) apply(key protocol.Key, before *packedToken) *packedToken {
	if after := r.results[before]; after != nil {
		return after
	}

	t := before.unpack()
	t.remove(r.process)
	after := r.machine.packer.pack(t)
	switch {
	case len(t.requests) > 0:
		r.wanted = append(r.wanted, key)
	case r.results == nil:
		r.results = map[*packedToken]*packedToken{before: after}
	default:
		r.results[before] = after
	}
	return after
}

func (r *removal) serveWanted() {
	m := r.machine
	slices.SortFunc(r.wanted, compareKeys)
	for _, key := range r.wanted {
		t := m.token(key)
		m.serve(key, t)
		m.storeToken(key, t)
	}
}

// serve grants a token to the oldest requests that it meets, and asks for it back on behalf of the
// rest. A request that waits for readers holds up those behind it, or readers could starve it.
func (m *Machine) serve(key protocol.Key, t *token) {
	for t.writer == 0 {
		i := slices.IndexFunc(t.requests, func(r request) bool { return r.needs&t.meets != 0 })
		if i < 0 {
			i = slices.IndexFunc(t.requests, request.isGuess)
		}
		if i < 0 {
			return
		}

		next := t.requests[i]
		if next.write {
			if m.invalidateReaders(key, t, next) {
				return
			}
			t.writer, t.meets, t.readers = next.process, 0, t.readers[:0]
			t.removeRequests(next.process)
		} else {
			t.readers = append(t.readers, reader{process: next.process})
			t.requests = slices.Delete(t.requests, i, i+1)
		}
		if m.heap != nil {
			m.heap.Supply(next.process, key.Object, next.write)
		}
		if m.ofCopies {
			m.moves.count(key, next.write, m.heap.ShapeOf)
		}
		m.send(m.find(next.process), &protocol.Message{Kind: protocol.Grant, Key: key, Write: next.write, Process: t.lastWriter})
		if next.write {
			m.recallForGuesses(key, t)
		}
	}
	m.recall(key, t)
}

// invalidateReaders asks all readers but the next writer for the token, and reports whether an
// answer is outstanding. That may be the next writer's own, to an earlier Invalidate.
func (m *Machine) invalidateReaders(key protocol.Key, t *token, nextWriter request) (outstanding bool) {
	invalidate := protocol.Message{Kind: protocol.Invalidate, Key: key}
	if nextWriter.isGuess() {
		invalidate.Count = protocol.Guess
	}

	for i := range t.readers {
		r := &t.readers[i]
		if r.process != nextWriter.process && !r.invalidated {
			r.invalidated = true
			m.send(m.find(r.process), &invalidate)
		}
		outstanding = outstanding || r.invalidated
	}
	return outstanding
}

// recall sends the writer a Recall, unless earlier ones cover all requests.
func (m *Machine) recall(key protocol.Key, t *token) {
	needs, write := t.recalledNeeds, t.recalledWrite
	for _, r := range t.requests {
		needs |= r.needs
		write = write || r.write && !r.isGuess()
	}
	if needs != t.recalledNeeds || write != t.recalledWrite {
		t.recalledNeeds, t.recalledWrite = needs, write
		m.send(m.find(t.writer), &protocol.Message{Kind: protocol.Recall, Key: key, Needs: needs, Write: write})
	}
}

// free takes the token from its writer.
func (t *token) free(meets protocol.Needs) {
	t.writer, t.lastWriter = 0, t.writer
	t.meets = meets | protocol.Always | protocol.Unowned
	t.recalledNeeds, t.recalledWrite = 0, false
}

// remove takes a process out of the token without its help.
func (t *token) remove(process uint32) {
	if t.writer == process {
		t.free(protocol.Everything)
	}
	t.removeReader(process)
	t.removeRequests(process)
}

func (t *token) removeReader(process uint32) {
	t.readers = slices.DeleteFunc(t.readers, func(r reader) bool { return r.process == process })
}

func (t *token) removeRequests(process uint32) {
	t.requests = slices.DeleteFunc(t.requests, func(r request) bool { return r.process == process })
}

func compareKeys(a, b protocol.Key) int {
	return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Offset, b.Offset))
}

// forget drops the tokens of objects that a run without a heap has freed.
func (m *Machine) forget(objects []uint64) {
	for _, id := range objects {
		m.tokens.forget(id)
	}
}
