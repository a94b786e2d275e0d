package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A programWorld is a writer and a standby with one program run. Each process has the session of its number.
// After every round it checks that the processes have got their commits in order and in time.
type programWorld struct {
	*world
	t         *testing.T
	standby   *world
	clock     int64
	processes []*relayed
	commits   int
}

// relayed is a process as its relay knows it.
type relayed struct {
	id               machine.Session
	applied, outputs uint64 // the numbers of its last operation and output
	stream           bytes.Buffer
	owed             []owedCommit // ordered by the hub, and not received yet
}

type owedCommit struct {
	body []byte
	at   int64
}

func newProgramWorld(t *testing.T, processes int) *programWorld {
	w := &programWorld{world: newWorld(), t: t, standby: newWorld(), clock: 1}
	w.standby.Follow()

	for number := range uint32(processes) {
		p := &relayed{id: machine.Session(number + 1)}
		w.processes = append(w.processes, p)
		w.round(opening(p.id))
		w.do(p, proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindProgram), Key: []byte(proto.ProgramPrefix + "p")})
		w.do(p, proto.Op{Verb: proto.VerbProgramAttach, Key: []byte("build")})
		if number > 0 {
			w.write(w.processes[0], protocol.Message{Kind: protocol.Greeting, Process: number + 1})
		}
	}
	w.pass(2 * confirmWithin)
	return w
}

func (w *programWorld) round(entry []byte) {
	w.Apply(w.clock, entry)
	w.standby.Apply(w.clock, entry)
	w.cut()

	for _, p := range w.processes {
		w.receive(p)
		if len(p.owed) > 0 && w.clock >= p.owed[0].at+confirmWithin {
			w.t.Fatalf("process %d lacks a commit after %d ms", p.id, w.clock-p.owed[0].at)
		}
	}
}

// receive takes the frames of a process, and like a session skips the outputs that it has had.
func (w *programWorld) receive(p *relayed) {
	for _, sent := range w.sent[p.id] {
		frame, err := proto.ParseFrame(sent)
		if err != nil || frame.First > p.outputs+1 {
			w.t.Fatalf("process %d gets output %d after %d: %v", p.id, frame.First, p.outputs, err)
		}
		var o proto.Output
		for number := frame.First; frame.Next(&o); number++ {
			if number > p.outputs && o.Code == program.Stream {
				p.stream.Write(o.Val)
			}
			p.outputs = max(p.outputs, number)
		}
	}
	delete(w.sent, p.id)

	for p.stream.Len() >= protocol.HeaderSize && protocol.FrameSize(p.stream.Bytes()) <= int64(p.stream.Len()) {
		var m protocol.Message
		if !m.Parse(p.stream.Next(int(protocol.FrameSize(p.stream.Bytes())))) {
			w.t.Fatalf("process %d gets a malformed message", p.id)
		}
		if m.Kind != protocol.Commit {
			continue
		}
		if len(p.owed) == 0 || !bytes.Equal(m.Body, p.owed[0].body) {
			w.t.Fatalf("process %d gets commit %.10q out of order", p.id, m.Body)
		}
		p.owed = p.owed[1:]
	}
}

func (w *programWorld) do(p *relayed, op proto.Op) {
	op.Handle = 1
	p.applied++
	w.round(entry(p.id, p.applied, p.outputs, op))
}

func (w *programWorld) write(p *relayed, m protocol.Message) {
	w.do(p, proto.Op{Verb: proto.VerbProgramWrite, Val: m.Append(nil)})
}

// commit sends a commit, which must reach the processes that it wakes in the same round.
func (w *programWorld) commit(from *relayed, padding int, woken ...*relayed) {
	w.commits++
	m := protocol.Message{Kind: protocol.Commit, Body: append(fmt.Append(nil, w.commits), make([]byte, padding)...)}
	for _, p := range w.processes {
		if p != from {
			p.owed = append(p.owed, owedCommit{m.Body, w.clock})
		}
	}

	var numbers []uint32
	for _, p := range woken {
		numbers = append(numbers, uint32(p.id))
	}
	m.SetWakes(numbers)
	w.write(from, m)
	w.wantUpToDate(woken...)
}

func (w *programWorld) wantUpToDate(processes ...*relayed) {
	w.t.Helper()
	for _, p := range processes {
		if len(p.owed) > 0 {
			w.t.Fatalf("process %d lacks %d commits", p.id, len(p.owed))
		}
	}
}

// pass lets time pass. As in a hub, there is a tick only when the state asks for one.
func (w *programWorld) pass(ms int64) {
	end := w.clock + ms
	for due := w.Due(); due != 0 && due <= end; due = w.Due() {
		w.clock = max(w.clock, due)
		w.round(nil)
	}

	w.clock = end
	for _, p := range w.processes {
		if len(p.owed) > 0 && end >= p.owed[0].at+confirmWithin {
			w.t.Fatalf("process %d lacks a commit after %d ms, and no tick was due", p.id, end-p.owed[0].at)
		}
	}
}

// restore replaces a replica's state by its snapshot.
func (w *programWorld) restore(replica *world) {
	if err := replica.Restore(replica.Snapshot()); err != nil {
		w.t.Fatal(err)
	}
}

// failOver lets the standby lead, which sends all that was deferred.
func (w *programWorld) failOver() {
	epoch := w.epoch + 1
	w.Follow()
	w.world, w.standby = w.standby, w.world
	w.Lead(epoch)
	w.round(nil)
	w.wantUpToDate(w.processes...)
}

func TestProgram_DefersACommitUntilItsDeadlineOrAWake(t *testing.T) {
	w := newProgramWorld(t, 3)
	home, a, b := w.processes[0], w.processes[1], w.processes[2]
	wantOwed := func(toA, toB int) {
		t.Helper()
		if len(a.owed) != toA || len(b.owed) != toB {
			t.Fatalf("the members lack %d and %d commits, want %d and %d", len(a.owed), len(b.owed), toA, toB)
		}
	}

	w.commit(home, 0)
	w.pass(confirmWithin - 1)
	w.commit(home, 0)
	wantOwed(2, 2)
	w.pass(1)
	wantOwed(0, 0)

	w.commit(home, 0)
	w.commit(home, 0, a)
	wantOwed(0, 2)
	w.commit(b, 0, b) // it brings the sender nothing but what was deferred
	wantOwed(1, 0)
	w.write(a, protocol.Message{Kind: protocol.Sync})
	wantOwed(0, 0)

	w.write(a, protocol.Message{Kind: protocol.Commit, Needs: protocol.Listen})
	w.commit(home, 0)
	wantOwed(0, 1)
	w.commit(home, maxChunk)
	wantOwed(0, 0)

	w.commit(home, 0)
	w.do(home, proto.Op{Verb: proto.VerbProgramEnd})
	wantOwed(0, 0)
}

// Every process gets all commits in order, each by its deadline, whichever others are woken meanwhile and
// whichever replica leads.
func TestProgram_DeferredCommitsArriveInOrderAndInTime(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 20 {
		w := newProgramWorld(t, 2+random.IntN(7))
		draw := func() *relayed { return w.processes[random.IntN(len(w.processes))] }

		for range 300 {
			switch n := random.IntN(100); {
			case n < 25:
				w.commit(draw(), random.IntN(100))
			case n < 55:
				w.commit(draw(), random.IntN(100), draw())
			case n < 56:
				w.commit(draw(), maxChunk/2)
			case n < 60:
				w.write(draw(), protocol.Message{Kind: protocol.Commit, Needs: []protocol.Needs{protocol.Listen, protocol.StopListening}[n%2]})
			case n < 62:
				w.Snapshot() // it seals the outboxes
			case n < 65:
				w.restore(w.standby)
			case n < 67:
				w.failOver()
			default:
				w.pass(random.Int64N(confirmWithin / 2))
			}
		}

		w.pass(confirmWithin)
		w.wantUpToDate(w.processes...)

		// Snapshots would differ in where the chunks of outputs end.
		_, ofWriter := w.program("p")
		_, ofStandby := w.standby.program("p")
		if !bytes.Equal(ofWriter.AppendBinary(nil), ofStandby.AppendBinary(nil)) {
			t.Fatal("the replicas differ")
		}
	}
}

// The hub learns the names of programs also from a snapshot, and forgets them when the state is replaced.
func TestProgram_RestoreReportsNames(t *testing.T) {
	names := map[string]bool{}
	s := &world{State: New(Config{ProgramChanged: func(name string, exists bool) { names[name] = exists }})}

	if err := s.Restore(newProgramWorld(t, 1).Snapshot()); err != nil || !maps.Equal(names, map[string]bool{"p": true}) {
		t.Errorf("after a snapshot with the program p, the names are %v: %v", names, err)
	}
	if err := s.Restore(newWorld().Snapshot()); err != nil || !maps.Equal(names, map[string]bool{"p": false}) {
		t.Errorf("after a snapshot without programs, the names are %v: %v", names, err)
	}
}
