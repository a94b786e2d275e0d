package fsm

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// executor adapts Executor to stateMachine.
type executor struct {
	Executor
	topic string // name of the topic of its lifecycle events
}

func newExecutor(_, floor uint64) stateMachine { return &executor{Executor: *NewExecutor(floor)} }

// wallTime returns executor time: ledger time, corrected by EntryClock. So a task that falls due
// while no hub runs is due as soon as one runs again.
func (s *State) wallTime() int64 { return max(s.now+s.drift, 0) }

// executorCall converts c to the Call that an Executor takes.
func (c *call) executorCall() Call {
	x := Call{Op: c.op, Now: c.wallTime(), Ledger: c, Sweeps: c.sweeps(), KeepsAll: c.keepsAll(), NoRoom: c.full, OfRuns: c.obj.name == proto.RunsExecutor}
	if c.refusesIDs {
		x.NoRoom, x.NoMemory = true, true
	}
	x.Deploys, x.Workflows = c.level >= proto.LevelDeploys, c.hasWorkflows()
	x.Checks = c.level >= proto.LevelChecks || c.cfg.Deliver != nil // a process that is alone has no older replicas
	x.OfTickets = x.Workflows && c.obj.name == proto.LimitsExecutor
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

	if x.topic == "" {
		x.topic = c.obj.name + proto.LifecycleSuffix
	}
	if o := c.names[x.topic]; o != nil {
		if t, ok := o.stateMachine.(*topic); ok && t.Subscribers() > 0 {
			return o
		}
	}
	return nil
}

// Publish implements Ledger.
func (c *call) Publish(event *LifecycleEvent) {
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

// Table implements Ledger.
func (c *call) Table() (*table.Map, *archive.Codec) { return c.table(), &c.codec }

// Emit implements Ledger.
func (c *call) Emit(to machine.Who, o *proto.Output) { c.emit(to, o, "") }

// Timekeeper implements Ledger. A session that has just opened the executor is asked at once: it is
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

// Node implements Ledger.
func (c *call) Node(of machine.Session) string {
	if c.ses != nil && c.ses.id == of { // it may end in this very call
		return c.ses.name
	}
	return c.nodeName(of)
}

func (x *executor) apply(c *call) {
	xc := c.executorCall()
	x.Apply(&xc)
	x.notifyOtherExecutor(c)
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
	x.notifyOtherExecutor(c)
	c.updateWorker(c.ses.id)
}

func (x *executor) destroy(c *call) {
	c.notifyGone()
	if x.tickets != nil { // the runs are woken, and ask for new tickets
		x.tickets.runsToWake = slices.Sorted(maps.Keys(x.tickets.byRun))
		x.notifyOtherExecutor(c)
	}
	for _, id := range x.Destroy() {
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
		x.Tick(&xc)
	}
	x.notifyOtherExecutor(c)
}

func (x *executor) opened(c *call) {
	xc := c.executorCall()
	x.Opened(&xc)
}

func (x *executor) quiet(c *call, quiet bool) {
	xc := c.executorCall()
	if quiet && xc.Workflows {
		x.advance(&xc)
		x.queue.EndFreshLeases(&x.out, xc.By, xc.Ledger.Node(xc.By))
	}
	x.SetQuiet(&xc, quiet)
	x.notifyOtherExecutor(c)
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
	s.drift = int64(min(wall, MaxDelay)) - s.now
	s.scheduleAllTicks()
}

// executorState returns an executor's summary, converted to ledger time.
func (s *State) executorState(name string, x *executor) proto.ExecutorState {
	st := x.State(name, s.wallTime())
	st.ShiftTimes(-s.drift)
	st.NoRoom = s.full
	if x.tickets != nil { // a node declares nothing for an action without limits, so the old gate stays
		st.Gates = slices.DeleteFunc(st.Gates, func(g taskqueue.GateStats) bool { return g.Running == 0 && isLifted(g.Kind, s.roster.Serves) })
	}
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
