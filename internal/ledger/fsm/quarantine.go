package fsm

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A writer that panics logs a report, and discards its state (docs/adr/replica-checks.md). From the reports all
// replicas derive the same quarantines. freeze.go says what becomes of a frozen object.

const (
	// panicsToConfirm is how often a culprit must panic before it is set aside. One panic may come from
	// the memory or disk of one hub, which a reload repairs.
	panicsToConfirm = 2

	// panicsToFreeze is how many panics the operations and tasks of an object may cause before it is frozen as a whole.
	panicsToFreeze = 12

	// maxStacks is how many quarantines keep their stack traces.
	maxStacks = 32
)

// quarantineState is the part of a State that concerns quarantines.
type quarantineState struct {
	quarantines    []*quarantine     // oldest first
	lastQuarantine uint64            // the ID of the latest
	lingering      []machine.Session // have ended, but have frozen objects open; see freeze.go

	byCulprit map[proto.Culprit]*quarantine // the same quarantines; nil if there are none
	evicted   *session                      // Apply ends it after the entry
	inHand    inHand
}

// A quarantine counts the panics of one culprit, and has the report of the latest.
type quarantine struct {
	proto.Panic
	id       uint64
	panics   uint64
	enforced bool // its task was parked, or its operation has ended a session
}

// effect returns one of the values of proto.QuarantineState.Effect. q may be nil.
func (q *quarantine) effect() string {
	switch {
	case q == nil || q.Object == "" || q.panics < panicsToConfirm:
		return proto.EffectNone
	case q.Operation != 0:
		return proto.EffectRefused
	case q.Task != 0:
		return proto.EffectParked
	}
	return proto.EffectFrozen
}

// reason returns the text of the error that callers get.
func (q *quarantine) reason() string {
	return fmt.Sprintf("the hub has quarantined %s, because it made the ledger panic: see quarantine %d in `distgear quarantine`", q.Description, q.id)
}

// applyCheckFields applies the fields of an EntryCluster that came with proto.LevelChecks.
func (s *State) applyCheckFields(extension []byte) {
	if !s.rules.Checks {
		return
	}

	if c, ok := proto.ParseCheck(extension); ok {
		s.applyCheck(&c)
	}
	if field, ok := binenc.Field(extension, proto.TagPanic); ok {
		s.applyPanic(field)
	}
	if q := s.findQuarantine(binenc.UintField(extension, proto.TagPark)); q != nil {
		q.enforced = true
		s.operateTask(q, proto.TaskPark)
	}
	if q := s.findQuarantine(binenc.UintField(extension, proto.TagLift)); q != nil {
		s.lift(q)
	}
}

// applyPanic applies the report of a panic. It must call no machine: the report was stored without having been
// applied, so a panic here would stop every replica.
func (s *State) applyPanic(field []byte) {
	var report proto.Panic
	r := binenc.NewReader(field)
	if report.Read(&r); r.Bad() {
		return
	}

	q := s.recordPanic(&report)
	q.panics++
	q.enforced = false // an operator may have retried the task

	var ofObject uint64
	for _, other := range s.quarantines {
		if other.Object == q.Object {
			ofObject += other.panics
		}
	}
	if q.effect() == proto.EffectFrozen || q.Object != "" && ofObject >= panicsToFreeze {
		s.freeze(report)
	}
}

// recordPanic returns the quarantine of a report's culprit, which it adds if there is none.
func (s *State) recordPanic(report *proto.Panic) *quarantine {
	q := s.byCulprit[report.Culprit]
	if q == nil {
		s.lastQuarantine++
		q = &quarantine{id: s.lastQuarantine}
		q.Culprit = report.Culprit
		s.addQuarantine(q)
	}

	q.Panic = *report
	if slices.Index(s.quarantines, q) >= maxStacks {
		q.Stack = ""
	}
	return q
}

func (s *State) addQuarantine(q *quarantine) {
	if s.byCulprit == nil {
		s.byCulprit = map[proto.Culprit]*quarantine{}
	}
	s.quarantines, s.byCulprit[q.Culprit] = append(s.quarantines, q), q
}

func (s *State) findQuarantine(id uint64) *quarantine {
	for _, q := range s.quarantines {
		if q.id == id {
			return q
		}
	}
	return nil
}

// HasQuarantine reports whether there is a quarantine with an ID.
func (s *State) HasQuarantine(id uint64) bool { return s.findQuarantine(id) != nil }

// ParkEntries returns the entries that park the quarantined tasks. A new writer must apply them before its first tick.
func (s *State) ParkEntries() (entries [][]byte) {
	for _, q := range s.quarantines {
		if q.effect() == proto.EffectParked && !q.enforced && s.frozenBy(q.Object) == nil {
			entries = append(entries, proto.AppendPark(nil, q.id))
		}
	}
	return entries
}

// operateTask parks or retries the task of a quarantine, as an operator would.
func (s *State) operateTask(q *quarantine, action uint64) {
	x, o := s.executor(q.Object), s.names[q.Object]
	if x == nil || !s.mayCall(o) {
		return
	}

	s.beforeChange(o)
	t := x.Queue().FindNumber(q.Task)
	if t == nil || action == proto.TaskRetry && t.State != taskqueue.Parked { // an operator has dealt with it
		return
	}

	c := &call{State: s, obj: o, op: proto.Op{Verb: proto.VerbTaskOperate, A: action, B: q.Task, Val: []byte(q.reason())}}
	x.apply(c)
	c.flushEffects()
	s.scheduleTick(o)
}

// lift ends a quarantine. That of a frozen object takes those of its operations and tasks along, or else the next
// panic would freeze it again.
func (s *State) lift(q *quarantine) {
	lifted := []*quarantine{q}
	frozen := q.effect() == proto.EffectFrozen
	if frozen {
		lifted = slices.DeleteFunc(slices.Clone(s.quarantines), func(other *quarantine) bool { return other.Object != q.Object })
	}

	for _, q := range lifted {
		delete(s.byCulprit, q.Culprit)
	}
	s.quarantines = slices.DeleteFunc(s.quarantines, func(q *quarantine) bool { return s.byCulprit[q.Culprit] == nil })
	if len(s.quarantines) == 0 {
		s.byCulprit = nil
	}

	if frozen {
		s.thaw(q.Object)
	}
	for _, q := range lifted {
		if q.effect() == proto.EffectParked {
			s.operateTask(q, proto.TaskRetry)
		}
	}
}

// quarantineOfOperation returns the quarantine that keeps c.op from being applied, or nil.
func (c *call) quarantineOfOperation() *quarantine {
	if c.byCulprit == nil {
		return nil
	}
	name := c.targetName()
	if name == "" {
		return nil
	}

	if q := c.frozenBy(name); q != nil {
		return q
	}
	for _, q := range c.quarantines {
		// Most operations are on other objects, and need no fingerprint.
		if q.Object == name && q.effect() == proto.EffectRefused && q.Operation == c.op.Fingerprint() {
			return q
		}
	}
	return c.frozenOperand()
}

// refuse handles an operation that a quarantine keeps from being applied.
func (c *call) refuse(q *quarantine) {
	switch {
	case c.op.Req == 0 && (c.op.Verb == proto.VerbAbandon || c.op.Verb == proto.VerbMapDrop || c.op.Verb == proto.VerbTopicUnsubscribe):
		// These only call off later outputs, and nodes cope with outputs that come too late.

	case c.op.Req != 0 && c.op.Verb != proto.VerbClose:
		c.output = proto.Output{Code: machine.Invalid, Aux: proto.AuxReason}
		c.emit(c.who(), &c.output, q.reason())

	default:
		// The node takes the operation for done, whatever the answer. Only the end of its session corrects that.
		// If the next session repeats the operation, the object is frozen, so that it cannot be opened again.
		c.evicted = c.ses
		if q.effect() == proto.EffectRefused && q.enforced {
			c.freeze(q.Panic)
		}
		q.enforced = true
	}
}

// pageQuarantines fills p with the quarantines.
func (s *State) pageQuarantines(p *proto.Page, query proto.Query) {
	after, _ := strconv.ParseUint(query.After, 10, 64) // empty for the first page
	size := 0
	for _, q := range s.quarantines {
		if q.id <= after {
			continue
		}
		if len(p.Quarantines) == query.Limit || size > proto.MaxPageBytes {
			p.Next = strconv.FormatUint(after, 10)
			return
		}

		p.Quarantines = append(p.Quarantines, proto.QuarantineState{
			ID: q.id, Effect: q.effect(), Object: q.Object, Culprit: q.Description, Panics: int(q.panics),
			Hub: q.Hub, At: q.At, Value: q.Value, Stack: q.Stack,
		})
		after, size = q.id, size+256+len(q.Object)+len(q.Description)+len(q.Value)+len(q.Stack)
	}
}

// writeQuarantines writes the quarantines, if there has ever been one.
func (x *snapshot) writeQuarantines() {
	if x.lastQuarantine == 0 {
		return
	}

	field := binary.AppendUvarint(binary.AppendUvarint(nil, x.lastQuarantine), uint64(len(x.quarantines)))
	for _, q := range x.quarantines {
		field = binary.AppendUvarint(binary.AppendUvarint(q.Append(field), q.id), q.panics)
		field = binenc.AppendBool(field, q.enforced)
	}
	for _, id := range x.lingering {
		field = binary.AppendUvarint(field, uint64(id))
	}
	x.end(binenc.AppendField(x.begin(recFields), proto.TagQuarantines, field))
}

// readQuarantines is the inverse of writeQuarantines.
func (x *restorer) readQuarantines(field []byte) error {
	r := binenc.NewReader(field)
	x.lastQuarantine = r.Uvarint()
	for range r.Count(11) {
		q := &quarantine{}
		q.Read(&r)
		q.id, q.panics, q.enforced = r.Uvarint(), r.Uvarint(), r.Bool()
		x.addQuarantine(q)
	}
	for len(r.Rest()) > 0 {
		x.lingering = append(x.lingering, machine.Session(r.Uvarint()))
	}

	if r.Bad() {
		return errSnapshot
	}
	return nil
}
