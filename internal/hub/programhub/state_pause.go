package programhub

// This file changes the state of copies at a moment at which they all stand still. docs/adr/pauses.md has the reasons.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// changeTimeout is how long changeState may take. Only the last of it is for storing the change, so that an outcome is
	// seldom unknown.
	changeTimeout, timeToStore = 20 * time.Second, 4 * time.Second

	// The copies get firstPatience for the first attempt, and twice as much for each further one. Between two attempts they
	// serve for as long as the next may take.
	firstPatience           = 100 * time.Millisecond
	mostPatienceWithSilence = 400 * time.Millisecond
	pauseAttempts           = 5

	// The hub waits for an answer this much longer than the copies try.
	pauseMargin = 100 * time.Millisecond

	mostHarmless = 16
)

// A stateChange is an operator's commit. It adds nothing to the catalogue.
type stateChange struct {
	records []byte // those of protocol/records.go, in the order of their sections
}

// A changePlan returns the change for a state that stands still, or nil if nothing is to be changed. New objects have the
// IDs from firstID on. It may be called several times, and only its last result counts. The ledger waits meanwhile.
type changePlan func(in *coordinator.Inspection, firstID uint64) (*stateChange, error)

// changeState applies the change of a plan while no copy is in a critical section or a turn. harmless names the locks and
// functions that the operator has declared to have nothing to do with the change.
//
// With nil, the log has the change, and every later load in every copy sees it. With an error of the plan, and with each
// status.StateError but OutcomeUnknown, nothing is changed. It takes changeTimeout at most.
func (srv *Server) changeState(ctx context.Context, name string, harmless []string, plan changePlan) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()

	c := &changer{srv: srv, name: name, plan: plan, prefix: srv.memoryPrefix}
	if len(harmless) > mostHarmless || len(strings.Join(harmless, "")) > mostHarmless*protocol.MaxObstacle {
		return status.StateErrorf(status.BadRequest, "a change can be made despite %d locks or functions at most, each of %d bytes", mostHarmless, protocol.MaxObstacle)
	}
	for _, obstacle := range harmless {
		c.harmless.Text(obstacle)
	}
	if err := c.findLedger(ctx); err != nil {
		return err
	}

	// The reservation ends with the session, also if this hub dies.
	client := ledger.New(ledger.Config{Conn: srv.host.Conn(), Prefix: c.prefix, Name: "distgear state change", TTL: 2 * QueryTimeout, Logger: srv.log})
	defer client.Close()
	c.object = client.Object(proto.KindProgram, proto.ProgramPrefix+name, 0, nil)

	deadline, _ := ctx.Deadline()
	untilStoring, cancel := context.WithDeadline(ctx, deadline.Add(-min(timeToStore, time.Until(deadline)/4)))
	defer cancel()
	if err := c.reserve(untilStoring); err != nil {
		return err
	}
	return c.attemptAll(untilStoring, ctx)
}

// A changer is one call of changeState.
type changer struct {
	srv      *Server
	name     string
	plan     changePlan
	harmless protocol.Writer

	prefix  string
	object  *ledger.Object
	attempt uint64
}

func (c *changer) findLedger(ctx context.Context) error {
	state, err := c.srv.findState(ctx, c.name)
	if err != nil || !state.Durable {
		return err
	}

	c.prefix = c.srv.prefix
	return nil
}

// step sends a step through the log, and returns the phase behind it. It reports false if the step was refused.
func (c *changer) step(ctx context.Context, step proto.ChangeStep, number uint64, data []byte) (coordinator.PausePhase, bool, error) {
	op := proto.Op{Verb: proto.VerbProgramChange, A: step.OfAttempt(c.attempt), B: number, Val: data}
	_, err := c.object.OpenFor(ctx, op)
	var answer ledger.Answer
	if err == nil {
		answer, err = c.object.Do(ctx, op, false)
	}

	switch {
	case errors.Is(err, ledger.ErrOverloaded):
		return 0, false, errors.New("its disk is too full to record the change; free some disk space first")
	case err != nil:
		return 0, false, fmt.Errorf("its ledger has not responded; try again: %w", err)
	case answer.Code == machine.Invalid && step == proto.ChangeReserve:
		return 0, false, status.StateErrorf(status.NotFound, "the state %q has no data, because no copy has joined it", c.name)
	case answer.Code == machine.Invalid:
		return 0, false, errors.New("the state was dropped, or the ledger has lost contact with this hub; try again")
	}

	phase, attempt := proto.SplitChangeStep(answer.Num)
	if attempt != c.attempt {
		return coordinator.NotAsked, answer.Code == machine.OK, nil // the request waits behind a large commit
	}
	return coordinator.PausePhase(phase), answer.Code == machine.OK, nil
}

// await looks at this hub's replica until suffices reports true. That may be ahead of the log, or fall behind it.
func (c *changer) await(ctx context.Context, suffices func(run *coordinator.Machine) bool) error {
	for gap := 200 * time.Microsecond; ; gap = min(gap+gap/4, 10*time.Millisecond) {
		exists, isDone := false, false
		err := c.srv.visitLedgers(ctx, func(s *fsm.State, _ bool) {
			if m, _, _ := s.StateOfCopies(c.name); m != nil && !exists {
				exists, isDone = true, suffices(m.Coordinator())
			}
		})
		if err != nil || isDone {
			return err
		}
		if !exists {
			return noSuchState(c.name)
		}
		if err := sleepFor(ctx, gap); err != nil {
			return err
		}
	}
}

func sleepFor(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// reserve returns when this change has the state, and no copy joins.
func (c *changer) reserve(ctx context.Context) error {
	for isReserved := false; !isReserved; {
		var older []uint32
		var isUsedUp bool
		err := c.await(ctx, func(run *coordinator.Machine) bool {
			older, isUsedUp = run.OlderCopies(), run.Next() > coordinator.MaxProcess
			return run.Pause().Operator == 0
		})
		switch {
		case errors.Is(err, context.DeadlineExceeded):
			return c.refuse("other changes of it are under way; try again")
		case err != nil:
			return err
		case isUsedUp:
			return c.refuse("it has had as many changes and starts of copies as a state can have; begin a state of another name")
		case len(older) > 0:
			return c.refuse("an earlier release of DistGear has built " + c.nameCopies(older) + ", which cannot pause; deploy a build of this release, or stop the copies first")
		}

		if _, isReserved, err = c.step(ctx, proto.ChangeReserve, 0, nil); err != nil {
			return err
		}
	}

	var joiner uint32
	err := c.await(ctx, func(run *coordinator.Machine) bool {
		joiner = run.Joiner()
		return joiner == 0
	})
	if joiner != 0 {
		return c.refuse(c.nameCopies([]uint32{joiner}) + " is still joining it; try again, or stop that copy")
	}
	return err
}

// attemptAll begins no attempt once ctx has ended, and goes on with one that it has begun until storing has.
func (c *changer) attemptAll(ctx, storing context.Context) error {
	var failed coordinator.Pause
	for patience, gap := firstPatience, 2*firstPatience; ; patience, gap = 2*patience, 2*gap {
		c.attempt++
		pause, change, err := c.gather(ctx, patience)
		if err != nil || pause.Phase == coordinator.Still && change == nil {
			return err
		}
		if pause.Phase == coordinator.Still {
			if isChanged, err := c.store(storing, pause, change); isChanged || err != nil {
				return err
			}
		}

		// A copy that says what is in its way tells more than one that is silent, as any may be on a busy machine.
		if failed.Obstacle.Text == "" || pause.Obstacle.Text != "" {
			failed = pause
		}
		c.srv.log.Info("the copies of a state have not paused for a change", "state", c.name, "attempt", c.attempt,
			"awaited", pause.Awaited, "obstacle", pause.Obstacle.Text)
		if deadline, _ := ctx.Deadline(); c.attempt == pauseAttempts || time.Until(deadline) < 2*gap+pauseMargin {
			return c.explain(failed)
		}

		// A frozen copy would only keep the others standing for longer.
		if pause.GivenUpBy == 0 && pause.Phase != coordinator.Still {
			patience = min(patience, mostPatienceWithSilence/2)
		}
		if err := sleepFor(ctx, gap); err != nil {
			return err
		}
	}
}

// gather asks the copies to stand still. If they do, it returns the planned change too, and otherwise they go on.
func (c *changer) gather(ctx context.Context, patience time.Duration) (pause coordinator.Pause, change *stateChange, err error) {
	if _, _, err := c.step(ctx, proto.ChangePause, uint64(patience), c.harmless); err != nil {
		return pause, nil, err
	}

	var errOfPlan error
	until := time.Now().Add(patience + pauseMargin)
	err = c.await(ctx, func(run *coordinator.Machine) bool {
		if pause = run.Pause(); pause.Attempt != c.attempt {
			pause = coordinator.Pause{} // the request waits behind a large commit
		}
		if pause.Phase == coordinator.Still {
			in := run.Inspect()
			if in != nil {
				change, errOfPlan = c.plan(in, protocol.ID(pause.Operator, 0))
			}
			return in != nil
		}
		return pause.Phase == coordinator.GivenUp || time.Now().After(until)
	})

	if err == nil && pause.Phase < coordinator.Still {
		_, _, err = c.step(ctx, proto.ChangeGiveUp, 0, nil)
	}
	return pause, change, errors.Join(err, errOfPlan)
}

// store sends a change, and reports false if the pause has ended before it.
func (c *changer) store(ctx context.Context, pause coordinator.Pause, change *stateChange) (isChanged bool, err error) {
	var rest protocol.Writer
	rest.Bytes(nil) // the entries for the catalogue
	if rest = append(rest, change.records...); len(rest) > coordinator.MaxChange {
		return false, status.StateErrorf(status.BadRequest, "the change takes more than %d MiB in the state; make it in parts", coordinator.MaxChange>>20)
	}

	for ; len(rest) > program.MaxChunk; rest = rest[program.MaxChunk:] {
		if _, _, err := c.step(ctx, proto.ChangeStage, 0, rest[:program.MaxChunk]); err != nil {
			return false, err
		}
	}

	// Only an answer of the ledger shows that the log has the outcome. A change may wait for earlier work, or take many slices.
	phase, _, err := c.step(ctx, proto.ChangeApply, pause.Inputs, rest)
	for err == nil && phase != coordinator.GivenUp && phase < coordinator.Changed {
		if err = sleepFor(ctx, time.Millisecond); err == nil {
			phase, _, err = c.step(ctx, proto.ChangeLook, 0, nil)
		}
	}
	if err != nil {
		return false, status.StateErrorf(status.OutcomeUnknown, "the ledger has not confirmed the change; `distgear state show` shows whether it has happened")
	}

	if phase == coordinator.ChangeRefused {
		_ = c.await(ctx, func(run *coordinator.Machine) bool { pause = run.Pause(); return true }) // only the reason would be missing
		return false, c.refuse("its hub rejects the change as invalid, which is a bug in DistGear: " + pause.Obstacle.Text)
	}
	return phase == coordinator.Changed, nil
}

func (c *changer) refuse(reason string) error {
	return status.StateErrorf(status.Conflict, "the state %q is unchanged, because %s", c.name, reason)
}

// explain returns the error for a pause that has failed.
func (c *changer) explain(pause coordinator.Pause) error {
	switch obstacle := pause.Obstacle; {
	case obstacle.Name != "":
		return c.refuse(fmt.Sprintf("%s has not paused: %s. Try again, or stop that copy; or, if that has nothing to do with the value, add --despite %q",
			c.nameCopies([]uint32{pause.GivenUpBy}), obstacle.Text, obstacle.Name))
	case obstacle.Text != "":
		return c.refuse(fmt.Sprintf("%s has not paused: %s. Try again, or stop that copy", c.nameCopies([]uint32{pause.GivenUpBy}), obstacle.Text))
	case len(pause.Awaited) > 0:
		return c.refuse("no response has come from " + c.nameCopies(pause.Awaited) + ". Such a copy is frozen or cut off, and is lost when its lease is over. " +
			"Try again, or stop it")
	}
	return c.refuse("its copies do not wait as long as the hub needs for the change; try again when the hub is less busy")
}

func (c *changer) nameCopies(numbers []uint32) string {
	srv := c.srv
	srv.recordMu.Lock()
	defer srv.recordMu.Unlock()

	var names []string
	for _, number := range numbers {
		names = append(names, srv.copies.NameCopy(c.name, number))
	}
	return strings.Join(names, " and ")
}
