package hub_test

import (
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// leases is a sink that passes on what a worker is to run.
type leases struct{ c chan uint64 } // the epochs; 4: there is one task, leased twice

func (l leases) Event(o *proto.Output) {
	if taskqueue.Code(o.Aux) == taskqueue.StartTask {
		if g, err := taskqueue.ParseGrant(o.Num, o.Val); err == nil {
			l.c <- uint64(g.Epoch)
		}
	}
}

func (leases) Lost() {}

// A worker that is not heard of loses what it has long before its session ends.
func TestDesk_AQuietWorkersTaskGoesToAnother(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0"})
	conn, err := broker.Dial(within(t), broker.ConnConfig{URLs: h.URL(), Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	const dumb = machine.Session(99) // a session that says what follows, and no more
	say := func(e proto.Entry, ops ...proto.Op) {
		e.Session = dumb
		b := proto.AppendEntry(nil, &e)
		for i := range ops {
			b = proto.AppendOp(b, &ops[i])
		}
		if err := conn.Publish(ledger.EntrySubject(h.Prefix()), b); err != nil {
			t.Fatal(err)
		}
	}
	heard := make(chan struct{}, 4) // opened, and each of two operations
	stop, err := conn.Subscribe(ledger.FrameSubject(h.Prefix(), dumb), func(b []byte) {
		f, err := proto.ParseFrame(b)
		if err == nil && (f.Applied == 2 || f.Applied == 3) {
			heard <- struct{}{}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	offer := taskqueue.AppendOffer(nil, &taskqueue.Offer{Slots: 1})
	say(proto.Entry{Type: proto.EntryOpen, TTL: uint64(time.Hour.Milliseconds()), Name: []byte("dumb")})
	say(proto.Entry{Type: proto.EntryResend, First: 1},
		proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindExecutor), Key: []byte("x")}, proto.Op{Verb: proto.VerbWorkerOffer, Handle: 1, Req: 2, Val: offer})
	testkit.Receive(t, "the confirmation", heard)
	spec := taskqueue.AppendSpec(nil, &taskqueue.Spec{ID: "a", Kind: "k", Idempotent: true}, nil, nil)
	began := time.Now() // the silence begins after this
	say(proto.Entry{Type: proto.EntryOps, First: 3}, proto.Op{Verb: proto.VerbTaskSubmit, Handle: 1, Req: 3, Val: spec})
	testkit.Receive(t, "the confirmation", heard)

	c := ledger.New(ledger.Config{Conn: conn, Prefix: h.Prefix(), Name: "n", TTL: testkit.TTL, Logger: quiet()})
	t.Cleanup(c.Close)
	c.AddWorkers(1)
	got := leases{make(chan uint64, 4)}
	o := c.Object(proto.KindExecutor, "x", 0, got)
	if _, err := o.Do(within(t), proto.Op{Verb: proto.VerbWorkerOffer, Val: offer}, false); err != nil {
		t.Fatal(err)
	}
	epoch := testkit.Receive(t, "the task leaves the quiet worker", got.c)
	if took := time.Since(began); epoch != 2 || took < time.Second {
		t.Fatalf("lease %d after %v", epoch, took)
	}
}
