package fsm

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// openLocks has a session open and hold the locks "l0" and so on, from handle 100 on.
func (p *hubPair) openLocks(id machine.Session, count int) {
	var ops []proto.Op
	for i := range count {
		want := proto.EncodeLockOp(machine.LockOp{Verb: machine.DoWant, Mode: machine.Write})
		want.Handle = uint64(100 + i)
		ops = append(ops, proto.Op{Verb: proto.VerbOpen, Handle: want.Handle, A: uint64(proto.KindLock), Key: fmt.Append(nil, "l", i)}, want)
	}
	p.round(p.entry(id, ops...))
}

func TestEnding_InSlices(t *testing.T) {
	const count = 4 * closedPerTick
	p := newHubPair(t, proto.LevelHistory)
	p.openLocks(7, count)
	p.do(7, proto.Op{Verb: proto.VerbOpen, Handle: 50, A: uint64(proto.KindLock), Key: fmt.Append(nil, "l", count-1)}, // a second handle
		proto.Op{Verb: proto.VerbDestroy, Handle: 200})
	p.openLocks(8, 1)
	p.answers[8] = nil

	// The node learns that its session is over, and nothing else. Its late operations do nothing.
	late := p.entry(7, addOne)
	expire := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: 7})
	for _, e := range [][]byte{p.entry(7), expire, late, expire} {
		p.writer.Admit(p.now, e)
		p.standby.Apply(p.now, e)
	}
	p.writer.cut()
	p.standby.cut()
	if f, _ := proto.ParseFrame(p.writer.sent[7][0]); len(p.writer.sent[7]) != 1 || f.Type != proto.FrameOver || len(p.writer.Sessions()) != 1 {
		t.Fatalf("the node gets %d frames, first %+v", len(p.writer.sent[7]), f)
	}

	for steps := 0; p.writer.sessions[7] != nil; steps++ {
		before := len(p.writer.names)
		if p.step(); before-len(p.writer.names) > closedPerTick || steps > 5 {
			t.Fatalf("step %d has closed %d objects", steps, before-len(p.writer.names))
		}
		p.restoreStandby()
	}

	granted := len(p.answers[8]) == 1 && p.answers[8][0].Code == machine.Granted
	if counted, _ := p.do(8, addOne); !granted || counted.Num != 1 || len(p.writer.names) != pairTransactions+1 || p.writer.due != 0 {
		t.Errorf("the waiter has its lock: %v; the counter is %d; %d objects are left", granted, counted.Num, len(p.writer.names))
	}
}

// A page is made in slices, and leaves out the objects that go meanwhile.
func TestPageInSlices(t *testing.T) {
	p := newHubPair(t, proto.LevelHistory)
	p.openLocks(7, 2*namesPerSlice)

	pauses := 0
	page, _ := p.writer.PageInSlices(proto.Query{What: proto.QueryLocks, Limit: 2}, func() bool {
		if pauses++; pauses == 2 {
			p.do(7, proto.Op{Verb: proto.VerbDestroy, Handle: 100})
		}
		return true
	})
	if pauses != 2 || len(page.Locks) == 0 || page.Locks[0].Name != "l1" || page.Next == "" {
		t.Errorf("after %d pauses the page is %+v", pauses, page)
	}
}
