// Package fsm is the state of a ledger: the sessions of nodes, the shared objects by name, and the
// outputs that each session is owed. It is pure: entries in, frames out.
//
//	s := fsm.New(fsm.Config{Send: publish})
//	s.Apply(now, entry) // an entry of the log, or of a round in flight to it
//	r := s.Cut()        // at the writer: the frames for the entries since the last Cut
//	r.Release()         // once the round is in the log
//
// The hub adapts it to the State of internal/ledger/replica. A session's operations are numbered,
// and applied in that order, each once. Its outputs are numbered too, and kept until it
// acknowledges them (docs/adr/0004).
//
// # Guarantees
//
// The state is a function of the entries and their times. Malformed entries change nothing and
// never panic. If the entry's head can be parsed, the sender learns that its session is over or
// that the operation is invalid.
//
// # Failures
//
// A session that leaves 32 MiB unacknowledged loses its topic subscriptions and map watches, and is
// notified of that. One that leaves 48 MiB and then acknowledges nothing for 3 s is expired.
//
// # Files
//
//   - state.go, openers.go: entries, sessions, handles and ticks
//   - sizes.go: the sizes of queues and semaphores, which follow what their openers ask for
//   - admission.go, readiness.go: operations that the writer holds back until they are quick
//   - sweep.go, ending.go: expiry and the ends of sessions, in slices
//   - emit.go, outbox.go, cut.go: outputs on their way to sessions
//   - outbox_pressure.go: operations that wait for room in an outbox
//   - kinds.go: the interface of an object's machine
//   - lock.go, election.go, sync.go, collections.go, values.go, tuples.go, executor_adapter.go: its adapters
//   - transaction.go, transaction_waits.go: several operations as one, and waits for a change
//   - room.go: the room for the ended tasks of executors, whose machine is package work
//   - program.go, program_heap.go, program_store.go: woven programs, their heaps and their paged maps
//   - budget.go, disk.go: maps and waiting work on disk, and a key-value table for any object
//   - roster.go: the membership, and the kinds that it has known
//   - history.go: the feature level, and numbers that stay unique after a restore
//   - inspect.go, summary.go, read.go, undo.go: queries and reads that bypass the log
//   - check.go, digest.go: comparing the states of replicas
//   - invariants.go: checks of the state in tests
//   - culprit.go, quarantine.go, freeze.go: what is set aside after a panic
//   - snapshot.go, snapshot_legacy.go: the current and the older formats of snapshots
package fsm

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// Config configures a State.
type Config struct {
	// Send publishes a frame for a session. Only Release calls it. It must not retain the frame.
	Send func(to machine.Session, frame []byte)

	// Deliver replaces Send in a process that is alone, and is called with each output. There is
	// one session then, and outputs are neither kept nor encoded.
	Deliver func(o *proto.Output)

	// WorkerChanged is called at the writer when a session starts or stops working for executors.
	// A new writer gets the current set from Workers. It may be nil.
	WorkerChanged func(of machine.Session, works bool)

	// SessionEvicted is called at the writer when it ends a session because of its outbox. It may be nil.
	SessionEvicted func(id machine.Session, node, reason string)

	// ProgramChanged is called at every replica when the object of a woven program appears or disappears, also
	// in Restore. It may be nil.
	ProgramChanged func(name string, exists bool)

	// Engine stores the tables of objects, and the maps and waiting work beyond Memory bytes (budget.go). If it is
	// nil, everything is in memory. Replicas may differ in both.
	Engine table.Engine
	Memory int64

	// ProgramMemory is how many bytes the heaps of all woven programs keep outside their tables. Zero
	// means no bound. Replicas may differ in it.
	ProgramMemory int64

	// RetainBytes returns how large the archives of ended runs and tasks may be. Only the writer calls it.
	// Nil means no bound.
	RetainBytes func() int64

	// Volatile says that the state has no log, no snapshots and no replicas. Only empty entries tick it,
	// and programs pause while the Engine refuses their heaps.
	Volatile bool

	// Compared says that there may be other replicas, with which checks compare this one.
	Compared bool

	// UndoRounds is how many rounds ReadBefore can look back at a writer that uses its Engine.
	UndoRounds int

	// Violated turns on the checks of invariants, and is called for each that is broken. It may be nil.
	Violated func(error)

	// For tests.
	trap    func(description string)      // see SetTrap
	applied func(now int64, entry []byte) // is called after each entry, with the part of it that the log gets
}

// State is the state of a ledger. It has no goroutines or locks, and is not safe for concurrent use.
//
// An operation takes these steps:
//
//  1. applyOps skips it unless it is the session's next.
//  2. call.apply finds the object by its handle and calls its machine.
//  3. flushEffects moves the machine's effects into the sessions' outboxes.
//  4. At the writer, Cut takes the new outputs, and Release sends them.
//
// Invariants:
//
//   - Standbys fill the same outboxes as the writer, so a new writer can resend them. Only the
//     writer has sessions in dirty, unconfirmed and over.
//   - Replicated state never depends on the order in which a Go map is walked.
//   - beforeChange is called before an object changes, so that a running snapshot has its old state.
type State struct {
	cfg            Config
	now            int64  // ledger ms
	token          uint64 // the last one issued
	epoch          uint64 // of this writer; 0: a standby
	sessions       map[machine.Session]*session
	names          map[string]*object
	census         census
	floors         [proto.KindEnd]uint64 // see constructors
	timed          map[*object]struct{}  // objects whose due is not 0
	due            int64                 // no object is due before; 0: none is
	drift          int64                 // the hub's wall clock minus now; see proto.EntryClock
	workers        map[machine.Session]bool
	ending         []*session // whose objects ticks are still closing, by ID
	transactions   *object    // nil while no session has it open
	roster         members.Roster
	knownKinds     map[string]struct{} // see rememberKinds
	activeSnapshot *snapshot           // the snapshot being written, or nil
	gen            uint32              // generation of the last snapshot
	historyState
	diskState
	budgetState
	roomState
	heapsState
	undoState
	admission
	checkState
	quarantineState

	checkCredit int // see checkInvariants

	aloneSession  *session                  // see Do
	aloneCall     call                      // reused by Do, so that it does not allocate
	output        proto.Output              // scratch
	dirty         []*session                // have outputs or a confirmation for the next Cut
	unconfirmed   []*session                // have a delayed confirmation, in the order of queuedAt; stale unless owed
	over          []machine.Session         // ended sessions that the next Cut notifies
	slow          []machine.Who             // scratch; see cutOffSlow
	overflowed    []*session                // sessions that Apply must end; may have duplicates
	effects       machine.Out[machine.None] // scratch: effects without a value
	valueEffects  machine.Out[Value]        // scratch: effects with a value
	recordEffects tuples.Out                // scratch: effects of tuple spaces
	steps         []step                    // scratch: of a transaction
}

// session is the state of one node's session.
type session struct {
	id         machine.Session
	name       string
	ttl        uint64 // ms
	stamp      uint64
	applied    uint64 // number of the last operation
	out        outbox
	handles    []*object           // by handle-1; nil: free
	open       int                 // objects that have it among their openers
	duplicates int                 // number of further handles for objects that it has open already
	unlisted   map[uint64]struct{} // those handles, and handles of destroyed objects; see markUnlisted
	queuedAt   int64               // ledger ms at which it entered State.unconfirmed; 0: it is not there
	dirty      bool
	owed       bool // a confirmation or a deferred output is delayed
	confirmNow bool // the next confirmation must not be delayed
	quiet      bool // its executors have marked it as quiet
	held       heldOps
}

// object is a named machine.
type object struct {
	name string
	stateMachine
	param uint64 // size, capacity, parties; see sizes.go for those that change
	openers
	kind       proto.Kind
	gone       bool   // destroyed
	unmeasured bool   // it is in State.unmeasured
	gen        uint32 // the last snapshot that has it, or that began before it existed; see beforeChange
}

// call is an operation being applied.
type call struct {
	*State
	ses *session
	obj *object
	op  proto.Op

	share int // in a tick: how many elements obj may sweep

	isStep bool // op is a step of a transaction
	byName bool // that step has no handle, so the machine must not take the session for its author
}

// anonymous stands for the session of a step that is byName.
const anonymous = ^machine.Session(0)

func (c *call) who() machine.Who {
	if c.byName {
		return machine.Who{Session: anonymous, Req: c.op.Req}
	}
	return machine.Who{Session: c.ses.id, Req: c.op.Req}
}

// New returns an empty state.
func New(cfg Config) *State {
	s := &State{cfg: cfg}
	s.reset()
	return s
}

func (s *State) reset() {
	if s.activeSnapshot != nil {
		s.activeSnapshot.stop()
	}
	for _, o := range s.names {
		s.reportProgram(o, false)
	}

	*s = State{cfg: s.cfg, epoch: s.epoch,
		sessions: map[machine.Session]*session{}, names: map[string]*object{}, timed: map[*object]struct{}{}, workers: map[machine.Session]bool{}}
	s.pool, s.tables = table.NewPool(s.cfg.Engine), map[*object]*table.Map{}
	s.heaps, s.knownKinds = map[*wovenProgram]struct{}{}, map[string]struct{}{}
	s.setLevel(0)
}

// nextToken returns a new token. Tokens grow with every call, with the ledger's time and with each
// term (applyCluster), so they keep growing when a log is restored, or replaced by a new one.
func (s *State) nextToken() uint64 {
	s.token = max(s.token+1, uint64(s.now)<<proto.TokenBits)
	return s.token
}

// Do applies one operation of the only session of a process that is alone. It uses the time of the
// last Apply, so the caller must call Apply first for objects that depend on the time.
func (s *State) Do(op *proto.Op) {
	if s.aloneSession == nil {
		s.aloneSession = &session{id: 1}
		s.sessions[1] = s.aloneSession
	}

	if op.Verb == proto.VerbTaskSubmit {
		s.applyRoom(s.judgeRoom())
	}

	s.aloneCall = call{State: s, ses: s.aloneSession, op: *op}
	s.aloneCall.apply()
	s.aloneCall.op.Local, s.output.Local = nil, nil
	s.boundMemory()
	s.checkInvariants()
}

// Apply applies one entry at ledger time now. An empty entry is a tick.
func (s *State) Apply(now int64, entry []byte) {
	s.unapplied = 0
	s.applyEntry(now, entry)
	if s.level < proto.MinLevel && len(entry) > 0 {
		s.hasOldHistory = true
	}

	if ses := s.evicted; ses != nil {
		s.evicted = nil
		s.endSession(ses)
	}
	s.endOverflowed()
	s.inHand.object = nil
	s.boundMemory()
	s.checkInvariants()

	if s.cfg.applied != nil {
		s.cfg.applied(now, entry[:len(entry)-s.unapplied])
	}
}

func (s *State) applyEntry(now int64, entry []byte) {
	// All entries of a round have the same time. So they share one slice of what is due.
	mayTick := len(entry) == 0 || !s.cfg.Volatile && (now > s.now || !s.rules.Sweeps)
	s.now = max(s.now, now)
	if s.due != 0 && s.due <= s.now && mayTick {
		s.tick()
	}

	if len(entry) == 0 {
		return
	}
	e, err := proto.ParseEntry(entry)
	if err != nil {
		return // without a head there is no session to notify
	}

	ses := s.sessions[e.Session]
	if ses != nil && ses.isEnding() {
		s.notifyOver(ses.id)
		return
	}

	switch e.Type {
	case proto.EntryOpen:
		if ses == nil {
			ses = &session{id: e.Session, name: string(e.Name), ttl: e.TTL}
			s.sessions[e.Session] = ses
		}
		ses.stamp = max(ses.stamp, e.Stamp)
		ses.confirmNow = true
		s.markDirty(ses)
	case proto.EntryExpire:
		if ses != nil {
			s.endSession(ses)
		}
	case proto.EntryMembers:
		s.applyDecisions(e.Decisions)
	case proto.EntryQuiet:
		if ses != nil {
			s.beforeExecutorsChange(ses)
			s.setQuiet(ses, true)
		}
	case proto.EntryClock:
		s.setClock(e.Stamp)
	case proto.EntryCluster:
		s.applyCluster(e.Extension())
		s.applyCheckFields(e.Extension())
	case proto.EntryOps, proto.EntryResend:
		if ses == nil {
			s.notifyOver(e.Session)
			return
		}
		if s.isFromOtherHistory(ses, &e) {
			s.endSession(ses)
			return
		}
		s.applyOps(ses, &e)
	}
}

// applyOps applies the acknowledgement and the new operations of an entry.
func (s *State) applyOps(ses *session, e *proto.Entry) {
	ses.stamp = max(ses.stamp, e.Stamp)
	s.acknowledge(ses, e.Ack)
	if e.Type == proto.EntryResend {
		ses.out.rewind()
		ses.confirmNow = true
	}
	s.markDirty(ses)

	if ses.quiet {
		s.beforeExecutorsChange(ses)
		s.setQuiet(ses, false)
	}

	if s.admitting {
		s.admitOps(ses, e)
		return
	}

	c := call{State: s, ses: ses}
	for n := e.First; e.Next(&c.op); n++ {
		if n <= ses.applied {
			continue // resent, and done already
		}
		if n != ses.applied+1 {
			return // an earlier one was lost; the session learns what was applied, and resends
		}
		ses.applied = n
		c.apply()
	}
}

// markDirty queues a session for the next Cut, which sends its new outputs. A standby sends
// nothing: Lead marks every session when this replica becomes the writer.
func (s *State) markDirty(ses *session) {
	if !ses.dirty && s.epoch != 0 && !ses.isEnding() {
		ses.dirty = true
		s.dirty = append(s.dirty, ses)
	}
}

// notifyOver has the next Cut notify a session that it is over. A session that ends while this
// replica is a standby is notified when it next sends an entry.
func (s *State) notifyOver(id machine.Session) {
	if s.epoch != 0 && !slices.Contains(s.over, id) {
		s.over = append(s.over, id)
	}
}

// apply applies c.op, unless it is quarantined, or the hubs lack the memory.
func (c *call) apply() {
	if c.ses == c.evicted {
		return // the operation may depend on the one that was dropped
	}

	byWork := c.removeWorkFlag()
	c.beginOperation()
	if q := c.quarantineOfOperation(); q != nil {
		c.refuse(q)
	} else if !c.refuseGrowth(byWork) {
		c.applyToObject()
	}
	c.endOperation()
}

// applyToObject applies c.op to the object that its handle names.
func (c *call) applyToObject() {
	if c.op.Verb == proto.VerbOpen {
		c.open()
		return
	}

	c.obj = c.ses.object(c.op.Handle)
	if c.obj != nil {
		c.beforeOperation()
	}

	switch {
	case c.obj == nil:
		c.answer(machine.Invalid, 0, 0)
	case c.op.Verb == proto.VerbClose:
		c.closeHandle()
	case c.obj.gone:
		c.answer(machine.Gone, 0, 0)
	case c.op.Verb == proto.VerbAbandon:
		c.obj.abandon(c, machine.Who{Session: c.ses.id, Req: c.op.A})
		c.flushEffects()
	case c.op.Verb == proto.VerbDestroy && c.obj.isStateOfCopies():
		c.invalid()
	case c.op.Verb == proto.VerbDestroy:
		c.destroyObject()
		c.answer(machine.OK, 0, 0)
	case c.op.Verb.Kind() != c.obj.kind:
		c.answer(machine.Invalid, 0, 0)
	default:
		c.sweepBefore(c.obj, &c.op)
		c.obj.apply(c)
		c.flushEffects()
		c.scheduleTick(c.obj)
	}
}

// beforeOperation saves c.obj for what needs its state before c.op.
func (c *call) beforeOperation() {
	if c.undo != nil && c.op.ReadOnly() {
		c.saveForSnapshot(c.obj) // a read may add a cacher
		c.raiseNumbers(c.obj)
		c.measureLater(c.obj) // or a block of a queue
		return
	}
	c.beforeChange(c.obj)
}

// newObject returns an empty object that is not registered.
func (s *State) newObject(name string, kind proto.Kind, param uint64) *object {
	return &object{name: name, kind: kind, param: param, stateMachine: newMachine(name, kind, param, s.floors[kind]), gen: s.gen}
}

func (ses *session) object(handle uint64) *object {
	if handle == 0 || handle > uint64(len(ses.handles)) {
		return nil
	}
	return ses.handles[handle-1]
}

// open binds Handle to the object named Key, and creates the object with kind A and parameter B if
// needed. Handles need not be consecutive: in a new session a node reopens the objects it uses under
// their old handles. If the object has another kind, or a parameter that cannot change to B (sizes.go),
// the answer is Invalid with the kind in Num and the parameter in Aux.
func (c *call) open() {
	h, name, kind := c.op.Handle, string(c.op.Key), proto.Kind(c.op.A)
	if h == 0 || h > proto.MaxHandles || c.ses.object(h) != nil || !kind.Known() || name == "" || (kind == proto.KindTransactions) != (name == proto.TransactionsName) {
		c.answer(machine.Invalid, 0, 0)
		return
	}

	o := c.names[name]
	if o == nil {
		o = c.newObject(name, kind, c.op.B)
		c.addObject(o)
	} else if !c.admitOpener(o) {
		return
	}

	c.saveForSnapshot(o)
	for uint64(len(c.ses.handles)) < h {
		c.ses.handles = append(c.ses.handles, nil)
	}
	c.ses.handles[h-1] = o
	if o.handleOf(c.ses) == 0 {
		o.addOpener(c.ses, h)
		c.askForSize(o)
	} else {
		c.ses.duplicates++
		c.ses.markUnlisted(h)
	}

	c.answer(machine.OK, 0, 0)
	if x, ok := o.stateMachine.(*executor); ok {
		c.obj = o
		x.opened(c)
	}
}

// closeHandle frees a handle. With its last handle the session loses what it holds of the object.
func (c *call) closeHandle() {
	o, h := c.obj, c.op.Handle
	c.ses.handles[h-1] = nil
	delete(c.ses.unlisted, h)

	switch primary := o.handleOf(c.ses); {
	case primary == h && c.ses.duplicates > 0 && slices.Contains(c.ses.handles, o): // another handle takes its place
		o.removeOpener(c.ses)
		other := uint64(slices.Index(c.ses.handles, o)) + 1
		o.addOpener(c.ses, other)
		c.ses.duplicates--
		if !o.gone {
			delete(c.ses.unlisted, other)
		}
	case primary == h:
		if !o.gone {
			o.expire(c)
			c.flushEffects()
			c.scheduleTick(o)
		}
		c.closeObject(o, c.ses)
	case primary != 0:
		c.ses.duplicates--
	}
	c.answer(machine.OK, 0, 0)
}

// markUnlisted records a handle that a snapshot cannot derive from the openers of the live objects.
func (ses *session) markUnlisted(handle uint64) {
	if ses.unlisted == nil {
		ses.unlisted = map[uint64]struct{}{}
	}
	ses.unlisted[handle] = struct{}{}
}

// closeObject removes a session from an object's openers, and drops the object if it is then unused
// and idle.
func (s *State) closeObject(o *object, ses *session) {
	o.removeOpener(ses)
	if o.numOpeners() == 0 && !o.gone && o.Idle() {
		s.removeObject(o)
	}
}

func (c *call) destroyObject() {
	// Other kinds have always notified their openers. A node that is not notified would keep its handle.
	switch c.obj.kind {
	case proto.KindQueue, proto.KindMap, proto.KindSpace, proto.KindLatch, proto.KindWaitGroup:
		if c.rules.Deploys {
			c.notifyGone()
		}
	default:
	}

	c.obj.destroy(c)
	c.flushEffects()
	c.obj.gone = true
	c.wakeTransactions(c.obj)
	c.obj.eachOpener(func(ses *session, handle uint64) { ses.markUnlisted(handle) })
	c.removeObject(c.obj)
}

func (s *State) removeObject(o *object) {
	if s.names[o.name] == o {
		s.census.remove(o)
		s.reportProgram(o, false)
	}
	if s.transactions == o {
		s.transactions = nil
	}
	delete(s.names, o.name)
	delete(s.timed, o)
	s.floors[o.kind] = max(s.floors[o.kind], o.floor())
	s.freeDisk(o)
}

// endSession ends a session and frees what it held.
func (s *State) endSession(ses *session) {
	s.notifyOver(ses.id)
	if s.hasFrozenOpen(ses) {
		s.linger(ses)
		return
	}
	if len(ses.handles) > closedPerTick && s.rules.Sweeps {
		s.beginEnding(ses)
		return
	}
	delete(s.sessions, ses.id)

	for _, o := range ses.handles {
		if o == nil || o.handleOf(ses) == 0 {
			continue
		}
		s.beforeChange(o)
		c := call{State: s, ses: ses, obj: o}
		if !o.gone {
			o.expire(&c)
			c.flushEffects()
			s.scheduleTick(o)
		}
		s.closeObject(o, ses)
	}
}

// answer answers the operation, if it asked for an answer.
func (c *call) answer(code machine.Code, num, aux uint64) {
	if c.op.Req != 0 {
		c.output = proto.Output{Code: code, Num: num, Aux: aux}
		c.emit(c.who(), &c.output, "")
	}
}

func (c *call) invalid() { c.answer(machine.Invalid, 0, 0) }

// flushEffects moves a machine's effects into the outboxes, and wakes the transactions that waited for
// the change.
func (c *call) flushEffects() {
	if c.cfg.trap != nil {
		c.springTrap()
	}

	for i := range c.effects.Effects {
		e := &c.effects.Effects[i]
		c.output = proto.Output{Code: e.Code, Num: e.Num, Aux: e.Aux}
		c.emit(e.To, &c.output, e.Key)
	}
	for i := range c.valueEffects.Effects {
		e := &c.valueEffects.Effects[i]
		c.output = proto.Output{Code: e.Code, Num: e.Num, Aux: e.Aux, Str: e.Val.S, Local: e.Val.X}
		c.emit(e.To, &c.output, e.Key)
	}
	for i := range c.recordEffects.Effects {
		e := &c.recordEffects.Effects[i]
		c.output = proto.Output{Code: e.Code, Num: e.Num, Aux: e.Aux, Val: e.Val}
		c.emit(e.To, &c.output, "")
	}

	c.effects.Reset()
	c.valueEffects.Reset()
	c.cutOffSlow()
	c.wakeTransactions(c.obj)
	c.recordEffects.Reset()
}

// scheduleTick records when an object needs its next tick.
func (s *State) scheduleTick(o *object) {
	d := s.dueOf(o)
	if d == 0 {
		if len(s.timed) > 0 {
			delete(s.timed, o)
		}
		return
	}

	s.timed[o] = struct{}{}
	if s.due == 0 || d < s.due {
		s.due = d
	}
}

// dueOf returns the ledger time in ms at which an object needs a tick, or 0 for never.
func (s *State) dueOf(o *object) int64 {
	if s.isFrozen(o) {
		return 0
	}

	d := o.due()
	if o.kind == proto.KindExecutor && d != 0 {
		d = max(d-s.drift, 1)
	}
	return d
}

// tick ticks the objects that are due, in the order of their names.
func (s *State) tick() {
	s.lingerInsteadOfEnding()
	s.continueEnding()

	var ready []*object
	for o := range s.timed {
		if s.mayCall(o) && s.dueOf(o) <= s.now {
			ready = append(ready, o)
		}
	}
	slices.SortFunc(ready, func(a, b *object) int { return strings.Compare(a.name, b.name) })

	for _, o := range ready {
		s.beforeChange(o)
		c := call{State: s, obj: o, share: sweepShare(len(ready))}
		c.tickObject()
	}

	s.scheduleAllTicks()
}

// scheduleAllTicks finds out when the state is due.
func (s *State) scheduleAllTicks() {
	if s.due = 0; len(s.ending) > 0 {
		s.due = max(s.now, 1)
	}
	for o := range s.timed {
		s.inHand.object = o
		s.scheduleTick(o)
	}
	s.inHand.object = nil
}

// Due returns the ledger time in ms at which the state needs its next tick, or 0 for never.
func (s *State) Due() int64 {
	i := 0
	for i < len(s.unconfirmed) && !s.unconfirmed[i].owed { // another frame has confirmed it
		s.unconfirmed[i].queuedAt = 0
		i++
	}
	s.unconfirmed = slices.Delete(s.unconfirmed, 0, i)

	if len(s.unconfirmed) == 0 {
		return s.due
	}
	d := s.unconfirmed[0].queuedAt + confirmWithin
	if s.due != 0 {
		d = min(d, s.due)
	}
	return d
}

// Lead makes this the writer's state. The next Cut resends every session's unacknowledged outputs.
func (s *State) Lead(epoch uint64) {
	s.LeadSilently(epoch)
	s.Greet()
}

// LeadSilently is Lead for a writer that cannot hear the sessions yet. It calls Greet when it can.
func (s *State) LeadSilently(epoch uint64) {
	s.epoch = epoch
	s.dropCheck()
	s.beginUndoRound()
}

// Greet has the next Cut send a frame to every session, with all its unacknowledged outputs.
func (s *State) Greet() {
	for _, ses := range s.sessions {
		ses.out.rewind()
		ses.confirmNow = true
		s.markDirty(ses)
	}
}

// Follow makes this a standby's state. It drops what was queued for Cut, and keeps the outboxes.
func (s *State) Follow() {
	s.epoch = 0
	s.endPreparation()
	s.beginUndoRound()
	s.dropAllHeld()
	for _, ses := range s.unconfirmed {
		ses.owed, ses.queuedAt = false, 0
	}
	for _, ses := range s.dirty {
		ses.dirty = false
	}
	s.unconfirmed, s.dirty, s.over = nil, nil, nil
}
