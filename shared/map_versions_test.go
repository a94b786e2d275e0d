package shared_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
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

func TestMap_PlainKeysOfAnotherType(t *testing.T) {
	ctx, next := t.Context(), versions(t)
	first, later := next(distgear.Config{}), next(distgear.Config{})
	must(t, errors.Join(
		shared.NewMap[int, string](first, "to string").Store(ctx, 1, "ann"),
		shared.NewMap[int, string](first, "wider").Store(ctx, 1, "ann"),
		shared.NewMap[string, string](first, "to int").Store(ctx, "1", "ann"),
		shared.NewMap[string, string](first, "to text").Store(ctx, "::1", "ann"),
		shared.NewMap[seatKey, string](first, "from struct").Store(ctx, seatKey{}, "ann"),
	))

	for i, err := range []error{
		shared.NewMap[string, string](later, "to string").Store(ctx, "1", "bob"),
		shared.NewMap[int, string](later, "to int").Store(ctx, 1, "bob"),
		shared.NewMap[netip.Addr, string](later, "to text").Store(ctx, netip.IPv6Loopback(), "bob"),
		shared.NewMap[string, string](later, "from struct").Store(ctx, "a", "bob"),
	} {
		if !errors.Is(err, shared.ErrMismatch) {
			t.Errorf("change %d: %v", i, err)
		}
	}
	wantLoad(t, shared.NewMap[uint64, string](later, "wider"), 1, "ann", true)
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

func TestMap_FieldsOfANewerVersion(t *testing.T) {
	type newer struct {
		Balance int
		Note    string
		Limit   *int
	}
	type older struct{ Balance int }
	type embedding struct {
		shared.Unknown

		Balance int
	}

	ctx, next := t.Context(), versions(t)
	written := shared.NewMap[string, newer](next(distgear.Config{}), "accounts")
	for name, add := range map[string]func(n *distgear.Node, m func() *shared.Map[string, older]) error{
		"Compute": func(_ *distgear.Node, m func() *shared.Map[string, older]) error {
			_, _, err := m().Compute(ctx, "ann", func(v older, _ bool) (older, bool) { return older{v.Balance + 1}, true })
			return err
		},
		"Store": func(_ *distgear.Node, m func() *shared.Map[string, older]) error {
			m().SetCacheSize(0)
			v, _, err := m().Load(ctx, "ann")
			return errors.Join(err, m().Store(ctx, "ann", older{v.Balance + 1}))
		},
		"CompareAndSwap": func(_ *distgear.Node, m func() *shared.Map[string, older]) error {
			v, rev, err := m().LoadLatest(ctx, "ann")
			_, _, staleErr := m().CompareAndSwap(ctx, "ann", rev+1, older{9})
			_, _, swapErr := m().CompareAndSwap(ctx, "ann", rev, older{v.Balance + 1})
			return errors.Join(err, staleErr, swapErr)
		},
		"Commit": func(n *distgear.Node, m func() *shared.Map[string, older]) error {
			v, rev, err := m().LoadLatest(ctx, "ann")
			return errors.Join(err, shared.Commit(ctx, n, m().IfRevision("ann", rev), m().ThenStore("ann", older{v.Balance + 1})))
		},
		"CompareAndSwap, read elsewhere": func(_ *distgear.Node, m func() *shared.Map[string, older]) error {
			_, rev, err := written.LoadLatest(ctx, "ann")
			_, _, swapErr := m().CompareAndSwap(ctx, "ann", rev, older{2})
			return errors.Join(err, swapErr)
		},
		"Commit, read elsewhere": func(n *distgear.Node, m func() *shared.Map[string, older]) error {
			_, rev, err := written.LoadLatest(ctx, "ann")
			return errors.Join(err, shared.Commit(ctx, n, m().IfRevision("ann", rev), m().ThenStore("ann", older{2})))
		},
	} {
		must(t, written.Store(ctx, "ann", newer{1, "note", new(0)}))
		old := next(distgear.Config{})
		must(t, add(old, func() *shared.Map[string, older] { return shared.NewMap[string, older](old, "accounts") }))
		if v, _, err := written.LoadLatest(ctx, "ann"); v.Balance != 2 || v.Note != "note" || v.Limit == nil || err != nil {
			t.Errorf("%s: %+v, %v", name, v, err)
		}
	}

	// Only the value itself can take its fields to another key.
	moved := shared.NewMap[string, embedding](next(distgear.Config{}), "accounts")
	v, _, err := moved.Load(ctx, "ann")
	must(t, errors.Join(err, moved.Store(ctx, "eve", v)))
	if v, _, err := written.LoadLatest(ctx, "eve"); v.Note != "note" || err != nil {
		t.Errorf("moved: %+v, %v", v, err)
	}
}

func TestMap_MoveThatWouldLoseFieldsIsRefused(t *testing.T) {
	type newer struct{ Balance, Limit int }
	type older struct{ Balance int }

	ctx, next := t.Context(), versions(t)
	written := shared.NewMap[string, newer](next(distgear.Config{}), "accounts")
	must(t, errors.Join(written.Store(ctx, "ann", newer{1, 2}), written.Store(ctx, "bob", newer{1, 0})))

	old := next(distgear.Config{})
	m, closed := shared.NewMap[string, older](old, "accounts"), shared.NewMap[string, older](old, "closed")
	v, _, err := m.Load(ctx, "ann")
	must(t, err)
	queue, entries := shared.NewQueue[older](old, "leaving", 10), space.New[older](old, "left")
	for _, steps := range [][]shared.Step{
		{m.ThenDelete("ann"), m.ThenStore("eve", v)},
		{closed.ThenStore("ann", v), m.ThenDelete("ann")},
		{m.ThenDelete("ann"), queue.ThenPut(v)},
		{entries.ThenWrite(v), m.ThenDelete("ann")},
	} {
		if err := shared.Commit(ctx, old, steps...); !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), "dropped=Limit") {
			t.Errorf("got %v", err)
		}
	}
	must(t, shared.Commit(ctx, old, m.ThenDelete("bob"), m.ThenStore("eve", v)))
	must(t, shared.Commit(ctx, old, m.ThenDelete("ann"), shared.NewQueue[string](old, "notices", 10).ThenPut("ann")))
}

func TestMap_OmittedFields(t *testing.T) {
	type older struct {
		Nick string `json:",omitempty"`
	}
	type newer struct {
		Nick string `json:",omitempty"`
		Note string
	}
	type retyped struct {
		Nick  string   `json:",omitempty"`
		Notes []string `json:",omitempty"`
	}

	ctx, next := t.Context(), versions(t)
	must(t, shared.NewMap[string, newer](next(distgear.Config{}), "accounts").Store(ctx, "ann", newer{Note: "note"}))
	for range 2 {
		_, _, err := shared.NewMap[string, older](next(distgear.Config{}), "accounts").Compute(ctx, "ann", func(v older, _ bool) (older, bool) { return v, true })
		must(t, err)
	}
	if _, _, err := shared.NewMap[string, retyped](next(distgear.Config{}), "accounts").Load(ctx, "ann"); !errors.Is(err, shared.ErrInvalid) {
		t.Errorf("renamed and retyped: %v", err)
	}
}

func TestMap_RenamedFieldIsRefused(t *testing.T) {
	type before struct{ Balance int }
	type after struct{ Cents int }

	ctx, next := t.Context(), versions(t)
	must(t, shared.NewMap[string, before](next(distgear.Config{}), "accounts").Store(ctx, "ann", before{1250}))
	_, _, err := shared.NewMap[string, after](next(distgear.Config{}), "accounts").Compute(ctx, "ann", func(v after, _ bool) (after, bool) { return v, true })
	if !errors.Is(err, shared.ErrInvalid) || !strings.Contains(err.Error(), `distgear:"was=Balance"`) {
		t.Errorf("got %v", err)
	}
}

func TestMap_LocksAndEmptyMapsWithKeysOfAnotherKind(t *testing.T) {
	type textSeatKey struct{ Show, Seat string }
	type optionalKey[T any] struct {
		Show string
		Seat T `json:",omitzero"`
	}
	ctx, next := t.Context(), versions(t)
	first, later := next(distgear.Config{}), next(distgear.Config{})

	_, optional := shared.NewMap[optionalKey[int], string](first, "optional").Key(optionalKey[int]{"a", 1}).Lock(ctx)
	must(t, optional)
	is(t, "Store", shared.NewMap[optionalKey[string], string](later, "optional").Store(ctx, optionalKey[string]{"a", "1"}, "bob"), shared.ErrMismatch)

	_, number := shared.NewMap[int, string](first, "number").Key(1).Lock(ctx)
	_, text := shared.NewMap[string, string](first, "text").Key("::1").Lock(ctx)
	_, field := shared.NewMap[seatKey, string](first, "field").Key(seatKey{"a", 1}).Lock(ctx)
	must(t, errors.Join(number, text, field))

	is(t, "Store", shared.NewMap[string, string](later, "number").Store(ctx, "1", "bob"), shared.ErrMismatch)
	wantMismatch(t, later, "field", textSeatKey{"a", "1"})
	wantMismatch(t, later, "number", "1")
	wantMismatch(t, later, "text", netip.IPv6Loopback())

	// Numbers of all types have the same bytes.
	wider := shared.NewMap[uint64, string](next(distgear.Config{}), "number")
	if _, ok, err := wider.Key(1).TryLock(ctx); ok || err != nil {
		t.Errorf("the lock that the first version holds: %t, %v", ok, err)
	}
}
