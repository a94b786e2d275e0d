package journal

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A failed run is retried under its own ID, with a journal from which the failure is cut out. See
// docs/adr/search-and-repair.md.
//
// The keys of its steps are idempotency keys. A step whose effect may stand must keep its key, or the effect
// would be doubled. A step that was undone must get a new one, or its service would answer that it is done. So
// the new journal begins with the keys that differ from the usual ones.

// Names of Value records, and their prefixes.
const (
	// retriesValue names the number of retries. It is the first record, from whose time a run's timeout counts.
	retriesValue = "retries"
	// keyValue is the prefix, before PLAN/STEP, for a retryKey.
	keyValue = "key of "
	// FailureValue names the error with which the run had ended before a retry.
	FailureValue = "had failed"
)

// IsRetryState reports whether a Value record only holds what a retry has to remember.
func IsRetryState(name string) bool { return name == retriesValue || strings.HasPrefix(name, keyValue) }

// A retryKey is the key of a step in a run that was retried.
type retryKey struct {
	key    string
	stands bool // an attempt under this key may have had an effect, which was not undone
}

func (k retryKey) encode() []byte { return append([]byte{flagIf(1, k.stands)}, k.key...) }

func parseRetryKey(b []byte) retryKey {
	if len(b) == 0 {
		return retryKey{}
	}
	return retryKey{key: string(b[1:]), stands: b[0] != 0}
}

// IsRetried reports whether the journal is that of a retry.
func (h *History) IsRetried() bool {
	recorded := h.values[retriesValue]
	return len(recorded) > 0 && string(recorded[0]) != noRetries
}

// RetriedAt returns the time of the latest retry in ns since 1970, or 0. h may be nil.
func (h *History) RetriedAt() int64 {
	if h == nil || !h.IsRetried() {
		return 0
	}
	return h.retriedAt
}

// StandsFromEarlierTry reports whether a step may have had an effect before a retry, which was not undone.
func (h *History) StandsFromEarlierTry(plan, step string) bool {
	return h.recordedKey(plan, step).stands
}

// A Retrial is the result of Retry.
type Retrial struct {
	Units    [][]byte
	Children []string // the IDs of the children that the run will find again, and that may have failed
	Replaced []string // the IDs of the children that new ones replace, which repeat all their steps under new keys
	Doubt    string   // why the retry may repeat or contradict what was done; empty: it does not
}

// retry is the state of one call of Retry.
type retry struct {
	fork
	Retrial

	states [][]string
	number int // of this retry, from 1
	keys   map[string]retryKey
	doubts []string
}

// maxDoubts is how many doubts Retrial.Doubt lists. A plan may have thousands of steps.
const maxDoubts = 10

// addDoubt adds a reason to Retrial.Doubt.
func (t *retry) addDoubt(format string, args ...any) {
	why := fmt.Sprintf(format, args...)
	if len(t.doubts) > maxDoubts || slices.Contains(t.doubts, why) {
		return
	}
	if len(t.doubts) == maxDoubts {
		why = "and more"
	}
	t.doubts = append(t.doubts, why)
	t.Doubt = strings.Join(t.doubts, "; ")
}

// readEnded reads the journal of an ended run. The parameters are those of Retry.
func readEnded(units [][]byte, runID string, states [][]string) (*retry, error) {
	t := &retry{fork: fork{runID: runID}, states: states, number: 1}
	if err := t.readJournal(units); err != nil {
		return nil, err
	}
	if len(states) != len(t.plans) {
		return nil, fmt.Errorf("%w: its records do not fit together", ErrMalformed)
	}

	t.readKeys()
	return t, nil
}

// Retry builds the journal with which an ended run goes on. The keys of its steps begin with runID. states has
// the record.StepState of each step of each plan, failure is the run's error, and now is in ns since 1970.
//
// The last plan that has failed runs again, and so do those that failed beside it. They keep the steps that are
// still done. An earlier failure stays, because the handler went on after it. Later plans are dropped.
func Retry(units [][]byte, runID string, states [][]string, failure string, now int64) (Retrial, error) {
	t, err := readEnded(units, runID, states)
	if err != nil || len(units) == 0 {
		return Retrial{}, err
	}

	end, repeated := t.findFailure()
	lastKept := -1
	for number, p := range t.plans {
		var err error
		switch {
		case p.began > end:
			t.dropPlan(number)
			continue
		case repeated[number]:
			err = t.repeatPlan(number)
		}
		if lastKept = p.began; err != nil {
			return Retrial{}, err
		}
	}

	for i := range t.records {
		if r := &t.records[i]; r.Kind == Value && strings.HasPrefix(r.Name, SignalValue) {
			lastKept = max(lastKept, i)
		}
	}
	t.restartTimers(lastKept, now)
	for i := range t.records {
		switch r := &t.records[i].Record; r.Kind {
		case Stopped, Closed, Stored:
		case Value, Slept:
			if keepsValue(r, i > end, i > lastKept) {
				t.emit(i, *r)
			} else if event, isRaise := strings.CutPrefix(r.Name, raiseValue); isRaise {
				t.addDoubt("its handler raised %s after the failure, and may raise it again", event)
			}
		default:
			if t.plans[r.Plan].began <= end && !repeated[r.Plan] {
				t.emit(i, *r)
			}
		}
	}
	slices.SortStableFunc(t.out, func(a, b emittedRecord) int { return a.source - b.source })
	t.doubtLocks(end)

	var last Unit
	lenient := t.passOverVoidPlans(&last, repeated, end)
	last.Add(&Record{Kind: Value, Name: FailureValue, Input: []byte(failure)})
	if lenient {
		last.Add(&Record{Kind: Value, Name: LenientValue})
	}
	t.Units = slices.Concat([][]byte{t.encodeKeys(now)}, t.encodeUnits(), [][]byte{last.Bytes(now)})
	return t.Retrial, nil
}

// passOverVoidPlans handles a journal with plans after a repeated one. The handler reaches those only when that one has
// run again, so its replay cannot check them first. It need not reach a plan of which nothing stands, and u gets the records
// that say so. passOverVoidPlans reports whether another plan is left, for which the replay must be lenient.
func (t *retry) passOverVoidPlans(u *Unit, repeated []bool, end int) (lenient bool) {
	first := slices.Index(repeated, true)
	if first < 0 || first+1 == len(t.plans) || t.plans[first+1].began > end {
		return false
	}

	for number := first; number < len(t.plans) && t.plans[number].began <= end; number++ {
		if t.isVoid(number) {
			u.Add(t.history.Plans[number].SetPassedOver(true))
		} else {
			lenient = true
		}
	}
	return lenient
}

// isVoid reports whether each step of a plan was undone, or has had no effect.
func (t *retry) isVoid(number int) bool {
	shape := t.plans[number].shape
	steps, _ := t.readSteps(number)
	for i, past := range steps {
		state := t.states[number][i]
		if t.keys[shape.Name+"/"+shape.Steps[i].Name].stands || !isUndone(state) && (state == "ok" || past.effects > 0) {
			return false
		}
	}
	return true
}

// readKeys reads what earlier retries have recorded.
func (t *retry) readKeys() {
	t.keys = map[string]retryKey{}
	for name, recorded := range t.history.values {
		if step, ok := strings.CutPrefix(name, keyValue); ok {
			t.keys[step] = parseRetryKey(recorded[0])
		}
	}

	if before, ok := t.history.Value(retriesValue); ok {
		n, _ := strconv.Atoi(string(before))
		t.number = n + 1
	}
}

func (t *retry) encodeKeys(now int64) []byte {
	var u Unit
	u.Add(&Record{Kind: Value, Name: retriesValue, Input: []byte(strconv.Itoa(t.number))})
	for _, step := range slices.Sorted(maps.Keys(t.keys)) {
		u.Add(&Record{Kind: Value, Name: keyValue + step, Input: t.keys[step].encode()})
	}
	return u.Bytes(now)
}

// findFailure returns the plans that run again, and the record with which the last failed plan has ended.
// Without such a plan the handler itself has failed, and end is beyond all records.
func (t *retry) findFailure() (end int, repeated []bool) {
	end, repeated = len(t.records), make([]bool, len(t.plans))
	found := false
	for number, p := range slices.Backward(t.plans) {
		last, failed := p.shapeBegan, slices.ContainsFunc(t.states[number], func(state string) bool { return state != "ok" })
		t.eachRecord(number, func(at int, r *Record) {
			// A result that comes too late makes its step OK, but not its plan.
			overdue := r.Kind == Reported && r.Report.Outcome == wire.Unknown && number == len(t.plans)-1
			last, failed = at, failed || overdue || r.Kind == Cancelled
		})
		if x := t.history.Plans[number]; !failed || x.PassedOver && len(x.Records) == 0 { // it has not run since the last retry
			continue
		}

		if !found {
			end, found = last, true
		}
		wentOn := slices.ContainsFunc(t.plans[number+1:], func(later *sourcePlan) bool { return later.began > last && later.began <= end })
		repeated[number] = !wentOn
	}
	return end, repeated
}

// restartTimers moves the beginning of some sleeps to now: those that the handler itself has broken off after the record
// lastKept. Such a sleep is a timer beside a step or a wait. The retry forgets how it has ended, so it would otherwise
// be over at once.
func (t *retry) restartTimers(lastKept int, now int64) {
	const cancelled = "context canceled" // how the recorded error begins

	sleeps := map[string]*TimedRecord{} // by SleepCall.ErrName
	for i := range t.records {
		switch r := &t.records[i]; {
		case r.Kind == Stopped: // the run's cancellation has broken off the others
			return
		case r.Kind == Slept:
			sleeps[t.history.sleeps[len(sleeps)].ErrName()] = r
		case r.Kind == Value && i > lastKept && sleeps[r.Name] != nil && bytes.HasPrefix(r.Input, []byte(cancelled)):
			sleep := sleeps[r.Name]
			sleep.At, sleep.Until = now, durations.UnixNanos(time.Unix(0, now).Add(time.Duration(sleep.Until-sleep.At)))
		}
	}
}

// keepsValue reports whether a retry keeps a Value or Slept record, which may have come after the failure, or
// at the end: after the last plan began and the last signal was taken.
func keepsValue(r *Record, afterFailure, atEnd bool) bool {
	switch name := strings.TrimPrefix(r.Name, RivalValue); { // a rival stays with its wait
	case r.Kind == Slept:
		return !afterFailure
	case IsRetryState(name), name == ParkedValue, name == LocksValue:
		return false
	case strings.HasPrefix(name, LabelValue): // the handler sets each again, and so replaces what it set after the failure
		return false
	case r.IsProgress(): // the work that it stands for may have been undone
		return false
	case strings.HasPrefix(name, DeadlineValue): // it has passed, so each limit of time begins anew
		return false
	case strings.HasPrefix(name, SignalValue), name == MessageValue, name == replyDigestValue, strings.HasPrefix(name, ReplyValue): // the sender would not repeat the signal
		return true
	case name == VersionValue, name == FailureValue, name == ExactValue, name == LenientValue:
		return true
	case isSucceededChange(r): // the hub may have forgotten its ID
		return true
	case strings.HasPrefix(name, changeValue): // its error may have caused the failure
		return !afterFailure && !atEnd
	case strings.HasPrefix(name, RaisedValue): // its call may have begun before the failure
		return true
	case strings.HasPrefix(name, NoSignal), strings.HasPrefix(name, sleepPrefix), strings.HasPrefix(name, NotRaisedValue): // a wait or a raise that was given up may have caused the failure
		return !atEnd
	}
	return !afterFailure
}

// stepPast is what the records of a plan say about one step.
type stepPast struct {
	sent, ok, forked int // records; 0: none (record 0 is never a step's)

	tried, undoSent bool
	undoOK          bool // a child may have kept effects all the same
	effects         int  // attempts that may have had one
}

// readSteps returns the past of a plan's steps, and the number of its next attempt.
func (t *retry) readSteps(number int) (steps []stepPast, next uint32) {
	steps, next = make([]stepPast, len(t.states[number])), t.history.Plans[number].NextAttempt
	harmless := func(o wire.Outcome) bool { return o == wire.Clean || o == wire.NeverRan }
	sent, lastSent := map[uint32]int{}, make([]*Record, len(steps))

	t.eachRecord(number, func(at int, r *Record) {
		if r.Kind == Sent {
			sent[r.Number], next = at, max(next, r.Number+1)
		}

		switch {
		case r.Kind == Cancelled, r.Kind == Unwound:
		case r.Undo:
			steps[r.Step].undoSent = true
			steps[r.Step].undoOK = steps[r.Step].undoOK || r.Kind == Reported && r.Report.Outcome == wire.OK
		case r.Kind == Forked:
			steps[r.Step].forked = at
		case r.Kind == Sent:
			*r, lastSent[r.Step] = *r.withInputOf(lastSent[r.Step]), r // only this attempt may be kept
			steps[r.Step].tried = true
			steps[r.Step].effects++
		case r.Kind == Repeated && r.Tally.Tries > 0 && !harmless(r.Tally.Outcome):
			steps[r.Step].effects++
		case r.Kind == Reported && harmless(r.Report.Outcome):
			steps[r.Step].effects--
		case r.Kind == Reported && r.Report.Outcome == wire.OK:
			steps[r.Step].sent, steps[r.Step].ok = sent[r.Number], at
		}
	})
	return steps, next
}

// repeatPlan emits a plan with only the steps that are still done, and decides on the keys of the others.
func (t *retry) repeatPlan(number int) error {
	p, plan := t.plans[number], uint32(number)
	steps, next := t.readSteps(number)
	t.emit(p.began, Record{Kind: Planned, Plan: plan, Shape: p.shape})
	t.emit(p.began, Record{Kind: Adopted, Plan: plan, Shape: p.shape, Number: next}) // workers remember the numbers

	kept := make([]bool, len(steps))
	for i, past := range steps {
		s, state := &p.shape.Steps[i], t.states[number][i]
		name := p.shape.Name + "/" + s.Name
		kept[i] = state == "ok" && past.sent != 0 && !slices.ContainsFunc(s.After, func(a uint32) bool { return !kept[a] })

		switch {
		case kept[i]:
			if past.forked != 0 {
				t.emit(past.sent, t.records[past.forked].Record)
			}
			t.emit(past.sent, t.records[past.sent].Record)
			t.emit(past.ok, t.records[past.ok].Record)
		case isUndone(state), state == "undo skipped" && past.undoOK:
			t.beginAnew(number, i)
		case past.undoSent && state != "undo skipped":
			return fmt.Errorf("it is unknown whether its step %s was undone: fork it instead", name)
		case state == "ok" && past.sent == 0: // no service knows its key
			t.addDoubt("its step %s was done by hand, and would run again", name)
		case past.effects > 0 || t.keys[name].stands:
			// To repeat a failure is what a retry is for. But only Idempotent says that an action heeds its key.
			if past.effects > 0 && state != "failed" && !s.Idempotent && !s.Durable {
				done := "may be done"
				if past.ok != 0 {
					done = "is done"
				}
				t.addDoubt("its step %s %s, is not Idempotent, and would run again", name, done)
			}
			t.keepKey(number, i, past.forked != 0)
		case state == "never ran":
			t.renewKey(number, i)
		case past.tried: // its service may remember the refusal, and its input may change
			t.beginAnew(number, i)
		}
	}
	return nil
}

func isUndone(state string) bool { return state == "undone" || state == "marked undone" }

// beginAnew gives a new key to a step that was undone, or has failed clean. If the step is a child run,
// those of its own steps that have no undo may still stand.
func (t *retry) beginAnew(plan, step int) {
	shape := t.plans[plan].shape
	switch s := &shape.Steps[step]; {
	case s.Durable:
		t.Replaced = append(t.Replaced, t.commandKey(plan, step))
	case s.Event:
		t.addDoubt("its step %s/%s is a run that is not durable, whose steps would run again under new keys", shape.Name, s.Name)
	}
	t.renewKey(plan, step)
}

// Standing returns a step of an ended run, as PLAN/STEP, whose effect may still stand. Without one, it returns the
// IDs of the run's children, which may have such a step. The parameters are those of Retry.
func Standing(units [][]byte, runID string, states [][]string) (step string, children []string, err error) {
	t, err := readEnded(units, runID, states)
	if err != nil {
		return "", nil, err
	}

	for number, p := range t.plans {
		steps, _ := t.readSteps(number)
		for i, past := range steps {
			s, state := &p.shape.Steps[i], states[number][i]
			name := p.shape.Name + "/" + s.Name
			ran := past.tried && state != "never ran" || t.keys[name].stands

			switch {
			case ran && s.Durable:
				children = append(children, t.commandKey(number, i))
			case ran && s.Event, !isUndone(state) && (state == "ok" || past.effects > 0 || t.keys[name].stands):
				return name, nil, nil
			}
		}
	}

	// Nothing undoes a raise.
	if i := slices.IndexFunc(t.history.Calls, func(c *Call) bool { return c.Kind == RaisedCall }); i >= 0 {
		return "RaiseFrom(" + t.history.Calls[i].Key + ")", nil, nil
	}
	return "", children, nil
}

// dropPlan gives new keys to the steps of a plan that began after the failure. Another plan may get its name.
func (t *retry) dropPlan(number int) {
	t.addDoubt("its handler ran plan %s after the failure, which a retry does not take back", t.plans[number].shape.Name)
	for i := range t.plans[number].shape.Steps {
		t.renewKey(number, i)
	}
}

// renewKey gives a step a key that it has never had.
func (t *retry) renewKey(plan, step int) {
	shape := t.plans[plan].shape
	name, usual := shape.Name+"/"+shape.Steps[step].Name, strings.TrimSuffix(t.usualKey(plan, step), wire.DoSuffix)
	t.keys[name] = retryKey{key: usual + markOf(t.keys[name].key, usual) + "~" + strconv.Itoa(t.number) + wire.DoSuffix}
}

// keepKey records that a step runs again although its effect may stand. inherited says that another run did it.
func (t *retry) keepKey(plan, step int, inherited bool) {
	shape := t.plans[plan].shape
	s := &shape.Steps[step]
	name := shape.Name + "/" + s.Name

	// A key begins with the ID of its run, and a node answers a nested run that it remembers with the old result.
	if inherited || s.Event && !s.Durable {
		t.addDoubt("its step %s may have had effects, and would run again under a new key", name)
		t.renewKey(plan, step)
		return
	}

	key := t.commandKey(plan, step)
	t.keys[name] = retryKey{key: key, stands: true}
	if s.Durable {
		t.Children = append(t.Children, key)
	}
}
