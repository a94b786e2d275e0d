package shared_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// The key of the first version of a program, and what later versions make of it.
type (
	seatKey struct {
		Show string
		Seat int
	}
	reorderedKey struct {
		Seat int
		Show string
	}
	longerKey struct {
		Show       string
		Seat, Hall int
	}
	shorterKey  struct{ Show string }
	retaggedKey struct {
		Show string `json:"show"`
		Seat int
	}
	omittingKey struct {
		Show string
		Seat int `json:",omitempty"`
	}
	extendedKey struct {
		Show string
		Hall int `json:",omitzero"`
		Seat int
	}
)

// versions returns a function that joins a further node to one cluster.
func versions(t *testing.T) func(distgear.Config) *distgear.Node {
	hub, joined := testcluster.Join(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0"}), 0
	return func(cfg distgear.Config) *distgear.Node {
		joined++
		cfg.Name, cfg.Hub = cluster.NodeName(fmt.Sprint("n", joined)), hub.HubURL()
		return testcluster.Join(t, cfg)
	}
}

// wantMismatch tries each way to name a key.
func wantMismatch[K comparable](t *testing.T, n *distgear.Node, name string, key K) {
	t.Helper()
	ctx, m := t.Context(), shared.NewMap[K, string](n, name)

	_, _, load := m.Load(ctx, key)
	_, _, loadOrStore := m.LoadOrStore(ctx, key, "bob")
	_, deleted := m.Delete(ctx, key)
	_, lock := m.Key(key).Lock(ctx)
	_, _, tryLock := m.Key(key).TryLock(ctx)
	errs := map[string]error{
		"Load": load, "LoadOrStore": loadOrStore, "Delete": deleted, "Lock": lock, "TryLock": tryLock,
		"Do":     m.Key(key).Do(ctx, func(context.Context, shared.Token) error { return nil }),
		"Commit": shared.Commit(ctx, n, m.IfRevision(key, 0), m.ThenStore(key, "bob")),
	}
	for what, err := range errs {
		if !errors.Is(err, shared.ErrMismatch) {
			t.Fatalf("%s of %T in %s: %v", what, key, name, err)
		}
	}
	for _, err := range m.Watch(ctx, key) {
		is(t, "Watch", err, shared.ErrMismatch)
	}
}

func TestMap_KeysOfAnotherVersion(t *testing.T) {
	ctx, next := t.Context(), versions(t)
	first, later := next(distgear.Config{}), next(distgear.Config{})

	refuseAll := func(prefix string) {
		wantMismatch(t, later, prefix+"reordered", reorderedKey{0, "a"})
		wantMismatch(t, later, prefix+"longer", longerKey{"a", 0, 0})
		wantMismatch(t, later, prefix+"shorter", shorterKey{"a"})
		wantMismatch(t, later, prefix+"retagged", retaggedKey{"a", 0})
		wantMismatch(t, later, prefix+"omitting", omittingKey{"a", 0})
	}
	for _, name := range []string{"reordered", "longer", "shorter", "retagged", "omitting", "extended"} {
		_, err := shared.NewMap[seatKey, string](first, "empty-"+name).Key(seatKey{"a", 0}).Lock(ctx)
		stored := shared.NewMap[seatKey, string](first, name)
		must(t, errors.Join(err, stored.Store(ctx, seatKey{"a", 0}, "ann"), stored.Store(ctx, seatKey{"a", 1}, "eve")))
	}

	// While the first version runs, even an empty map is refused. A field that is omitted does no harm.
	refuseAll("empty-")
	wantLoad(t, shared.NewMap[extendedKey, string](later, "extended"), extendedKey{"a", 0, 1}, "eve", true)
	if _, ok, err := shared.NewMap[extendedKey, string](later, "empty-extended").Key(extendedKey{Show: "a"}).TryLock(ctx); ok || err != nil {
		t.Errorf("the lock that the first version holds: %t, %v", ok, err)
	}

	// When it has left, its entries still count, and an empty map is free.
	must(t, first.Leave(ctx))
	testkit.Eventually(t, "the empty map is free", func() bool {
		return shared.NewMap[reorderedKey, string](later, "empty-reordered").Store(ctx, reorderedKey{0, "a"}, "bob") == nil
	})
	refuseAll("")

	// The refusal keeps neither the first version out, nor the later one from clearing the map.
	again := shared.NewMap[seatKey, string](next(distgear.Config{}), "longer")
	testkit.Eventually(t, "the first version is back", func() bool {
		v, _, _ := again.Load(ctx, seatKey{"a", 0})
		return v == "ann"
	})
	reordered := shared.NewMap[reorderedKey, string](later, "reordered")
	cleared, err := reordered.Clear(ctx)
	if err = errors.Join(err, reordered.Store(ctx, reorderedKey{0, "a"}, "bob")); err != nil || cleared != 2 {
		t.Errorf("%d cleared, %v", cleared, err)
	}

	// After Destroy the name is free, although a node that has used it stays.
	must(t, again.Destroy(ctx))
	testkit.Eventually(t, "the destroyed map is free", func() bool {
		return shared.NewMap[longerKey, string](later, "longer").Store(ctx, longerKey{}, "bob") == nil
	})
}

func TestMap_OneKeyOfAnotherForm(t *testing.T) {
	ctx, next := t.Context(), versions(t)
	script := next(distgear.Config{})
	change := func(step string) {
		_, err := shared.CommitJSON(ctx, script, []byte(`{"then": [{"map": "seats", "verbatim": true, `+step+`}]}`))
		must(t, err)
	}
	change(`"do": "store", "key": {"Show":"a","Seat":1}, "value": "ann"`)
	change(`"do": "store", "key": {"Seat":2,"Show":"a"}, "value": "eve"`)

	n := next(distgear.Config{})
	seats := shared.NewMap[seatKey, string](n, "seats")
	wantLoad(t, seats, seatKey{"a", 1}, "ann", true)
	wantMismatch(t, n, "seats", seatKey{"a", 2})

	change(`"do": "delete", "key": {"Seat":2,"Show":"a"}`)
	wantLoad(t, seats, seatKey{"a", 2}, "", false)
}

// warnings counts the records of a log that contain a text.
type warnings struct {
	text  string
	mu    sync.Mutex
	count int
}

func (w *warnings) Write(record []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count += strings.Count(string(record), w.text)
	return len(record), nil
}

func (w *warnings) seen() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count
}

func TestMap_FieldsOfANewerVersion(t *testing.T) {
	type newer struct {
		Balance int
		Note    string
	}
	type keeping struct {
		shared.Unknown

		Balance int
	}
	type dropping struct{ Balance int }

	ctx, next, log := t.Context(), versions(t), &warnings{text: "embed shared.Unknown"}
	writer, old := next(distgear.Config{}), next(distgear.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	for _, name := range []string{"kept", "dropped"} {
		must(t, shared.NewMap[string, newer](writer, name).Store(ctx, "ann", newer{1, "note"}))
	}

	kept := shared.NewMap[string, keeping](old, "kept")
	must(t, shared.Atomically(ctx, old, func(tx *shared.Tx) error {
		v, _, err := kept.In(tx).Load("ann")
		v.Balance++
		kept.In(tx).Store("ann", v)
		return err
	}))
	if v, _, err := shared.NewMap[string, newer](writer, "kept").LoadLatest(ctx, "ann"); v != (newer{2, "note"}) || err != nil || log.seen() != 0 {
		t.Errorf("%+v, %v, %d warnings", v, err, log.seen())
	}

	for range 2 {
		_, _, err := shared.NewMap[string, dropping](old, "dropped").Compute(ctx, "ann", func(v dropping, _ bool) (dropping, bool) { return v, true })
		must(t, err)
	}
	if log.seen() != 1 {
		t.Errorf("%d warnings of a dropped field, want 1", log.seen())
	}
}
