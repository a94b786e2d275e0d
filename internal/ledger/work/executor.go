package work

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Executor is an executor in the ledger: the machine of its tasks (internal/machine/taskqueue) and
// the journals of those tasks that are durable runs. It decodes operations and encodes their
// outputs, and sees the rest of the state only through Ledger. It is not safe for concurrent use.
type Executor struct {
	role      role
	queue     *taskqueue.Machine[string]
	out       taskqueue.Out[string]
	items     []taskqueue.Item[string]
	reports   []taskqueue.Report[string]
	buf       []byte
	placement []byte       // scratch
	output    proto.Output // scratch
	rate      rate
	runs      map[uint64]*runlog.Run // by task number; see ensureRun
	shelf     *shelf                 // nil: waiting work stays in memory
	raising   runlog.Raising         // of the submission being applied
	endState  string                 // how the run ended, according to the entry being applied

	// tasksAsRuns says that the tasks are a user's, and follow three rules of runs: failed ones are kept longer, a
	// task keeps its place in its key, and a corrected timeout reaches the backlog. See docs/adr/tasks-as-runs.md.
	tasksAsRuns bool

	// These are used once the queue keeps all ended tasks: see deriveState.
	retentions map[string]retention           // by event
	children   map[string]map[uint64]struct{} // the numbers of child runs that have not ended, by the ID of their root
	leftRuns   []uint64                       // the numbers of archiveState.leaving
	reusedIDs  []string                       // scratch: see checkRuns
	archiveState
	waitState
	limitState
	talkState
	debounceState
	flowState
	pauseState
	untakenState

	strict bool // proto.LevelStrict applies to the present call; the queue's Keeper has no Call

	mayHaveDeleted bool // the table may have a key with keyDeleted; it spares other executors the lookups
}

// Ledger is what an Executor needs from the state that contains it.
type Ledger interface {
	// Publish sends a lifecycle event to its subscribers.
	Publish(event *LifecycleEvent)

	// Emit sends an output. It does not retain the output's bytes.
	Emit(to machine.Who, o *proto.Output)

	// Timekeeper returns the session to ask for the next time of a schedule after turn others
	// were asked, or 0 if there is none.
	Timekeeper(turn int64) machine.Session

	// Node returns the name of a session's node, or "" if the session ended before this call.
	Node(of machine.Session) string

	// Unacknowledged returns how many bytes of outputs a session has not acknowledged.
	Unacknowledged(of machine.Session) int

	// Table returns the executor's table, which it creates at the first call, and a codec for its archive.
	Table() (*table.Map, *archive.Codec)

	// Serves reports whether a member that is alive handles a kind and has labels.
	Serves(kind string, labels []string) bool

	// HasOlderHandler reports whether a member that is alive handles a kind, and predates proto.LevelRetention.
	HasOlderHandler(kind string) bool

	// Knows returns whether a member has ever handled a kind, as the answer to proto.RunsKnowKind says it.
	Knows(kind string) uint64

	// NoteDeletion records that the hubs must erase deleted data from their files.
	NoteDeletion()

	// Executor returns the executor with a name, or nil. The caller must not change it.
	Executor(name string) *Executor

	// CallExecutor calls change with the executor that has a name, if there is one.
	CallExecutor(name string, change func(x *Executor, c *Call))
}

// Call is an input of an Executor: an operation, a tick, or a change of a session.
type Call struct {
	proto.Rules

	Executor string          // its name
	Op       proto.Op        // zero: no operation
	By       machine.Session // the session that sent the operation or has changed; 0: none
	Now      int64           // executor time in ms; the hub's wall clock, as the log records it
	Ledger   Ledger
	Observed bool // lifecycle events have subscribers; see Ledger.Publish
	Evicted  bool // in Expire: the hub has ended the session for its outbox
	NoRoom   bool // the ledger cannot keep further tasks
	NoMemory bool // the reason for NoRoom is the hubs' memory, and not the size of the archives
}

func (c *Call) who() machine.Who { return machine.Who{Session: c.By, Req: c.Op.Req} }

// NewExecutor returns an executor without tasks. Its name decides its role. floor is at least the highest task number
// of any earlier executor of the same name.
func NewExecutor(name string, floor uint64) *Executor { return newExecutor(roleOf(name), floor) }

func newExecutor(r role, floor uint64) *Executor {
	return &Executor{role: r, queue: taskqueue.New[string](taskqueue.Limits{}, floor)}
}

// Apply applies an operation.
func (x *Executor) Apply(c *Call) {
	o, who := &c.Op, c.who()
	x.advance(c)
	if x.tickets != nil && o.Verb != proto.VerbExecutorPause {
		x.applyToTickets(c)
		return
	}

	switch o.Verb {
	case proto.VerbExecutorConfigure:
		x.configure(c)
	case proto.VerbTaskSubmit:
		x.submit(c)
	case proto.VerbWorkerOffer:
		x.setOffer(c)
	case proto.VerbWorkerWithdraw:
		x.queue.RemoveWorker(&x.out, who.Session, c.Ledger.Node(c.By))
		x.queue.ReviewDeclarations(0)
		x.answer(c, nil)
	case proto.VerbTaskReport:
		x.handleReports(c)
	case proto.VerbLeaseReturn:
		ls, err := taskqueue.ParseLeases(o.Val)
		switch {
		case err != nil:
		case o.A == 1:
			x.queue.DeclineRecalls(&x.out, who.Session, ls)
		case o.A == proto.LeasesHaveLeave && c.Workflows && x.role != roleRuns:
			x.queue.ReturnWithLeave(&x.out, who.Session, ls)
		default:
			x.queue.ReturnLeases(&x.out, who.Session, ls)
		}
		x.answer(c, err)
	case proto.VerbTaskProgress:
		err := taskqueue.ParseProgress(o.Val, func(taskqueue.Lease, int64, int64) {})
		if err == nil {
			_ = taskqueue.ParseProgress(o.Val, func(l taskqueue.Lease, done, total int64) { x.queue.SetProgress(&x.out, who.Session, l, done, total) })
		}
		if err == nil && c.Workflows {
			err = taskqueue.ParseCheckpoints(o.Key, func(l taskqueue.Lease, value string) { x.setCheckpoint(c, l, value) })
		}
		x.answer(c, err)
	case proto.VerbTaskOperate, proto.VerbTaskWatch:
		x.applyToTask(c)
	case proto.VerbBatchWait:
		x.queue.WatchBatch(&x.out, who, string(o.Key))
	case proto.VerbExecutorPause:
		if len(o.Key) > 0 {
			x.queue.Pause(string(o.Key))
		} else {
			x.queue.Resume(&x.out)
		}
		x.answer(c, nil)
	case proto.VerbScheduleSet:
		x.setSchedule(c)
	case proto.VerbScheduleRemove:
		x.operateSchedule(c)
	case proto.VerbScheduleNext:
		x.setNextTime(c)
		x.answer(c, nil)
	case proto.VerbRunAppend:
		x.appendJournal(c)
	case proto.VerbRunSignal:
		x.signal(c)
	default:
		x.invalid(c)
	}

	x.flushEffects(c)
}

// advance prepares the machine for a call.
func (x *Executor) advance(c *Call) {
	x.queue.Advance(c.Now)
	x.queue.ObserveMoves(c.Observed)
	x.queue.SetSweeping(c.Sweeps)
	x.useRules(c)
}

// configure handles VerbExecutorConfigure.
func (x *Executor) configure(c *Call) {
	l, err := taskqueue.ParseLimits(c.Op.Val)
	if err != nil {
		x.invalid(c)
		return
	}

	// These limits travel in fields that older replicas do not read.
	l.RateCost, l.KeyRateCost, l.RetainFailed = int64(c.Op.A), int64(c.Op.B), 0
	if x.tasksAsRuns {
		retain, _ := binary.Uvarint(c.Op.Key) // 0 if there is none
		l.RetainFailed = int64(min(retain, taskqueue.MaxTime))
	}

	x.queue.ConfigureBy(&x.out, c.By, l)
	x.answer(c, nil)
}

// setOffer handles VerbWorkerOffer.
func (x *Executor) setOffer(c *Call) {
	if x.queue.UsesDeployRules() && len(c.Op.Key) > 0 {
		x.applyWorkerNews(c)
		return
	}

	offer, err := taskqueue.ParseOffer(c.Op.Val)
	if err != nil {
		x.invalid(c)
		return
	}

	if x.keepsRuns() {
		x.setRetentions(c, x.declareEvents(c))
		if !x.IsWorker(c.By) {
			x.announceKeeping(c, c.By)
			x.greetOwner(c)
		}
	}
	x.queue.SetOffer(&x.out, c.By, offer)
	x.queue.ReviewDeclarations(0)
	x.answer(c, nil)
}

// reply answers the operation, if it asked for an answer.
func (x *Executor) reply(c *Call, code machine.Code, num, aux uint64) {
	x.output = proto.Output{Code: code, Num: num, Aux: aux}
	x.replyWith(c, &x.output)
}

func (x *Executor) replyWith(c *Call, answer *proto.Output) {
	if c.Op.Req != 0 {
		c.Ledger.Emit(c.who(), answer)
	}
}

func (x *Executor) invalid(c *Call) { x.reply(c, machine.Invalid, 0, 0) }

// maxUntakenNames is how many names of signals an answer has, of those that runs have ended without.
const maxUntakenNames = 8

// answer replies OK for nil, Refused for an error that has a number, and Invalid otherwise.
func (x *Executor) answer(c *Call, err error) {
	switch n := taskqueue.ErrorNumber(err); {
	case err == nil && len(x.untaken) > 0:
		names := strings.Join(x.untaken[:min(len(x.untaken), maxUntakenNames)], ", ")
		x.replyWith(c, &proto.Output{Code: machine.OK, Num: uint64(len(x.untaken)), Val: []byte(taskqueue.ShortenMessage(names))})
	case err == nil:
		x.reply(c, machine.OK, 0, 0)
	case n > 0:
		x.reply(c, machine.Refused, 0, n)
	default:
		x.invalid(c)
	}
}

// submit handles VerbTaskSubmit. The times in a spec are relative to now.
func (x *Executor) submit(c *Call) {
	now, bad := c.Now, false
	generated := x.keepsAll() && c.Op.A&proto.SubmitGenerated != 0
	fresh := generated && c.Op.A&proto.SubmitFresh != 0
	specs, wellFormed := x.cutRaising(c)
	err := taskqueue.ParseSpecs(specs, func(s *taskqueue.Spec, val []byte) {
		x.items = append(x.items, taskqueue.Item[string]{Task: &taskqueue.Task[string]{}, Spec: *s, Val: string(val), Generated: generated, Unarchived: fresh})
		spec := &x.items[len(x.items)-1].Spec
		spec.FixedTimeout = x.tasksAsRuns && c.Op.A&proto.SubmitFixesTimeout != 0
		for _, at := range []*int64{&spec.NotBefore, &spec.Deadline} {
			if *at > 0 {
				*at = min(*at, MaxDelay) + now
			}
		}
		bad = bad || s.ID == "" || !c.Workflows && !s.Backoff.IsZero()
	})
	defer func() {
		clear(x.items)
		x.items, x.raising = x.items[:0], runlog.Raising{}
	}()

	if err != nil || bad || !wellFormed || c.Op.A&proto.SubmitRaising != 0 && len(x.items) != 1 {
		x.invalid(c)
		return
	}
	if c.Op.A&proto.SubmitForks != 0 && (len(x.items) != 1 || !runlog.ValidJournal(c.Op.Key)) {
		x.invalid(c)
		return
	}
	x.readSums(c)
	if x.raising.Signal != "" && x.raiseOrSignal(c) {
		return
	}
	if c.Op.A&proto.SubmitRuns != 0 {
		if err := x.checkRuns(c); err != nil {
			x.answer(c, err)
			return
		}
	}
	if x.raising.Debounce.Key != "" && x.joinDebounced(c) {
		return
	}

	how := x.submitOptions(&c.Op)
	x.nestInAncestor(&how)
	x.queue.CatchUp(&x.out, 2*len(x.items))
	x.archiveLeaving(c)
	admitted := x.items[:x.countAdmitted(c)]
	how.Wait = how.Wait && len(admitted) == len(x.items)
	n, waits := x.queue.Submit(&x.out, c.who(), how, admitted)
	if c.Op.A&proto.SubmitRuns == 0 {
		x.flushEffects(c) // refusals of single tasks precede the answer
	}

	switch {
	case waits: // the answer comes later
	case n == len(x.items):
		x.beginRuns(c)
		x.answerSubmission(c, n)
	case n == len(admitted):
		x.replyWith(c, &proto.Output{Code: machine.Refused, Num: uint64(n), Aux: taskqueue.ErrorNumber(taskqueue.ErrFull), Val: c.noRoomReason()})
	default:
		x.reply(c, machine.Refused, uint64(n), taskqueue.ErrorNumber(taskqueue.ErrFull))
	}
}

// noRoomReason explains the refusal of a new ID.
const noRoomReason = "the hub has no room to keep further runs and tasks for their time after they have ended: " +
	"give it more disk, or memory if it has no directory, or raise its --retain-bytes if that is set; a shorter Retain prevents this. " +
	"Failed runs and tasks stay until they are retried or deleted, unless RetainFailed is set"

// noRoomReason returns why an executor refuses a new ID.
func (c *Call) noRoomReason() []byte {
	if c.NoMemory {
		return []byte(proto.NoMemoryReason)
	}
	return []byte(noRoomReason)
}

// countAdmitted returns how many of the submitted tasks come before the first that is refused for lack of room.
// Tasks that are known need no room, and a child is part of a run that was accepted.
func (x *Executor) countAdmitted(c *Call) int {
	for i := 0; c.NoRoom && i < len(x.items); i++ {
		id := x.items[i].Spec.ID
		if !x.isChild(id) && x.find(id) == nil {
			return i
		}
	}
	return len(x.items)
}

// MaxDelay is how far away a task's times may be, in ms: 100 years.
const MaxDelay = 100 * 366 * 86_400_000

// handleReports handles VerbTaskReport.
func (x *Executor) handleReports(c *Call) {
	tooNew := false
	err := taskqueue.ParseReports(c.Op.Val, func(r *taskqueue.Report[[]byte]) {
		x.reports = append(x.reports, taskqueue.Report[string]{Lease: r.Lease, Outcome: r.Outcome, Permanent: r.Permanent, Snoozed: r.Snoozed, Misfit: r.Misfit, RetryAfter: r.RetryAfter, Message: r.Message, Val: string(r.Val)})
		tooNew = tooNew || r.Snoozed && !c.Workflows || r.Misfit && !c.Checks
	})
	if err == nil && c.Workflows {
		err = x.needKeysOfReports(c)
	}
	if err != nil || tooNew {
		x.invalid(c)
	} else {
		x.reply(c, machine.OK, uint64(x.queue.HandleReports(&x.out, c.By, x.reports)), 0)
	}

	clear(x.reports)
	x.reports = x.reports[:0]
}

// applyToTask handles VerbTaskOperate and VerbTaskWatch.
func (x *Executor) applyToTask(c *Call) {
	o := &c.Op
	if c.Checks && o.Verb == proto.VerbTaskOperate && o.A >= proto.OperatorPause {
		x.applyOperatorVerb(c)
		return
	}
	if x.keepsRuns() && o.Verb == proto.VerbTaskOperate && o.A >= proto.RunsFold {
		x.handleRunsRequest(c)
		return
	}
	if x.queue.UsesDeployRules() && o.Verb == proto.VerbTaskOperate && o.A == proto.TasksAwaited {
		x.deepen(c)
		return
	}

	t := x.find(string(o.Key))
	if o.Verb == proto.VerbTaskOperate && len(o.Key) == 0 {
		t = x.queue.FindNumber(o.B)
	}
	if t == nil {
		x.refuseUnknownTask(c)
		return
	}

	if o.Verb == proto.VerbTaskWatch {
		x.watch(c, t)
		return
	}
	switch o.A {
	case proto.TaskCancel:
		x.answer(c, x.queue.Cancel(&x.out, t))
	case proto.TaskRetry:
		x.revive(t)
		x.answer(c, x.queue.Retry(&x.out, t))
		x.addChild(t)
	case proto.TaskPark:
		x.answer(c, x.queue.Park(&x.out, t, string(o.Val)))
	default:
		x.operateRun(c, t)
	}
}

// watch handles VerbTaskWatch: it reads a task or run, or starts or stops a watch.
func (x *Executor) watch(c *Call, t *taskqueue.Task[string]) {
	x.output = proto.Output{Code: machine.OK, Num: t.Number, Aux: uint64(t.State)}
	switch c.Op.A {
	case proto.ReadTask:
		if t.State >= taskqueue.Parked {
			x.buf = x.appendEnd(x.buf[:0], t)
			x.output.Val = x.buf
		}
	case proto.StartWatch:
		x.queue.Watch(&x.out, c.By, t)
		if x.comparesInputs(c) { // the node compares later submissions itself, as long as it watches the task
			x.output.Key = t.Identity().Append(nil)
		}
		if done, total := t.Progress(); done != 0 || total != 0 {
			x.buf = taskqueue.AppendProgressNotice(x.buf[:0], &taskqueue.ProgressNotice{ID: t.ID, Done: done, Total: total})
			x.output.Val = x.buf
		} else if r := x.runOf(t); r != nil { // a run has no progress
			x.output.Val = r.AppendFirstRound(nil)
		}
	case proto.StopWatch:
		x.queue.Unwatch(c.By, t)
	case proto.ReadRun:
		x.buf = x.appendRunView(c, t, x.buf[:0])
		x.output.Val = x.buf
		x.output.Key = x.viewExtension(c, t)
	default:
		x.invalid(c)
		return
	}

	if c.Op.Req != 0 {
		c.Ledger.Emit(c.who(), &x.output)
	}
}

func (x *Executor) appendEnd(b []byte, t *taskqueue.Task[string]) []byte {
	e := taskqueue.EndNotice{ID: t.ID, State: t.State, Outcome: t.Outcome, Cause: t.Cause, Attempts: uint32(t.Attempts), Reason: t.Reason()}
	e.Val = x.reportedValue(t)
	return taskqueue.AppendEndNotice(b, &e)
}

// reportedValue returns the result or failure reported for a task that has ended, or nil.
func (x *Executor) reportedValue(t *taskqueue.Task[string]) []byte {
	if t.Outcome == taskqueue.OK {
		return []byte(x.queue.ValueOf(t))
	}
	if v, failed := t.Failure(); failed {
		return []byte(v)
	}
	return nil
}

// flushEffects encodes the machine's effects and emits them.
func (x *Executor) flushEffects(c *Call) {
	x.doScheduleWork(c)
	x.wakeParents()
	for i := range x.out.Effects {
		e := &x.out.Effects[i]
		if e.Code == taskqueue.TaskMoved {
			x.publishMove(c, e)
			continue
		}
		if x.tickets != nil && e.Code == taskqueue.StartTask {
			x.giveLeave(c, e.Task)
			continue
		}

		to, b := machine.Who{Session: e.To.Session}, x.buf[:0]
		x.output = proto.Output{Code: machine.Message, Aux: uint64(e.Code)}
		if e.Task != nil {
			x.output.Num = e.Task.Number
		}
		switch e.Code {
		case taskqueue.StartTask:
			t := e.Task
			g := taskqueue.Grant{Lease: e.Lease, ID: t.ID, Kind: t.Kind(), Key: t.Key(), Trace: t.Trace(), Attempt: uint32(t.Attempts) + 1, Timeout: t.Timeout, Input: []byte(t.Value())}
			if x.tasksAsRuns {
				g.Timeout, g.Sum = t.TimeoutAtWorker(), t.KeySum()
			}
			if r := x.runs[t.Number]; r != nil {
				x.sendRunFields(c, to, t, r)
				if x.keepsRuns() { // a timer has ended the other waits too
					x.endWaits(r)
				}
				x.output.Key = r.AppendLease(nil)
				if r.KeepsInput() {
					g.Input = r.Input()
				}
			} else if t.Part() != 0 || t.Checkpoint() != "" {
				x.placement = append(taskqueue.AppendPlacement(x.placement[:0], t.Part(), t.Depth()), t.Checkpoint()...)
				x.output.Key = x.placement
			}
			b = taskqueue.AppendGrant(b, &g)
		case taskqueue.RecallLease, taskqueue.StopTask:
			b = taskqueue.AppendLease(b, e.Lease)
		case taskqueue.TaskFinished:
			b = x.appendEnd(b, e.Task)
		case taskqueue.TaskProgressed:
			done, total := e.Task.Progress()
			b = taskqueue.AppendProgressNotice(b, &taskqueue.ProgressNotice{ID: e.Task.ID, Done: done, Total: total})
		case taskqueue.SubmissionAccepted:
			to, x.output = e.To, proto.Output{Code: machine.OK}
		case taskqueue.SubmissionWaits:
			x.output.Num = e.To.Req
		case taskqueue.BatchFinished:
			to, x.output = e.To, proto.Output{Code: machine.OK, Num: uint64(e.OK), Aux: uint64(e.Failed)}
		case taskqueue.TaskRefused:
			b = taskqueue.AppendRefusal(b, e.Text, e.Err)
		case taskqueue.AskNextTime:
			to.Session = c.Ledger.Timekeeper(e.Turn)
			if e.Schedule.IsUndeclared(c.Now) && !e.Schedule.Paused {
				x.output.Num = proto.ScheduleUndeclared
			}
			b = taskqueue.AppendNextTimeQuery(b, &taskqueue.NextTimeQuery{Name: e.Schedule.Name, Timetable: e.Schedule.Timetable, Last: e.Schedule.Last, After: e.Schedule.AskedAfter})
		}

		x.buf, x.output.Val = b, b
		c.Ledger.Emit(to, &x.output)
	}

	x.out.Reset()
	x.endState, x.untaken = "", nil
	x.markEndedRuns(c)
	if x.endReservations() || x.settleEnded(c) {
		x.flushEffects(c)
		return
	}
	if x.keepsAll() {
		x.archiveOverflow(c)
	}
	if c.Sweeps {
		x.queue.PruneTimers()
	}
	x.rate.record(c.Now, x.queue.TotalEnded())
}

// Abandon cancels a waiting submission, or the wait for a batch.
func (x *Executor) Abandon(c *Call, who machine.Who) {
	x.advance(c)
	in, ok := x.queue.AbandonSubmission(&x.out, who)
	if ok || x.queue.UnwatchBatch(who) {
		x.output = proto.Output{Code: machine.Refused, Num: uint64(in)}
		c.Ledger.Emit(who, &x.output)
	}
	x.flushEffects(c)
}

// Expire removes the session c.By, which has ended or has closed the executor.
func (x *Executor) Expire(c *Call) {
	x.advance(c)
	if x.tickets != nil {
		x.endTicketsOf(c.By)
	}
	if c.Evicted {
		x.queue.EvictSession(&x.out, c.By, c.Ledger.Node(c.By))
	} else {
		x.queue.ExpireSession(&x.out, c.By, c.Ledger.Node(c.By))
	}
	x.queue.ReviewDeclarations(c.By)
	x.out.Effects = slices.DeleteFunc(x.out.Effects, func(e taskqueue.Effect[string]) bool { return e.Code == taskqueue.AskNextTime })
	x.queue.AskNextTimes(&x.out)
	x.flushEffects(c)
}

// Destroy drops all tasks and keeps only the last task number. It returns the former workers.
func (x *Executor) Destroy(ledger Ledger) (workers []machine.Session) {
	if x.tickets != nil { // the runs are woken, and ask for new tickets
		x.tickets.runsToWake = slices.Sorted(maps.Keys(x.tickets.byRun))
		x.NotifyOtherExecutor(ledger)
	}

	for _, w := range x.queue.Workers() {
		workers = append(workers, w.Session)
	}
	x.DropShelf()
	*x = *newExecutor(x.role, x.queue.LastNumber())
	return workers
}

// Opened is called when the session c.By has opened the executor.
func (x *Executor) Opened(c *Call) {
	x.advance(c)
	x.queue.AskNextTimes(&x.out)
	x.flushEffects(c)
}

// SetQuiet records that the session c.By has been silent for a while, or has been heard again.
func (x *Executor) SetQuiet(c *Call, quiet bool) {
	x.advance(c)
	if quiet {
		if c.Workflows {
			x.queue.EndFreshLeases(&x.out, c.By, c.Ledger.Node(c.By))
		}
		x.queue.MarkQuiet(&x.out, c.By, c.Ledger.Node(c.By))
		x.queue.AskNextTimes(&x.out) // the quiet session may have been the one asked
	} else {
		x.queue.MarkHeard(&x.out, c.By)
	}
	x.flushEffects(c)
}

// Queue returns the machine of the executor's tasks. The caller must not do anything to it that has effects.
func (x *Executor) Queue() *taskqueue.Machine[string] { return x.queue }

// IsWorker reports whether a session works for the executor.
func (x *Executor) IsWorker(s machine.Session) bool { return x.queue.IsWorker(s) }

// Last returns the highest task number.
func (x *Executor) Last() uint64 { return x.queue.LastNumber() }

// Due returns the time at which the executor needs a tick, or 0 for never.
func (x *Executor) Due() int64 {
	if x.hasServedNeed() {
		return 1
	}

	due := x.queue.Due()
	if lapse := x.tickets.nextLapse(); lapse != 0 && (due == 0 || lapse < due) {
		due = lapse
	}
	if x.signalsDue != 0 && (due == 0 || x.signalsDue < due) {
		due = x.signalsDue
	}
	if x.archive != nil && x.archive.Due() != 0 && (due == 0 || x.archive.Due() < due) {
		return x.archive.Due()
	}
	return due
}

// Tick does all that is due, in slices of at most the given number of tasks.
func (x *Executor) Tick(c *Call, most int) {
	x.queue.ObserveMoves(c.Observed)
	x.queue.Advance(c.Now)
	for {
		x.lapseTickets(most)
		x.queue.Tick(&x.out, c.Now)
		x.wakeServed(most)
		x.archiveLeaving(c)
		x.expireArchived(most)
		x.expireSignals(most)
		x.flushEffects(c)
		if d := x.Due(); d == 0 || d > c.Now {
			return
		}
	}
}

// Sweep does what is due for at most the given number of tasks.
func (x *Executor) Sweep(c *Call, most int) {
	x.advance(c)
	x.lapseTickets(most)
	x.queue.Sweep(&x.out, c.Now, most)
	x.wakeServed(most)
	x.archiveLeaving(c)
	x.expireArchived(most)
	x.expireSignals(most)
	x.flushEffects(c)
}

// Idle reports whether the executor could be dropped without a visible effect.
func (x *Executor) Idle() bool { return x.queue.Unused() && (x.table == nil || x.table.Len() == 0) }

// AppendBinary appends the executor's state to b.
func (x *Executor) AppendBinary(b []byte) []byte {
	m := x.queue.AppendBinary(nil, func(b []byte, v string) []byte { return append(b, v...) })
	return x.appendRuns(binenc.AppendBytes(b, m))
}

// Restore reads the state that AppendBinary wrote.
func (x *Executor) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if err := x.queue.Restore(r.Bytes(), func(b []byte) (string, error) { return string(b), nil }); err != nil {
		return err
	}
	if err := x.restoreRuns(&r); err != nil || !r.End() {
		return machine.ErrMalformed
	}
	return nil
}
