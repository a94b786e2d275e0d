package program

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// fixture is a machine that is restored from its snapshot after each flush.
type fixture struct {
	Machine
	t                *testing.T
	events           []string
	streamed, credit [5]int // bytes, by session
}

func (f *fixture) flush() {
	f.Flush(func(o Output) {
		switch o.Code {
		case Stream:
			f.streamed[o.To] += len(o.Data)
		case Credit:
			f.credit[o.To] += int(o.Num)
		default:
			name := map[machine.Code]string{Admitted: "admitted", Rejected: "rejected", Ended: "ended"}[o.Code]
			f.events = append(f.events, fmt.Sprint(o.To, " ", name, " ", o.Num))
		}
	})
	if err := f.Restore(f.AppendBinary(nil)); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) expect(want string) {
	f.t.Helper()
	f.flush()
	if got := strings.Join(f.events, ", "); got != want {
		f.t.Fatalf("got %q, want %q", got, want)
	}
	f.events = nil
}

func (f *fixture) write(session machine.Session, message protocol.Message) {
	for chunk := range slices.Chunk(message.Append(nil), Window) {
		f.Write(session, chunk)
		f.flush()
	}
}

func TestMachine_Admission(t *testing.T) {
	f := &fixture{t: t}
	f.Attach(1, Member, "a")
	f.Attach(2, Member, "b")
	f.End(1, 9, "")
	f.expect("")
	f.Attach(3, First, "a")
	f.expect("3 admitted 1, 1 admitted 2, 2 rejected 0")
	f.Attach(4, Home, "a")
	f.Attach(3, First, "a")
	f.expect("4 rejected 0")
	f.End(1, 7, "")
	f.expect("1 ended 7, 3 ended 7")

	// The sessions of the first run cannot touch the second, which uses their numbers again.
	f.Attach(4, Home, "b")
	f.write(3, protocol.Message{Kind: protocol.End})
	f.End(3, 1, "")
	f.Detach(3)
	f.Detach(1)
	f.expect("4 admitted 1")

	f.Detach(4)
	if f.expect(""); !f.Idle() || f.run != nil {
		t.Error("something is left of the runs")
	}
}

func TestMachine_FlowControl(t *testing.T) {
	f := &fixture{t: t}
	f.Attach(1, First, "a")
	f.Attach(2, First, "a")
	const size = 2*Window + maxBacklog
	f.write(1, protocol.Message{Kind: protocol.Greeting, Process: 2, Body: make([]byte, size)})
	f.write(1, protocol.Message{Kind: protocol.Commit, Body: make([]byte, CreditStep)})
	if f.streamed[2] != Window || f.credit[1] != size {
		t.Fatalf("with a member that does not read: streamed %d, credit %d", f.streamed[2], f.credit[1])
	}

	consume := func() {
		for range 2 {
			f.Consumed(2, Window)
			f.flush()
		}
	}
	if consume(); f.credit[1] < size+CreditStep {
		t.Errorf("after the member has read: credit %d", f.credit[1])
	}
	f.End(1, 0, "")
	if consume(); f.streamed[2] < size+CreditStep {
		t.Errorf("the end of the run has cut the stream at %d", f.streamed[2])
	}
}

func TestMachine_HeldFramesPauseMembersButNotHome(t *testing.T) {
	f := &fixture{t: t}
	for session := range machine.Session(3) {
		f.Attach(session+1, First, "a")
	}
	f.write(1, protocol.Message{Kind: protocol.Greeting, Process: 2})
	f.write(2, protocol.Message{Kind: protocol.Commit, Body: make([]byte, maxBacklog+CreditStep)})
	f.write(1, protocol.Message{Kind: protocol.Commit, Body: make([]byte, CreditStep)})
	if f.credit[1] == 0 || f.credit[2] != maxBacklog {
		t.Fatalf("before the snapshot: credit %v", f.credit)
	}
	if f.write(1, protocol.Message{Kind: protocol.Greeting, Process: 3}); f.credit[2] == maxBacklog {
		t.Error("the member is still paused")
	}
}

func TestRestore_RefusesTruncatedStates(t *testing.T) {
	var m Machine
	m.Attach(1, First, "a")
	state := m.AppendBinary(nil)
	for n := range state {
		if m.Restore(state[:n]) == nil {
			t.Errorf("accepted %d of %d bytes", n, len(state))
		}
	}
}

// What the window has held up is late already, so it must not wait again, not even in a restored machine.
func TestMachine_ABacklogIsNeverDeferred(t *testing.T) {
	f := &fixture{t: t}
	f.Attach(1, First, "a")
	f.Attach(2, First, "a")
	f.write(1, protocol.Message{Kind: protocol.Greeting, Process: 2, Body: make([]byte, Window)})

	f.Consumed(2, Window)
	var rest []Output
	f.Flush(func(o Output) { rest = append(rest, o) })
	if len(rest) != 1 || rest[0].Code != Stream || rest[0].MayWait {
		t.Errorf("the rest of the snapshot leaves as %+v", rest)
	}
}
