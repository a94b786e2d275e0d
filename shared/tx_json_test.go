package shared_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// A script sends transactions as JSON through a node.
type script struct {
	*testing.T
	node *distgear.Node
}

func joinForScript(t *testing.T, cfg distgear.Config) *distgear.Node {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	return testcluster.Join(t, cfg)
}

// withScripts runs a test in each relation that a script's node can have to the program's node.
func withScripts(t *testing.T, test func(s script, program *distgear.Node)) {
	t.Helper()
	t.Parallel()
	t.Run("alone", func(t *testing.T) {
		n := joinForScript(t, distgear.Config{})
		test(script{t, n}, n)
	})
	t.Run("same node", func(t *testing.T) {
		n := joinForScript(t, distgear.Config{Serve: "127.0.0.1:0"})
		test(script{t, n}, n)
	})
	t.Run("other node", func(t *testing.T) {
		n := joinForScript(t, distgear.Config{Serve: "127.0.0.1:0"})
		test(script{t, joinForScript(t, distgear.Config{Hub: n.HubURL()})}, n)
	})
}

// commit expects an answer. In want, # stands for a number or digest; commit returns these.
func (s script) commit(transaction, want string) []string {
	s.Helper()
	got, err := shared.CommitJSON(s.Context(), s.node, []byte(transaction))
	found := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), "#", "([0-9a-f]+)") + "$").FindStringSubmatch(string(got))
	if err != nil || found == nil {
		s.Fatalf("%s\n got %s, %v\nwant %s", transaction, got, err, want)
	}
	return found[1:]
}

func (s script) refused(transaction string, sentinel error, step, text string) {
	s.Helper()
	_, err := shared.CommitJSON(s.Context(), s.node, []byte(transaction))
	failed, ok := errors.AsType[*shared.StepError](err)
	if !errors.Is(err, sentinel) || ok != (step != "") || ok && failed.Step != step || !strings.Contains(err.Error(), text) {
		s.Errorf("%.200s\n got %v\nwant %v at %q: %s", transaction, err, sentinel, step, text)
	}
}

func (s script) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func TestCommitJSON_ChangesAllOrNothing(t *testing.T) {
	withScripts(t, func(s script, n *distgear.Node) {
		type order struct{ Items []string }
		ctx := s.Context()
		accounts, orders := shared.NewMap[string, int64](n, "accounts"), shared.NewQueue[order](n, "orders", 2)
		s.check(accounts.Store(ctx, "ann", 100))
		s.check(orders.Put(ctx, order{[]string{"tea"}}))
		_, _, err := accounts.Load(ctx, "ann") // now it is in the near cache
		s.check(err)

		const readAll = `{"read": [{"map": "accounts", "key": "ann"}, {"map": "accounts", "key": "bob"}, {"counter": "n"}, {"queue": "orders"}, {"space": "s"}]}`
		const before = `{"read":[{"revision":#,"value":100},{"revision":0},{"value":0},{"digest":"#","length":1,"value":{"Items":["tea"]}},{"entries":[]}],"then":[]}`
		seen := s.commit(readAll, before)

		const changes = `{"do": "store", "map": "accounts", "key": "ann", "value": 9007199254740993}, {"do": "add", "counter": "n", "value": -2},
			{"do": "take", "queue": "orders", "unread": true}, {"do": "put", "queue": "orders", "value": {"items": ["a"]}}, {"do": "put", "queue": "orders", "value": {}},
			{"do": "write", "space": "s", "value": {"frame": 7}}, {"do": "delete", "map": "accounts", "key": "bob"}`
		for condition, text := range map[string]string{
			`{"map": "accounts", "key": "ann", "revision": 0}`:                 `key "ann" of map "accounts" is not at revision 0`,
			`{"counter": "n", "value": 1}`:                                     "is not 1",
			`{"queue": "orders", "length": 0}`:                                 "the length",
			`{"queue": "orders", "digest": "` + strings.Repeat("0", 64) + `"}`: "the first item",
			`{"space": "s", "count": 1}`:                                       "the number of matches",
		} {
			s.refused(`{"if": [{"counter": "n", "value": 0}, `+condition+`], "then": [`+changes+`]}`, shared.ErrConflict, "if[1]", text)
		}
		s.refused(`{"then": [`+changes+`, {"do": "put", "queue": "orders", "value": {}}]}`, shared.ErrConflict, "then[7]", "is full")
		s.refused(`{"then": [`+changes+`, {"do": "take", "queue": "orders", "unread": true}]}`, shared.ErrConflict, "then[7]", "no item")
		s.refused(`{"then": [`+changes+`, {"do": "remove", "space": "s", "id": 9, "revision": 0}]}`, shared.ErrConflict, "then[7]", "entry 9")
		s.commit(readAll, before)

		done := s.commit(`{"if": [{"map": "accounts", "key": "ann", "revision": `+seen[0]+`}, {"queue": "orders", "digest": "`+seen[1]+`"}],
			"read": [{"counter": "n"}], "then": [`+changes+`]}`,
			`{"read":[{"value":0}],"then":[{"revision":#},{"value":-2},{"value":{"Items":["tea"]}},{},{},{"id":#,"revision":#},{"existed":false}]}`)

		if s.node != n { // another node learns of the change a moment later
			_, _, err = accounts.LoadLatest(ctx, "ann")
			s.check(err)
		}
		if v, _, err := accounts.Load(ctx, "ann"); v != 9007199254740993 {
			s.Error(v, err)
		}
		if o, err := orders.Take(ctx); fmt.Sprint(o) != "{[a]}" {
			s.Error(o, err)
		}

		replaced := s.commit(`{"if": [{"map": "accounts", "key": "ann", "revision": `+done[0]+`}, {"space": "s", "match": {"frame>": 6}, "count": 1}],
			"then": [{"do": "replace", "space": "s", "id": `+done[1]+`, "revision": `+done[2]+`, "value": {"frame": 8}}, {"do": "set", "counter": "n", "value": 5},
			{"do": "delete", "map": "accounts", "key": "ann"}]}`, `{"read":[],"then":[{"revision":#},{"value":5},{"existed":true}]}`)
		s.commit(`{"read": [{"space": "s", "match": "frame=8"}, {"counter": "n"}], "then": [{"do": "remove", "space": "s", "id": `+done[1]+`, "revision": `+replaced[0]+`}]}`,
			`{"read":[{"entries":[{"id":#,"revision":#,"value":{"frame":8}}]},{"value":5}],"then":[{}]}`)
	})
}

// expectKey checks that a key in JSON names the entry that a program finds by key, beside another entry.
func expectKey[K comparable](s script, n *distgear.Node, other, key K, asJSON string) {
	s.Helper()
	name := fmt.Sprintf("%T", key)
	m := shared.NewMap[K, string](n, name)
	s.check(m.Store(s.Context(), other, "other"))

	s.commit(`{"then": [{"do": "store", "map": "`+name+`", "key": `+asJSON+`, "value": "new", "ttl": "1h"}]}`, `{"read":[],"then":[{"revision":#}]}`)
	if v, _, err := m.LoadLatest(s.Context(), key); v != "new" {
		s.Errorf("%s: %q, %v", asJSON, v, err)
	}
	if left, _, err := m.TTL(s.Context(), key); left <= 0 || left > time.Hour {
		s.Errorf("%s: %v, %v", asJSON, left, err)
	}
	s.refused(`{"read": [{"map": "`+name+`", "key": [true]}]}`, shared.ErrInvalid, "read[0]", "does not fit")
}

func TestCommitJSON_KeysAreThoseOfPrograms(t *testing.T) {
	type place struct{ Y, X int }
	type seat struct {
		Zone  string `json:"zone"`
		Place place
	}
	withScripts(t, func(s script, n *distgear.Node) {
		expectKey(s, n, "a", "ä<\"", `"\u00e4<\""`)
		expectKey(s, n, 1, -7, `-7.0`)
		expectKey[uint64](s, n, 1, 1<<64-1, `18446744073709551615`)
		expectKey(s, n, seat{}, seat{"<ä>", place{1, 2}}, `{"place": {"x": 2, "y": 1}, "zone": "<\u00e4>"}`)
		expectKey(s, n, netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.1"), `"127.0.0.1"`)

		s.refused(`{"read": [{"map": "int", "key": "7"}]}`, shared.ErrInvalid, "read[0]", "want a number")
		s.refused(`{"read": [{"map": "shared_test.seat", "key": {"zonk": "a", "place": {"x": 1, "y": 1}}}]}`, shared.ErrInvalid, "read[0]", "does not fit")
		s.refused(`{"then": [{"do": "delete", "map": "int", "key": 1}, {"do": "delete", "map": "int", "key": 1.0}]}`, shared.ErrInvalid, "then[1]", "the same entry")

		s.check(shared.NewMap[string, []byte](n, "bytes").Store(s.Context(), "", []byte("hi")))
		s.commit(`{"read": [{"map": "bytes", "key": "", "base64": true}]}`, `{"read":[{"revision":#,"value":"aGk="}],"then":[]}`)
	})
}

// The maps are empty and not open, so only their types have the form of their keys.
func TestCommitJSON_KeysNeedNoHandle(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n := t.Context(), nodes[1]
		shared.NewMap[pairKey, int](n, "pairs")
		shared.NewMap[netip.Addr, int](n, "hosts")
		liveHeap()

		_, err := shared.CommitJSON(ctx, n, []byte(`{"then": [
			{"do": "store", "map": "pairs", "key": {"b": 2, "a": 1}, "value": 3},
			{"do": "store", "map": "hosts", "key": "127.0.0.1", "value": 4}]}`))
		must(t, err)

		pair, _, pairErr := shared.NewMap[pairKey, int](n, "pairs").Load(ctx, pairKey{1, 2})
		host, _, hostErr := shared.NewMap[netip.Addr, int](n, "hosts").Load(ctx, netip.MustParseAddr("127.0.0.1"))
		if err := errors.Join(pairErr, hostErr); pair != 3 || host != 4 || err != nil {
			t.Error(pair, host, err)
		}
	})
}

func TestCommitJSON_ReadModifyWriteLosesNothing(t *testing.T) {
	withScripts(t, func(s script, n *distgear.Node) {
		const rounds = 20
		m := shared.NewMap[string, int](n, "m")
		var wg sync.WaitGroup
		wg.Go(func() {
			for range rounds {
				if err := shared.Atomically(s.Context(), n, func(tx *shared.Tx) error {
					v, _, err := m.In(tx).Load("k")
					m.In(tx).Store("k", v+1)
					return err
				}); err != nil {
					s.Error(err)
				}
			}
		})
		defer wg.Wait()

		for done := 0; done < rounds; {
			var answer struct {
				Read []struct{ Revision, Value int }
			}
			text, err := shared.CommitJSON(s.Context(), s.node, []byte(`{"read": [{"map": "m", "key": "k"}]}`))
			s.check(errors.Join(err, json.Unmarshal(text, &answer)))

			_, err = shared.CommitJSON(s.Context(), s.node, fmt.Appendf(nil,
				`{"if": [{"map": "m", "key": "k", "revision": %d}], "then": [{"do": "store", "map": "m", "key": "k", "value": %d}]}`, answer.Read[0].Revision, answer.Read[0].Value+1))
			if !errors.Is(err, shared.ErrConflict) {
				s.check(err)
				done++
			}
		}

		wg.Wait()
		if v, _, err := m.LoadLatest(s.Context(), "k"); v != 2*rounds {
			s.Error(v, err)
		}
	})
}

func TestCommitJSON_LeavesNamesToTheProgram(t *testing.T) {
	t.Parallel()
	s := script{t, joinForScript(t, distgear.Config{Serve: "127.0.0.1:0"})}

	s.commit(`{"if": [{"queue": "a", "length": 0}], "read": [{"map": "b", "key": 1}, {"counter": "c"}, {"space": "d"}]}`,
		`{"read":[{"revision":0},{"value":0},{"entries":[]}],"then":[]}`)
	for o, err := range shared.Objects(t.Context(), s.node, "") {
		t.Errorf("a read has left %v, %v", o, err)
	}

	s.commit(`{"then": [{"do": "put", "queue": "q", "value": "x", "capacity": 3}, {"do": "store", "map": "m", "key": "::1", "verbatim": true, "value": 2}]}`,
		`{"read":[],"then":[{},{"revision":#}]}`)
	if v, err := shared.NewQueue[string](s.node, "q", 3).Take(t.Context()); v != "x" {
		t.Error(v, err)
	}
	if v, _, err := shared.NewMap[netip.Addr, int](s.node, "m").Load(t.Context(), netip.IPv6Loopback()); v != 2 {
		t.Error(v, err)
	}
	s.refused(`{"read": [{"counter": "c"}, {"counter": "q"}]}`, shared.ErrMismatch, "read[1]", `"q" is not a counter`)
}

func TestCommitJSON_Refuses(t *testing.T) {
	s := script{t, joinForScript(t, distgear.Config{})}
	shared.NewMap[string, struct{ Name string }](s.node, "m")
	shared.NewQueue[int](s.node, "q", 5)

	s.refused(`{"read": [{"map": "none", "key": 1}]}`, shared.ErrNoObject, "read[0]", `has not made map "none" yet`)
	s.refused(`{"read": [{"queue": "none"}]}`, shared.ErrNoObject, "read[0]", `has not made queue "none" yet`)
	for step, text := range map[string]string{
		`{"do": "store", "map": "m", "key": "k", "value": {"Nome": "a"}}`: "Nome",
		`{"do": "store", "map": "m", "key": "k"}`:                         `want {"do": "store", "map": …, "key": …, "value": …}`,
		`{"do": "store", "map": "m", "key": null, "value": {}}`:           "the key is null",
		`{"do": "store", "map": "m", "key": "k", "value": {}, "ttl": 0}`:  "must be positive",
		`{"do": "put", "queue": "q", "value": "x"}`:                       "of type int",
		`{"do": "take", "space": "s"}`:                                    `"do": "remove"`,
		`{"do": "take", "queue": "q", "map": "m"}`:                        "the step has the members",
		`{"do": "add", "counter": "n", "value": 1.5}`:                     "an integer",
		`{"do": "add", "counter": "distgear:audit-count", "value": 1}`:    "can only be read",
		`{"do": "add", "counter": "", "value": 1}`:                        "1 to 256 bytes",
		`{"do": "add"}`: "names its object",
	} {
		s.refused(`{"then": [`+step+`]}`, shared.ErrInvalid, "then[0]", text)
	}
	for transaction, text := range map[string]string{
		``: "empty", `{}`: "no steps", `{"iff": []}`: "iff", `{"if": [{"revison": 1}]}`: "revision",
		`{"read": [` + strings.Repeat(`{"queue": "q"},`, 100) + `{"queue": "q"}]}`: "split it",
	} {
		s.refused(transaction, shared.ErrInvalid, "", text)
	}
}

func TestCommitJSON_AOnceIsNoCounter(t *testing.T) {
	s := script{t, joinForScript(t, distgear.Config{})}
	s.check(shared.NewOnce(s.node, "once").Do(t.Context(), func(context.Context) error { return nil }))
	s.refused(`{"then": [{"do": "set", "counter": "once", "value": 0}]}`, shared.ErrMismatch, "then[0]", "not a counter")
}
