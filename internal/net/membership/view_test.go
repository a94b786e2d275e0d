package membership

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/test/testkit"
)

// checkView compares a view with the sessions that it should have.
func checkView(t *testing.T, v *View, lives map[uint64]*members.Member) {
	t.Helper()
	holders := map[string]*members.Member{}
	for _, m := range lives {
		if o := holders[m.Name]; o == nil || outranks(m, o) {
			holders[m.Name] = m
		}
	}
	sorted := slices.SortedFunc(maps.Values(holders), func(a, b *members.Member) int { return strings.Compare(a.Name, b.Name) })
	if !maps.Equal(v.lives, lives) || !maps.Equal(v.Members, holders) || !slices.Equal(v.All(), sorted) {
		t.Fatalf("the view has %v, want %v", v.All(), sorted)
	}

	for _, kind := range []string{"x", "y", "z"} {
		want := slices.DeleteFunc(slices.Clone(sorted), func(m *members.Member) bool { return m.State != members.Alive || !m.Handles(kind) })
		if !slices.Equal(v.Handling(kind), want) {
			t.Fatalf("%s is handled by %v, want %v", kind, v.Handling(kind), want)
		}
	}
}

// A view that is made from the one before has the right members, and leaves that one unchanged.
func TestLazyView_Random(t *testing.T) {
	seed := testkit.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))

	var lazy lazyView
	lives := map[uint64]*members.Member{}
	old, oldLives := lazy.get(), maps.Clone(lives)
	for version := range uint64(2000) {
		life := 1 + random.Uint64N(20)
		kinds := slices.DeleteFunc([]string{"x", "y", "z"}, func(string) bool { return random.IntN(2) == 0 })
		m := member(fmt.Sprint("n", random.IntN(8)), life, members.State(1+random.IntN(5)), kinds...)
		if lives[life] = m; random.IntN(4) == 0 {
			m = nil
			delete(lives, life)
		}
		lazy.update(1, version, []replacement{{life, m}}, nil)

		if random.IntN(4) == 0 {
			checkView(t, lazy.get(), lives)
			checkView(t, old, oldLives)
			old, oldLives = lazy.get(), maps.Clone(lives)
		}
	}
}

// A change costs a node that does not look at the view the same, however many members there are.
func TestFollower_CostOfAChange(t *testing.T) {
	allocated := func(size int) uint64 {
		s := newSession(Config{})
		defer s.cancel()
		f, u := newFollower(s), fleetUpdate(size)
		f.replaceView(u)
		f.publish()
		s.View()
		s.changes.drain()

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range uint64(100) {
			guest := member("guest", 1+i, members.Alive, "build")
			f.applyChanges([]Change{{Version: f.version + 1, Member: guest}, {Version: f.version + 2, Member: guest, Dropped: true}})
			f.publish()
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}

	if few, many := allocated(10), allocated(2000); many > 2*few {
		t.Errorf("the changes allocate %d bytes among 10 members, and %d among 2000", few, many)
	}
}

// A slow watcher keeps the latest state of each member, and a bounded number of older ones.
func TestWatcher_Slow(t *testing.T) {
	const size = 2 * maxPending
	var ws Watchers
	w := ws.Add(func() []*members.Member { return nil })
	for life := range uint64(20 * size) {
		ws.Notify(member(fmt.Sprint("n", life%size), life, members.Alive))
	}

	got := w.Take()
	if len(got) > maxPending+2*size || got[len(got)-size].Life != 19*size || got[len(got)-1].Life != 20*size-1 {
		t.Errorf("%d changes are queued, the last of life %d", len(got), got[len(got)-1].Life)
	}
}
