package core_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// written is what a logger has written.
type written struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *written) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(b)
}

func (w *written) count(what string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Count(w.text.String(), what)
}

// TestRaise_HubInMemory: a node that raises durable events is told, once, that the hub has no directory to keep them in.
func TestRaise_HubInMemory(t *testing.T) {
	for _, dir := range []string{"", t.TempDir()} {
		var log written
		e := &distgear.Event[int, int]{Name: "e", Durable: true, On: func(_ context.Context, _ *distgear.Run, i int) (int, error) { return i, nil }}
		c := testcluster.New(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{e} },
			Configure: func(c *distgear.Config) {
				if c.Serve != "" {
					c.Dir = dir
				} else {
					c.Logger = slog.New(slog.NewTextHandler(&log, nil))
				}
			}})
		n := c.Node(c.Name(0))
		raise := func() {
			f, err := e.Raise(t.Context(), n, 7)
			if err != nil {
				t.Fatal(err)
			}
			if out, err := f.Wait(t.Context()); out != 7 || err != nil {
				t.Error(out, err)
			}
		}

		const warning = "the hub keeps them in memory"
		raise()
		if dir == "" {
			testkit.Eventually(t, "a warning", func() bool { return log.count(warning) == 1 })
		}
		raise()
		if err := n.Leave(t.Context()); err != nil { // it waits for what the node does
			t.Error(err)
		}
		if got := log.count(warning); got != map[bool]int{true: 1}[dir == ""] {
			t.Errorf("with the directory %q there are %d warnings", dir, got)
		}
	}
}
