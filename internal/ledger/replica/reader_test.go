package replica

import (
	"errors"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestReader: a Reader that has caught up has every entry that was released before. It has none that the log refused, though the writer's
// State has applied them.
func TestReader(t *testing.T) {
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	n := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true, MaxBytes: 100 << 10})
	copied := &list{}
	r := n.Reader(copied)
	var want []string
	for _, entry := range []string{"one", "two", "three"} {
		n.put(t, entry)
		want = append(want, entry)
		if err := r.CatchUp(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got, _ := copied.all(); !slices.Equal(got, want) {
			t.Fatalf("%q, not %q", got, want)
		}
	}

	big := make([]byte, 30<<10)
	testkit.Eventually(t, "the log is full", func() bool { return errors.Is(n.Submit(big), ErrStorage) })
	if !n.Full() {
		t.Error("it refuses entries, and is not full")
	}
	if err := r.CatchUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	ahead, _ := n.state.all()
	if got, _ := copied.all(); len(got) >= len(ahead) || !slices.Equal(got, ahead[:len(got)]) {
		t.Errorf("%d entries, and the writer has %d", len(got), len(ahead))
	}
}
