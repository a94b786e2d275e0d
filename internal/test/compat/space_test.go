package compat

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

const tuples = 40 // so that a snapshot has them in parts

// fillSpace stores a tuple space, with each operation that the log may have of one, and a transaction.
func fillSpace(t *testing.T, n *distgear.Node, name string) {
	ctx, s := t.Context(), space.New[thing](n, name)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	var ids []space.ID
	for i := range tuples + 3 {
		id, err := s.Write(ctx, sampleThing(i), space.TTL(20*365*24*time.Hour))
		must(nil, err)
		ids = append(ids, id)
	}
	must(nil, shared.NewCounter(n, name+" first ID").Store(ctx, int64(ids[0])))
	must(s.Take(ctx, space.Eq("Seen", sampleThing(tuples).Seen), space.Prefix("Name", "thing")))
	must(s.Claim(ctx, 0)) // it is back when the session ends
	claim, err := s.Claim(ctx, time.Hour, space.Greater("Count", tuples*tuples))
	must(nil, err)
	must(nil, errors.Join(claim.Extend(ctx, 0), s.Renew(ctx, ids[1], 0), s.Cancel(ctx, ids[tuples+2])))

	must(nil, shared.Atomically(ctx, n, func(tx *shared.Tx) error {
		first, _ := s.In(tx).First(1)
		count, err := s.In(tx).Count()
		if err == nil {
			claim.ConfirmIn(tx)
			s.In(tx).Replace(first[0], thing{Name: "replaced"})
			shared.NewQueue[int](n, name+" queue", 0).In(tx).Put(count)
		}
		return err
	}))
}

// checkSpace finds what fillSpace has stored.
func checkSpace(t *testing.T, n *distgear.Node, name string) {
	ctx, s := t.Context(), space.New[thing](n, name)
	first, err := shared.NewCounter(n, name+" first ID").Load(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Read(ctx, space.WithID(space.ID(max(first, 1)))); err != nil { // format 5 began with 1
		t.Fatal(err)
	}
	all, err := s.List(ctx)
	if err != nil || len(all) != tuples {
		t.Fatalf("%d entries in the space %s: %v", len(all), name, err)
	}
	count, _, err := shared.NewQueue[int](n, name+" queue", 0).Peek(ctx)

	got := fmt.Sprintln(all[0].Attempts, all[1].Value.Name, all[1].TTL, all[2].Value.Name, all[2].TTL > 0, count, err)
	if want := fmt.Sprintln(1, "replaced", "0s", sampleThing(2).Name, true, tuples-1, nil); got != want {
		t.Errorf("the space %s has %swant %s", name, got, want)
	}
}
