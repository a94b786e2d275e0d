package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// Further handles of session 7 in a pressedPair.
const (
	pressedQueue = 20 + iota
	pressedTopic
	pressedLatch
	pressedGroup
	pressedIdleCounter
	pressedUnused
)

var hundredBytes = bytes.Repeat([]byte("1"), 100)

func openOp(handle uint64, kind proto.Kind, name string, param uint64) proto.Op {
	return proto.Op{Verb: proto.VerbOpen, Handle: handle, A: uint64(kind), B: param, Key: []byte(name)}
}

func submitOp(flags uint64, ids ...string) proto.Op {
	op := proto.Op{Verb: proto.VerbTaskSubmit, Handle: pairExecutor, A: flags}
	var before *taskqueue.Spec
	for _, id := range ids {
		s := &taskqueue.Spec{ID: id, Kind: "k"}
		op.Val, before = taskqueue.AppendSpec(op.Val, s, before, nil), s
	}
	return op
}

// pressedPair returns a writer and a standby with an item, an entry, a tuple and a task, under a pressure that only
// the writer has measured. The standby has learned of it from a snapshot.
func pressedPair(t *testing.T, level proto.Level, pressure proto.Pressure) *hubPair {
	p := newHubPair(t, level)
	p.do(7, openOp(pressedQueue, proto.KindQueue, "q", 0), openOp(pressedTopic, proto.KindTopic, "t", 0), openOp(pressedLatch, proto.KindLatch, "l", 2),
		openOp(pressedGroup, proto.KindWaitGroup, "g", 0), openOp(pressedIdleCounter, proto.KindCounter, "idle", 0),
		proto.Op{Verb: proto.VerbQueuePut, Handle: pressedQueue, Val: hundredBytes},
		proto.Op{Verb: proto.VerbMapStore, Handle: pairMap, Key: []byte("old"), Val: hundredBytes},
		proto.Op{Verb: proto.VerbSpaceWrite, Handle: pairSpace, Val: tuples.AppendRecord(nil, &tuples.Record{Data: hundredBytes})},
		proto.Op{Verb: proto.VerbCounterAdd, Handle: pairCounter, A: 1},
		submitOp(0, "old"))

	p.writer.SetPressure(pressure)
	p.step()
	p.restoreStandby()
	return p
}

func isNoMemory(o proto.Output) bool {
	return proto.RefusedUnder(o.Code, o.Num, o.Aux) != proto.MemoryAmple && string(o.Key) == proto.NoMemoryReason ||
		o.Code == machine.Refused && string(o.Val) == proto.NoMemoryReason
}

func TestPressure_RefusesOnlyGrowth(t *testing.T) {
	const never = proto.MemoryExhausted + 1
	put := func(a uint64) proto.Op {
		return proto.Op{Verb: proto.VerbQueuePut, Handle: pressedQueue, A: a, Val: hundredBytes}
	}
	onMap := func(verb proto.Verb, key string, size int) proto.Op {
		return proto.Op{Verb: verb, Handle: pairMap, Key: []byte(key), Val: make([]byte, size)}
	}
	write := func(a uint64) proto.Op {
		return proto.Op{Verb: proto.VerbSpaceWrite, Handle: pairSpace, A: a, Val: tuples.AppendRecord(nil, &tuples.Record{Data: []byte("1")})}
	}
	transact := func(steps ...proto.Op) proto.Op {
		op := proto.Op{Verb: proto.VerbTransact, Handle: pairTransactions}
		for i := range steps {
			op.Val = proto.AppendOp(op.Val, &steps[i])
		}
		return op
	}
	byName := func(op proto.Op) proto.Op { op.Handle = 0; return op }
	byWork := func(op proto.Op) proto.Op { op.Handle += proto.ByWork; return op }
	take := proto.Op{Verb: proto.VerbQueueExchange, Handle: pressedQueue, A: 1}
	schedule := taskqueue.AppendSchedule(nil, &taskqueue.Schedule[[]byte]{Timetable: "@daily", Spec: taskqueue.Spec{Kind: "k"}})

	for _, c := range []struct {
		name        string
		op          proto.Op
		refusedFrom proto.Pressure
	}{
		{"put", put(proto.PutIsNew), proto.MemoryShort},
		{"new key", onMap(proto.VerbMapStore, "new", 1), proto.MemoryShort},
		{"new key, if absent", onMap(proto.VerbMapLoadOrStore, "new", 1), proto.MemoryShort},
		{"new key, by comparison", onMap(proto.VerbMapCompareAndSwap, "new", 1), proto.MemoryShort},
		{"longer value", onMap(proto.VerbMapStore, "old", 101), proto.MemoryShort},
		{"publish", proto.Op{Verb: proto.VerbTopicPublish, Handle: pressedTopic}, proto.MemoryShort},
		{"tuple", write(proto.PutIsNew), proto.MemoryShort},
		{"longer tuple", proto.Op{Verb: proto.VerbSpaceReplace, Handle: pairSpace, A: 1, Val: bytes.Repeat(hundredBytes, 2)}, proto.MemoryShort},
		{"task", submitOp(0, "new"), proto.MemoryShort},
		{"large input", proto.AskForMemory("x", "new"), proto.MemoryShort},
		{"schedule", proto.Op{Verb: proto.VerbScheduleSet, Handle: pairExecutor, Key: []byte("s"), Val: schedule}, proto.MemoryShort},
		{"new counter", proto.Op{Verb: proto.VerbCounterAdd, Handle: pressedIdleCounter, A: 1}, proto.MemoryShort},
		{"new latch", proto.Op{Verb: proto.VerbLatchCountDown, Handle: pressedLatch, Key: []byte("a")}, proto.MemoryShort},
		{"new wait group", proto.Op{Verb: proto.VerbWaitGroupAdd, Handle: pressedGroup, A: 1}, proto.MemoryShort},
		{"new Once", openOp(pressedUnused, proto.KindCounter, "once", 1), proto.MemoryShort},
		{"new program", openOp(pressedUnused, proto.KindProgram, proto.ProgramPrefix+"p", 0), proto.MemoryShort},
		{"transaction that stores", transact(onMap(proto.VerbMapStore, "new", 1)), proto.MemoryShort},
		{"transaction that puts", transact(proto.Op{Verb: proto.VerbQueueExchange, Handle: pressedQueue, Val: binenc.AppendBytes(nil, "a")}), proto.MemoryShort},
		{"transaction that submits", transact(openOp(0, proto.KindExecutor, "x", 0), byName(submitOp(0, "new"))), proto.MemoryShort},
		{"transaction that deletes twice", transact(onMap(proto.VerbMapDelete, "old", 0), onMap(proto.VerbMapDelete, "old", 0), onMap(proto.VerbMapStore, "new", 200)), proto.MemoryShort},

		{"put by work", byWork(put(proto.PutIsNew)), proto.MemoryExhausted},
		{"task by work", submitOp(proto.SubmitByWork, "new"), proto.MemoryExhausted},
		{"transaction that takes, and stores more", transact(take, onMap(proto.VerbMapStore, "new", 200)), proto.MemoryExhausted},

		{"transaction that takes, and stores less", transact(take, onMap(proto.VerbMapStore, "new", 50)), never},
		{"transaction that takes and submits", transact(take, openOp(0, proto.KindExecutor, "x", 0), byName(submitOp(0, "new"))), never},
		{"take", proto.Op{Verb: proto.VerbQueueTake, Handle: pressedQueue, A: 1}, never},
		{"returned item, also of an older node", put(0), never},
		{"returned tuple", write(0), never},
		{"value of the same size", onMap(proto.VerbMapStore, "old", 100), never},
		{"old key, if absent", onMap(proto.VerbMapLoadOrStore, "old", 200), never},
		{"delete", onMap(proto.VerbMapDelete, "old", 0), never},
		{"old counter", proto.Op{Verb: proto.VerbCounterAdd, Handle: pairCounter, A: 1}, never},
		{"known task", submitOp(0, "old"), never},
		{"new lock", openOp(pressedUnused, proto.KindLock, "lock", 0), never},
		{"destroy", proto.Op{Verb: proto.VerbDestroy, Handle: pressedQueue}, never},
	} {
		for pressure := range never {
			p := pressedPair(t, proto.LevelChecks, pressure)
			before := objectStates(p.writer.State)
			answer, _ := p.do(7, c.op)

			switch refused := isNoMemory(answer); {
			case refused != (pressure >= c.refusedFrom):
				t.Errorf("%s under pressure %d: %+v", c.name, pressure, answer)
			case refused && c.op.Verb != proto.VerbTaskSubmit && objectStates(p.writer.State) != before: // an executor notes the time
				t.Errorf("%s under pressure %d was refused, and has changed the state", c.name, pressure)
			case !refused && c.op.Handle != 0 && answer.Code != machine.OK && (answer.Code != machine.Done || answer.Aux != uint64(proto.Applied)):
				t.Errorf("%s under pressure %d has failed: %+v", c.name, pressure, answer)
			}
		}
	}
}

func TestPressure_NeedsItsLevel(t *testing.T) {
	p := pressedPair(t, proto.LevelChecks-1, proto.MemoryExhausted)
	p.round(proto.AppendPressure(nil, proto.MemoryExhausted))
	answer, _ := p.do(7, proto.Op{Verb: proto.VerbQueuePut, Handle: pressedQueue, A: proto.PutIsNew})
	checkAnswer(t, "answer", answer.Code, machine.OK)
}

func TestPressure_BoundsTheObjectsOfASession(t *testing.T) {
	p := pressedPair(t, proto.LevelChecks, proto.MemoryShort)
	var opens []proto.Op
	for i := range uint64(2 * fewObjects) {
		opens = append(opens, openOp(pressedUnused+i, proto.KindLock, fmt.Sprint("lock-", i), 0))
	}
	answer, _ := p.do(7, opens...)
	checkAnswer(t, "the last is refused", isNoMemory(answer), true)
	checkAnswer(t, "open objects", p.writer.sessions[7].open, fewObjects)
}

func TestPressure_ABatchStaysAPrefix(t *testing.T) {
	p := pressedPair(t, proto.LevelChecks, proto.MemoryShort)
	put := func(a uint64) proto.Output {
		answer, _ := p.do(7, proto.Op{Verb: proto.VerbQueuePut, Handle: pressedQueue, A: a})
		return answer
	}
	first := put(proto.PutIsNew).Req

	p.writer.SetPressure(proto.MemoryAmple)
	p.step()
	p.restoreStandby()
	checkAnswer(t, "the rest of the batch is refused", isNoMemory(put(proto.PutAfter(first))), true)

	next := put(proto.PutIsNew)
	checkAnswer(t, "the next batch", next.Code, machine.OK)
	checkAnswer(t, "its rest", put(proto.PutAfter(next.Req)).Code, machine.OK)
}

func TestPressure_AResentSubmissionKeepsItsKnownTasks(t *testing.T) {
	p := pressedPair(t, proto.LevelChecks, proto.MemoryExhausted)
	if answer, _ := p.do(7, submitOp(0, "old", "new")); !isNoMemory(answer) || answer.Num != 1 {
		t.Errorf("%+v", answer)
	}
}

func TestPressure_AcceptedRunsFinish(t *testing.T) {
	l := newRunsLedger(t)
	l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
	l.raise("order", "order", 0)
	l.apply(proto.AppendPressure(nil, proto.MemoryExhausted))
	signal := func(id, name string) proto.Output {
		message := runlog.AppendMessage(nil, &runlog.Message{ID: id, Name: name})
		return l.do(proto.Op{Verb: proto.VerbRunSignal, A: proto.SignalMessage, Key: []byte("order"), Val: message})
	}

	checkAnswer(t, "a new run is refused", isNoMemory(l.raise("new", "order", 0)), true)
	checkAnswer(t, "a child", l.raise("order/1/pay/do", "order", 0).Code, machine.OK)

	l.suspend("order", "paid")
	checkAnswer(t, "a signal that is not awaited is refused", isNoMemory(signal("1", "other")), true)
	checkAnswer(t, "the awaited signal", signal("2", "paid").Code, machine.OK)
	checkAnswer(t, "that signal again", signal("2", "paid").Code, machine.OK)
	checkAnswer(t, "a further signal is refused", isNoMemory(signal("3", "paid")), true)

	l.wantLeased(true, "order")
	l.end("order", taskqueue.OK)
	checkAnswer(t, "unfinished", l.names[proto.RunsExecutor].hasTask("order"), false)
}

func checkAnswer[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}
