package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

func memoryServer(t *testing.T) broker.ConnConfig {
	t.Helper()
	return broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
}

func (n *node) wantEntries(t *testing.T, want ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("hub %s has the entries %v", n.cfg.Hub, want), func() bool {
		got, _ := n.state.all()
		return slices.Equal(got, want)
	})
}

func reportInRounds(_ *PanicError, inRound bool) []byte {
	if inRound {
		return []byte("report")
	}
	return nil
}

func TestPanic_TheWriterLogsAReportAndReloads(t *testing.T) {
	t.Parallel()
	n := start(t, memoryServer(t), Config{Memory: true, Eager: true, State: &list{bug: "poison"}, Panicked: reportInRounds})
	n.put(t, "before")
	epoch := n.Stats().Epoch
	if err := n.Submit([]byte("poison")); err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "the hub is the writer again", func() bool { return n.Stats().Epoch > epoch && n.Writer() })
	n.put(t, "after")
	n.wantEntries(t, "before", "report", "after")
}

func TestPanic_AStandbyTakesOverWithTheReport(t *testing.T) {
	t.Parallel()
	conn := memoryServer(t)
	a := start(t, conn, Config{Memory: true, Eager: true, State: &list{bug: "poison"}, Panicked: reportInRounds})
	b := start(t, conn, Config{Memory: true, Hub: "b", Patience: time.Hour})
	if err := a.Do(t.Context(), func() { a.cfg.Eager, a.cfg.Patience = false, time.Hour }); err != nil {
		t.Fatal(err)
	}
	if err := a.Submit([]byte("poison")); err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "the standby takes over", b.Writer)
	b.put(t, "after")
	a.wantEntries(t, "report", "after")
	b.wantEntries(t, "report", "after")
}

func TestPanic_AQueryFailsAndReloadsOnce(t *testing.T) {
	t.Parallel()
	n := start(t, memoryServer(t), Config{Memory: true, Eager: true, Panicked: reportInRounds})
	n.put(t, "kept")
	epoch := n.Stats().Epoch

	for i := range 3 {
		err := n.Do(t.Context(), func() {
			if i == 0 {
				n.state.Apply(n.lastNow, []byte("half changed"))
			}
			panic("planted")
		})
		if p, ok := errors.AsType[*PanicError](err); !ok || p.Value != "planted" || !strings.Contains(p.Stack, t.Name()) {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the hub is the writer again", func() bool { return n.Stats().Epoch > epoch && n.Writer() })
	}

	n.put(t, "after")
	if n.wantEntries(t, "kept", "after"); n.Stats().Epoch != epoch+1 {
		t.Errorf("%d reloads", n.Stats().Epoch-epoch)
	}
}

type damageError struct{ error }

func (damageError) StateDamaged() bool { return true }

func TestPanic_DamageIsNotReportedInTheLog(t *testing.T) {
	t.Parallel()
	var damaged atomic.Bool
	room := func() error {
		if damaged.CompareAndSwap(true, false) {
			panic(damageError{errors.New("a wrong checksum")})
		}
		return nil
	}
	n := start(t, memoryServer(t), Config{Memory: true, Eager: true, Room: room, Panicked: reportInRounds})
	n.put(t, "kept")
	epoch := n.Stats().Epoch

	damaged.Store(true)
	testkit.Eventually(t, "the hub is the writer again", func() bool { return n.Stats().Epoch > epoch && n.Writer() })
	n.wantEntries(t, "kept")
}

// brokenSnapshots is a list whose snapshots panic after their first piece.
type brokenSnapshots struct{ *list }

func (s brokenSnapshots) Snapshot() (next func(int) ([]byte, bool), stop func()) {
	first, stop := s.list.Snapshot()
	parts := 0
	return func(int) ([]byte, bool) {
		if parts++; parts > 1 {
			panic("planted")
		}
		return first(1)
	}, stop
}

func TestPanic_SnapshotsPause(t *testing.T) {
	t.Parallel()
	n := start(t, memoryServer(t), Config{Memory: true, Eager: true, SnapshotBytes: 1000})
	if err := n.Work(t.Context(), func() { n.cfg.State = brokenSnapshots{n.state} }); err != nil {
		t.Fatal(err)
	}
	epoch, large := n.Stats().Epoch, strings.Repeat("x", 2000)
	n.put(t, large)
	n.put(t, "next") // the snapshot begins after this round

	testkit.Eventually(t, "the hub is the writer again", func() bool { return n.Stats().Epoch > epoch && n.Writer() })
	n.put(t, "after")
	if n.wantEntries(t, large, "next", "after"); n.state.snapshots() != 1 {
		t.Errorf("%d snapshots", n.state.snapshots())
	}
}

func TestPanic_AStoredRecordIsNamedAndNotSkipped(t *testing.T) {
	t.Parallel()
	conn := memoryServer(t)
	n := start(t, conn, Config{Memory: true, Eager: true})
	n.put(t, "poison")
	var record uint64
	if err := n.Do(t.Context(), func() { record = n.head }); err != nil {
		t.Fatal(err)
	}
	n.put(t, "after")
	n.Close()

	for _, eager := range []bool{true, false} {
		_, err := Open(t.Context(), Config{Conn: n.conn, Name: "test", Hub: "b", Memory: true, Eager: eager, State: &list{bug: "poison"}, Logger: quiet()})
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("record %d ", record)) {
			t.Errorf("record %d panics: %v", record, err)
		}
	}
}

// watchUnfit returns a Config.Unfit, and the channel to which it sends.
func watchUnfit() (func(error), chan error) {
	reasons := make(chan error, 64) // more than any test has
	return func(why error) { reasons <- why }, reasons
}

func TestUnfit_AStandbyThatPanicsLoadsANewSnapshot(t *testing.T) {
	t.Parallel()
	for _, startsLater := range []bool{false, true} {
		conn := memoryServer(t)
		a := start(t, conn, Config{Memory: true, Eager: true})
		if startsLater {
			a.put(t, "poison")
		}
		unfit, reasons := watchUnfit()
		b := start(t, conn, Config{Memory: true, Hub: "b", Patience: time.Hour, State: &list{bug: "poison"}, Unfit: unfit})
		if !startsLater {
			a.put(t, "poison")
		}

		if p, ok := errors.AsType[*PanicError](testkit.Receive(t, "the standby is unfit", reasons)); !ok || p.Record == 0 {
			t.Fatalf("%+v", p)
		}
		if why := testkit.Receive(t, "the standby is fit", reasons); why != nil {
			t.Fatal(why)
		}
		a.put(t, "after")
		b.wantEntries(t, "poison", "after")
	}
}

func TestUnfit_AStandbyThatDiffersDoesNotTakeOver(t *testing.T) {
	t.Parallel()
	conn := memoryServer(t)
	a := start(t, conn, Config{Memory: true, Eager: true})
	a.put(t, "kept")

	// The difference shows only when the standby is about to take over.
	var differs atomic.Bool
	differs.Store(true)
	difference := func(finish bool) error {
		if finish && differs.CompareAndSwap(true, false) {
			return errors.New("it differs")
		}
		return nil
	}
	unfit, reasons := watchUnfit()
	b := start(t, conn, Config{Memory: true, Hub: "b", Difference: difference, Unfit: unfit})
	a.Leave(t.Context())
	if testkit.Receive(t, "the standby is unfit", reasons) == nil {
		t.Fatal("there is no reason")
	}

	ticks := b.progress.Load()
	testkit.Eventually(t, "the standby has had many turns", func() bool { return b.progress.Load() > ticks+20 })
	if err := b.Do(t.Context(), func() {}); b.Writer() || b.Stats().Epoch != a.Stats().Epoch || !errors.Is(err, ErrNoState) {
		t.Fatalf("%+v, %v", b.Stats(), err)
	}

	a = start(t, conn, Config{Memory: true, Eager: true})
	if why := testkit.Receive(t, "the standby is fit", reasons); why != nil || a.state.snapshots() != 1 {
		t.Fatalf("%v, after %d snapshots", why, a.state.snapshots())
	}
	a.Leave(t.Context())
	testkit.Eventually(t, "the standby takes over", b.Writer)
	b.wantEntries(t, "kept")
}

func TestUnfit_ALoadDoesNotHideADifference(t *testing.T) {
	t.Parallel()
	conn := memoryServer(t)
	a := start(t, conn, Config{Memory: true, Eager: true, SnapshotBytes: 10 << 10})

	var differs atomic.Bool
	difference := func(finish bool) error {
		if finish && differs.CompareAndSwap(true, false) {
			return errors.New("it differs")
		}
		return nil
	}
	unfit, reasons := watchUnfit()
	b := start(t, conn, Config{Memory: true, Hub: "b", Patience: time.Hour, Difference: difference, Unfit: unfit})

	// The standby is held with an unfinished check, until the records that it needs next are purged.
	held, purged := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(purged) })
	defer release()
	go func() {
		_ = b.Do(t.Context(), func() { // after an error, nothing is received from held
			differs.Store(true)
			close(held)
			<-purged
		})
	}()
	testkit.Receive(t, "the standby is held", held)
	end := a.bounds(t).Last
	testkit.Eventually(t, "the log is purged", func() bool {
		a.put(t, string(make([]byte, 4<<10)))
		return a.bounds(t).First > end+1
	})
	release()

	if testkit.Receive(t, "the standby is unfit", reasons) == nil {
		t.Fatal("there is no reason")
	}
	if why := testkit.Receive(t, "the standby is fit", reasons); why != nil {
		t.Fatal(why)
	}
	equal(t, a, b)
}
