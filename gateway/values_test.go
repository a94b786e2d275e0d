package gateway

import (
	"bufio"
	"context"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

func (*fake) values(context.Context, string, string, string, int) (shared.ValuePage, error) {
	return shared.ValuePage{}, shared.ErrNoObject
}

func (*fake) watchMessages(context.Context, string) iter.Seq2[shared.ValueInfo, error] {
	return func(yield func(shared.ValueInfo, error) bool) { yield(shared.ValueInfo{}, shared.ErrNoObject) }
}

// aloneAndAtHub runs a test with a node that is alone, and with one that hosts a hub.
func aloneAndAtHub(t *testing.T, test func(t *testing.T, n *distgear.Node, h *handler)) {
	t.Helper()
	hub, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	for name, n := range map[string]*distgear.Node{"alone": joined(t), "hub": hub} {
		t.Run(name, func(t *testing.T) { test(t, n, newHandler(nodeBackend{n}, Config{}, nil)) })
	}
}

func TestValues_PagesLeaveTheObjectUnchanged(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		m, q := shared.NewMap[int, string](n, "a/map"), shared.NewQueue[string](n, "queue", 0)
		for i, v := range []string{"a", "b", strings.Repeat("c", 20_000), "d", "e"} {
			if err := m.Store(t.Context(), i, v); err != nil {
				t.Fatal(err)
			}
			if err := q.Put(t.Context(), v); err != nil {
				t.Fatal(err)
			}
		}

		for _, name := range []string{"a%2Fmap", "queue", "queue"} {
			var got []any
			pages := 0
			for after, more := "", true; more; pages++ {
				page := do(t, h, "GET", "/v1/objects/"+name+"/values?limit=2&after="+after, "").json(t)
				for _, v := range page["values"].([]any) {
					got = append(got, at(v, "value"))
				}
				after, more = page["next"].(string)
			}
			if pages != 3 || !slices.Equal(got, []any{"a", "b", "(large)", "d", "e"}) {
				t.Errorf("%s: %v in %d pages", name, got, pages)
			}
		}

		if a := do(t, h, "GET", "/v1/objects/queue/values?after=18446744073709551615", ""); !strings.Contains(a.body, `"values":[]`) {
			t.Error(a.body)
		}
		do(t, h, "GET", "/v1/objects/queue/values?after=x", "").problem(t, 400, "bad-request", "never ran")
		for _, path := range []string{"none/messages", "none/values", "queue/messages"} {
			do(t, h, "GET", "/v1/objects/"+path, "").problem(t, 404, "not-found", "never ran")
		}
	})
}

func TestValues_MemoryOfTheProgramIsNotRead(t *testing.T) {
	n := joined(t)
	if err := shared.NewMap[string, map[int]int](n, "m").Store(t.Context(), "k", map[int]int{1: 2}); err != nil {
		t.Fatal(err)
	}

	a := do(t, newHandler(nodeBackend{n}, Config{}, nil), "GET", "/v1/objects/m/values", "")
	if !strings.Contains(a.body, `"key":"k"`) || !strings.Contains(a.body, "(a map[int]int in") {
		t.Error(a.body)
	}
}

func TestMessages(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, _ *handler) {
		topic := shared.NewTopic[string](n, "news")
		if _, err := topic.Publish(t.Context(), "before"); err != nil {
			t.Fatal(err)
		}

		url, _ := running(t, nodeBackend{n}, Config{})
		resp := get(t, "GET", url+"/v1/objects/news/messages", "")
		defer resp.Body.Close()
		if _, err := topic.Publish(t.Context(), "after"); err != nil {
			t.Fatal(err)
		}

		if first, err := bufio.NewReader(resp.Body).ReadString('}'); !strings.Contains(first, `"value":"after"`) {
			t.Error(first, err)
		}
	})
}
