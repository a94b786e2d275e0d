package coordinator

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// outputs are messages by their receiver.
type outputs map[uint32][]protocol.Message

// fixture is a machine that is restored from its snapshot before each message.
type fixture struct {
	*Machine
	t    testing.TB
	sent outputs
}

func newFixture(t testing.TB, processes int) *fixture {
	f := &fixture{t: t, sent: outputs{}}
	f.Machine = New(f.record)
	for range processes {
		if n := f.Join(); n != protocol.Home {
			f.from(protocol.Home, protocol.Message{Kind: protocol.Greeting, Process: n})
		}
	}
	clear(f.sent)
	return f
}

func (f *fixture) record(to uint32, frame []byte, _ bool) {
	if len(frame) == 0 {
		return
	}
	var message protocol.Message
	if !message.Parse(bytes.Clone(frame)) {
		f.t.Fatalf("sent the malformed frame %x", frame)
	}
	f.sent[to] = append(f.sent[to], message)
}

func (f *fixture) restore() {
	var err error
	if f.Machine, err = Restore(f.AppendBinary(nil), f.record); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) from(process uint32, message protocol.Message) {
	f.restore()
	frame := message.Append(nil)
	f.Feed(process, frame)
	clear(frame)
}

func (f *fixture) expect(want outputs) {
	f.t.Helper()
	if !reflect.DeepEqual(f.sent, want) {
		f.t.Fatalf("sent\n%+v\nwant\n%+v", f.sent, want)
	}
	clear(f.sent)
}

func (f *fixture) expectFatal(part string) {
	f.t.Helper()
	if code, text := f.Result(); code != protocol.ExitFatal || !strings.Contains(text, part) {
		f.t.Fatalf("the result is %d, %q; want 2 and %q", code, text, part)
	}
}

func TestTokens_OldestWantThatIsMet(t *testing.T) {
	f, key := newFixture(t, 4), protocol.Key{Object: protocol.ID(1, 1)}
	f.from(2, protocol.Message{Kind: protocol.Want, Key: key, Write: true, Needs: protocol.CanSend})
	f.from(4, protocol.Message{Kind: protocol.Want, Key: key, Write: true, Needs: protocol.CanReceive})
	f.from(3, protocol.Message{Kind: protocol.Want, Key: key, Write: true, Needs: protocol.CanReceive})
	recall := protocol.Message{Kind: protocol.Recall, Key: key, Write: true, Needs: protocol.CanSend | protocol.CanReceive}
	f.expect(outputs{1: {{Kind: protocol.Recall, Key: key, Write: true, Needs: protocol.CanSend}, recall}})

	f.from(1, protocol.Message{Kind: protocol.Commit, Releases: []protocol.Release{{Key: key, Meets: protocol.CanReceive}}})
	f.expect(outputs{4: {{Kind: protocol.Grant, Key: key, Write: true, Process: 1}, recall}})
}

func TestTokens_ReadersDoNotOvertakeAWriter(t *testing.T) {
	f, key := newFixture(t, 3), protocol.Key{Object: protocol.ID(1, 1)}
	f.from(1, protocol.Message{Kind: protocol.Commit, Releases: []protocol.Release{{Key: key, KeepRead: true}}})
	f.from(2, protocol.Message{Kind: protocol.Want, Key: key, Write: true, Needs: protocol.Unowned})
	f.from(3, protocol.Message{Kind: protocol.Want, Key: key})
	f.expect(outputs{1: {{Kind: protocol.Invalidate, Key: key}}})

	f.from(1, protocol.Message{Kind: protocol.Commit, Releases: []protocol.Release{{Key: key}}})
	f.expect(outputs{2: {{Kind: protocol.Grant, Key: key, Write: true, Process: 1}, {Kind: protocol.Recall, Key: key, Needs: protocol.Always}}})
}

// Every combination of what can have happened to a goroutine when its member is lost.
func TestLose_Goroutines(t *testing.T) {
	for _, history := range []string{"started", "seen", "finished", "seen finished", "too late"} {
		for _, pinned := range []bool{false, true} {
			f := newFixture(t, 2)
			g := protocol.Goroutine{ID: 7, To: 2, Pinned: pinned, Name: "main.worker (main.go:31)", Body: []byte("closure")}
			seen, finished := strings.Contains(history, "seen"), strings.Contains(history, "finished")
			if history == "too late" {
				f.Lose(2)
			}
			f.from(1, protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{g}})

			commit := protocol.Message{Kind: protocol.Commit}
			if seen {
				commit.Seen = []protocol.Goroutine{{ID: g.ID, Name: g.Name}}
			}
			if finished {
				commit.Finished = []uint64{g.ID, 99}
			}
			f.from(2, commit)
			f.restore()
			f.Lose(2)
			delete(f.sent, 2)

			left := protocol.Message{Kind: protocol.Left, Process: 2}
			switch g.To = protocol.Home; {
			case finished:
				f.expect(outputs{1: {left}})
			case seen || pinned:
				f.expectFatal("process 2 was lost, and with it goroutines that cannot start again:\n\t" + g.Name + "\n")
			default:
				f.expect(outputs{1: {left, {Kind: protocol.Start, Starts: []protocol.Goroutine{g}}}})
			}
		}
	}
}

func TestLose_CountsGoroutinesOfOneName(t *testing.T) {
	f := newFixture(t, 2)
	f.from(2, protocol.Message{Kind: protocol.Commit, Seen: []protocol.Goroutine{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "a"}}})
	f.Lose(2)
	f.expectFatal("\n\ta, 2 times\n\tb\n")
}

func TestLose_HomeEndsTheRunForAll(t *testing.T) {
	f := newFixture(t, 2)
	f.Join()
	clear(f.sent)
	f.Lose(protocol.Home)
	f.End(0, "too late")
	f.restore()
	f.Join()

	end := protocol.Message{Kind: protocol.End, Count: 2, Body: []byte("distgear: process 1 was lost, and with it main.main\n")}
	f.expect(outputs{2: {end}, 3: {end}, 4: {{Kind: protocol.Welcome, Process: 4}, end}})
}

func TestIdle(t *testing.T) {
	f := newFixture(t, 2)
	idle, busy := protocol.Message{Kind: protocol.Idle, Process: 2, Count: 4}, protocol.Message{Kind: protocol.Idle, Process: 2}
	f.from(2, protocol.Message{Kind: protocol.Idle, Count: 4})
	f.expect(outputs{1: {idle}})

	joined, snapshot := protocol.Message{Kind: protocol.Joined, Process: f.Join()}, protocol.Message{Kind: protocol.Greeting, Process: 3}
	f.from(1, snapshot)
	f.expect(outputs{1: {joined}, 2: {joined}, 3: {{Kind: protocol.Welcome, Process: 3}, snapshot, idle}})

	a, b, c := protocol.Goroutine{ID: 1, To: 2}, protocol.Goroutine{ID: 2, To: 3}, protocol.Goroutine{ID: 3, To: 2}
	f.from(1, protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{a, b, c}})
	f.expect(outputs{1: {busy}, 2: {{Kind: protocol.Start, Starts: []protocol.Goroutine{a, c}}}, 3: {busy, {Kind: protocol.Start, Starts: []protocol.Goroutine{b}}}})
}

func TestNotice(t *testing.T) {
	f := newFixture(t, 3)
	notice := func(process uint32) protocol.Message {
		return protocol.Message{Kind: protocol.Notice, Process: process, Body: []byte("text")}
	}
	f.from(2, protocol.Message{Kind: protocol.Idle, Count: 4})
	clear(f.sent)

	// It reaches one process, which stays idle.
	f.from(3, notice(2))
	f.expect(outputs{2: {notice(3)}})

	// It does not come back, whether its receiver is lost before or after.
	f.Lose(2)
	f.from(1, notice(2))
	left := protocol.Message{Kind: protocol.Left, Process: 2}
	f.expect(outputs{1: {left}, 3: {left}})

	// A new member gets it behind the greeting.
	greeting := protocol.Message{Kind: protocol.Greeting, Process: f.Join()}
	clear(f.sent)
	f.from(3, notice(4))
	f.from(1, greeting)
	f.expect(outputs{4: {greeting, notice(3)}})
}

func TestFeed_PiecesOfEverySize(t *testing.T) {
	first, second := protocol.Message{Kind: protocol.Sync, Count: 1}, protocol.Message{Kind: protocol.Sync, Count: 2}
	stream := first.Append(second.Append(first.Append(nil)))
	for size := 1; size <= len(stream); size++ {
		f := newFixture(t, 1)
		for piece := range slices.Chunk(bytes.Clone(stream), size) {
			f.Feed(1, piece)
			clear(piece)
			f.restore()
		}
		f.expect(outputs{1: {first, second, first}})
	}
}

func TestFeed_BrokenProtocolEndsTheRun(t *testing.T) {
	for want, data := range map[string][]byte{
		"malformed":        {0, 0, 0, 0},
		"the limit is":     {255, 255, 255, 255},
		"only the hub":     (&protocol.Message{Kind: protocol.Grant}).Append(nil),
		"nobody asked for": (&protocol.Message{Kind: protocol.Greeting, Process: 2}).Append(nil),
	} {
		f := newFixture(t, 2)
		f.Feed(1, data)
		f.expectFatal(want)
	}
}

// A state that Restore accepts can take any input, and can be stored again.
func FuzzMachine(f *testing.F) {
	seed, key := newFixture(f, 3), protocol.Key{Object: protocol.ID(2, 1)}
	seed.Join()
	seed.from(3, protocol.Message{Kind: protocol.Want, Key: key})
	commit := protocol.Message{Kind: protocol.Commit, Body: []byte("x"), Starts: []protocol.Goroutine{{ID: 1, To: 3}}, Releases: []protocol.Release{{Key: key}}}
	f.Add(seed.AppendBinary(nil), commit.Append(nil))
	seed.from(2, commit)
	f.Add(seed.AppendBinary(nil), (&protocol.Message{Kind: protocol.Greeting, Process: 4}).Append(nil))

	f.Fuzz(func(t *testing.T, state, stream []byte) {
		m, err := Restore(state, func(uint32, []byte, bool) {})
		if err != nil {
			return
		}
		m.Feed(1, stream)
		m.Feed(2, stream)
		m.Lose(3)
		if _, err := Restore(m.AppendBinary(nil), nil); err != nil {
			t.Error(err)
		}
	})
}

func TestForget(t *testing.T) {
	f, kept := newFixture(t, 2), protocol.Key{Object: protocol.ID(1, 2)}
	for _, key := range []protocol.Key{{Object: protocol.ID(1, 1)}, {Object: protocol.ID(1, 1), Offset: 8}, kept} {
		f.from(2, protocol.Message{Kind: protocol.Want, Key: key, Write: true, Needs: protocol.Always})
	}

	f.from(1, protocol.Message{Kind: protocol.Forget, Finished: []uint64{protocol.ID(2, 7), protocol.ID(1, 1)}})
	if f.tokens.count != 1 || f.tokens.get(kept) == nil {
		t.Fatalf("the tokens are %v, want only %v", f.tokens, kept)
	}
}
