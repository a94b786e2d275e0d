package program

import (
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const operatorSession = 99

// newPausingFixture returns a state with the copies of the sessions 1 and 2, which have been asked for the first pause.
func newPausingFixture(t *testing.T) *stateFixture {
	f := newStateFixture(t, 1)
	f.join(1)
	f.join(2)
	f.reserve()
	f.askForPause(1)
	return f
}

func (f *stateFixture) reserve() {
	f.t.Helper()
	if !f.run.Reserve(operatorSession) {
		f.t.Fatal("the state is reserved already")
	}
	f.settle()
}

func (f *stateFixture) askForPause(attempt uint64) {
	f.run.AskForPause(attempt, time.Second, nil)
	f.settle()
}

func (f *stateFixture) answerPause(from machine.Session, attempt uint64, needs protocol.Needs) {
	f.send(from, &protocol.Message{Kind: protocol.Notice, Needs: needs, Count: protocol.ID(f.run.Pause().Operator, attempt)})
}

// change sends a change for the latest attempt, with one entry for the catalogue.
func (f *stateFixture) change(records heaptest.Records) {
	var change protocol.Writer
	change.Bytes(names("of the operator").Body)
	f.run.Stage(change)
	f.settle()
	f.run.Stage(records)
	f.run.Change(f.run.Pause().Attempt, f.run.Pause().Inputs)
	f.settle()
}

func setRoot(value byte) heaptest.Records {
	return heaptest.Records{}.Change(stateRoot, heaptest.Numbers(0, []byte{value}))
}

// expectPause checks the phase, and the first byte of the root.
func (f *stateFixture) expectPause(phase coordinator.PausePhase, value byte) {
	f.t.Helper()
	view := f.Inspect().Heap
	root, _ := view.Find(stateRoot)
	got := protocol.Change{Bytes: []byte{0}}
	if block := view.Block(root, 0); len(block) > 0 {
		(&protocol.Reader{Rest: block}).Change(&got)
	}
	if pause := f.run.Pause(); pause.Phase != phase || got.Bytes[0] != value {
		f.t.Fatalf("the pause is %+v and the value %d, want the phase %d and %d", pause, got.Bytes[0], phase, value)
	}
}

// kindsSent takes the kinds of all that a session has received.
func (f *stateFixture) kindsSent(to machine.Session) (kinds []protocol.Kind) {
	for stream := f.streams[to]; len(stream) > 0; stream = stream[protocol.FrameSize(stream):] {
		kinds = append(kinds, protocol.Kind(stream[protocol.HeaderSize]))
	}
	delete(f.streams, to)
	return slices.Compact(kinds)
}

func TestChange_ReachesTheCopiesOnceAndBeforeTheyGoOn(t *testing.T) {
	f := newPausingFixture(t)
	f.answerPause(1, 1, protocol.PauseReached)
	f.expectPause(coordinator.Gathering, 0)
	f.answerPause(2, 1, protocol.PauseReached)
	clear(f.streams)

	made := protocol.ID(f.run.Pause().Operator, 0)
	f.change(append(heaptest.Records{}.Declare(made, protocol.Mixed, 8).Change(stateRoot, heaptest.Pointer(8, made)), setRoot(7)...))
	f.expectPause(coordinator.Changed, 7)
	for session := range machine.Session(2) {
		if kinds := f.kindsSent(session + 1); !slices.Equal(kinds, []protocol.Kind{protocol.Names, protocol.Update, protocol.AboutPause}) {
			t.Errorf("a copy has received the kinds %v", kinds)
		}
	}

	// A copy's wish to go on has crossed the change.
	f.answerPause(1, 1, protocol.PauseGivenUp)
	f.change(setRoot(8))
	f.askForPause(2)
	f.expectPause(coordinator.Changed, 7)

	// The new object outlives its maker, and its locks are free.
	f.Detach(operatorSession)
	f.send(1, &protocol.Message{Kind: protocol.Want, Key: protocol.Key{Object: made}, Write: true, Needs: protocol.Always})
	f.expect(1, protocol.Grant)
}

func TestChange_NeedsAllCopiesToStandStill(t *testing.T) {
	f := newPausingFixture(t)
	f.answerPause(1, 1, protocol.PauseReached)
	f.change(setRoot(1))
	f.expectPause(coordinator.GivenUp, 0)

	// An answer to an earlier attempt does not count.
	f.askForPause(2)
	f.answerPause(1, 2, protocol.PauseReached)
	f.answerPause(2, 1, protocol.PauseReached)
	f.expectPause(coordinator.Gathering, 0)

	// A copy that has waited too long takes its word back.
	f.answerPause(2, 2, protocol.PauseReached)
	f.answerPause(1, 2, protocol.PauseGivenUp)
	f.change(setRoot(2))
	f.expectPause(coordinator.GivenUp, 0)

	// A dismissed copy may answer its clients until it is lost.
	f.askForPause(3)
	f.answerPause(1, 3, protocol.PauseReached)
	f.End(2, 1, "")
	f.answerPause(2, 3, protocol.PauseReached)
	f.expectPause(coordinator.Gathering, 0)
	f.Detach(2)
	f.settle()

	// A plan that was made in another history does not count either.
	f.run.Change(3, f.run.Pause().Inputs+1)
	f.settle()
	f.expectPause(coordinator.GivenUp, 0)

	f.askForPause(4)
	f.send(1, &protocol.Message{Kind: protocol.Retire})
	f.change(setRoot(4))
	f.expectPause(coordinator.Changed, 4)
}

func TestChange_EndsWithItsSession(t *testing.T) {
	f := newPausingFixture(t)
	if f.run.Reserve(operatorSession + 1) {
		t.Fatal("two operators have the state")
	}
	f.answerPause(1, 1, protocol.PauseReached)
	f.expect(1, protocol.AboutPause)

	f.Detach(operatorSession)
	f.expect(1, protocol.AboutPause)
	f.expectPause(coordinator.NotAsked, 0)
	f.reserve()
}

func TestChange_AFaultyOneChangesNothing(t *testing.T) {
	const channel = stateRoot + 1
	for name, faulty := range map[string]heaptest.Records{
		"a dangling pointer":      heaptest.Records{}.Change(stateRoot, heaptest.Pointer(8, stateRoot+2)),
		"the values of a channel": heaptest.Records{}.Values(channel, 0, 0, heaptest.Numbers(0, []byte{1})),
	} {
		t.Run(name, func(t *testing.T) {
			f := newPausingFixture(t)
			f.send(1, heaptest.Records{}.Declare(channel, protocol.Channel, 0).Commit())
			f.answerPause(1, 1, protocol.PauseReached)
			f.answerPause(2, 1, protocol.PauseReached)
			clear(f.streams)

			f.change(append(setRoot(1), faulty...))
			f.expectPause(coordinator.ChangeRefused, 0)
			f.expect(2, protocol.Names, protocol.AboutPause)
		})
	}
}

func TestChange_NoCopyJoinsOrTakesOverMeanwhile(t *testing.T) {
	enter := &protocol.Message{Kind: protocol.Enter}
	f := newStateFixture(t, 1)
	f.join(1)
	f.attach(2)
	f.attach(3)
	f.send(2, enter)
	f.expectTurn(2)

	// The copy that has the turn is asked too, and its successor waits.
	f.reserve()
	f.send(3, enter)
	f.askForPause(1)
	if pause := f.run.Pause(); len(pause.Awaited) != 2 || f.run.Joiner() != 3 {
		t.Fatalf("the pause is %+v, and copy %d joins", pause, f.run.Joiner())
	}
	f.Detach(2)
	f.answerPause(1, 1, protocol.PauseReached)
	f.expectTurn(0)
	f.expectPause(coordinator.Still, 0)
	f.Detach(operatorSession)
	f.expectTurn(3)

	f.Detach(1)
	f.Detach(3)
	f.settle()
	f.standBy(4, "a")
	f.standBy(5, "a")
	f.expectTurn(4)
	f.reserve()
	f.Detach(4)
	f.askForPause(1)
	f.expectTurn(0)
	f.expectPause(coordinator.Still, 0)
	f.Detach(operatorSession)
	f.expectTurn(5)
}

func TestChange_KnowsCopiesOfEarlierReleases(t *testing.T) {
	var m Machine
	for session, needs := range []protocol.Needs{0, protocol.CanPause} {
		session := machine.Session(session + 1)
		m.Attach(session, Copy, "")
		records := heaptest.Records{}.About(protocol.RecordHold, stateRoot)
		if !m.HasRoots() {
			records = heaptest.Records{}.Declare(stateRoot, protocol.Growing, 8).Root("srv", stateRoot)
		}
		for _, message := range []*protocol.Message{{Kind: protocol.Enter, Needs: needs}, records.Commit(), {Kind: protocol.Enter, Write: true}} {
			m.Write(session, message.Append(nil))
		}
	}
	if older := m.run.OlderCopies(); !slices.Equal(older, []uint32{2}) {
		t.Errorf("the older copies are %v", older)
	}
}
