package coordinator

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// deliveries is a machine that records which processes it wakes.
type deliveries struct {
	*Machine
	t     *testing.T
	woken []uint32
}

func newDeliveries(t *testing.T, processes int) *deliveries {
	d := &deliveries{t: t}
	d.Machine = New(func(to uint32, _ []byte, mayWait bool) {
		if !mayWait && !slices.Contains(d.woken, to) {
			d.woken = append(d.woken, to)
		}
	})
	for range processes {
		if n := d.Join(); n != protocol.Home {
			d.Receive(protocol.Home, (&protocol.Message{Kind: protocol.Greeting, Process: n}).Append(nil))
		}
	}
	return d
}

func (d *deliveries) expectWakes(from uint32, message protocol.Message, want ...uint32) {
	d.t.Helper()
	d.woken = nil
	d.Receive(from, message.Append(nil))
	if slices.Sort(d.woken); !slices.Equal(d.woken, want) {
		d.t.Fatalf("woke %v, want %v", d.woken, want)
	}
}

func commitThatWakes(processes ...uint32) protocol.Message {
	message := protocol.Message{Kind: protocol.Commit, Body: []byte("b")}
	message.SetWakes(processes)
	return message
}

func TestCommit_WakesItsList(t *testing.T) {
	d := newDeliveries(t, 300)
	before := d.Traffic()
	d.expectWakes(2, commitThatWakes())
	d.expectWakes(2, commitThatWakes(1, 299, 999), 1, 299)
	d.expectWakes(3, commitThatWakes(3), 3)

	after := d.Traffic()
	if in, out, wakes := after.In.Frames-before.In.Frames, after.Out.Frames-before.Out.Frames, after.Wakes-before.Wakes; in != 3 || out != 3*299 || wakes != 3 {
		t.Errorf("%d frames in, %d out, %d wakes", in, out, wakes)
	}
}

func TestCommit_WithoutAListWakesAll(t *testing.T) {
	d := newDeliveries(t, 3)
	d.expectWakes(2, protocol.Message{Kind: protocol.Commit, Body: []byte("b")}, 1, 3)
	d.expectWakes(2, protocol.Message{Kind: protocol.Commit, Body: []byte("b"), Write: true, Count: 1}, 1, 3)
}

func TestCommit_WakesThoseWhoListen(t *testing.T) {
	d := newDeliveries(t, 3)
	d.expectWakes(2, commitThatWakes())
	d.expectWakes(3, protocol.Message{Kind: protocol.Commit, Needs: protocol.Listen}, 3)
	d.expectWakes(3, protocol.Message{Kind: protocol.Commit})
	d.expectWakes(2, commitThatWakes(), 3)
	d.expectWakes(3, protocol.Message{Kind: protocol.Commit, Needs: protocol.StopListening})
	d.expectWakes(2, commitThatWakes())
}

func TestIdle_WakesNoIdleMember(t *testing.T) {
	d := newDeliveries(t, 4)
	d.expectWakes(1, protocol.Message{Kind: protocol.Idle, Count: 1}, 2, 3, 4)
	d.expectWakes(2, protocol.Message{Kind: protocol.Idle, Count: 1}, 1, 3, 4)
	d.expectWakes(3, protocol.Message{Kind: protocol.Idle, Count: 1}, 1, 4)
	d.expectWakes(2, protocol.Message{Kind: protocol.Idle}, 1, 2, 4)
}

func TestStuck_WaitsForFramesThatAreKeptBack(t *testing.T) {
	d := newDeliveries(t, 2)
	d.expectWakes(1, commitThatWakes())
	d.expectWakes(1, protocol.Message{Kind: protocol.Stuck, Count: d.find(1).sent})
	d.expectWakes(2, protocol.Message{Kind: protocol.Stuck, Count: d.find(2).sent - 1})
	d.expectWakes(2, protocol.Message{Kind: protocol.Stuck, Count: d.find(2).sent}, 1, 2)
}
