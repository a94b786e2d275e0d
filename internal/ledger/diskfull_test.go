package ledger_test

import (
	"context"
	"errors"
	"testing"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
)

// fill makes the disk of the hub full, or gives it room again.
func (h *testHub) fill(full bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.drop = nil
	if !full {
		return
	}
	h.drop = func(entry []byte) bool {
		e, err := proto.ParseEntry(entry)
		if err != nil {
			panic(err)
		}
		frame := proto.AppendFrame(nil, &proto.Frame{Type: proto.FrameOutputs, Stamp: e.Stamp, First: 1, Full: true})
		if e.Type == proto.EntryRead {
			var open, op proto.Op
			e.Next(&open)
			e.Next(&op)
			frame = proto.AppendFrame(nil, &proto.Frame{Type: proto.FrameAnswer, Stamp: e.Stamp, First: 1})
			frame = append(frame, h.state.Read(open, op)...)
		}
		h.send(e.Session, frame)
		return true
	}
}

// TestClient_FullDisk: while the hub's disk is full, new changes are refused, reads are answered, and the mark of a Once waits. What was
// sent before the client knew is done when there is room.
func TestClient_FullDisk(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	load := proto.Op{Verb: proto.VerbCounterLoad}
	o := c.Object(proto.KindCounter, "n", 0, nil)
	if _, err := o.Do(t.Context(), add(1), false); err != nil {
		t.Fatal(err)
	}

	h.fill(true)
	sent, once := make(chan error, 1), make(chan error, 1)
	go func() { _, err := o.Do(t.Context(), add(10), false); sent <- err }()
	awaitStarted(t, c, 1)
	for { // until the client knows
		if a, err := o.Do(t.Context(), load, true); err != nil || a.Num != 1 {
			t.Fatalf("%+v, %v", a, err)
		}
		if _, err := c.Object(proto.KindCounter, "never opened", 0, nil).Do(t.Context(), add(1), false); errors.Is(err, ledger.ErrOverloaded) {
			break
		}
	}
	if _, err := o.Do(t.Context(), add(100), false); !errors.Is(err, ledger.ErrOverloaded) {
		t.Errorf("a new operation: %v", err)
	}
	if a, err := c.Object(proto.KindCounter, "never opened", 0, nil).Do(t.Context(), load, true); a.Num != 0 || err != nil {
		t.Errorf("%+v, %v", a, err)
	}
	var kind *ledger.KindError
	if _, err := c.Object(proto.KindMap, "n", 0, nil).Do(t.Context(), proto.Op{Verb: proto.VerbMapLen}, true); !errors.As(err, &kind) {
		t.Errorf("the name of a counter, as a map: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := o.Do(ended, load, true); !errors.Is(err, context.Canceled) {
		t.Errorf("a read whose context has ended: %v", err)
	}
	go func() {
		_, err := c.Object(proto.KindCounter, "once", 1, nil).Do(t.Context(), proto.Op{Verb: proto.VerbCounterStore, A: 1}, true)
		once <- err
	}()

	h.fill(false)
	if err := errors.Join(<-sent, <-once); err != nil {
		t.Error(err)
	}
	if a, err := o.Do(t.Context(), load, true); a.Num != 11 || err != nil {
		t.Errorf("%+v, %v", a, err)
	}
	if a, err := o.Do(t.Context(), add(100), false); a.Num != 111 || err != nil {
		t.Errorf("when there is room: %+v, %v", a, err)
	}
}
