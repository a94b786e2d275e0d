package hub

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestSweep: what a task refers to stays; what none does goes, when it is old enough.
func TestSweep(t *testing.T) {
	t.Parallel()
	h, err := startInstance(t.Context(), Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	c := ledger.New(ledger.Config{Conn: h.conn, Prefix: h.Prefix(), Name: "a", TTL: testkit.TTL})
	defer c.Close()
	ctx := t.Context()
	store := c.ValueStore()
	o := c.Object(proto.KindExecutor, "ex", 0, nil)
	put := func(id, what string) wire.Ref {
		t.Helper()
		ref := wire.Ref{Name: wire.TaskObject("ex", id, what), Size: 3}
		if _, err := o.Open(ctx); err != nil { // the ledger stands
			t.Fatal(err)
		}
		if err := store.Put(ctx, ref.Name, []byte("abc")); err != nil {
			t.Fatal(err)
		}
		return ref
	}
	ref := put("task", "in-1")
	put("task", "in-2") // of a submission that was known already
	put("nobody", "in-1")
	ofStep := put("task", "step-1").Name // only an outcome refers to it, which may be claimed until the end
	spec := taskqueue.Spec{ID: "task", Kind: "k"}
	a, err := o.Do(ctx, proto.Op{Verb: proto.VerbTaskSubmit, Val: taskqueue.AppendSpec(nil, &spec, nil, wire.AppendRef(nil, ref))}, false)
	if err != nil || a.Code != machine.OK {
		t.Fatal(a, err)
	}
	s := &sweeper{server: h.ledgerServer, store: store, known: map[string]bool{}}
	names := func() (all []string) {
		t.Helper()
		infos, err := store.List(context.WithoutCancel(ctx))
		if err != nil {
			t.Fatal(err)
		}
		for _, i := range infos {
			all = append(all, i.Name)
		}
		slices.Sort(all)
		return all
	}
	now := time.Now()
	for _, step := range []struct {
		after time.Duration
		left  []string
	}{
		{0, []string{wire.TaskObject("ex", "nobody", "in-1"), ref.Name, wire.TaskObject("ex", "task", "in-2"), ofStep}},
		{sweepAge + time.Minute, []string{wire.TaskObject("ex", "nobody", "in-1"), ref.Name, ofStep}},
		{orphanAge + time.Minute, []string{ref.Name, ofStep}},
	} {
		if err := s.sweep(ctx, now.Add(step.after)); err != nil {
			t.Fatal(err)
		}
		if got := names(); !slices.Equal(got, step.left) {
			t.Errorf("after %v: %q, want %q", step.after, got, step.left)
		}
	}
	if a, err = o.Do(ctx, proto.Op{Verb: proto.VerbDestroy}, false); err != nil || a.Code != machine.OK {
		t.Fatal(a, err)
	}
	if err := s.sweep(ctx, now.Add(sweepAge+time.Minute)); err != nil {
		t.Fatal(err)
	}
	if got := names(); len(got) > 0 {
		t.Errorf("left of an executor that is gone: %q", got)
	}
}
