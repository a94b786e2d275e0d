package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// bounds asks what the log holds.
func (n *node) bounds(t testing.TB) broker.Bounds {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	b, err := n.log.Bounds(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Snapshots of several pieces are written between rounds, and the log is purged; who joins, restarts or takes over has it all.
func TestSnapshots(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := server(t, broker.ServerConfig{Tier: broker.File, Dir: dir})
	cfg := Config{Eager: true, SnapshotBytes: 200 << 10}
	a := start(t, broker.ConnConfig{Server: s}, cfg)
	if err := a.Do(t.Context(), func() { a.state.pad = 3*maxPiece + 1 }); err != nil {
		t.Fatal(err)
	}
	cfg.Eager, cfg.Hub = false, "b"
	b := start(t, broker.ConnConfig{Server: s}, cfg)
	pad := string(make([]byte, 1000))
	n, purged := 0, uint64(0)
	for range 3 { // three snapshots
		for a.bounds(t).First <= purged+10 {
			if n > 20_000 { // three snapshots are due after about 3,000, however long those take
				t.Fatalf("the log is not purged after %d entries", n)
			}
			for range 50 {
				a.put(t, fmt.Sprint("entry ", n, pad))
				n++
			}
		}
		purged = a.bounds(t).First
	}
	c := start(t, broker.ConnConfig{Server: s}, Config{Hub: "c", SnapshotBytes: 200 << 10})
	equal(t, a, b)
	equal(t, a, c)
	if age := c.Stats().Snapshot; age < 0 {
		t.Fatal("the joiner knows of no snapshot")
	}
	if st := a.Stats(); st.Epoch != 1 || st.LogBytes > 8<<20 {
		t.Fatalf("%+v", st)
	}
	a.Close()
	testkit.Eventually(t, "another writes", func() bool { return b.Writer() || c.Writer() })
	w := b
	if c.Writer() {
		w = c
	}
	w.put(t, "after")
	equal(t, b, c)
	if got, _ := b.state.all(); len(got) != n+1 {
		t.Fatalf("%d entries, not %d", len(got), n+1)
	}
	for _, x := range []*node{b, c} {
		x.Close()
		x.conn.Close()
	}
	a.conn.Close()
	s.Close()
	s = server(t, broker.ServerConfig{Tier: broker.File, Dir: dir})
	d := start(t, broker.ConnConfig{Server: s}, Config{Eager: true})
	if got, _ := d.state.all(); len(got) != n+1 || got[n] != "after" {
		t.Fatalf("%d entries after the restart, not %d", len(got), n+1)
	}
	d.put(t, "again")
}

// TestSnapshot_LargerThanItsThreshold: the pieces of a snapshot are no reason for the next one. It comes when the log has
// grown by what the state has, at this writer and at one that took over and only saw the pieces go by.
func TestSnapshot_LargerThanItsThreshold(t *testing.T) {
	t.Parallel()
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	cfg := Config{Memory: true, Eager: true, SnapshotBytes: 64 << 10}
	a := start(t, broker.ConnConfig{Server: s}, cfg)
	cfg.Eager, cfg.Hub = false, "b"
	b := start(t, broker.ConnConfig{Server: s}, cfg)
	const state = 4 * maxPiece
	a.state.mu.Lock()
	a.state.pad = state
	a.state.mu.Unlock()

	pad := string(make([]byte, 16<<10))
	written := 0
	put := func(n *node) {
		n.put(t, fmt.Sprint("entry ", written/len(pad), pad))
		written += len(pad)
	}
	testkit.Eventually(t, "the first snapshot has begun", func() bool { put(a); return a.state.snapshots() > 0 })
	testkit.Eventually(t, "it is complete", func() bool { return a.bounds(t).First > 1 }) // entries meanwhile would count towards the next
	for written = 0; written < state/2; {
		put(a)
	}
	if n := a.state.snapshots(); n != 1 {
		t.Errorf("%d snapshots of %d bytes, and the log has grown by %d since the first", n, state, written)
	}

	equal(t, a, b)
	a.Close()
	testkit.Eventually(t, "the other hub writes", b.Writer)
	for written = 0; written < state/4; {
		put(b)
	}
	if n := b.state.snapshots(); n != 0 {
		t.Errorf("%d snapshots after the take-over, and the log has grown by %d of %d bytes", n, state*3/4, state)
	}
	for written = 0; written < state/2; {
		put(b)
	}
	testkit.Eventually(t, "it takes the next snapshot", func() bool { return b.state.snapshots() == 1 })
}

// The pieces of a writer that died before the last are not taken for a snapshot.
func TestSnapshot_Incomplete(t *testing.T) {
	t.Parallel()
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true, Window: 1})
	a.put(t, "one")
	if err := a.Do(t.Context(), func() { // two of three pieces, and no more
		a.state.pad = 2 * maxPiece
		a.startSnapshot()
		a.sendPiece(a.snapshot)
		a.sendPiece(a.snapshot)
		a.dropSnapshot()
	}); err != nil {
		t.Fatal(err)
	}
	a.put(t, "two")
	b := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Hub: "b", SnapshotBytes: 1000})
	equal(t, a, b)
	a.Close()
	testkit.Eventually(t, "b writes", b.Writer)
	testkit.Eventually(t, "b's own snapshot is complete", func() bool { b.put(t, string(make([]byte, 200))); return b.bounds(t).First > 1 })
	c := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Hub: "c"})
	equal(t, b, c)
}

// TestSnapshot_StoppedWhilePurging: the log is purged in steps, and a hub that starts after any of them has the whole state,
// though for a while the log holds all of the snapshot before the last, and not all the records behind that.
func TestSnapshot_StoppedWhilePurging(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := server(t, broker.ServerConfig{Tier: broker.File, Dir: dir})
	a := start(t, broker.ConnConfig{Server: s}, Config{Eager: true, purgeStep: 1}) // each record is a step
	do := func(f func()) {
		t.Helper()
		if err := a.Do(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}
	n := 0
	put := func() { a.put(t, fmt.Sprint("entry ", n)); n++ }
	snapshot := func() {
		put()
		do(func() { a.state.pad = maxPiece; a.startSnapshot() })
		for range 5 {
			put()
		}
	}
	snapshot()
	testkit.Eventually(t, "the first snapshot replaces the beginning", func() bool { return a.bounds(t).First > 1 })
	testkit.Eventually(t, "its purge has ended", func() (ended bool) {
		do(func() { ended = !a.purging && a.purgeBefore == 0 })
		return ended
	})
	do(func() { a.purging = true }) // by this test, from now on
	snapshot()
	var seqs []uint64
	testkit.Eventually(t, "the second snapshot is complete", func() bool {
		do(func() {
			if a.purgeBefore != 0 {
				seqs = a.purgePoints.takeUntil(a.purgeBefore)
			}
		})
		return seqs != nil
	})
	if len(seqs) < 8 {
		t.Fatalf("only %d steps", len(seqs))
	}

	for _, seq := range seqs {
		if err := a.log.Purge(t.Context(), seq); err != nil {
			t.Fatal(err)
		}
		if first := a.bounds(t).First; first != seq {
			t.Fatalf("the log begins at %d, not %d", first, seq)
		}
		a.Close()
		a.conn.Close()
		s.Close()
		s = server(t, broker.ServerConfig{Tier: broker.File, Dir: dir})
		a = start(t, broker.ConnConfig{Server: s}, Config{Eager: true})
		if got, _ := a.state.all(); len(got) != n || got[n-1] != fmt.Sprint("entry ", n-1) {
			t.Fatalf("%d entries when the log begins at %d, not %d", len(got), seq, n)
		}
	}
}

// cutting is a list that counts how often it is restored, and cuts the connection at the first part.
type cutting struct {
	*list
	cut      func()
	restored int
}

func (s *cutting) Restore(parts iter.Seq[[]byte]) error {
	s.restored++
	return s.list.Restore(func(yield func([]byte) bool) {
		for part := range parts {
			if s.cut != nil {
				s.cut()
				s.cut = nil
			}
			if !yield(part) {
				return
			}
		}
	})
}

// TestSnapshot_ReadOnAfterACut: a hub that reads its log and gets no answer for a while goes on where it was.
func TestSnapshot_ReadOnAfterACut(t *testing.T) {
	t.Parallel()
	s := server(t, broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true})
	a.put(t, "one")
	if err := a.Do(t.Context(), func() { a.state.pad = 20 << 20; a.startSnapshot() }); err != nil { // several answers
		t.Fatal(err)
	}
	testkit.Eventually(t, "the snapshot is complete", func() bool { return a.bounds(t).First > 1 })
	a.put(t, "two")

	p := newProxy(t, s.URL())
	c, err := broker.Dial(t.Context(), broker.ConnConfig{URLs: p.url(), Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	state := &cutting{list: &list{}, cut: p.cut}
	b, err := Open(t.Context(), Config{Conn: c, Name: "test", Hub: "b", Memory: true, State: state, Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	if got, _ := state.all(); len(got) != 2 || state.restored != 1 || state.cut != nil {
		t.Fatalf("entries %q; restored %d times", got, state.restored)
	}
}

// A record that nobody of ours wrote ends the ledger with an error that names it.
func TestForeignRecord(t *testing.T) {
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true})
	a.put(t, "one")
	if err := a.conn.Publish(a.cfg.Subject, []byte("hello")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the writer ends", func() bool {
		_ = a.Submit([]byte("two"))
		select {
		case <-a.Done():
			return true
		default:
			return false
		}
	})
	if err := a.Err(); !errors.Is(err, errRecord) {
		t.Fatal(err)
	}
	t.Log(a.Err())
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	if l, err := Open(ctx, Config{Conn: a.conn, Name: "test", Hub: "b", Memory: true, State: &list{}, Logger: quiet()}); !errors.Is(err, errRecord) {
		if err == nil {
			l.Close()
		}
		t.Fatal(err)
	}
}

// A log that is removed ends writer and standby.
func TestLogIsGone(t *testing.T) {
	t.Parallel()
	s := server(t, broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true})
	b := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Hub: "b"})
	nc, err := nats.Connect(s.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	a.put(t, "one")
	equal(t, a, b)
	if _, err := nc.Request("$JS.API.STREAM.DELETE.test", nil, testkit.Patience); err != nil {
		t.Fatal(err)
	}
	if err := a.Submit([]byte("two")); err != nil {
		t.Fatal(err)
	}
	for _, n := range []*node{a, b} {
		testkit.Receive(t, "the end of a ledger without a log", n.Done())
		if !errors.Is(n.Err(), broker.ErrGone) {
			t.Fatal(n.Err())
		}
	}
}

// TestCollector: pieces that carry their number are a snapshot as those of today are, and what is out of order is none.
func TestCollector(t *testing.T) {
	const many = unknownParts
	for name, x := range map[string]struct {
		pieces   [][3]uint64 // at, part, parts
		complete int         // after which piece; -1: never
	}{
		"of today":                {[][3]uint64{{5, 0, many}, {5, 1, many}, {5, 2, 3}}, 2},
		"numbered":                {[][3]uint64{{5, 0, 3}, {5, 1, 3}, {5, 2, 3}}, 2},
		"one piece":               {[][3]uint64{{5, 0, 1}}, 0},
		"its writer died":         {[][3]uint64{{5, 0, many}, {5, 1, many}, {9, 0, many}, {9, 1, 2}}, 3},
		"the beginning is purged": {[][3]uint64{{5, 1, many}, {5, 2, 3}}, -1},
		"one is missing":          {[][3]uint64{{5, 0, many}, {5, 2, 3}}, -1},
		"of two writers":          {[][3]uint64{{5, 0, many}, {9, 1, 2}}, -1},
		"another count":           {[][3]uint64{{5, 0, 3}, {5, 1, 2}}, -1},
	} {
		var c pieceTracker
		done := -1
		for i, p := range x.pieces {
			h := pieceHead{at: p[0], index: 1, part: uint32(p[1]), parts: uint32(p[2])}
			if _, _, complete := c.add(&record{kind: kindPiece, body: h.append(nil)}, 0); complete {
				done = i
			}
		}
		if done != x.complete {
			t.Errorf("%s: complete after piece %d, not %d", name, done, x.complete)
		}
	}
}

// Records of an epoch that is over, which are stored late, do not count.
func TestChain(t *testing.T) {
	rec := func(k kind, epoch, index, nonce uint64) record {
		return record{kind: k, epoch: epoch, index: index, nonce: nonce, now: 7}
	}
	var c chain
	for i, x := range []struct {
		r    record
		want bool
	}{
		{rec(kindGenesis, 0, 0, 0), true},
		{rec(kindGenesis, 0, 0, 0), false},
		{rec(kindRound, 0, 1, 0), false},
		{rec(kindOpening, 1, 0, 11), true},
		{rec(kindRound, 1, 1, 11), true},
		{rec(kindRound, 1, 3, 11), false}, // the one before is not there
		{rec(kindRound, 1, 2, 12), false}, // not this writer's
		{rec(kindPiece, 1, 2, 11), true},
		{rec(kindOpening, 1, 0, 13), false}, // late
		{rec(kindOpening, 4, 0, 14), true},
		{rec(kindRound, 1, 3, 11), false}, // late
		{rec(kindOpening, 3, 0, 15), false},
		{rec(kindRound, 4, 1, 14), true},
		{rec(kind(9), 4, 2, 14), false},
	} {
		if got := c.accept(&x.r); got != x.want {
			t.Errorf("record %d: %v", i, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	for k := kindGenesis; k <= kindPiece; k++ {
		b := make([]byte, headLen+1)
		if k == kindRound {
			b = appendEntry(b, []byte("entry"))
		}
		if k == kindPiece {
			b = (&pieceHead{at: 1, index: 1, parts: 1}).append(b[:headLen])
		}
		if k == kindGenesis {
			b = b[:headLen]
		}
		seal(b, k, uint64(k)-1, uint64(k)-uint64(min(k, 2)), 5, 6)
		f.Add(b)
	}
	f.Add([]byte("DL"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := parseRecord(b); err != nil {
			if len(b) < headLen { // make the rest of the parser see it
				return
			}
			b = bytes.Clone(b)
			k := kind(b[3])
			seal(b, k, 1, uint64(b[16]), 3, 4)
		}
		r, err := parseRecord(b)
		if err != nil {
			return
		}
		var c chain
		c.accept(&r)
		switch r.kind {
		case kindRound:
			n := 0
			for e := range r.entries {
				n += len(e) + 1
			}
			if n > len(r.body) {
				t.Fatalf("%d bytes of entries in %d", n, len(r.body))
			}
		case kindPiece:
			var col pieceTracker
			col.add(&r, 1)
		}
		if h, ok := parseBeat(b); ok && len(h.hub) > len(b) {
			t.Fatal(h)
		}
	})
}

func TestSnapshot_WhenTheStateHasShrunk(t *testing.T) {
	t.Parallel()
	var shrinkage atomic.Int64
	conn := broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
	a := start(t, conn, Config{Memory: true, Eager: true, SnapshotBytes: 1 << 20, Shrinkage: shrinkage.Load})
	testkit.Eventually(t, "a writes", a.Writer)

	shrinkage.Store(1<<20 - 1)
	a.put(t, "first")
	a.put(t, "second")
	if n := a.state.snapshots(); n != 0 {
		t.Fatalf("%d snapshots too early", n)
	}

	shrinkage.Add(1)
	a.put(t, "third")
	testkit.Eventually(t, "the log is purged", func() bool { return a.bounds(t).First > 1 })
}

func TestSnapshot_KeepsTheStartOfAnArchiveShort(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		snapshot, archived int64
		replay             time.Duration
		due                bool
	}{
		{300 << 20, 290 << 20, 2 * time.Second, false},
		{300 << 20, 290 << 20, 3 * time.Second, true},
		{3000 << 20, 2900 << 20, 3 * time.Second, false},
		{300 << 20, 10 << 20, time.Minute, false},
	} {
		l := &Ledger{cfg: Config{SnapshotBytes: 64 << 20, ArchivedBytes: func() int64 { return c.archived }}}
		if l.snapSize, l.replayTime = uint64(c.snapshot), c.replay; l.snapshotDue() != c.due {
			t.Errorf("%+v", c)
		}
	}
}

func TestSnapshot_WhenTheReplayIsTooLong(t *testing.T) {
	t.Parallel()
	conn := broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
	a := start(t, conn, Config{Memory: true, Eager: true, SnapshotBytes: 1 << 30, ReplayIsTooLong: func(replay time.Duration) bool { return replay > 0 }})
	testkit.Eventually(t, "a writes", a.Writer)

	a.put(t, "first")
	testkit.Eventually(t, "the log is purged", func() bool { return a.bounds(t).First > 1 })
}

// A snapshot waits for its preparation, which needs no further entries and keeps none waiting.
func TestSnapshot_IsPrepared(t *testing.T) {
	t.Parallel()
	var steps atomic.Int64
	var mayEnd atomic.Bool
	prepare := func() bool { return steps.Add(1) > 100 && mayEnd.Load() }

	conn := broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
	a := start(t, conn, Config{Memory: true, Eager: true, SnapshotBytes: 1, PrepareSnapshot: prepare})
	a.put(t, "first")
	testkit.Eventually(t, "the preparation goes on by itself", func() bool { return steps.Load() > 100 })

	a.put(t, "second")
	if first := a.bounds(t).First; first > 1 {
		t.Fatalf("the log begins at %d before the state is ready for a snapshot", first)
	}

	mayEnd.Store(true)
	testkit.Eventually(t, "the log is purged", func() bool { return a.bounds(t).First > 1 })
	equal(t, a, start(t, conn, Config{Memory: true, Hub: "b"}))
}

// A start reads the rounds between the pieces twice if they are too many to keep, but never the pieces.
func TestLoad_ReadsEachPieceOnce(t *testing.T) {
	t.Parallel()
	s := server(t, broker.ServerConfig{Tier: broker.Memory})
	a := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Eager: true})
	do := func(f func()) {
		t.Helper()
		if err := a.Do(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}
	a.put(t, "before")

	// The test sends the pieces itself, two between any two rounds.
	const pieces = 60
	var snapshot *snapshotWriter
	do(func() {
		a.state.pad = pieces * maxPiece
		a.startSnapshot()
		snapshot, a.snapshot = a.snapshot, nil
	})
	defer snapshot.stop()
	rounds := 0
	for !snapshot.last {
		do(func() { a.sendPiece(snapshot) })
		if snapshot.last || snapshot.head.part%2 == 0 {
			rounds++
			a.put(t, fmt.Sprint("entry ", rounds))
		}
	}
	if err := a.log.Purge(t.Context(), snapshot.head.at); err != nil {
		t.Fatal(err)
	}

	// The answers to all readers pass here. The test's own message follows them.
	var piecesRead atomic.Uint32
	seenAll := make(chan struct{})
	stop, err := a.conn.Subscribe("_INBOX.>", func(data []byte) {
		if len(data) > maxPiece/2 {
			piecesRead.Add(1)
		} else if string(data) == "end" {
			close(seenAll)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	a.bounds(t) // the server has the subscription

	b := start(t, broker.ConnConfig{Server: s}, Config{Memory: true, Hub: "b", maxTail: 1})
	equal(t, a, b)
	if err := b.conn.Publish("_INBOX.end", []byte("end")); err != nil {
		t.Fatal(err)
	}
	<-seenAll

	// A busy machine may repeat a request, which costs up to one batch.
	if n := piecesRead.Load(); n < pieces || n >= 2*pieces-10 {
		t.Errorf("the start has read %d pieces of %d", n, pieces)
	}
}
