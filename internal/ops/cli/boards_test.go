package cli

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// cancelOnText ends a command that watches, once it has written a text.
type cancelOnText struct {
	bytes.Buffer

	text   *regexp.Regexp
	cancel context.CancelFunc
}

func (w *cancelOnText) Write(p []byte) (int, error) {
	n, err := w.Buffer.Write(p)
	if w.cancel != nil && w.text.Match(w.Bytes()) {
		w.cancel()
	}
	return n, err
}

func TestBoards_Commands(t *testing.T) {
	const in, out = blackboard.Level[string]("in"), blackboard.Level[string]("out")
	const evil = "\x1b[31m\u202e\n"
	n := geartest.Alone(t, geartest.Nodes{}).Here()
	server := httptest.NewServer(gateway.New(n, gateway.Config{Logger: slog.New(slog.DiscardHandler)}))
	defer server.Close()

	b := blackboard.New(n, "riddle")
	err := errors.Join(b.Pause(t.Context()), b.Update(t.Context(), func(tx *blackboard.Tx) error {
		in.Post(tx, blackboard.Hypothesis[string]{Value: evil, Key: evil, Belief: 0.5, Place: blackboard.Span(1, 2)})
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}

	served := make(chan error)
	go func() {
		served <- b.Serve(t.Context(), blackboard.Config{Sources: []blackboard.Source{
			{Name: "echo", On: in.On(), Act: func(_ context.Context, tx *blackboard.Tx, e blackboard.Event) error {
				out.Post(tx, blackboard.Hypothesis[string]{Value: "answer", Support: []blackboard.ID{e.ID}})
				return nil
			}},
			{Name: "broken", On: out.On(), Act: func(context.Context, *blackboard.Tx, blackboard.Event) error { return errors.New("no" + evil) }},
		}})
	}()
	t.Cleanup(func() {
		if err := <-served; !errors.Is(err, context.Canceled) {
			t.Errorf("Serve: %v", err)
		}
	})

	for _, c := range []struct {
		args string
		exit command.Exit
		want string
	}{
		{"", 0, `riddle +paused +0 +1 +1 +0 +0 `},
		{"show riddle", 0, `(?s)in +2\.1 +0\.5 +\\u001b.* 1\.\.2 .*3 +echo +in 2\.1 .* ready.*offered`},
		{"step riddle", 0, `the best offer may run`},
		{"why riddle 3.1", 0, `(?s)posted +in 2\.1.*echo +done +for in 2\.1.*rated 1.*posted +out 3\.1, belief 0, "answer"\n$`},
		{"resume riddle", 0, `resumed riddle`},
		{"show riddle --watch", 0, `(?s)failure +source "broken", step 4: no\\u001b.*RECORD`},
		{"trace riddle --after 3", 0, `^RECORD.*\n4 .* echo +offered`},
		{"trace riddle --watch", 0, `broken +failed`},
		{"trace riddle --json", 0, `^{"seq":1,`},
		{"stop riddle --reason enough", 0, `stopped`},
		{"show riddle --json", 0, `"state":"stopped","reason":"enough"`},
		{"step riddle", 0, `no offer runs while the board is stopped`},
		{"show nothing", command.NeverRan, `board "nothing"`},
		{"why riddle 3", command.Usage, `such as 17\.2`},
	} {
		if _, err := b.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		w := &cancelOnText{text: regexp.MustCompile(c.want)}
		if strings.Contains(c.args, "--watch") {
			w.cancel = cancel
		}
		exit := Run(ctx, strings.Fields("--gateway "+server.URL+" boards "+c.args), strings.NewReader(""), w, w)
		cancel()

		if exit != c.exit || !w.text.Match(w.Bytes()) || !strings.Contains(c.args, "--json") && strings.ContainsAny(w.String(), "\x1b\u202e") {
			t.Errorf("boards %s: exit code %d, output:\n%s", c.args, exit, w)
		}
	}
}

func TestBoards_OrdersWithoutANode(t *testing.T) {
	n := geartest.Alone(t, geartest.Nodes{}).Here()
	server := httptest.NewServer(gateway.New(n, gateway.Config{Logger: slog.New(slog.DiscardHandler)}))
	defer server.Close()
	want := func(args string, exit command.Exit, text string) {
		t.Helper()
		var out bytes.Buffer
		if got := Run(t.Context(), strings.Fields("--gateway "+server.URL+" "+args), strings.NewReader(""), &out, &out); got != exit || !strings.Contains(out.String(), text) {
			t.Errorf("%s: exit code %d, output:\n%s", args, got, &out)
		}
	}

	b := blackboard.New(n, "b")
	runToRest := func() {
		t.Helper()
		if _, err := b.Run(t.Context(), blackboard.Config{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Stop(t.Context(), "enough"); err != nil {
		t.Fatal(err)
	}
	runToRest()
	want("doctor", command.Failed, "findings: 1") // only that the node is alone

	for _, verb := range []string{"pause", "step", "stop", "resume"} {
		want("boards "+verb+" b", 0, "stored, but no node runs b")
	}
	want("doctor", command.Failed, `no node runs board "b"; updates and orders that wait: 4`)

	runToRest()
	want("doctor", command.Failed, "findings: 1")
}
