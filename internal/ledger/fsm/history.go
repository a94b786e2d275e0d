package fsm

import "github.com/distgear/distgear/internal/ledger/proto"

// A log that was restored, or begun anew, does not know which numbers its lost future has given out,
// and a hub cannot tell a restore from a restart. So from proto.LevelHistory on, every term of a
// writer begins with an entry that has the wall clock, and IDs, revisions, task numbers and fencing
// tokens continue above a number that is derived from it (docs/adr/feature-level.md).
//
// An object learns of that number when it next changes: a walk over all objects would hold up the
// new writer. The numbers of topics and barriers do not jump, since subscribers and parties count on
// consecutive ones.

// historyState is the part of a State that describes the cluster.
type historyState struct {
	level       proto.Level // 0: none was logged
	rules       proto.Rules // see setLevel
	termBegan   int64       // ms since 1970; 0 below proto.LevelHistory
	numberFloor uint64      // numberFloorAt(termBegan)
	erasure     proto.Erasure

	hasOldHistory bool // see NeedsSnapshot; not replicated
}

// An object may use 1<<numberBits numbers for each ms of a term. Counted from numberEra, the numbers
// stay below 1<<53, which JavaScript represents exactly, until the year 2094.
const (
	numberBits = 12
	numberEra  = 1_735_689_600_000 // the beginning of 2025, in ms since 1970
)

func numberFloorAt(termBegan int64) uint64 { return uint64(max(termBegan-numberEra, 0)) << numberBits }

// Level returns the cluster's feature level, or 0 if the log has none.
func (s *State) Level() proto.Level { return s.level }

// setLevel sets the feature level, and the rules that follow from it.
func (s *State) setLevel(level proto.Level) {
	s.level, s.rules = level, level.Rules()

	// A state without a log has no level, and no replica to agree with. It takes the rules for what it keeps.
	switch r := &s.rules; {
	case s.cfg.Deliver != nil:
		r.KeepsAll, r.Workflows, r.Checks, r.Strict = true, true, true, true
	case s.cfg.Volatile:
		r.Heaps, r.Copies, r.StateTools = true, true, true
	}
}

// TermBegan returns the latest beginning of a term that the log has, in ms since 1970, or 0.
func (s *State) TermBegan() int64 { return s.termBegan }

// Now returns the ledger time of the last entry, in ms.
func (s *State) Now() int64 { return s.now }

// NeedsSnapshot reports whether the state has come from an entry or a snapshot below proto.MinLevel, and no snapshot
// at that level has replaced those yet. Once one has, no start needs the old rules again.
func (s *State) NeedsSnapshot() bool { return s.hasOldHistory }

// applyCluster applies the extension of an EntryCluster or of a snapshot. Neither the level nor a
// number ever falls.
func (s *State) applyCluster(extension []byte) {
	level, termBegan := proto.ClusterFields(extension)
	before := s.rules
	s.setLevel(max(s.level, level))
	if !s.rules.Sweeps {
		return
	}

	s.termBegan = max(s.termBegan, termBegan)
	s.numberFloor = numberFloorAt(s.termBegan)
	s.token = max(s.token, uint64(s.termBegan)<<proto.TokenBits)

	if !s.rules.KeepsAll {
		return
	}
	if !before.KeepsAll {
		for _, m := range s.roster.Members() {
			s.rememberKinds(m.Kinds)
		}
	}
	s.applyRetentionFields(extension)
	s.applyErasureFields(extension)
}

// raiseNumbers makes an object continue above the numbers of all earlier terms.
func (s *State) raiseNumbers(o *object) {
	if s.numberFloor == 0 {
		return
	}

	switch x := o.stateMachine.(type) {
	case *sharedMap:
		x.SkipRevisions(s.numberFloor)
	case *tupleSpace:
		x.SkipRevisions(s.numberFloor)
	case *executor:
		x.Queue().AddEndedOutside(s.numberFloor, 0)
	}
}

// isFromOtherHistory reports whether an entry acknowledges outputs that this state never had. Its
// node has seen a future that a restore has removed.
func (s *State) isFromOtherHistory(ses *session, e *proto.Entry) bool {
	return e.Ack > ses.out.last && s.rules.Sweeps
}

// reservedBits is numberBits for the numbers that counters reserve. People read and type them, in the
// IDs of hypotheses, so they are kept shorter.
const reservedBits = 2

// reservationGap returns by how much a counter with this value must jump ahead before c.op, a
// VerbCounterAdd.
func (c *call) reservationGap(value int64) int64 {
	floor := int64(c.numberFloor >> (numberBits - reservedBits))
	if c.op.B != 1 || floor == 0 || value >= floor {
		return 0
	}
	return floor - value
}
