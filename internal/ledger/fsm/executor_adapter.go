package fsm

import (
	"cmp"
	"encoding/json"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// executor adapts work.Executor to stateMachine.
type executor struct {
	work.Executor
	topic   string // name of the topic of its lifecycle events
	counted budgetShare
}

func newExecutor(name string, floor uint64) stateMachine {
	return &executor{Executor: *work.NewExecutor(name, floor), topic: name + proto.LifecycleSuffix}
}

// wallTime returns executor time: ledger time, corrected by EntryClock. So a task that falls due
// while no hub runs is due as soon as one runs again.
func (s *State) wallTime() int64 { return max(s.now+s.drift, 0) }

// executorCall converts c to the Call that an Executor takes.
func (c *call) executorCall() work.Call {
	x := work.Call{Executor: c.obj.name, Op: c.op, Now: c.wallTime(), Ledger: c, Rules: c.rules, NoRoom: c.full}
	if c.refusesIDs {
		x.NoRoom, x.NoMemory = true, true
	}
	if c.ses != nil {
		x.By = c.ses.id
	}
	x.Observed = c.lifecycleTopic() != nil
	return x
}

// lifecycleTopic returns the topic of the executor's lifecycle events, or nil if it has no
// subscribers.
func (c *call) lifecycleTopic() *object {
	x, ok := c.obj.stateMachine.(*executor)
	if !ok {
		return nil
	}

	if o := c.names[x.topic]; o != nil {
		if t, ok := o.stateMachine.(*topic); ok && t.Subscribers() > 0 {
			return o
		}
	}
	return nil
}

// Publish implements work.Ledger.
func (c *call) Publish(event *work.LifecycleEvent) {
	o := c.lifecycleTopic()
	if o == nil {
		return
	}

	b, err := json.Marshal(event)
	if err != nil {
		return // cannot happen: the event has only strings and numbers
	}
	v := Value{X: json.RawMessage(b)}
	if c.cfg.Deliver == nil {
		v = Value{S: codecJSON + string(b)}
	}

	t := &call{State: c.State, obj: o}
	o.stateMachine.(*topic).Topic.Publish(&t.valueEffects, machine.Who{}, v)
	t.flushEffects()
}

// codecJSON is the prefix of a value that is encoded as JSON (internal/base/codec).
const codecJSON = "j"

// Table implements work.Ledger.
func (c *call) Table() (*table.Map, *archive.Codec) { return c.table(), &c.codec }

// Emit implements work.Ledger.
func (c *call) Emit(to machine.Who, o *proto.Output) { c.emit(to, o, "") }

// Timekeeper implements work.Ledger. A session that has just opened the executor is asked at once: it is
// alive, while older sessions may belong to nodes that died with the hub. If a session answers that
// it does not know the time, the next one is asked.
func (c *call) Timekeeper(turn int64) machine.Session {
	if c.op.Verb == proto.VerbOpen && c.op.Handle != 0 { // VerbOpen is also the verb of a call without an operation, which has no handle
		return c.ses.id
	}

	all := c.timekeepers()
	if c.op.Verb == proto.VerbScheduleNext && int64(c.op.B) == taskqueue.NextTimeUnknown {
		if i := slices.Index(all, c.ses.id) + 1; i < len(all) {
			return all[i]
		}
		return 0 // every session was asked in this turn
	}
	if len(all) == 0 {
		return 0
	}
	return all[turn%int64(len(all))]
}

// timekeepers returns the sessions that have the executor open, the most likely to answer first.
// Workers lead, because the hub soon notices their silence, and quiet sessions come last. Among
// equals the newest comes first.
func (c *call) timekeepers() []machine.Session {
	x := c.obj.stateMachine.(*executor) //nolint:forcetypeassert // only executors ask
	rank := func(ses *session) int {
		switch {
		case ses.quiet:
			return 2
		case x.IsWorker(ses.id):
			return 0
		}
		return 1
	}

	var all []*session
	c.obj.eachOpener(func(ses *session, _ uint64) {
		leaves := ses == c.ses && (c.op.Verb == proto.VerbClose || c.sessions[ses.id] == nil)
		if !leaves {
			all = append(all, ses)
		}
	})
	slices.SortFunc(all, func(a, b *session) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.id, a.id)) })

	ids := make([]machine.Session, len(all))
	for i, ses := range all {
		ids[i] = ses.id
	}
	return ids
}

// Node implements work.Ledger.
func (c *call) Node(of machine.Session) string {
	if c.ses != nil && c.ses.id == of { // it may end in this very call
		return c.ses.name
	}
	return c.nodeName(of)
}

func (x *executor) apply(c *call) {
	xc := c.executorCall()
	x.Apply(&xc)
	x.NotifyOtherExecutor(c)
	if x.TakePauseChange() {
		c.spreadPauses()
	}
	if c.op.Verb == proto.VerbWorkerOffer || c.op.Verb == proto.VerbWorkerWithdraw {
		c.updateWorker(c.ses.id)
	}
}

func (x *executor) abandon(c *call, who machine.Who) {
	xc := c.executorCall()
	x.Abandon(&xc, who)
}

func (x *executor) expire(c *call) {
	xc := c.executorCall()
	xc.Evicted = c.isEvicted(c.ses)
	x.Expire(&xc)
	x.NotifyOtherExecutor(c)
	c.updateWorker(c.ses.id)
}

func (x *executor) destroy(c *call) {
	c.notifyGone()
	for _, id := range x.Destroy(c) {
		c.updateWorker(id)
	}
}

func (x *executor) floor() uint64 { return x.Last() }
func (x *executor) due() int64    { return x.Due() }

func (x *executor) tick(c *call) {
	xc := c.executorCall()
	if xc.Sweeps {
		x.Sweep(&xc, c.share)
	} else {
		x.Tick(&xc, sweptPerTick)
	}
	x.NotifyOtherExecutor(c)
}

func (x *executor) opened(c *call) {
	xc := c.executorCall()
	x.Opened(&xc)
}

func (x *executor) quiet(c *call, quiet bool) {
	xc := c.executorCall()
	x.SetQuiet(&xc, quiet)
	x.NotifyOtherExecutor(c)
}

// setQuiet notifies a session's executors that it is quiet, or has been heard again.
func (s *State) setQuiet(ses *session, quiet bool) {
	ses.quiet = quiet
	for _, o := range ses.handles {
		if o == nil || o.gone || o.handleOf(ses) == 0 {
			continue
		}
		if x, ok := o.stateMachine.(*executor); ok && s.mayCall(o) {
			x.quiet(&call{State: s, ses: ses, obj: o}, quiet)
			s.scheduleTick(o)
		}
	}
}

// updateWorker records whether a session works for any executor, and reports a change to
// Config.WorkerChanged.
func (s *State) updateWorker(id machine.Session) {
	ses := s.sessions[id]
	on := ses != nil && ses.isWorker()
	if on != s.workers[id] {
		if on {
			s.workers[id] = true
		} else {
			delete(s.workers, id)
		}
		if s.cfg.WorkerChanged != nil && s.epoch != 0 {
			s.cfg.WorkerChanged(id, on)
		}
	}
}

// Workers returns the sessions that work for executors, sorted.
func (s *State) Workers() []machine.Session { return slices.Sorted(maps.Keys(s.workers)) }

func (ses *session) isWorker() bool {
	return slices.ContainsFunc(ses.handles, func(o *object) bool {
		if o == nil || o.gone {
			return false
		}
		x, ok := o.stateMachine.(*executor)
		return ok && x.IsWorker(ses.id)
	})
}

// setClock sets the offset of the hub's wall clock from ledger time, and reschedules the ticks.
func (s *State) setClock(wall uint64) {
	s.drift = int64(min(wall, work.MaxDelay)) - s.now
	s.scheduleAllTicks()
}

// executorState returns an executor's summary, converted to ledger time.
func (s *State) executorState(name string, x *executor) proto.ExecutorState {
	st := x.State(name, s.wallTime(), s.roster.Serves)
	st.ShiftTimes(-s.drift)
	st.NoRoom = s.full
	return st
}

// executor returns the executor with the given name, or nil.
func (s *State) executor(name string) *executor {
	if o := s.names[name]; o != nil {
		if x, ok := o.stateMachine.(*executor); ok {
			return x
		}
	}
	return nil
}

// pageTasks fills p with the tasks that match q, or the one named by q.ID.
func (s *State) pageTasks(p *proto.Page, q proto.Query) {
	x := s.executor(q.Executor)
	if x == nil {
		return
	}

	p.Executors = []proto.ExecutorState{s.executorState(q.Executor, x)} // shows that the executor exists
	p.Tasks, p.Next = x.Tasks(q, s.nodeName)
	for i := range p.Tasks {
		p.Tasks[i].ShiftTimes(-s.drift)
	}
}

// Refers is Executor.Refers for the executor with the given name.
func (s *State) Refers(name, id, val string) (known, refers bool) {
	if x := s.executor(name); x != nil {
		return x.Refers(id, val)
	}
	return false, false
}

// Unacknowledged implements work.Ledger.
func (c *call) Unacknowledged(of machine.Session) int {
	if ses := c.sessions[of]; ses != nil {
		return ses.out.size
	}
	return 0
}

// acknowledge drops a session's outputs up to the number n. If that makes room for leases, its executors continue.
func (s *State) acknowledge(ses *session, n uint64) {
	wasFull := ses.out.size >= leaseWindow
	ses.out.ack(min(n, ses.out.last))
	if !wasFull || ses.out.size >= leaseWindow || !s.rules.Checks || !s.workers[ses.id] {
		return
	}

	var names []string
	for i, o := range ses.handles {
		if o != nil && o.kind == proto.KindExecutor && !o.gone && o.handleOf(ses) == uint64(i+1) && !s.isFrozen(o) {
			names = append(names, o.name)
		}
	}

	// The first executor may take all the room, so each must be the first now and then. The number is hashed because
	// it may grow by the same amount each time.
	hash := fnv.New32a()
	_, _ = hash.Write(strconv.AppendUint(nil, n, 10)) // it cannot fail
	first := int(hash.Sum32() >> 8)
	for i := range names {
		s.CallExecutor(names[(first+i)%len(names)], (*work.Executor).ResumeLeasing)
	}
}

// An executor is freezable: a snapshot writes it task by task.

func (x *executor) elements() int { return x.Elements() }

func (x *executor) freeze(sink machine.Sink) frozen { return x.Freeze(sink) }

func (x *executor) thaw(part []byte) error { return x.Thaw(part) }

func (x *executor) thawed() error { return x.Thawed() }

// completeExecutor is called for a restored executor when its tasks and its table are there.
func (s *State) completeExecutor(o *object) {
	x := o.stateMachine.(*executor)
	x.Complete(s.tables[o], &s.codec)
	s.scheduleTick(o)
}

// Executor implements work.Ledger.
func (s *State) Executor(name string) *work.Executor {
	if x := s.executor(name); x != nil {
		return &x.Executor
	}
	return nil
}

// CallExecutor implements work.Ledger.
func (s *State) CallExecutor(name string, change func(x *work.Executor, c *work.Call)) {
	x, o := s.executor(name), s.names[name]
	if x == nil {
		return
	}

	s.beforeChange(o)
	c := &call{State: s, obj: o}
	xc := c.executorCall()
	change(&x.Executor, &xc)
	x.NotifyOtherExecutor(c)
	s.scheduleTick(o)
}

// searchRuns fills p with the runs that match a query with Runs. It returns false if pause does. Without pause, the
// page ends after one slice.
func (s *State) searchRuns(p *proto.Page, q proto.Query, pause func() bool) bool {
	search, began := work.NewSearch(&q, s.nodeName), s.wallTime()

	// The executor is looked up for each slice, because it may go during a pause.
	for search.Continue(s.Executor(q.Executor)) && pause != nil {
		if !pause() {
			return false
		}
	}

	p.Now, p.Searched = s.now, true
	p.SearchedAt = began
	p.Tasks, p.Next = search.Page()
	return true
}
