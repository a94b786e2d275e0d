package ledger_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestObject_Close: operations on a closed object are refused, the ledger has forgotten its handle, and 1024 other objects are closed before
// the handle is used again.
func TestObject_Close(t *testing.T) {
	_, s := startTestHub(t)
	for what, c := range map[string]*ledger.Client{"cluster": join(t, s, testkit.TTL), "alone": ledger.NewAlone()} {
		t.Run(what, func(t *testing.T) {
			if what == "alone" {
				defer c.Close()
			}
			const rest = 1024
			last := map[uint64]int{} // handle → when it was closed
			for i := range 3 * rest {
				o := c.Object(proto.KindCounter, fmt.Sprint("n", i), 0, nil)
				if at, ok := last[o.Handle()]; ok && i-at < rest {
					t.Fatalf("handle %d is used again after %d others", o.Handle(), i-at)
				}
				if i%5 > 0 { // the others are never opened
					a, err := o.Do(t.Context(), add(1), false)
					if err != nil || a.Num != 1 {
						t.Fatalf("%d: the counter is %d, %v: its handle was kept", i, a.Num, err)
					}
				}
				of, _ := c.Session()
				o.Close()
				o.Close()
				last[o.Handle()] = i
				if _, err := o.Do(t.Context(), add(1), false); !errors.Is(err, ledger.ErrGone) {
					t.Fatal(err)
				}
				if _, err := o.Start(of, nil, add(1)); of != 0 && !errors.Is(err, ledger.ErrGone) {
					t.Fatal(err)
				}
			}
			if len(last) > rest+3 { // a close or two may not be answered yet
				t.Errorf("%d handles are in use", len(last))
			}
		})
	}
}

// TestObject_CloseIsAnswered: an output about a closed object, sent before the ledger knew that, is not delivered to the next object with the
// same handle.
func TestObject_CloseIsAnswered(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	old := c.Object(proto.KindCounter, "old", 0, nil)
	if _, err := old.Do(t.Context(), add(1), false); err != nil {
		t.Fatal(err)
	}
	const other = 77
	entry := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: other, First: 1})
	entry = proto.AppendOp(entry, &proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindCounter), Key: []byte("old")})
	entry = proto.AppendOp(entry, &proto.Op{Verb: proto.VerbDestroy, Handle: 1})
	h.mu.Lock() // the hub receives nothing of this client
	old.Close()
	for i := range 1024 { // then its handle can be used again
		c.Object(proto.KindCounter, fmt.Sprint("n", i), 0, nil).Close()
	}
	next := make([]*ledger.Object, 50)
	for i := range next {
		next[i] = c.Object(proto.KindCounter, fmt.Sprint("next", i), 0, nil)
	}
	now := time.Now().UnixMilli()
	h.state.Apply(now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOpen, Session: other, TTL: 10_000, Name: []byte("other")}))
	h.state.Apply(now, entry)
	h.state.Cut().Release()
	h.mu.Unlock()
	for _, o := range next {
		if a, err := o.Do(t.Context(), add(1), false); err != nil || a.Num != 1 || o.Gone() {
			t.Errorf("%s, handle %d: %d, %v, gone: %t", o.Name(), o.Handle(), a.Num, err, o.Gone())
		}
	}
}
