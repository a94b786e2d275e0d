package compat

import (
	"context"
	"errors"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The keys of the stored runs. The second is the first of the node that goes on with them.
const (
	storedKey = "Z3JlZW4gaWRlYXMgc2xlZXAgZnVyaW91c2x5IDAwMDE="
	laterKey  = "Z3JlZW4gaWRlYXMgc2xlZXAgZnVyaW91c2x5IDAwMDI="
)

// fillSealed leaves a sealed run in its second round, with a status, a reply and a pending signal.
func fillSealed(t *testing.T, n *distgear.Node, name string) {
	ctx, e, id := t.Context(), tally(name), distgear.RunID(name)
	worker, err := distgear.Join(ctx, distgear.Config{Hub: n.HubURL(), EncryptionKeys: storedKey, Handlers: []distgear.Handler{e}})
	if err != nil {
		t.Fatal(err)
	}

	_, err = e.Raise(ctx, worker, 10, distgear.ID(name))
	if err := errors.Join(err, worker.AskRun(ctx, id, firstAdded, nil), worker.TellRun(ctx, id, distgear.Signal{Name: "untaken", Value: 5})); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the run has continued", func() bool {
		rec, err := worker.FindRun(ctx, id)
		return err == nil && rec.Round == 1
	})
	if err := worker.Leave(ctx); err != nil {
		t.Fatal(err)
	}
}

func checkSealed(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	e, id := tally(name), distgear.RunID(name)
	worker, err := distgear.Join(ctx, distgear.Config{Hub: n.HubURL(), EncryptionKeys: laterKey + "," + storedKey, Handlers: []distgear.Handler{e}})
	if err != nil {
		t.Fatal(err)
	}
	f, err := e.Raise(ctx, worker, 10, distgear.ID(name))
	if err != nil {
		t.Fatal("the same raise again:", err)
	}

	var reply int
	err = errors.Join(worker.AskRun(ctx, id, firstAdded, &reply), worker.TellRun(ctx, id, distgear.Signal{Name: "end"}))
	sum, waitErr := f.Wait(ctx)
	rec, findErr := worker.FindRun(ctx, id)
	if err := errors.Join(err, waitErr, findErr, worker.Leave(ctx)); err != nil {
		t.Fatal(err)
	}
	if reply != 11 || sum != 11 || string(rec.Status) != "11" || len(rec.Untaken) != 1 || string(rec.Untaken[0].Value) != "5" {
		t.Errorf("the stored reply is %d, the result %d, and the record %+v", reply, sum, rec)
	}
}
