package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// While its disk is full, a single hub answers reads as of the last stored round, although its
// state is ahead of that. A state in memory is loaded a second time for this. A state on disk has
// no room for a copy, so the writer remembers what its latest rounds have replaced.

// maxUndoBytes limits the entries of maps that are remembered for one round.
const maxUndoBytes = 8 << 20

// undoState is the part of a State that remembers. It is not replicated.
type undoState struct {
	undo     roundUndo   // of the current round; nil while nothing is remembered
	undoRoom int64       // what is left of maxUndoBytes in this round
	undos    []roundUndo // of up to Config.UndoRounds earlier rounds, oldest first
	reader   *State      // scratch; see readAside
}

// roundUndo has the objects that a round may have changed, by name.
type roundUndo map[string]*objectUndo

// objectUndo describes an object as it was before a round.
type objectUndo struct {
	kind    proto.Kind
	param   uint64
	answers [][]byte // to the plainReads of the kind
	entries machine.MapUndo[Value]
}

// plainReads are the read-only operations that have no arguments.
var plainReads = [proto.KindEnd][]proto.Verb{
	proto.KindCounter:  {proto.VerbCounterLoad},
	proto.KindLatch:    {proto.VerbLatchLoad},
	proto.KindElection: {proto.VerbElectionLeader},
	proto.KindMap:      {proto.VerbMapLen},
	proto.KindQueue:    {proto.VerbQueuePeek, proto.VerbQueueLen},
}

// beginUndoRound ends the undo of a round, and begins that of the next if the state needs one.
func (s *State) beginUndoRound() {
	if s.undo != nil {
		for name := range s.undo {
			if x := s.mapNamed(name); x != nil {
				x.RecordInto(nil)
			}
		}
		s.undos = append(s.undos, s.undo)
		s.undos = slices.Delete(s.undos, 0, max(len(s.undos)-s.cfg.UndoRounds, 0))
	}

	if s.cfg.UndoRounds > 0 && s.epoch != 0 && s.pool.UsesEngine() {
		s.undo, s.undoRoom = roundUndo{}, maxUndoBytes
	} else {
		s.undo, s.undos = nil, nil
	}
}

// mapNamed returns the map of a name, or nil.
func (s *State) mapNamed(name string) (x *sharedMap) {
	if o := s.names[name]; o != nil {
		x, _ = o.stateMachine.(*sharedMap)
	}
	return x
}

// remember adds an object that is about to change to the undo of this round.
func (s *State) remember(o *object) {
	if o.gone || plainReads[o.kind] == nil && o.kind != proto.KindExecutor && o.kind != proto.KindSpace {
		return
	}

	u := s.undo[o.name]
	if u == nil {
		u = &objectUndo{kind: o.kind, param: o.param, entries: machine.MapUndo[Value]{Room: &s.undoRoom}}
		s.undo[o.name] = u
		for _, verb := range plainReads[o.kind] {
			u.answers = append(u.answers, s.readAside(o, proto.Op{Verb: verb}))
		}
	}
	if x, ok := o.stateMachine.(*sharedMap); ok {
		x.RecordInto(&u.entries)
	}
}

// readAside answers a read without disturbing the operation that is being applied.
func (s *State) readAside(o *object, op proto.Op) []byte {
	if s.reader == nil {
		s.reader = &State{sessions: s.sessions}
	}
	s.reader.now = s.now

	c := s.reader.readCall(op)
	c.obj = o
	o.apply(c)
	return c.readOutputs()
}

// Remembers reports whether ReadBefore can look back by the given number of rounds.
func (s *State) Remembers(rounds int) bool { return s.undo != nil && rounds <= len(s.undos) }

// ReadBefore is Read as it was before the latest rounds. It returns nil if it does not know the
// answer: for an executor or a tuple space that those rounds have changed, and for the entries of a map that they have
// cleared, destroyed, or changed by more than maxUndoBytes.
func (s *State) ReadBefore(rounds int, open, op proto.Op) (outputs []byte) {
	var oldest *objectUndo
	var undos []*machine.MapUndo[Value]
	lost := false
	for _, round := range s.undos[len(s.undos)-rounds:] {
		if u := round[string(open.Key)]; u != nil {
			if oldest == nil {
				oldest = u
			}
			undos, lost = append(undos, &u.entries), lost || u.entries.Lost
		}
	}

	kind := proto.Kind(open.A)
	if oldest == nil || !op.ReadOnly() || op.Verb.Kind() != kind {
		return s.Read(open, op)
	}
	c := s.readCall(op)
	if oldest.kind != kind || !s.acceptsParam(kind, oldest.param, open.B) {
		c.answer(machine.Invalid, uint64(oldest.kind), oldest.param)
		return c.readOutputs()
	}
	if i := slices.Index(plainReads[kind], op.Verb); i >= 0 {
		return oldest.answers[i]
	}
	if kind != proto.KindMap || lost {
		return nil
	}

	x := s.mapNamed(string(open.Key))
	if x == nil { // it was emptied, and then dropped
		x = &sharedMap{}
	}
	if op.Verb != proto.VerbMapRange {
		return s.readAside(&object{kind: kind, stateMachine: &sharedMap{Map: *x.EntryBefore(undos, string(op.Key))}}, op)
	}
	c.rangePage(x.RangeBefore(undos))
	return c.readOutputs()
}
