package gateway

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

func TestListValues_SearchesKeys(t *testing.T) {
	t.Parallel()
	type account struct{ Bank, Owner string }

	for name, cfg := range map[string]distgear.Config{"alone": {}, "hub": {Serve: "127.0.0.1:0", TTL: testkit.TTL}} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			n, _ := member(t, cfg)
			users, large := shared.NewMap[string, int](n, "users"), shared.NewMap[int, string](n, "large")
			inParallel(t, 9000, func(i int) error { return users.Store(ctx, fmt.Sprint("user-", i), i) })
			inParallel(t, 40, func(i int) error { return large.Store(ctx, i, strings.Repeat("x", 128<<10)) })
			if err := errors.Join(users.Store(ctx, `Zoë "R&D" a\b`, 0), shared.NewQueue[int](n, "queue", 0).Put(ctx, 1),
				shared.NewMap[account, int](n, "accounts").Store(ctx, account{"A&B", `Zoë "Z"`}, 1)); err != nil {
				t.Fatal(err)
			}
			base, _ := running(t, nodeBackend{n}, Config{})

			for _, c := range []struct {
				object, text          string
				keys, examined, pages int
			}{
				{"users", "USER-899", 11, 9001, 2},
				{"users", `"user-89"`, 1, 9001, 2},
				{"users", "user-1", 1111, 9001, 12},
				{"users", `ZOË "r&d" a\b`, 1, 9001, 2},
				{"users", "ruser", 0, 9001, 2}, // not in the encoding's tag
				{"accounts", "a&b", 1, 1, 1},
				{"accounts", `ë "z`, 1, 1, 1},
				{"large", "39", 1, 40, 2},
				{"large", "x", 0, 40, 2}, // not in values
			} {
				var keys []string
				examined, pages := 0, 0
				for after := ""; pages == 0 || after != ""; pages++ {
					page := getJSON[shared.ValuePage](t, fmt.Sprintf("%s/v1/objects/%s/values?search=%s&after=%s", base, c.object, url.QueryEscape(c.text), after))
					for _, v := range page.Values {
						keys = append(keys, string(v.Key))
					}
					after, examined = page.Next, examined+page.Examined
				}
				if slices.Sort(keys); len(keys) != c.keys || len(slices.Compact(keys)) != c.keys || examined != c.examined || pages != c.pages {
					t.Errorf("%+v: %d keys among %d entries, in %d pages", c, len(keys), examined, pages)
				}
			}

			h := newHandler(nodeBackend{n}, Config{}, nil)
			do(t, h, "GET", "/v1/objects/queue/values?search=1", "").problem(t, 400, "bad-request", "never ran")
			do(t, h, "GET", "/v1/objects/users/values?search="+strings.Repeat("x", 2000), "").problem(t, 400, "bad-request", "never ran")
		})
	}
}

// An older hub returns all entries, which must not pass for matches.
func TestListValues_SearchNeedsANewHub(t *testing.T) {
	t.Parallel()
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	asker, _ := member(t, distgear.Config{Name: "asker", Hub: n.HubURL()})
	editAnswers(asker, func(_ ledger.Query, in *ledger.Inspection) { in.Page.Searched = false })
	if err := shared.NewMap[string, int](n, "users").Store(t.Context(), "ann", 1); err != nil {
		t.Fatal(err)
	}
	if _, err := shared.SearchKeys(t.Context(), asker, "users", "bob", "", 10); !errors.Is(err, distgear.ErrInvalid) {
		t.Error(err)
	}
}

func TestListObjects_Skip(t *testing.T) {
	n, _ := member(t, distgear.Config{Name: "alone"})
	for i := range 5 {
		if _, err := shared.NewCounter(n, fmt.Sprint("c", i)).Add(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
	}

	base, _ := running(t, nodeBackend{n}, Config{})
	for skip, want := range map[int]string{0: "c0c1 true", 2: "c2c3 true", 3: "c3c4 false", 9: " false"} {
		page, got := getJSON[objectList](t, fmt.Sprint(base, "/v1/objects?prefix=c&limit=2&skip=", skip)), ""
		for _, o := range page.Objects {
			got += o.Name
		}
		if got = fmt.Sprint(got, " ", page.More); got != want {
			t.Errorf("skip=%d: %s", skip, got)
		}
	}
	do(t, newHandler(nodeBackend{n}, Config{}, nil), "GET", "/v1/objects?skip=-1", "").problem(t, 400, "bad-request", "never ran")
}
