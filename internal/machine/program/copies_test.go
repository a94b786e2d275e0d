package program

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// stateRoot is the root that the first copy makes.
const stateRoot = 2 << 40

// A stateFixture is a machine with copies, which is restored from its snapshot after each slice.
type stateFixture struct {
	Machine
	t       *testing.T
	store   heaptest.Store
	streams map[machine.Session][]byte
	notices map[machine.Session]Output // the last of each
}

func newStateFixture(t *testing.T, slice int) *stateFixture {
	f := &stateFixture{t: t, store: heaptest.Store{}, streams: map[machine.Session][]byte{}, notices: map[machine.Session]Output{}}
	f.Configure(heap.Config{Store: func() heap.Store { return f.store }, Slice: slice})
	return f
}

func (f *stateFixture) record(o Output) {
	if o.Code == Stream {
		f.streams[o.To] = append(f.streams[o.To], o.Data...)
	} else if o.Code != Credit {
		f.notices[o.To] = o
	}
}

func (f *stateFixture) settle() {
	for {
		f.Flush(f.record)
		f.Save()
		if err := f.Restore(f.AppendBinary(nil)); err != nil {
			f.t.Fatal(err)
		}
		if !f.Busy() {
			return
		}
		f.Work()
	}
}

func (f *stateFixture) send(from machine.Session, messages ...*protocol.Message) {
	for _, m := range messages {
		f.Write(from, m.Append(nil))
	}
	f.settle()
}

// expect takes all that a session has received, which but for updates must have the given kinds. It returns the last Body.
func (f *stateFixture) expect(to machine.Session, want ...protocol.Kind) (body string) {
	f.t.Helper()
	f.settle()
	var kinds []protocol.Kind
	for stream := f.streams[to]; len(stream) > 0; stream = stream[protocol.FrameSize(stream):] {
		if m := new(protocol.Message); m.Parse(stream[:protocol.FrameSize(stream)]) && m.Kind != protocol.Update {
			kinds, body = append(kinds, m.Kind), string(m.Body)
		}
	}
	if delete(f.streams, to); !slices.Equal(kinds, want) {
		f.t.Fatalf("session %d has received the kinds %v (%.200q), want %v", to, kinds, body, want)
	}
	return body
}

func (f *stateFixture) expectNotice(to machine.Session, code machine.Code, part string) {
	f.t.Helper()
	if f.settle(); f.notices[to].Code != code || !strings.Contains(string(f.notices[to].Data), part) {
		f.t.Fatalf("session %d has the notice %d %q, want %d with %q", to, f.notices[to].Code, f.notices[to].Data, code, part)
	}
}

// attach adds a copy of a build of its own, and returns the catalogue.
func (f *stateFixture) attach(session machine.Session) string {
	f.Attach(session, Copy, fmt.Sprint("build ", session))
	return f.expect(session, protocol.Welcome, protocol.Names)
}

func (f *stateFixture) join(session machine.Session) {
	list := heaptest.Records{}.About(protocol.RecordHold, stateRoot)
	if !f.HasRoots() {
		list = heaptest.Records{}.Declare(stateRoot, protocol.Growing, 8).Root("srv", stateRoot)
	}
	f.attach(session)
	f.send(session, list.Commit())
}

func names(entries ...string) *protocol.Message {
	var w protocol.Writer
	for _, entry := range entries {
		w.Text(entry)
	}
	return &protocol.Message{Kind: protocol.Names, Body: w}
}

func wantLock(offset uint64) *protocol.Message {
	return &protocol.Message{Kind: protocol.Want, Key: protocol.Key{Object: stateRoot, Offset: offset}, Write: true, Needs: protocol.Always}
}

func TestState_ANameIsAStateOrARun(t *testing.T) {
	f := newStateFixture(t, 1)
	for _, role := range []Role{Member, Home} {
		f.Attach(8, role, "a")
		f.Attach(1, Copy, "a")
		f.expectNotice(1, Rejected, NameHasHome)
		f.Detach(8)
		f.settle()
	}

	f.attach(1)
	f.send(1, names("never used"))
	f.Detach(1)
	if f.settle(); !f.Idle() {
		t.Fatal("a copy that never joined has left a state")
	}

	f.join(2)
	f.Detach(2)
	for _, role := range []Role{First, Home, Member} {
		f.Attach(9, role, "")
		f.expectNotice(9, Rejected, NameHasState)
	}
}

func TestState_CopiesJoinInTurn(t *testing.T) {
	f := newStateFixture(t, 1)
	f.join(1)
	f.attach(2)
	f.attach(3)
	for session := range machine.Session(3) {
		f.send(session+1, &protocol.Message{Kind: protocol.Enter})
	}
	f.expect(2)
	f.send(1, &protocol.Message{Kind: protocol.Enter, Write: true})
	f.expect(2, protocol.Enter)
	f.Detach(2)
	if roots := f.expect(3, protocol.Left, protocol.Enter); !strings.Contains(roots, "srv") {
		t.Errorf("the roots are %q", roots)
	}
}

func TestState_Catalogue(t *testing.T) {
	f := newStateFixture(t, 0)
	f.join(1)
	f.send(1, names("a", "b", "a"), names("b"), names("c", "a"))
	if got := f.expect(1, protocol.Names, protocol.Names); got != string(names("c").Body) {
		t.Errorf("the second addition is %q", got)
	}

	f.send(1, names("d", strings.Repeat("long", 2<<20)))
	f.expectNotice(1, Ended, "more than 8 MiB")
	f.Detach(1)
	if f.settle(); f.attach(2) != string(names("a", "b", "c").Body) {
		t.Error("a later copy gets another catalogue")
	}
}

func TestState_ACopyEndsOnlyItself(t *testing.T) {
	torn := heaptest.Records{}.Change(stateRoot, heaptest.Numbers(0, []byte("torn"))).About(protocol.RecordClear, stateRoot).Commit()
	torn.Releases = []protocol.Release{{Key: protocol.Key{Object: stateRoot}}}

	frames := [][]byte{nil, {1, 0, 0, 0, 99}, {255, 255, 255, 255}}
	for _, m := range []*protocol.Message{
		torn, {Kind: protocol.End}, {Kind: protocol.Stuck}, {Kind: protocol.Forget}, {Kind: protocol.Greeting}, {Kind: protocol.Lease},
		{Kind: protocol.Notice, Process: 2},
		{Kind: protocol.Names, Body: []byte{9}}, {Kind: protocol.Piece, Count: 99}, {Kind: protocol.Piece, Body: []byte{0}},
		{Kind: protocol.Commit, Starts: []protocol.Goroutine{{To: 9, Pinned: true}}},
	} {
		frames = append(frames, m.Append(nil))
	}

	for i, frame := range slices.Concat(frames, frames) {
		f := newStateFixture(t, i/len(frames))
		f.join(1)
		f.join(2)
		f.send(1, &protocol.Message{Kind: protocol.Commit, Seen: []protocol.Goroutine{{ID: 1}}})
		f.send(2, wantLock(0))
		if f.Write(1, frame); frame == nil {
			f.End(1, 1, "stopped")
		}
		f.send(1, &protocol.Message{Kind: protocol.Sync})
		f.expect(1, protocol.Recall, protocol.End)
		f.expectNotice(1, Ended, "")

		// The lock is the copy's for as long as its lease may hold.
		f.expect(2)
		f.Detach(1)
		f.expect(2, protocol.Left, protocol.Grant)
		if f.join(3); strings.Contains(string(f.streams[3]), "torn") {
			t.Error("the state has half a commit")
		}
	}
}

func TestState_AFrozenCopyStallsOthersLateAndUntilItsLoss(t *testing.T) {
	f := newStateFixture(t, 0)
	f.join(1)
	f.join(2)
	note := heaptest.Records{}.With(func(w *protocol.Writer) { w.Note(protocol.Note{Body: make([]byte, 1<<20)}) })
	frames := (&protocol.Message{Kind: protocol.Sync}).Append(note.Commit().Append(nil))

	sent := 0
	for answered := true; answered && sent < 2*lagOfCopies; sent += len(frames) {
		delete(f.streams, 1)
		for f.Write(1, frames); f.Busy(); {
			f.Work()
		}
		f.Flush(f.record)
		answered = len(f.streams[1]) > 0
	}
	if sent < lagOfCopies || sent > lagOfCopies+2*Window {
		t.Fatalf("the writer stalls after %d bytes", sent)
	}
	f.Detach(2)
	f.expect(1, protocol.Sync, protocol.Left)
}

func TestState_ANewCopyLearnsOfAPause(t *testing.T) {
	f := newStateFixture(t, 0)
	f.join(1)
	f.Pause("the disk is full")
	f.Attach(2, Copy, "a")
	f.expectNotice(2, Paused, "the disk is full")
}

func TestState_JoinsLeaveNothingBehind(t *testing.T) {
	f := newStateFixture(t, 0)
	for session := range machine.Session(1000) {
		f.join(session)
		garbage := heaptest.Records{}.Declare(protocol.ID(uint32(f.notices[session].Num), 1), protocol.Variable, 8)
		f.send(session, garbage.Commit(), wantLock(uint64(session)), garbage.Piece())
		f.Detach(session)
		f.Tick()
		f.settle()
	}

	size := len(f.AppendBinary(nil))
	for key, page := range f.store {
		size += len(key) + len(page)
	}
	if size > 1000 || f.HeapUsage().Objects != 1 {
		t.Errorf("the state has %d bytes and %d objects", size, f.HeapUsage().Objects)
	}

	f.attach(5000)
	f.Detach(5000)
	if f.settle(); f.NeedsTick() {
		t.Error("a copy that held nothing causes a collection")
	}
}
