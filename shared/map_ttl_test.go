package shared_test

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
)

// What each method does to the time at which an entry expires.
func TestMap_KeepTTL(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx := t.Context()
		m, other := shared.NewMap[string, int](nodes[0], "sessions"), shared.NewMap[string, int](nodes[1], "sessions")
		more := func(n int, _ bool) (int, bool) { return n + 1, true }

		stores := map[string]func(opts ...shared.StoreOption) error{
			"Store": func(opts ...shared.StoreOption) error { return m.Store(ctx, "k", 2, opts...) },
			"Swap": func(opts ...shared.StoreOption) error {
				_, _, err := m.Swap(ctx, "k", 2, opts...)
				return err
			},
			"Compute": func(opts ...shared.StoreOption) error {
				_, _, err := m.Compute(ctx, "k", more, opts...)
				return err
			},
			"CompareAndSwap": func(opts ...shared.StoreOption) error {
				_, rev, err := m.LoadLatest(ctx, "k")
				noError(t, err)
				_, ok, err := m.CompareAndSwap(ctx, "k", rev, 2, opts...)
				if !ok && err == nil {
					t.Error("it was changed")
				}
				return err
			},
			"a transaction": func(opts ...shared.StoreOption) error {
				return shared.Commit(ctx, nodes[0], m.ThenStore("k", 2, opts...))
			},
			"two stores of a transaction": func(opts ...shared.StoreOption) error {
				return shared.Commit(ctx, nodes[0], m.ThenStore("k", 2, opts...), m.ThenStore("k", 3))
			},
		}
		for name, store := range stores {
			noError(t, m.Store(ctx, "k", 1, shared.TTL(time.Hour)))
			noError(t, store(shared.KeepTTL{}))
			wantTTL(t, other, "k", time.Hour, name+" with KeepTTL")
			noError(t, store(shared.KeepTTL{}, shared.TTL(time.Minute)))
			wantTTL(t, other, "k", time.Hour, name+" with KeepTTL and another TTL")
			noError(t, store(shared.TTL(time.Minute)))
			wantTTL(t, other, "k", time.Minute, name+" with a TTL")
			noError(t, store())
			wantTTL(t, other, "k", time.Minute, name+" without options")
			for _, option := range []shared.StoreOption{shared.TTL(time.Hour), shared.KeepTTL{}} {
				if err := store(shared.NoTTL{}, option); !errors.Is(err, shared.ErrInvalid) {
					t.Errorf("%s with NoTTL and %T: %v", name, option, err)
				}
			}
			noError(t, store(shared.NoTTL{}))
			wantTTL(t, other, "k", 0, name+" with NoTTL")
			noError(t, store(shared.KeepTTL{}, shared.TTL(time.Minute)))
			wantTTL(t, other, "k", 0, name+" with KeepTTL, of an entry that stays")
			_, err := m.Delete(ctx, "k")
			noError(t, err)
			noError(t, store())
			wantTTL(t, other, "k", 0, name+" of a new entry")
		}

		for range 3 { // so many in the first minute
			_, _, err := m.Compute(ctx, "new", more, shared.KeepTTL{}, shared.TTL(time.Minute))
			noError(t, err)
		}
		wantTTL(t, other, "new", time.Minute, "a new entry")
		_, _, err := m.LoadOrStore(ctx, "new", 1, shared.TTL(time.Hour))
		noError(t, err)
		wantTTL(t, other, "new", time.Minute, "LoadOrStore of an entry that is there")
		if left, ok, err := m.TTL(ctx, "none"); left != 0 || ok || err != nil {
			t.Errorf("no entry lives for %v %t %v", left, ok, err)
		}

		noError(t, m.Store(ctx, "short", 1, shared.TTL(50*time.Millisecond)))
		watch := m.Watch(ctx, "short")
		noError(t, m.Store(ctx, "short", 2, shared.KeepTTL{}, shared.TTL(50*time.Millisecond)))
		storedAgain := false // the first entry may have expired before that
		for c, err := range watch {
			noError(t, err)
			if storedAgain = storedAgain || c.Kind == shared.Stored; storedAgain && c.Kind == shared.Expired {
				break
			}
		}
		wantLoad(t, m, "short", 0, false)
	})
}

func TestMap_KeepTTLInJSON(t *testing.T) {
	placementsInBubble(t, func(t *testing.T, nodes []*distgear.Node) {
		m := shared.NewMap[string, int](nodes[0], "sessions")
		for _, step := range []struct {
			ttl  string
			want time.Duration
		}{{``, 0}, {`, "ttl": "1h"`, time.Hour}, {``, time.Hour}, {`, "ttl": null`, time.Hour}, {`, "ttl": "never"`, 0}} {
			_, err := shared.CommitJSON(t.Context(), nodes[0], []byte(`{"then": [{"do": "store", "map": "sessions", "key": "k", "value": 1`+step.ttl+`}]}`))
			noError(t, err)
			wantTTL(t, m, "k", step.want, "a store with `"+step.ttl+"`")
		}
	})
}

func wantTTL(t *testing.T, m *shared.Map[string, int], key string, want time.Duration, after string) {
	t.Helper()
	left, ok, err := m.TTL(t.Context(), key)
	if err != nil || !ok || left > want || left < want-30*time.Second {
		t.Errorf("after %s the entry lives for %v %t %v, not %v", after, left, ok, err, want)
	}
}
