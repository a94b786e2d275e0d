package gateway

import (
	"bufio"
	"context"
	"errors"
	"iter"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/shared"
)

func (*fake) boardNames(context.Context, string) iter.Seq2[string, error] {
	return func(func(string, error) bool) {}
}

func (*fake) board(string) *blackboard.Board { return nil }

// servedBoard returns the paused board "a/b", with a hypothesis and an offer for it.
func servedBoard(t *testing.T, n *distgear.Node) *blackboard.Board {
	t.Helper()
	const in, out = blackboard.Level[int]("in"), blackboard.Level[int]("out")
	b := blackboard.New(n, "a/b")
	if err := b.Pause(t.Context()); err != nil {
		t.Fatal(err)
	}
	err := b.Update(t.Context(), func(tx *blackboard.Tx) error {
		in.Post(tx, blackboard.Hypothesis[int]{Value: 7, Key: "k", Place: blackboard.Span(1, 2)})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	echo := blackboard.Source{Name: "echo", On: in.On(), Act: func(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
		out.Post(tx, blackboard.Hypothesis[int]{Value: 8, Support: []blackboard.ID{e.ID}})
		return nil
	}}
	served := make(chan error)
	go func() { served <- b.Serve(t.Context(), blackboard.Config{Sources: []blackboard.Source{echo}}) }()
	t.Cleanup(func() {
		if err := <-served; !errors.Is(err, context.Canceled) {
			t.Errorf("Serve: %v", err)
		}
	})

	if _, err := b.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBoards(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		b := servedBoard(t, n)

		// At a hub, the numbers of steps do not begin at 1.
		var first blackboard.ID
		err := b.View(t.Context(), func(tx *blackboard.Tx) error {
			h, _, err := blackboard.Level[int]("in").Best(tx)
			first = h.ID
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		const oneStep = 1000
		posted, echoed := first.String(), (first + oneStep).String()

		for _, c := range []struct {
			method, path, body string
			status             int
			want               string
		}{
			{"GET", "", "", 200, `"name":"a/b","status":{"state":"paused"`},
			{"GET", "?prefix=b", "", 200, `"boards":[]`},
			{"GET", "/a%2Fb", "", 200, `"source":"echo","event":{"seq":3,"kind":"posted","id":"` + posted + `"`},
			{"POST", "/a%2Fb/step", "", 202, `"order":"stepped"`},
			{"GET", "/a%2Fb?limit=2", "", 200, `"value":8,"belief":0,"support":["` + posted + `"]`},
			{"GET", "/a%2Fb/why/" + echoed, "", 200, `"value":7`},
			{"GET", "/a%2Fb/trace?after=2&limit=1", "", 200, `}}],"more":true`},
			{"POST", "/a%2Fb/stop", `{"reason":"enough"}`, 202, `"order":"stopped"`},
			{"GET", "/a%2Fb", "", 200, `"state":"stopped","reason":"enough"`},
			{"POST", "/a%2Fb/resume", "", 202, `"order":"resumed"`},
			{"GET", "/a%2Fb", "", 200, `"state":"quiescent"`},
			{"POST", "/a%2Fb/pause", "", 202, `"order":"paused"`},

			{"GET", "/a", "", 404, `board \"a\"`},
			{"GET", "/a/trace", "", 404, "not-found"},
			{"POST", "/a/pause", "", 404, "not-found"},
			{"GET", "/a%2Fb/why/9.9", "", 404, "no event of hypothesis 9.9"},
			{"GET", "/a%2Fb/why/x", "", 400, "such as 17.2"},
			{"GET", "/a%2Fb?limit=101", "", 400, "from 1 to 100"},
			{"GET", "/a%2Fb/trace?after=-1", "", 400, "seq of a record"},
			{"POST", "/a%2Fb/step", `{"reason":"x"}`, 400, "bad-request"},
		} {
			if a := do(t, h, c.method, "/v1/boards"+c.path, c.body); a.status != c.status || !strings.Contains(a.body, c.want) {
				t.Errorf("%s %s: %d %s", c.method, c.path, a.status, a.body)
			}
			if _, err := b.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}

		for o, err := range shared.Objects(t.Context(), n, "blackboard/a/") {
			if err != nil || !strings.HasPrefix(o.Name, "blackboard/a/b/") {
				t.Errorf("a question about a board that does not exist has created %q, %v", o.Name, err)
			}
		}
	})
}

func TestBoards_TraceStreamGoesOnWhereItWas(t *testing.T) {
	t.Parallel() // it waits for a poll
	n := joined(t)
	b := servedBoard(t, n)
	url, _ := running(t, nodeBackend{n}, Config{})

	resp := get(t, "GET", url+"/v1/boards/a%2Fb/trace", "", "Accept: text/event-stream", "Last-Event-ID: 3")
	defer resp.Body.Close()
	if err := b.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}

	var ids []string
	for lines := bufio.NewScanner(resp.Body); len(ids) < 5 && lines.Scan(); {
		if id, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
			ids = append(ids, id)
		}
	}
	if got := strings.Join(ids, " "); got != "4 5 6 7 8" {
		t.Errorf("the records are %s", got)
	}
}
