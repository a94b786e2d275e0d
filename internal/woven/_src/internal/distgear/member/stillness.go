package member

// This file lets a copy stand still while an operator changes the state: see protocol/pauses.go. stillness_look.go judges the
// goroutines, and stillness_obstacles.go says what is in the way.
//
// The link's goroutine looks at all goroutines again and again, and stops each that it finds at rest: blocked, and in no
// critical section. The others go on until they are at rest too. If they need a stopped one, all go on for a moment, but for
// those that wait at a *door* for a further request or client. So the load drains.
//
// To stop goroutines where they enter a critical section would be simpler. But a goroutine that uses the state without a lock
// would then stand in the middle of its turn.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

const (
	// Looks lie at least lookGap apart, unless the process has become idle, and take at most a third of the time.
	lookGap = 250 * microsecond

	// Where all goroutines use the state under locks, one that computes is waited for only until hurryAfter.
	hurryAfter = 5 * millisecond

	// stillPatience is how long after the end of its patience a copy that stands still asks to go on.
	stillPatience = 1000 * millisecond
)

// A stillnessState is the pause that the hub has asked for. It is zero without one.
type stillnessState struct {
	number   uint64
	harmless []string // the names of locks and functions

	beganAt, patience int64
	lookAt            int64
	looksWhenIdle     bool
	doorsOpenAt       int64

	// heldLock is the latest lock that was found held when all goroutines were at rest, or 0. The search for one is long.
	heldLock uintptr

	isReached, hasAskedToGoOn bool
}

var stillness stillnessState

// handle acts on a protocol.AboutPause.
func (s *stillnessState) handle(m *protocol.Message) {
	switch {
	case m.Needs == protocol.PauseEnded && m.Count == s.number:
		s.end()
	case m.Needs == protocol.PauseAsked:
		now, patience := runtime.DGNow(), int64(m.Key.Offset)
		*s = stillnessState{number: m.Count, beganAt: now, patience: patience, doorsOpenAt: now + patience/2}
		for r := (protocol.Reader{Rest: m.Body}); len(r.Rest) > 0; {
			s.harmless = append(s.harmless, r.Text())
		}
	}
}

func (s *stillnessState) end() {
	runtime.DGEndPause()
	*s = stillnessState{}
}

// advance is a part of service on the link's goroutine, while there is a pause.
func (s *stillnessState) advance(m moment) {
	switch isOverdue := m.now > s.beganAt+s.patience; {
	case retirement.hasBegun:
		s.end() // the hub takes the Retire for the answer
	case s.isReached:
		s.askToGoOnIfOverdue(m.now)

	// A joining goroutine and a survey take long, and stopping the others would not hasten them.
	case runtime.DGAwaitsJoin.Load() || surveyor.runs:
		if isOverdue {
			s.giveUp(protocol.Obstacle{Text: "it is joining the others, or collecting its garbage"})
		} else {
			wakeAt(m.now + millisecond)
		}

	case m.now >= s.lookAt || m.allIdle && s.looksWhenIdle:
		s.look(m.now, isOverdue)
	}

	if s.number != 0 && !s.isReached {
		wakeAt(max(s.lookAt, m.now+lookGap))
		if s.looksWhenIdle {
			runtime.DGWakeLinkWhen(runtime.DGAllIdle)
		}
	}
}

// askToGoOnIfOverdue bounds a pause whose operator has died. The copy cannot simply go on: the change may be in the log.
func (s *stillnessState) askToGoOnIfOverdue(now int64) {
	if dueAt := s.beganAt + s.patience + stillPatience; now < dueAt {
		wakeAt(dueAt)
	} else if !s.hasAskedToGoOn {
		s.hasAskedToGoOn = true
		s.answer(protocol.PauseGivenUp, nil)
	}
}

func (s *stillnessState) look(now int64, isLast bool) {
	if s.lookAt == 0 {
		if obstacle, isFound := s.findStuckLock(); isFound {
			s.giveUp(obstacle)
			return
		}
	}

	l := goroutineLook{stillnessState: s, now: now, namesObstacle: isLast}
	l.isHurried = now > s.beganAt+hurryAfter && !runtime.DGHasOneActive && runtime.DGSetting(protocol.EnvUnlocked) != "allow"
	if l.isHurried {
		runtime.DGStopAtUnlocks()
	}
	runtime.DGLookAtGoroutines(l.visit, l.areAtRest)

	// Goroutines only seem to say which locks are held, since any may unlock what another has locked.
	if l.areAtRest() && s.findHeldLock() == nil {
		s.reach(l.openSteps)
		return
	}
	if isLast {
		s.giveUp(l.describeObstacle())
		return
	}

	if !MayCommit() {
		commitWithin(soon) // only a commit that is due ends the hold of a goroutine that has blocked
	}

	// The holder of a lock may need even a goroutine at a door, as one that reads a request's body by HTTP/2 does.
	if opensDoors := now > s.doorsOpenAt; opensDoors || l.computing+l.waitingByThemselves == 0 {
		runtime.DGLetGoOn(opensDoors)
		if opensDoors {
			s.doorsOpenAt = now + s.patience/4
		}
	}

	end := runtime.DGNow()
	s.lookAt, s.looksWhenIdle = end+max(lookGap, 2*(end-now)), l.computing > 0
}

// reach follows the look that has found all goroutines at rest, and no lock held.
func (s *stillnessState) reach(openSteps []runtime.DGGoroutine) {
	// A goroutine has written without a lock, and has blocked since. That ends a turn, and here also any other step.
	for _, g := range openSteps {
		before := steps.changes
		if storeStepSoFar(g.Turn(), false); steps.changes > before {
			guard.Changed()
		}
	}

	commit()
	s.isReached = true
	s.answer(protocol.PauseReached, nil)
	s.askToGoOnIfOverdue(runtime.DGNow())
}

// giveUp is for a copy that has not said that it stands still, and so can go on at once.
func (s *stillnessState) giveUp(obstacle protocol.Obstacle) {
	var body protocol.Writer
	body.Obstacle(obstacle)
	s.answer(protocol.PauseGivenUp, body)
	s.end()
}

func (s *stillnessState) answer(needs protocol.Needs, body []byte) {
	send(&protocol.Message{Kind: protocol.Notice, Needs: needs, Count: s.number, Body: body})
}

func (s *stillnessState) isHarmless(name string) bool { return lite.Contains(s.harmless, name) }
