package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// list is a State that keeps all entries.
type list struct {
	told func(entry string) // called by releases; nil: nobody

	mu      sync.Mutex
	entries []string
	times   []int64
	fresh   []string
	due     int64
	ticks   int
	leads   bool
	epoch   uint64
	pad     int // bytes that make a snapshot larger
	taken   int // snapshots

	bug string // Apply panics after it has added this entry
}

type said struct {
	s       *list
	entries []string
}

func (r *said) Release() {
	for _, e := range r.entries {
		r.s.told(e)
	}
}

func (s *list) Apply(now int64, entry []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.times); n > 0 && s.times[n-1] > now {
		panic("time went back")
	}
	if s.due != 0 && s.due <= now {
		s.due = 0
		s.ticks++
	}
	if len(entry) == 0 {
		return
	}
	e := string(entry)
	if e == "alarm" {
		s.due = now + 20
	}
	s.entries = append(s.entries, e)
	s.times = append(s.times, now)
	if e == s.bug {
		panic("planted")
	}
	if s.leads {
		s.fresh = append(s.fresh, e)
	}
}

func (s *list) Cut() Release {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.fresh) == 0 || s.told == nil {
		s.fresh = nil
		return nil
	}
	r := &said{s, s.fresh}
	s.fresh = nil
	return r
}

func (s *list) Due() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.due
}

func (s *list) Snapshot() (next func(int) ([]byte, bool), stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken++
	b := make([]byte, 24+s.pad)
	binary.LittleEndian.PutUint64(b, uint64(s.pad))
	binary.LittleEndian.PutUint64(b[8:], uint64(s.due))
	for i, e := range s.entries {
		b = binary.LittleEndian.AppendUint64(b, uint64(s.times[i]))
		b = appendEntry(b, []byte(e))
	}
	binary.LittleEndian.PutUint64(b[16:], uint64(len(b)))
	return func(size int) (part []byte, last bool) {
		n := min(size, len(b))
		part, b = b[:n], b[n:]
		return part, len(b) == 0
	}, func() {}
}

// snapshots is how many were taken.
func (s *list) snapshots() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.taken
}

func (s *list) Restore(parts iter.Seq[[]byte]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entries, s.times, s.fresh, s.due = nil, nil, nil, 0
	if parts == nil {
		return nil
	}
	b := slices.Concat(slices.Collect(parts)...)
	if len(b) < 24 || len(b) != int(binary.LittleEndian.Uint64(b[16:])) {
		return errors.New("a part is missing")
	}
	s.due = int64(binary.LittleEndian.Uint64(b[8:]))
	b = b[24+binary.LittleEndian.Uint64(b):]
	for len(b) > 0 {
		s.times = append(s.times, int64(binary.LittleEndian.Uint64(b)))
		n, w := binary.Uvarint(b[8:])
		s.entries = append(s.entries, string(b[8+w:8+w+int(n)]))
		b = b[8+w+int(n):]
	}
	return nil
}

func (s *list) Lead(epoch uint64, base int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if base == 0 {
		panic("no base")
	}
	s.leads, s.epoch = true, epoch
}

func (s *list) Follow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leads = false
}

func (s *list) all() (entries []string, times []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.entries...), append([]int64(nil), s.times...)
}

// node is a ledger with its state and connection, for tests.
type node struct {
	*Ledger
	state *list
	conn  *broker.Conn
	told  chan string
}

func server(t testing.TB, cfg broker.ServerConfig) *broker.Server {
	t.Helper()
	s, err := broker.StartServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// start opens a ledger, and waits until an Eager one is the writer. Open tries only once, and gives up on a slow disk.
func start(t testing.TB, conn broker.ConnConfig, cfg Config) *node {
	t.Helper()
	n := openNode(t, conn, cfg)
	if cfg.Eager {
		testkit.Eventually(t, "the eager hub is the writer", n.Writer)
	}
	return n
}

// openNode opens a ledger on a connection of its own. Unless the test sets its Patience, a standby does
// not take a stall of the machine for the end of the writer.
func openNode(t testing.TB, conn broker.ConnConfig, cfg Config) *node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	conn.Logger = quiet()
	c, err := broker.Dial(ctx, conn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	n := &node{conn: c, told: make(chan string, 1<<16)} // more than any test has told and not taken
	n.state = &list{told: func(e string) { n.told <- e }}
	if planted, ok := cfg.State.(*list); ok {
		n.state.bug = planted.bug
	}
	cfg.Conn, cfg.Name, cfg.State = c, "test", n.state
	cfg.Patience = cmp.Or(cfg.Patience, testkit.ShortTTL)
	if cfg.Hub == "" {
		cfg.Hub = "a"
	}
	if cfg.Logger == nil {
		cfg.Logger = quiet()
	}
	if n.Ledger, err = Open(ctx, cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)
	return n
}

// put submits an entry and waits until it is told.
func (n *node) put(t testing.TB, entry string) {
	t.Helper()
	if err := n.Submit([]byte(entry)); err != nil {
		t.Fatalf("submit %q: %v", entry, err)
	}
	n.wantTold(t, entry)
}

func (n *node) wantTold(t testing.TB, entry string) {
	t.Helper()
	if got := testkit.Receive(t, fmt.Sprintf("the release of %.40q", entry), n.told); got != entry {
		t.Fatalf("told %q, not %q", got, entry)
	}
}

// equal waits until a standby has what the writer has.
func equal(t testing.TB, a, b *node) {
	t.Helper()
	testkit.Eventually(t, "the states of "+a.cfg.Hub+" and "+b.cfg.Hub+" are equal", func() bool {
		entriesA, timesA := a.state.all()
		entriesB, timesB := b.state.all()
		return slices.Equal(entriesA, entriesB) && slices.Equal(timesA, timesB)
	})
}

func TestSingleWriter(t *testing.T) {
	for _, tier := range []broker.Tier{broker.Memory, broker.File, broker.Sync} {
		t.Run(tier.String(), func(t *testing.T) {
			s := server(t, broker.ServerConfig{Tier: tier, Dir: t.TempDir()})
			n := openNode(t, broker.ConnConfig{Server: s}, Config{Memory: tier == broker.Memory, Eager: true})
			if tier == broker.Memory && !n.Writer() {
				t.Fatal("alone and not the writer")
			}
			testkit.Eventually(t, "the hub is the writer", n.Writer) // on a slow disk, Open leaves that to a later attempt

			const many = 3000
			for i := range many {
				if err := n.Submit(fmt.Append(nil, i)); err != nil {
					t.Fatal(err)
				}
			}
			for i := range many {
				n.wantTold(t, fmt.Sprint(i))
			}
			if st := n.Stats(); st.Epoch != 1 || !st.Writer || st.Last < 3 || st.WriterHub != "a" {
				t.Fatalf("%+v", st)
			}
			if err := n.Submit(make([]byte, maxEntry+1)); err != ErrTooLarge { //nolint:errorlint // the value itself is promised
				t.Fatal(err)
			}
			n.put(t, strings.Repeat("x", maxEntry))
			var inside int
			if err := n.Do(t.Context(), func() { inside = len(n.state.entries) }); err != nil || inside != many+1 {
				t.Fatal(inside, err)
			}
			n.Leave(t.Context())
			if err := n.Submit([]byte("late")); err != ErrClosed { //nolint:errorlint // the value itself is promised
				t.Fatal(err)
			}
			if err := n.Do(t.Context(), func() {}); err == nil {
				t.Fatal("Do ran after the end")
			}
			if n.Err() != nil {
				t.Fatal(n.Err())
			}
		})
	}
}

func TestRestart(t *testing.T) {
	dir := t.TempDir()
	var want []string
	for life := range 4 {
		s := server(t, broker.ServerConfig{Tier: broker.Sync, Dir: dir})
		n := start(t, broker.ConnConfig{Server: s}, Config{Eager: true})
		if got, _ := n.state.all(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("life %d: %v, not %v", life, got, want)
		}
		for i := range 50 {
			e := fmt.Sprint(life, ".", i)
			n.put(t, e)
			want = append(want, e)
		}
		n.Close()
		n.conn.Close()
		s.Close()
	}
}

// TestGroups: what comes while a round is on its way to the disk goes with another, none is forgotten, and rounds have
// many entries (20 or so; BenchmarkEntries says what that is worth).
func TestGroups(t *testing.T) {
	s := server(t, broker.ServerConfig{Tier: broker.Sync, Dir: t.TempDir()})
	n := start(t, broker.ConnConfig{Server: s}, Config{Eager: true})
	const callers, each = 64, 50
	before := n.Stats().Rounds
	var wg sync.WaitGroup
	said := make(chan string, callers*each)
	for c := range callers { // each goes on when it was told of any
		wg.Go(func() {
			for i := range each {
				if err := n.Submit(fmt.Appendf(nil, "%d.%d", c, i)); err != nil {
					t.Error(err)
					return
				}
				select {
				case e := <-n.told:
					said <- e
				case <-time.After(testkit.Patience):
					t.Error("nothing is told")
					return
				}
			}
		})
	}
	wg.Wait()
	close(said)
	got := map[string]bool{}
	for e := range said {
		got[e] = true
	}
	if rounds := n.Stats().Rounds - before; len(got) != callers*each || rounds == 0 || rounds > callers*each/8 {
		t.Errorf("%d of %d entries were told, in %d rounds", len(got), callers*each, rounds)
	}
}

func TestTick(t *testing.T) {
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true})
	b := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Hub: "b"})
	a.put(t, "alarm")
	for _, n := range []*node{a, b} {
		testkit.Eventually(t, "the tick was applied", func() bool {
			n.state.mu.Lock()
			defer n.state.mu.Unlock()
			return n.state.ticks == 1
		})
	}
}
