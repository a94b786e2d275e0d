package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/assert"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestClient_EachOperationIsAppliedOnceInOrder(t *testing.T) {
	t.Parallel()
	h, s := startTestHub(t)
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	h.drop = func([]byte) bool { return r.IntN(5) == 0 }
	h.mute = func([]byte) bool { return r.IntN(5) == 0 }
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	var wg sync.WaitGroup
	const each = 3
	for range 8 {
		wg.Go(func() {
			for range each {
				if _, err := o.Do(t.Context(), add(1), false); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	a, err := o.Do(t.Context(), add(0), false)
	if err != nil || a.Num != 8*each {
		t.Fatalf("%d, %v", a.Num, err)
	}
}

func TestClient_ASilentHubEndsTheSessionAndAnotherBegins(t *testing.T) {
	t.Parallel()
	h, s := startTestHub(t)
	c := join(t, s, testkit.ShortTTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	if _, err := o.Do(t.Context(), add(1), false); err != nil {
		t.Fatal(err)
	}
	before, _ := c.Session()
	h.mu.Lock() // the hub does not answer
	_, err := o.Do(t.Context(), add(1), false)
	h.mu.Unlock()
	if !errors.Is(err, ledger.ErrLost) {
		t.Fatalf("want lost, got %v", err)
	}
	a, err := o.Do(t.Context(), add(1), false)
	if err != nil || a.Num < 2 || a.Num > 3 {
		t.Fatalf("%+v, %v", a, err)
	}
	if now, ok := c.Session(); !ok || now == before {
		t.Fatalf("session %d after %d", now, before)
	}
}

func TestClient_AnotherKindUnderTheNameIsAnError(t *testing.T) {
	_, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	if _, err := c.Object(proto.KindCounter, "n", 0, nil).Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := c.Object(proto.KindCounter, "n", 7, nil).Open(t.Context())
	var k *ledger.KindError
	if !errors.As(err, &k) {
		t.Fatalf("got %v", err)
	}
}

func TestClient_ContextEndsAWait(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	if _, err := o.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := o.Do(ctx, add(1), false); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v", err)
	}
}

func TestClient_GivingBackIsNeverRefused(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindTopic, "t", 0, nil)
	now, err := o.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	h.mu.Lock() // the hub does not answer
	defer h.mu.Unlock()
	large := proto.Op{Verb: proto.VerbTopicPublish, Val: make([]byte, 600<<10)}
	for err == nil {
		_, err = o.Start(now, ignore{}, large)
	}
	if !errors.Is(err, ledger.ErrOverloaded) {
		t.Fatal(err)
	}
	if _, err := o.Start(now, nil, proto.Op{Verb: proto.VerbTopicUnsubscribe, A: 1}); err != nil {
		t.Fatal(err)
	}
}

// TestClient_EndingIsNeverRefused: a session with too many unconfirmed operations can
// still end a watch. Otherwise the hub would send changes to it for ever.
func TestClient_EndingIsNeverRefused(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindMap, "m", 0, nil)
	now, err := o.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var outputs outputCount
	req, err := o.Start(now, &outputs, proto.Op{Verb: proto.VerbMapWatch, A: 1})
	if err != nil {
		t.Fatal(err)
	}
	store := proto.Op{Verb: proto.VerbMapStore, Key: []byte("k"), Val: make([]byte, 600<<10)}
	for range 2 { // the watcher gets a change after the answer to the operation that made it
		if _, err := o.Do(t.Context(), store, false); err != nil {
			t.Fatal(err)
		}
	}
	h.mu.Lock() // the hub does not answer
	for err == nil {
		_, err = o.Start(now, ignore{}, proto.Op{Verb: proto.VerbMapLoad, Key: make([]byte, 600<<10)})
	}
	if !errors.Is(err, ledger.ErrOverloaded) {
		t.Fatal(err)
	}
	o.EndRequest(now, req, proto.Op{Verb: proto.VerbMapUnwatch, A: req})
	h.mu.Unlock()
	for {
		_, err := o.Do(t.Context(), store, false)
		if err == nil {
			break
		}
		if !errors.Is(err, ledger.ErrOverloaded) { // until the hub has confirmed some operations
			t.Fatal(err)
		}
	}
	if n := outputs.n.Load(); n > 3 { // its answer and two changes
		t.Fatalf("a watcher that has ended got %d outputs", n)
	}
	if n := c.Receivers(); n > 0 {
		t.Fatalf("%d receivers are kept", n)
	}
}

// outputCount is a Receiver that counts its outputs.
type outputCount struct{ n atomic.Int32 }

func (c *outputCount) Output(*proto.Output) bool { c.n.Add(1); return false }
func (*outputCount) Lost()                       {}

// ignore is a Receiver for an answer that does not matter.
type ignore struct{}

func (ignore) Output(*proto.Output) bool { return true }
func (ignore) Lost()                     {}

// BenchmarkDo adds to a counter, 128 goroutines for each processor at a time.
func BenchmarkDo(b *testing.B) {
	s, err := broker.StartServer(broker.ServerConfig{})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	conn, _ := broker.Dial(b.Context(), broker.ConnConfig{Server: s})
	defer conn.Close()
	h := &testHub{conn: conn}
	h.state = fsm.New(fsm.Config{Send: h.send, Violated: assert.InOwnTests()})
	h.state.Lead(1)
	stop, _ := conn.Subscribe(ledger.EntrySubject(prefix), h.apply)
	defer stop()
	conn2, _ := broker.Dial(b.Context(), broker.ConnConfig{Server: s})
	defer conn2.Close()
	c := ledger.New(ledger.Config{Conn: conn2, Prefix: prefix, Name: "b", TTL: time.Minute})
	defer c.Close()
	o := c.Object(proto.KindCounter, "n", 0, nil)
	b.ReportAllocs()
	b.SetParallelism(128)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := o.Do(b.Context(), add(1), false); err != nil {
				b.Error(err)
				return
			}
		}
	})
}

// sink signals that its object is lost.
type sink struct{ lost chan struct{} }

func (*sink) Event(*proto.Output) {}
func (s *sink) Lost()             { s.lost <- struct{}{} }

// L3: after a session is lost, its node has an eighth of the time-to-live to stop using what the session held. Only then does it tell the
// hub that the session is over.
func TestClient_WhatIsLostIsNotFreeAtOnce(t *testing.T) {
	t.Parallel()
	h, s := startTestHub(t)
	var deaf atomic.Bool
	over := make(chan time.Time, 1)
	h.drop = func(entry []byte) bool {
		e, err := proto.ParseEntry(entry)
		if err == nil && e.Type == proto.EntryExpire {
			select {
			case over <- time.Now():
			default:
			}
		}
		return deaf.Load() && e.Type != proto.EntryOpen
	}
	const ttl = testkit.ShortTTL
	c := join(t, s, ttl)
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}

	// The next operation renews the lease. The margin counts from the lease's end, and the sink may be notified later than that.
	leaseEnd := time.Now().Add(ttl * 7 / 8)
	lost := &sink{make(chan struct{}, 8)}
	if _, err := c.Object(proto.KindLock, "l", 0, lost).Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	deaf.Store(true) // the hub receives nothing but openings
	testkit.Receive(t, "the loss of the session", lost.lost)
	deaf.Store(false)
	if margin := testkit.Receive(t, "the entry that ends the session", over).Sub(leaseEnd); margin < ttl/8*9/10 {
		t.Fatalf("the hub was told %v after the lease had ended, the margin is %v", margin, ttl/8)
	}
}

// The entry that opens a session is lost, and then arrives twice.
func TestClient_OpeningIsLostAndRepeated(t *testing.T) {
	t.Parallel()
	h, s := startTestHub(t)
	var opens, frames atomic.Int32
	h.drop = func(entry []byte) bool {
		e, _ := proto.ParseEntry(entry)
		if e.Type != proto.EntryOpen {
			return false
		}
		if opens.Add(1) > 1 { // applied here, and once more by the caller
			h.state.Apply(time.Now().UnixMilli(), entry)
		}
		return opens.Load() == 1
	}
	h.mute = func([]byte) bool { return frames.Add(1) <= 2 }
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	for i := range uint64(3) {
		if a, err := o.Do(t.Context(), add(1), false); err != nil || a.Num != i+1 {
			t.Fatal(a, err)
		}
	}
	if opens.Load() < 2 {
		t.Fatal("nothing was lost")
	}
}

// Every message arrives twice, both ways.
func TestClient_EverythingTwice(t *testing.T) {
	h, s := startTestHub(t)
	h.drop = func(entry []byte) bool {
		h.state.Apply(time.Now().UnixMilli(), entry)
		return false
	}
	conn := h.conn
	h.mute = func(frame []byte) bool {
		f := bytes.Clone(frame)
		if to := h.to; to != 0 {
			_ = conn.Publish(ledger.FrameSubject(prefix, to), f)
		}
		return false
	}
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	for i := range uint64(100) {
		if a, err := o.Do(t.Context(), add(1), false); err != nil || a.Num != i+1 {
			t.Fatal(a, err)
		}
	}
}

// The hub ends a session while its operations are being sent again: their outcome is unknown, and none of them is done in the next session.
func TestClient_ExpiredWhileItSendsAgain(t *testing.T) {
	t.Parallel()
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	if _, err := o.Do(t.Context(), add(1), false); err != nil {
		t.Fatal(err)
	}
	id, _ := c.Session()
	var dropped atomic.Int32
	h.mu.Lock()
	h.drop = func(entry []byte) bool {
		e, _ := proto.ParseEntry(entry)
		return e.Session == id && dropped.Add(1) <= 3
	}
	h.mu.Unlock()
	const each = 8
	var wg sync.WaitGroup
	var unknown atomic.Int32
	for range each {
		wg.Go(func() {
			if _, err := o.Do(t.Context(), add(1), false); errors.Is(err, ledger.ErrLost) {
				unknown.Add(1)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
	h.mu.Lock()
	h.state.Apply(time.Now().UnixMilli(), proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id}))
	h.mu.Unlock()
	wg.Wait()
	a, err := o.Do(t.Context(), add(0), false)
	if err != nil || a.Num > 1+each || int32(a.Num) < 1+each-unknown.Load() {
		t.Fatalf("%d, %v; %d unknown", a.Num, err, unknown.Load())
	}
	if now, ok := c.Session(); !ok || now == id {
		t.Fatal("the session is not another one")
	}
}

// A Loss names the unconfirmed operations, at most MaxLoss of them.
func TestClient_LossNamesWhatIsUnknown(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	o := c.Object(proto.KindCounter, "n", 0, nil)
	if _, err := o.Do(t.Context(), add(1), false); err != nil {
		t.Fatal(err)
	}
	id, _ := c.Session()
	h.mu.Lock()
	h.drop = func([]byte) bool { return true }
	h.mu.Unlock()

	var wg sync.WaitGroup
	for range ledger.MaxLoss + 6 {
		wg.Go(func() {
			if _, err := o.Do(t.Context(), add(1), false); !errors.Is(err, ledger.ErrLost) {
				t.Error(err)
			}
		})
	}
	awaitStarted(t, c, ledger.MaxLoss+6)
	h.expire(id)
	wg.Wait()

	loss := c.Loss()
	if loss.Session != id || len(loss.Unconfirmed) != ledger.MaxLoss || loss.More != 6 || loss.Unconfirmed[0] != `counter add of "n"` {
		t.Fatalf("%+v", loss)
	}
}
