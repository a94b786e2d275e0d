package fsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

const pairHome, pairMember = 7, 8

// A heapPair is a hubPair with a program run. The standby has next to no memory for the heap.
type heapPair struct {
	*hubPair
	log [][]byte // an entry for each ms
}

func newHeapPair(t *testing.T) *heapPair {
	p := &heapPair{hubPair: newHubPair(t, proto.LevelHeap)}
	p.standby.cfg.Engine, p.standby.cfg.ProgramMemory = &tabletest.Engine{}, 100_000
	p.restoreStandby()

	for _, id := range []machine.Session{pairHome, pairMember} {
		p.apply(id, proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindProgram), Key: []byte(proto.ProgramPrefix + "p")})
		p.apply(id, proto.Op{Verb: proto.VerbProgramAttach, Key: []byte("build")})
	}
	p.write(pairHome, (&protocol.Message{Kind: protocol.Greeting, Process: 2}).Append(nil))
	return p
}

// apply applies an operation a millisecond later. Both replicas then send all that they have deferred.
func (p *heapPair) apply(id machine.Session, op proto.Op) {
	p.t.Helper()
	op.Handle = pairTransactions + 1
	p.now++
	p.log = append(p.log, p.entry(id, op))
	for _, replica := range []*world{p.writer, p.standby} {
		for _, ses := range replica.sessions {
			ses.confirmNow = true
		}
	}
	p.round(p.log[len(p.log)-1])
}

func (p *heapPair) write(id machine.Session, data []byte) {
	p.apply(id, proto.Op{Verb: proto.VerbProgramWrite, Val: data})
}

// beginSnapshot returns a function that takes a part of the writer's snapshot. After the last, it loads
// the standby from the snapshot and from the entries since, and reports true.
func (p *heapPair) beginSnapshot() (advance func() bool) {
	next, stop := p.writer.State.Snapshot()
	began := p.now
	p.log = nil

	var parts [][]byte
	return func() bool {
		part, last := next(1 << 20)
		if parts = append(parts, bytes.Clone(part)); !last {
			return false
		}

		stop()
		if err := p.standby.State.Restore(slices.Values(parts)); err != nil {
			p.t.Fatal(err)
		}
		for i, entry := range p.log {
			p.standby.Apply(began+1+int64(i), entry)
		}
		p.standby.Lead(1)
		p.standby.cut()
		clear(p.standby.sent)
		return true
	}
}

// One snapshot follows the other, while commits and transfers are under way.
func TestProgramHeap_ReplicasAgreeAcrossSnapshots(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	p := newHeapPair(t)
	compareDigests(t, p.writer.State)
	lazy, whole := heaptest.NewArray(1, 5<<20), heaptest.NewArray(2, 4<<20)
	channel := protocol.ID(protocol.Home, 3)

	listen := heaptest.Records{}.Lazy(5 << 20).Commit()
	listen.Needs = protocol.Listen
	p.write(pairMember, listen.Append(nil))
	give := heaptest.Records{}.Declare(channel, protocol.Channel, 0).Name(2, channel).Name(2, lazy.ID).Name(2, whole.ID).Commit()
	fact := heaptest.Records{}.With(func(w *protocol.Writer) { w.Fact(channel, 0, []byte("sent by a tick")) }).Commit()
	fact.SetWakes(nil)
	unsent := bytes.NewBuffer(fact.Append(give.Append(append(lazy.Frames(), whole.Frames()...))))

	var stream bytes.Buffer
	var copies heaptest.Copies
	advance := p.beginSnapshot()
	for steps := 0; copies.Objects[channel] == nil || len(copies.Objects[channel].Facts) == 0; steps++ {
		switch {
		case steps > 2000:
			t.Fatal("the run stands still")
		case unsent.Len() > 0:
			p.write(pairHome, unsent.Next(random.IntN(4*program.MaxChunk)))
		case random.IntN(4) == 0:
			p.apply(pairMember, proto.Op{Verb: proto.VerbProgramFetch, Val: lazy.Request(random.IntN(20), 1)})
		default:
			p.apply(pairMember, proto.Op{Verb: proto.VerbProgramConsumed, A: program.MaxChunk})
		}
		if advance() {
			advance = p.beginSnapshot()
		}

		for _, o := range p.answers[pairMember] {
			if o.Code == program.Stream {
				stream.Write(o.Val)
			}
		}
		clear(p.answers)
		applyUpdates(t, &copies, &stream)
	}

	if !bytes.Equal(copies.Objects[whole.ID].Numbers, whole.Numbers) {
		t.Error("the array has changed")
	}
	_, ofWriter := p.writer.program("p")
	_, ofStandby := p.standby.program("p")
	if !bytes.Equal(ofWriter.AppendBinary(nil), ofStandby.AppendBinary(nil)) {
		t.Error("the replicas differ")
	}

	p.apply(pairHome, proto.Op{Verb: proto.VerbProgramEnd})
	for !advance() {
	}
	for _, s := range []*world{p.writer, p.standby} {
		if len(s.tables)+len(s.heaps)+len(s.timed) > 0 || s.heapMemory != 0 {
			t.Errorf("the run has left %d tables and %d bytes", len(s.tables), s.heapMemory)
		}
	}
}

// Changed pages stay in memory until a snapshot is due. They are then saved in small steps, whatever is changed meanwhile.
func TestProgramHeap_IsSavedInStepsBeforeASnapshot(t *testing.T) {
	p := newHeapPair(t)
	o, run := p.writer.program("p")
	add := func(number byte, size int) {
		for frames := range slices.Chunk(heaptest.NewArray(number, size).Frames(), program.MaxChunk) {
			p.write(pairHome, frames)
		}
		for run.Busy() {
			p.apply(pairMember, proto.Op{Verb: proto.VerbProgramConsumed})
		}
	}

	add(1, 2*maxUnsaved)
	if p.writer.tables[o] != nil {
		t.Fatalf("%d bytes are saved, and no snapshot is due", p.writer.tables[o].Bytes())
	}

	before := run.HeapUsage().Unsaved
	if added := run.HeapUsage().New; added != before {
		t.Errorf("%d of %d unsaved bytes count as new", added, before)
	}
	for step := byte(0); !p.writer.PrepareSnapshot(); step++ {
		after := run.HeapUsage().Unsaved
		if after >= before || after < before-2*savedPerStep {
			t.Fatalf("a step leaves %d of %d unsaved bytes", after, before)
		}
		add(2+step, 2*savedPerStep)
		if before = run.HeapUsage().Unsaved; before > max(after+savedPerStep, maxUnsaved) {
			t.Fatalf("the unsaved bytes grow from %d to %d between two steps", after, before)
		}
	}
	if before > maxUnsaved {
		t.Errorf("the snapshot has to save %d bytes", before)
	}

	for advance := p.beginSnapshot(); !advance(); {
	}
	if usage := run.HeapUsage(); usage.Unsaved != 0 || usage.New != 0 {
		t.Errorf("the snapshot has left %+v", usage)
	}
	add(255, 2*maxUnsaved)
	if unsaved := run.HeapUsage().Unsaved; unsaved < 2*maxUnsaved {
		t.Errorf("after the snapshot, only %d bytes stay unsaved", unsaved)
	}
}

func applyUpdates(t *testing.T, copies *heaptest.Copies, stream *bytes.Buffer) {
	for stream.Len() >= protocol.HeaderSize && protocol.FrameSize(stream.Bytes()) <= int64(stream.Len()) {
		var m protocol.Message
		if m.Parse(stream.Next(int(protocol.FrameSize(stream.Bytes())))) && m.Kind == protocol.Update {
			if err := copies.Apply(m.Body); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestProgramHeap_IsOutOfTheStoresReach(t *testing.T) {
	p := newHeapPair(t)
	p.write(pairHome, heaptest.NewArray(1, 100).Frames())
	p.restoreStandby() // the snapshot saves the heap

	for _, prefix := range []string{"", string(heap.KeyPrefix)} {
		p.apply(pairHome, proto.Op{Verb: proto.VerbProgramStore, Val: protocoltest.Request([]byte{protocol.StoreDrop}, prefix)})
		if answer, _ := p.answer(pairHome); answer.Code != machine.Invalid {
			t.Errorf("the prefix %q was dropped", prefix)
		}
	}

	scan := append(protocoltest.Request([]byte{protocol.StoreScan}, "", "", "\xff"), 100, 100)
	if answer := p.writer.ReadProgramStore(pages.Envelope{Program: "p", Session: pairHome, Body: scan}); !bytes.Equal(answer, []byte{protocol.StoreDone}) {
		t.Errorf("a scan finds %q", answer)
	}
}
