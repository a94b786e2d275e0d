package plan

import "fmt"

// Machine is the state of one plan. Make it with New or Init; it is not safe for concurrent use. A
// plan of six steps takes about 340 bytes.
//
// A plan goes from Forward to Settled. A cancellation, or a failure in a plan with Rollback, leads
// through Draining and, with Rollback, RollingBack. LateResult and Unwind can take a settled plan
// to RollingBack.
//
// Both directions count down pending[i]. Going forward it is the number of prerequisites that are
// not OK, and the step starts at zero. In a rollback it is the number of dependents that are not
// clear, and the step is undone at zero. A step is clear when neither it nor any dependent has an
// undo outstanding or an attempt that may be running. Steps are in topological order, so one
// backward pass recomputes all counts.
type Machine struct {
	// These six slices share one array.
	bits            []uint32 // per step: state, outcome and flags
	pending         []uint32 // per step: how many steps it waits for
	dependentsStart []uint32 // per step, and one more: offset in dependents
	dependents      []uint32 // of all steps, concatenated
	prereqsStart    []uint32 // per step, and one more: offset in prereqs
	prereqs         []uint32 // of all steps, concatenated

	running   int32 // steps in Running
	uncleared int32 // in rollback: steps that are not clear
	stuck     int32 // steps in Stuck
	cause     int32 // first step that failed; -1: none

	phase     Phase
	rollback  bool
	started   bool
	cancelled bool
	pivoted   bool // a pivot succeeded while the plan went forward
	undoing   bool // the rollback has begun, and may have ended

	inline [40]uint32 // the shared array, for plans of up to about six steps
}

// Bits of a step: state in bits 0-7, outcome in bits 8-15, then flags.
const (
	flagLive  uint32 = 1 << (16 + iota) // an attempt that was given up may still be running (S9)
	flagOwed                            // one more undo is to be sent, whatever the state
	flagClear                           // in rollback: the step is clear
	flagUndo                            // the action has an undo
	flagPivot                           // once it is OK the plan only goes forward
)

// New returns the machine of a plan. It panics if a step comes after itself, after a later one, or
// after a negative one.
func New(spec Spec) *Machine {
	m := new(Machine)
	m.Init(spec)
	return m
}

// Init is like New, but initializes m in place. m must not be copied afterwards.
func (m *Machine) Init(spec Spec) {
	n, edges := len(spec.Steps), 0
	for i, s := range spec.Steps {
		for _, a := range s.After {
			if a < 0 || a >= i {
				panic(fmt.Sprintf("plan: step %d of %d comes after step %d", i, n, a))
			}
		}
		edges += len(s.After)
	}

	*m = Machine{rollback: spec.Rollback, cause: -1}
	words := m.inline[:]
	if need := 4*n + 2 + 2*edges; need > len(words) {
		words = make([]uint32, need)
	}
	cut := func(n int) (part []uint32) {
		part, words = words[:n:n], words[n:]
		return part
	}
	m.bits, m.pending, m.dependentsStart, m.dependents, m.prereqsStart, m.prereqs = cut(n), cut(n), cut(n+1), cut(edges), cut(n+1), cut(edges)

	// Count the dependents of each step. Sum the counts, so that dependentsStart[a] is where the
	// dependents of a end. Then fill backwards, which moves it to where they begin.
	for i, s := range spec.Steps {
		if s.Undo {
			m.bits[i] |= flagUndo
		}
		if s.Pivot {
			m.bits[i] |= flagPivot
		}
		m.prereqsStart[i+1] = m.prereqsStart[i] + uint32(len(s.After))
		for k, a := range s.After {
			m.prereqs[int(m.prereqsStart[i])+k] = uint32(a)
			m.dependentsStart[a]++
		}
	}
	for a := range n {
		m.dependentsStart[a+1] += m.dependentsStart[a]
	}
	for i := n - 1; i >= 0; i-- {
		before := m.prereqsOf(i)
		m.pending[i] = uint32(len(before))
		for _, a := range before {
			m.dependentsStart[a]--
			m.dependents[m.dependentsStart[a]] = uint32(i)
		}
	}
}

// prereqsOf returns the prerequisites of step i.
func (m *Machine) prereqsOf(i int) []uint32 { return m.prereqs[m.prereqsStart[i]:m.prereqsStart[i+1]] }

// Start begins the plan with the steps that have no prerequisites. Like every other input, it
// appends its effects to fx and returns the result.
func (m *Machine) Start(fx []Effect) []Effect {
	if m.started {
		return fx
	}
	m.started = true
	if m.phase != Forward {
		return fx // cancelled before it began
	}

	for i := range m.bits {
		if m.pending[i] == 0 {
			fx = m.startStep(i, fx)
		}
	}
	if m.running == 0 {
		m.phase = Settled
	}
	return fx
}

// Report records that a running step has ended with outcome o. With Unknown, over is false if an
// attempt may still be running somewhere. The step's undo, the undos of its prerequisites and its
// retry after a pivot then wait for AttemptsOver. A plan without rollback settles without waiting.
//
// Once a pivot is OK, no step can fail: each failure is answered with Retry (S15), even if the step
// started before the pivot was OK. A pivot that succeeds while the plan drains is too late: the
// plan rolls back, including the pivot.
func (m *Machine) Report(step int, o Outcome, over bool, fx []Effect) []Effect {
	if m.State(step) != Running {
		return fx
	}

	m.bits[step] &^= flagLive
	if o == Unknown && !over {
		m.bits[step] |= flagLive
	}
	if o != OK && m.pivoted {
		if m.bits[step]&flagLive == 0 {
			fx = append(fx, Effect{Retry, step})
		}
		return fx
	}

	m.endStep(step, o)
	m.running--
	switch {
	case o == OK && m.phase == Forward:
		m.pivoted = m.pivoted || m.bits[step]&flagPivot != 0
		for _, d := range m.dependents[m.dependentsStart[step]:m.dependentsStart[step+1]] {
			if m.pending[d]--; m.pending[d] == 0 && m.State(int(d)) == Waiting {
				fx = m.startStep(int(d), fx)
			}
		}
	case o != OK:
		if m.cause < 0 {
			m.cause = int32(step)
		}
		if m.rollback && m.phase == Forward {
			m.stopDispatch()
		} else {
			m.skipDependents(step)
		}
	}
	return m.advanceIfDrained(fx)
}

// AttemptsOver records that no attempt of the step can be running any more: its cancellation was
// confirmed, or its node's session is over (S9).
func (m *Machine) AttemptsOver(step int, fx []Effect) []Effect {
	if m.bits[step]&flagLive == 0 {
		return fx
	}

	m.bits[step] &^= flagLive
	if m.State(step) == Running {
		return append(fx, Effect{Retry, step})
	}
	if !m.undoing {
		return fx
	}
	return m.advanceRollback(step, fx)
}

// UndoReport records that the undo of a step has ended. If ok is false, the driver has given up
// retrying and the step is stuck until Resolve. Its prerequisites then wait, while other branches
// continue (S10).
func (m *Machine) UndoReport(step int, ok bool, fx []Effect) []Effect {
	if m.State(step) != Undoing {
		return fx
	}

	if !ok {
		m.setState(step, Stuck)
		m.stuck++
		m.bits[step] &^= flagOwed // the operator's retry serves as the owed undo
		return fx
	}

	m.setState(step, Undone)
	return m.advanceRollback(step, fx)
}

// Resolve applies an operator's decision to a stuck undo. If the undo is not stuck, it returns an
// error and changes nothing.
func (m *Machine) Resolve(step int, how Resolution, fx []Effect) ([]Effect, error) {
	if step < 0 || step >= len(m.bits) {
		return fx, fmt.Errorf("plan has no step %d", step)
	}
	if s := m.State(step); s != Stuck {
		return fx, fmt.Errorf("undo is not stuck: the step is %v", s)
	}

	switch how {
	case RetryUndo:
		m.bits[step] |= flagOwed // the step stays stuck until advanceRollback sends the undo
	case SkipUndo, MarkUndone:
		m.bits[step] &^= flagOwed
		m.stuck--
		m.setState(step, UndoSkipped)
		if how == MarkUndone {
			m.setState(step, UndoMarked)
		}
	default:
		return fx, fmt.Errorf("no such resolution: %d", how)
	}
	return m.advanceRollback(step, fx), nil
}

// Cancel stops dispatch and asks the running steps to stop. When they have reported, the plan is
// rolled back if it has Rollback (S11). Cancel also works before Start and while the plan drains
// after a failure. It changes nothing, and Cancelled stays false, once a pivot is OK (S15) and
// during or after a rollback.
func (m *Machine) Cancel(fx []Effect) []Effect {
	if m.cancelled || m.pivoted || m.phase > Draining {
		return fx
	}

	m.cancelled, m.started = true, true
	for i := range m.bits {
		if m.State(i) == Running {
			fx = append(fx, Effect{Cancel, i})
		}
	}

	m.stopDispatch()
	return m.advanceIfDrained(fx)
}

// LateResult records a result that arrived after the driver had reported Unknown, or after a retry.
// It is taken as the outcome of the whole step, so no attempt is running any more; the driver must
// hold back the result of one attempt while another may be running. Unknown is no result and is
// ignored. The effect depends on the step (S12):
//
//   - Its outcome is unknown: the result is adopted. Skipped steps stay skipped, and a failed plan
//     stays failed. If the undo has not been sent, clean and never ran need none; OK and dirty get
//     it as soon as no dependent holds it back.
//   - Its outcome is clean or never ran, but the result is OK or dirty: the result is adopted
//     likewise, because evidence of effects wins.
//   - It is undone or marked undone, and the result is OK or dirty: it is undone once more. This
//     can take a settled plan back to RollingBack.
//   - Its undo is running, and the result is OK or dirty: one more undo follows, however many
//     results arrive.
//   - Its undo is stuck: the outcome is adopted and nothing is sent. The operator, who can read the
//     outcome, retries, skips or marks the undo.
//   - It is running a retry: nothing changes, and the driver may Report the result. But if a retry
//     after a pivot waits for AttemptsOver, the call counts as Report.
//   - It is OK already, was never sent, or an operator skipped its undo: nothing changes.
func (m *Machine) LateResult(step int, o Outcome, fx []Effect) []Effect {
	if o == Unknown {
		return fx
	}
	s := m.State(step)
	switch {
	case s == Running && m.bits[step]&flagLive != 0:
		return m.Report(step, o, true, fx)
	case s == Running, s == Waiting, s == Skipped:
		return fx
	}

	was := m.Outcome(step)
	adopt := was == Unknown || o.hadEffects() && (was == Clean || was == NeverRan)
	switch {
	case adopt && (s == Lost || s == Failed || s == NotRun):
		m.bits[step] &^= flagLive
		m.endStep(step, o)
	case adopt:
		m.setOutcome(step, o)
		fallthrough
	default:
		if !o.hadEffects() || s != Undoing && s != Undone && s != UndoMarked {
			return fx
		}
		m.bits[step] |= flagOwed
	}

	if !m.undoing {
		return fx
	}
	return m.recomputeRollback(fx)
}

// Unwind undoes, by the rules of S6, a plan that has settled without a rollback, whether it is OK,
// partly failed or cancelled. A parent plan undoes a nested event this way (S16). The driver decides
// whether Rollback and pivots allow that. Unwind changes nothing if the plan is rolled back already, or has not
// settled: such a plan must be cancelled first.
func (m *Machine) Unwind(fx []Effect) []Effect {
	if m.phase != Settled || m.undoing {
		return fx
	}
	m.undoing = true
	return m.recomputeRollback(fx)
}

// startStep marks step i as running and emits Do.
func (m *Machine) startStep(i int, fx []Effect) []Effect {
	m.setState(i, Running)
	m.running++
	return append(fx, Effect{Do, i})
}

// stopDispatch skips all waiting steps and begins to drain.
func (m *Machine) stopDispatch() {
	m.phase = Draining
	for i := range m.bits {
		if m.State(i) == Waiting {
			m.setState(i, Skipped)
		}
	}
}

// skipDependents skips the direct and indirect dependents of step i.
func (m *Machine) skipDependents(i int) {
	for _, d := range m.dependents[m.dependentsStart[i]:m.dependentsStart[i+1]] {
		if m.State(int(d)) == Waiting {
			m.setState(int(d), Skipped)
			m.skipDependents(int(d))
		}
	}
}

// advanceIfDrained enters the next phase if no step is running. No step can be waiting then: a
// waiting step always depends on a running one.
func (m *Machine) advanceIfDrained(fx []Effect) []Effect {
	if m.running > 0 {
		return fx
	}
	if m.phase == Draining && m.rollback {
		m.undoing = true
		return m.recomputeRollback(fx)
	}
	m.phase = Settled
	return fx
}

// recomputeRollback recomputes pending and flagClear from the last step to the first, and starts
// the undos that nothing holds back. Steps have smaller indices than their dependents, so
// pending[i] is complete when i is reached.
func (m *Machine) recomputeRollback(fx []Effect) []Effect {
	clear(m.pending)
	m.uncleared = 0
	m.phase = RollingBack

	for i := len(m.bits) - 1; i >= 0; i-- {
		m.bits[i] &^= flagClear
		if m.pending[i] == 0 {
			if m.blocksNothing(i) {
				m.bits[i] |= flagClear
				continue
			}
			fx = m.startUndo(i, fx)
		}
		m.uncleared++
		for _, a := range m.prereqsOf(i) {
			m.pending[a]++
		}
	}

	if m.uncleared == 0 {
		m.phase = Settled
	}
	return fx
}

// advanceRollback continues the rollback after step i has changed. If the step becomes clear, it
// continues with the step's prerequisites.
func (m *Machine) advanceRollback(i int, fx []Effect) []Effect {
	switch {
	case m.pending[i] != 0 || m.bits[i]&flagClear != 0:
		return fx
	case !m.blocksNothing(i):
		return m.startUndo(i, fx)
	}

	m.bits[i] |= flagClear
	if m.uncleared--; m.uncleared == 0 {
		m.phase = Settled
	}
	for _, a := range m.prereqsOf(i) {
		if m.pending[a]--; m.pending[a] == 0 {
			fx = m.advanceRollback(int(a), fx)
		}
	}
	return fx
}

// owesUndo reports whether an undo of step i has yet to be sent: the step is OK, unknown or dirty
// and its action has an undo (S6), or flagOwed is set.
func (m *Machine) owesUndo(i int) bool {
	switch m.State(i) {
	case Done, FailedDirty, Lost:
		return m.bits[i]&flagUndo != 0
	case Undoing:
		return false
	}
	return m.bits[i]&flagOwed != 0
}

// blocksNothing reports whether step i itself lets its prerequisites be undone: no attempt of it
// can be running, whether or not it has an undo (S9), and no undo is owed, running or stuck.
func (m *Machine) blocksNothing(i int) bool {
	s := m.State(i)
	return m.bits[i]&flagLive == 0 && s != Undoing && s != Stuck && !m.owesUndo(i)
}

// startUndo emits Undo for step i if an undo is owed and no attempt can be running.
func (m *Machine) startUndo(i int, fx []Effect) []Effect {
	if m.bits[i]&flagLive != 0 || !m.owesUndo(i) {
		return fx
	}

	if m.State(i) == Stuck {
		m.stuck--
	}
	m.bits[i] &^= flagOwed
	m.setState(i, Undoing)
	return append(fx, Effect{Undo, i})
}

func (m *Machine) setState(i int, s State)     { m.bits[i] = m.bits[i]&^0xff | uint32(s) }
func (m *Machine) setOutcome(i int, o Outcome) { m.bits[i] = m.bits[i]&^0xff00 | uint32(o)<<8 }
func (m *Machine) endStep(i int, o Outcome)    { m.setState(i, stateOf(o)); m.setOutcome(i, o) }

// Len returns the number of steps.
func (m *Machine) Len() int { return len(m.bits) }

// State returns the state of a step.
func (m *Machine) State(step int) State { return State(m.bits[step]) }

// Outcome returns the outcome of a step, which is Unknown until the step has ended. An undo does
// not change it.
func (m *Machine) Outcome(step int) Outcome { return Outcome(m.bits[step] >> 8) }

// Phase returns the phase of the plan.
func (m *Machine) Phase() Phase { return m.phase }

// Settled reports whether nothing runs and nothing will be sent until an input. A plan with a stuck
// undo is not settled; nor is, in rollback, one with an attempt that may still be running. Without
// rollback such an attempt is not waited for.
func (m *Machine) Settled() bool { return m.phase == Settled }

// Failed reports whether a step failed while the plan went forward or drained. LateResult does not
// change that.
func (m *Machine) Failed() bool { return m.cause >= 0 }

// Cause returns the first step that failed, -1 if none did.
func (m *Machine) Cause() int { return int(m.cause) }

// Cancelled reports whether a Cancel took effect.
func (m *Machine) Cancelled() bool { return m.cancelled }

// Pivoted reports whether a pivot succeeded while the plan went forward. Failed steps are then
// retried, and Cancel has no effect.
func (m *Machine) Pivoted() bool { return m.pivoted }

// StuckCount returns the number of steps whose undo is stuck. Only tests call it.
func (m *Machine) StuckCount() int { return int(m.stuck) }

// Stuck reports whether the undo of any step is stuck.
func (m *Machine) Stuck() bool { return m.stuck > 0 }

// RolledBack reports whether the plan has settled after a rollback in which every necessary undo
// succeeded. It is false if an operator skipped an undo or marked it done. A step without an undo
// needs none: a plan of such steps is rolled back once nothing runs.
func (m *Machine) RolledBack() bool {
	if !m.undoing || m.phase != Settled {
		return false
	}
	for i := range m.bits {
		if s := m.State(i); s == UndoSkipped || s == UndoMarked {
			return false
		}
	}
	return true
}
