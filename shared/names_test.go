package shared_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// Who uses a name for two kinds of objects reads which kind has it, as users call it.
func TestNames_TheErrorSaysWhoseItIs(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n, other := t.Context(), nodes[0], nodes[1]
		s, err := shared.NewMutex(n, "jobs").Lock(ctx) // a free one has no name where a process is alone
		must(t, err)
		must(t, shared.NewOnce(n, "schema").Do(ctx, func(context.Context) error { return nil }))
		must(t, shared.NewMap[string, int](n, "users").Store(ctx, "ann", 1))
		_, err = shared.NewLatch(n, "slots", 2).CountDown(ctx, "a")
		must(t, err)

		use := map[string]error{
			`"jobs" is a mutex, not a map: use another name`:                                  shared.NewMap[string, int](other, "jobs").Store(ctx, "a", 1),
			`"jobs" is a mutex, not an election: use another name`:                            shared.NewElection(other, "jobs").Destroy(ctx),
			`"schema" is a Once, not a counter: use another name`:                             shared.NewCounter(other, "schema").Destroy(ctx),
			`"users" is a map, not a topic: use another name`:                                 shared.NewTopic[int](other, "users").Destroy(ctx),
			`"slots" is a latch of another size: 2, not 3: say the same, or use another name`: shared.NewLatch(other, "slots", 3).Destroy(ctx),
		}
		_, err = shared.NewRWMutex(other, "jobs").Lock(ctx)
		use[`"jobs" is a mutex, not an RWMutex: use another name`] = err
		for want, err := range use {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
		}
		must(t, s.Unlock())
	})
}

// Lists and errors call a Once, and the lock of a map's key, as the program does that made them.
func TestNames_ListsHaveThoseOfTheProgram(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx, n := t.Context(), nodes[0]
		_, err := shared.NewMap[string, int](nodes[1], "schools").Key("mit").Lock(ctx)
		must(t, err)
		long := strings.Repeat("x", 250) // the lock has a hash for a name
		must(t, shared.NewOnce(nodes[1], long).Do(ctx, func(context.Context) error { return nil }))

		var nested error
		runs, end, first, second := make(chan struct{}), make(chan struct{}), make(chan error, 1), make(chan error, 1)
		go func() {
			first <- shared.NewOnce(nodes[1], "schema").Do(ctx, func(ctx context.Context) error {
				nested = shared.NewOnce(nodes[1], "schema").Do(ctx, nil)
				close(runs)
				<-end
				return nil
			})
		}()
		<-runs
		is(t, "nested", nested, shared.ErrHeld)
		if !strings.HasSuffix(nested.Error(), `: lock of "schema"`) {
			t.Error(nested)
		}
		go func() { second <- shared.NewOnce(nodes[2], "schema").Do(ctx, nil) }()

		locks := func(prefix string) (all []string) {
			for _, l := range collect(t, shared.Locks(ctx, n, prefix)) {
				if len(l.Name) < 60 {
					all = append(all, fmt.Sprint(l.Name, " ", l.Kind, " ", l.Queued))
				}
			}
			return all
		}
		objects := func(prefix string) (all []string) {
			for _, o := range collect(t, shared.Objects(ctx, n, prefix)) {
				all = append(all, fmt.Sprint(o.Name, " ", o.Kind, " ", o.Size, " ", o.Waiting, " ", o.Value))
			}
			return all
		}
		testkit.Eventually(t, "one waits", func() bool { return slices.Contains(locks(""), "schema once 1") })
		for prefix, want := range map[string][]string{
			"": {"schema once 1", "schools[mit] mutex 0"}, "sch": {"schema once 1", "schools[mit] mutex 0"},
			"sche": {"schema once 1"}, "schools[m": {"schools[mit] mutex 0"}, "schools[x": nil,
		} {
			if got := locks(prefix); !slices.Equal(got, want) {
				t.Errorf("locks %q: %q, want %q", prefix, got, want)
			}
		}
		isMap := func(o string) bool { return o == "schools map 0 0 0" } // in a cluster, the lock has checked the map's keys
		for prefix, want := range map[string][]string{
			"": {"schema once 0 1 0", "schools[mit] lock 0 0 0", long + " once 0 0 1"}, "sch": {"schema once 0 1 0", "schools[mit] lock 0 0 0"},
		} {
			if got := slices.DeleteFunc(objects(prefix), isMap); !slices.Equal(got, want) {
				t.Errorf("objects %q: %q, want %q", prefix, got, want)
			}
		}
		close(end)
		must(t, <-first)
		must(t, <-second)
	})
}
