package work

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A task whose worker keeps a journal is the run of a durable event (docs/adr/0007). The rest of a
// run's state is in Executor.runs, by task number. It exists from the first operation that needs it
// until the task is forgotten.

// ensureRun returns the run of a task, and creates it if there is none.
func (x *Executor) ensureRun(t *taskqueue.Task[string]) *runlog.Run {
	r := x.runs[t.Number]
	if r == nil {
		if x.runs == nil {
			x.runs = map[uint64]*runlog.Run{}
		}
		x.sweepRuns()
		r = &runlog.Run{}
		x.runs[t.Number] = r
	}
	return r
}

// sweepRuns drops the runs of forgotten tasks once they make up about half of all runs.
func (x *Executor) sweepRuns() {
	if len(x.runs) < 2*x.queue.Known()+1024 {
		return
	}

	for n := range x.runs {
		if !x.queue.HasNumber(n) {
			delete(x.runs, n)
		}
	}
}

// sendRunFields sends what a lease has no place for to the session that is about to get it.
func (x *Executor) sendRunFields(c *Call, to machine.Who, t *taskqueue.Task[string], r *runlog.Run) {
	if extension := x.leaseExtension(t, r); extension != nil {
		c.Ledger.Emit(to, &proto.Output{Code: machine.Message, Aux: proto.AuxRunFields, Num: t.Number, Val: extension})
	}
}

// appendRunView appends the runlog.View of a run to b.
func (x *Executor) appendRunView(c *Call, t *taskqueue.Task[string], b []byte) []byte {
	v := runlog.View{Kind: t.Kind(), State: t.State, Outcome: t.Outcome, Now: c.Now, Started: t.Submitted, Since: t.Since, Reason: t.Reason(), Epoch: t.Epoch}
	for _, a := range t.History() {
		v.Owners = append(v.Owners, runlog.Owner{Node: c.Ledger.Node(a.Worker), Began: a.Began, Ended: a.Ended, Lost: a.Lost, Text: a.Message})
	}
	if n := len(v.Owners); n > 0 && t.State == taskqueue.Ended && t.Cause == taskqueue.CauseReported && (t.Outcome != taskqueue.OK || t.History()[n-1].Outcome == taskqueue.OK) {
		v.Owners[n-1].Text = "" // the text is how the run ended, not why this owner gave it back
	}
	if s := t.Worker(); s != 0 {
		v.Node = c.Ledger.Node(s)
	}

	r := x.shelf.withJournal(t, x.runOf(t))
	if r != nil {
		v.Waits, v.Summary, v.Journal, v.Notes = r.Waits(), r.Summary(), r.UnitsForNodes(), r.Notes()
	}
	if r != nil && r.Ended() {
		v.Input = r.Input()
		if t.State == taskqueue.Ended && len(v.Summary) == 0 {
			v.Report = x.reportedValue(t)
		}
	} else {
		v.Input = []byte(x.queue.ValueOf(t))
	}

	return runlog.AppendView(b, &v)
}

// viewExtension returns the Output.Key that goes with the runlog.View of a run.
func (x *Executor) viewExtension(c *Call, t *task) (key []byte) {
	if !x.keepsRuns() {
		return nil
	}

	var extension []byte
	r := x.runOf(t)
	if c.Workflows {
		extension = runlog.AppendLabelsField(nil, x.labelsOf(t))
		extension = runlog.AppendLimitsView(extension, t.Key(), x.limitOf(t, c.Ledger))
		extension = runlog.AppendPauseView(extension, x.pauseOf(t))
		extension = appendViewKeys(extension, t, r, c.Strict)
	}
	if r != nil {
		if t.State == taskqueue.Ended {
			key = r.AppendUntaken(nil)
		} else if c.Workflows && len(c.Op.Val) > 0 {
			key = r.AppendSignalsToReseal(nil, sealed.KeyID(c.Op.Val))
		}
		extension = r.AppendTalkView(r.AppendHandlerSum(extension))
	}
	return runlog.AppendViewExtension(key, extension)
}

// appendJournal handles VerbRunAppend: a journal entry from the run's owner. Op.A is the reserve
// that the entry may use, in bytes.
func (x *Executor) appendJournal(c *Call) {
	extension, entry := x.cutEntryExtension(c)
	e, err := runlog.ParseEntry(entry)
	suspension, wellFormed := runlog.Suspension{}, true
	if x.keepsRuns() {
		suspension, wellFormed = runlog.ParseSuspension(c.Op.Key)
	}
	if err != nil || !wellFormed {
		x.invalid(c)
		return
	}

	t := x.queue.FindLeased(c.By, e.Lease)
	if t == nil {
		x.reply(c, machine.Stale, 0, 0)
		return
	}

	r := x.ensureRun(t)
	if err := r.Append(e.Unit, e.TakenSignals, c.Op.A); err != nil {
		x.answer(c, err)
		return
	}
	if len(e.Unit) > 0 {
		t.ResetLosses()
	}
	x.noteForLimits(t, &e)
	if x.applyTalk(c, t, r, &e, extension) {
		x.answer(c, nil)
		return
	}

	switch e.Reason {
	case runlog.Suspended:
		x.suspend(c, t, r, &e, &suspension)
	case runlog.Parked:
		r.Park()
		x.queue.ParkLeased(&x.out, t, taskqueue.Clean, e.Text)
	case runlog.Panicked:
		if r.Panicked() {
			r.Park()
			x.queue.ParkLeased(&x.out, t, taskqueue.Dirty, e.Text)
		} else {
			x.queue.Suspend(&x.out, t, c.Now+PanicWait)
		}
	case runlog.Ended:
		in := r.Input()
		if !r.KeepsInput() {
			in = []byte(t.Value())
		}
		if x.keepsRuns() {
			r.EndWhole(slices.Clone(e.Summary), in)
		} else {
			r.End(slices.Clone(e.Summary), in, e.Keep)
		}
		x.endState = e.State
		x.reports = append(x.reports[:0], taskqueue.Report[string]{Lease: e.Lease, Outcome: e.Outcome, Permanent: true, Message: cmp.Or(e.Text, e.State), Val: string(e.Report)})
		x.queue.HandleReports(&x.out, c.By, x.reports)
		clear(x.reports)
		x.reports = x.reports[:0]
	case runlog.Kept:
		if e.Stuck != "" {
			x.reportStuck(c, t, e.Stuck)
		}
	}

	x.answer(c, nil)
}

// handleRunsRequest handles the forms of VerbTaskOperate that came with proto.LevelRetention.
func (x *Executor) handleRunsRequest(c *Call) {
	switch c.Op.A {
	case proto.RunsFold:
		x.foldJournal(c)
	case proto.RunsKnowKind:
		x.reply(c, machine.OK, c.Ledger.Knows(string(c.Op.Key)), 0)
	case proto.RunsAddFork:
		t := x.find(string(c.Op.Key))
		if t == nil {
			x.answer(c, taskqueue.ErrNoTask)
			return
		}
		x.revive(t)
		x.ensureRun(t).AddFork(string(c.Op.Val))
		x.answer(c, nil)
	case proto.RunsDeposit:
		x.deposit(c)
	case proto.RunsLabel:
		x.changeLabels(c)
	case proto.RunsStarted:
		x.handleStarted(c)
	case proto.RunsConfirmStarts:
		x.confirmStarts(c)
	case proto.RunsNeedKey:
		x.handleNeedKey(c)
	case proto.RunsReseal:
		x.reseal(c)
	case proto.RunsClaim:
		x.claimOutcome(c)
	default:
		x.invalid(c)
	}
}

// foldJournal handles proto.RunsFold.
func (x *Executor) foldJournal(c *Call) {
	leases, err := taskqueue.ParseLeases(c.Op.Key)
	if err != nil || len(leases) != 1 {
		x.invalid(c)
		return
	}

	switch t := x.queue.FindLeased(c.By, leases[0]); {
	case t == nil:
		x.reply(c, machine.Stale, 0, 0)
	case x.ensureRun(t).Fold(c.Op.B, c.Op.Val):
		x.answer(c, nil)
	default:
		x.invalid(c)
	}
}

// PanicWait is how long a run pauses after its handler has panicked, in ms.
const PanicWait = 500

// suspend takes a run from its owner until one of its waits is over. A run that has nothing to wait for
// is queued again at once.
func (x *Executor) suspend(c *Call, t *taskqueue.Task[string], r *runlog.Run, e *runlog.Entry, s *runlog.Suspension) {
	if e.WakeIn != 0 || len(e.Signals) > 0 {
		r.Adopted()
	}

	x.endWaits(r)
	waits := slices.Clone(e.Signals)
	isOver := false
	if x.keepsRuns() {
		slices.Sort(waits)
		waits = slices.Compact(waits) // the index counts each once
		isOver = x.isOver(c, t, waits, s.Children)
	}

	if isOver || r.Suspend(waits, s.KnowsCancel) || e.WakeIn == 0 && len(waits) == 0 {
		x.queue.ReturnLeases(&x.out, c.By, []taskqueue.Lease{e.Lease})
		return
	}

	x.addWaits(t, waits)
	until := int64(0)
	if e.WakeIn != 0 {
		until = c.Now + min(e.WakeIn, MaxDelay)
	}
	x.queue.Suspend(&x.out, t, until)
}

// signal handles VerbRunSignal.
func (x *Executor) signal(c *Call) {
	if c.Workflows && c.Op.A != 0 {
		x.handleMessage(c)
		return
	}

	t := x.find(string(c.Op.Key))
	_, val := SplitOperator(&c.Op)
	s, err := runlog.ParseSignal(val)
	switch {
	case err != nil:
		x.invalid(c)
		return
	case t == nil:
		x.answer(c, taskqueue.ErrNoTask)
		return
	case t.State == taskqueue.Ended:
		x.answer(c, taskqueue.ErrEnded)
		return
	}

	number, err := x.storeSignal(c, t, x.ensureRun(t), &s, 0)
	if err != nil {
		x.answer(c, err)
		return
	}
	x.reply(c, machine.OK, number, 0)
}

// storeSignal stores a signal, and forwards it to the run's owner or wakes the run. raise is the size of the
// runlog.Raise that is kept with the signal, in bytes.
func (x *Executor) storeSignal(c *Call, t *task, r *runlog.Run, sent *runlog.Signal, raise int) (number uint64, err error) {
	if hasOtherKey(c, t, sent) {
		return 0, taskqueue.ErrOtherKey
	}
	if x.keepsRuns() && runlog.IsUserSignal(sent.Name) && !r.HasRoomForSignals(1, len(sent.Name)+sealed.PlainSize(sent.Value)+raise) {
		return 0, taskqueue.ErrTooManySignals
	}

	waits := r.Waits()
	s, wake, err := r.Signal(sent.Name, slices.Clone(sent.Value))
	if err != nil {
		return 0, err
	}
	if c.Strict && runlog.IsUserSignal(s.Name) {
		s = r.DateLatestSignal(c.Now)
	}
	if wake {
		x.removeWaits(waits)
	}
	if wake && c.Checks && !r.HasUnits() && !slices.Contains(waits, runlog.WaitChecked) {
		_, _, _ = r.Signal(runlog.BegunEarlier, nil) // without room for it, the run counts as one of this release
	}

	if who, _ := SplitOperator(&c.Op); c.Op.Verb == proto.VerbRunSignal && len(who) > 0 {
		verb, of := "signal", s.Name
		if name, ok := strings.CutPrefix(s.Name, "approve "); ok {
			verb, of = "approve", name
		}
		x.addNote(c, t, verb, []byte(of))
	}

	// A lease that follows from the key carries the signal.
	epoch := t.Epoch
	x.needKey(c, t, sealed.KeyOf(s.Value))
	if t.State == taskqueue.Leased && t.Epoch == epoch {
		x.buf = runlog.AppendSignal(x.buf[:0], &s)
		x.output = proto.Output{Code: machine.Message, Aux: proto.AuxRunSignal, Num: t.Number, Key: runlog.AppendArrivals(nil, s), Val: x.buf}
		c.Ledger.Emit(machine.Who{Session: t.Worker()}, &x.output)
	} else if wake {
		x.queue.Wake(&x.out, t)
	} else if c.Checks && t.State == taskqueue.Parked && runlog.IsUserSignal(s.Name) && strings.HasPrefix(t.Reason(), runlog.AwaitsNewSignal) {
		r.Resume()
		_ = x.queue.Retry(&x.out, t) // a parked run can always be retried
	}
	return s.Number, nil
}

// operateRun handles the forms of VerbTaskOperate that apply to runs.
func (x *Executor) operateRun(c *Call, t *taskqueue.Task[string]) {
	r := x.runOf(t)
	_, why := SplitOperator(&c.Op)
	switch c.Op.A {
	case proto.RunCancel:
		if x.keepsRuns() && t.State != taskqueue.Parked && t.State != taskqueue.Ended && r != nil && r.Unwinding() {
			x.answer(c, nil) // it is being undone already; a parent that wakes asks again
			return
		}
		if t.State != taskqueue.Ended {
			x.addNote(c, t, "cancel", why)
		}
		x.cancelRun(c, t, r)
	case proto.RunAdopt:
		if t.State != taskqueue.Parked {
			x.answer(c, taskqueue.ErrNotRetried)
			return
		}
		x.addNote(c, t, runlog.AdoptVerb, why)
		x.ensureRun(t).Adopt()
		x.ensureRun(t).Resume()
		x.answer(c, x.queue.Retry(&x.out, t))
	case proto.RunUnwind:
		if t.State != taskqueue.Ended || r == nil || !r.HasUnits() || r.Unwound() {
			x.answer(c, taskqueue.ErrNotRetried)
			return
		}
		x.revive(t)
		x.runs[t.Number].Unwind()
		x.answer(c, x.queue.Reopen(&x.out, t))
		x.addChild(t)
	case proto.RunTerminate:
		if x.keepsRuns() && t.State != taskqueue.Ended {
			x.terminateFamily(c, t, why)
			x.answer(c, nil)
			return
		}
		if t.State != taskqueue.Ended {
			x.addNote(c, t, "terminate", why)
		}
		x.answer(c, x.queue.Terminate(&x.out, t, string(why)))
	case proto.RunRetry:
		x.retryRun(c, t)
	case proto.RunAcknowledge:
		x.acknowledge(c, t)
	case proto.RunNote:
		x.revive(t)
		x.handleNote(c, t)
	default:
		x.invalid(c)
	}
}

// cancelRun cancels a run. It notifies the owner; a run that has a journal and no owner is queued,
// so that its next owner undoes what was done.
func (x *Executor) cancelRun(c *Call, t *taskqueue.Task[string], r *runlog.Run) {
	switch {
	case t.State == taskqueue.Ended:
		x.answer(c, taskqueue.ErrEnded)
		return
	case t.State == taskqueue.Leased:
		x.ensureRun(t).Cancel()
		x.buf = taskqueue.AppendLease(x.buf[:0], taskqueue.Lease{Number: t.Number, Epoch: t.Epoch})
		x.output = proto.Output{Code: machine.Message, Aux: uint64(taskqueue.StopTask), Num: t.Number, Val: x.buf}
		c.Ledger.Emit(machine.Who{Session: t.Worker()}, &x.output)
	case r == nil || !r.HasUnits() && r.Round() == 0: // no handler has done anything
		x.answer(c, x.queue.Cancel(&x.out, t))
		return
	case t.State == taskqueue.Parked:
		r.Cancel()
		r.Resume()
		x.answer(c, x.queue.Retry(&x.out, t))
		return
	default:
		r.Cancel()
		x.endWaits(r)
		x.queue.Wake(&x.out, t)
	}
	x.reply(c, machine.OK, 0, 0)
}

// appendRuns appends the runs to a snapshot.
func (x *Executor) appendRuns(b []byte) []byte {
	numbers := make([]uint64, 0, len(x.runs))
	for n := range x.runs {
		if x.queue.HasNumber(n) {
			numbers = append(numbers, n)
		}
	}
	slices.SortFunc(numbers, cmp.Compare)

	b = binary.AppendUvarint(b, uint64(len(numbers)))
	var one []byte
	for _, n := range numbers {
		one = x.shelf.withJournal(x.queue.FindNumber(n), x.runs[n]).AppendBinary(one[:0])
		b = binenc.AppendBytes(binary.AppendUvarint(b, n), one)
	}
	return b
}

// restoreRuns reads what appendRuns wrote.
func (x *Executor) restoreRuns(r *binenc.Reader) error {
	x.runs = nil
	for n := r.Count(2); n > 0; n-- {
		number := r.Uvarint()
		t := x.queue.FindNumber(number)
		if t == nil {
			return machine.ErrMalformed
		}
		if err := x.ensureRun(t).Restore(r.Bytes()); err != nil {
			return err
		}
	}
	return nil
}
