package replica

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// stateDisk is the disk of a State.
type stateDisk struct{ full atomic.Bool }

func (d *stateDisk) room() error {
	if d.full.Load() {
		return errors.New("the disk is full")
	}
	return nil
}

func TestRoom_TheOnlyWriterRefuses(t *testing.T) {
	t.Parallel()
	var disk stateDisk
	conn := broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
	a := start(t, conn, Config{Memory: true, Eager: true, Room: disk.room})
	testkit.Eventually(t, "a writes", a.Writer)
	a.put(t, "before")

	disk.full.Store(true)
	testkit.Eventually(t, "the writer notices", a.Full)
	if err := a.Submit([]byte("refused")); !errors.Is(err, ErrStorage) {
		t.Fatal(err)
	}

	disk.full.Store(false)
	testkit.Eventually(t, "the writer has room", func() bool { return !a.Full() })
	a.put(t, "after")
}

func TestRoom_AStandbyTakesOver(t *testing.T) {
	t.Parallel()
	var disk stateDisk
	conn := broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
	a := start(t, conn, Config{Memory: true, Room: disk.room})
	testkit.Eventually(t, "a accepts an entry", func() bool { return a.Submit([]byte("before")) == nil })
	a.wantTold(t, "before")

	disk.full.Store(true)
	testkit.Eventually(t, "a steps down", func() bool { return !a.Writer() })
	b := start(t, conn, Config{Memory: true, Hub: "b"})
	testkit.Eventually(t, "b accepts an entry", func() bool { return b.Submit([]byte("meanwhile")) == nil })
	b.wantTold(t, "meanwhile")
	if entries, _ := a.state.all(); len(entries) != 1 {
		t.Errorf("without room, a has applied %q", entries)
	}

	disk.full.Store(false)
	equal(t, a, b)
}

func TestRoom_AStandbyThatWaitsCanLeave(t *testing.T) {
	t.Parallel()
	var disk stateDisk
	var checks atomic.Int64
	conn := broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.Memory})}
	a := start(t, conn, Config{Memory: true, Room: func() error { checks.Add(1); return disk.room() }})
	testkit.Eventually(t, "a writes", a.Writer)

	disk.full.Store(true)
	testkit.Eventually(t, "a steps down", func() bool { return !a.Writer() })
	checks.Store(0)
	testkit.Eventually(t, "a waits for room", func() bool { return checks.Load() > 1 })

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	if a.Leave(ctx); ctx.Err() != nil {
		t.Error("Leave has waited for room")
	}
}

// A restart replays the rounds since the last complete snapshot, so a flood must not keep the next one from ending.
func TestRoom_AFloodYieldsToASnapshot(t *testing.T) {
	t.Parallel()
	for name, tier := range map[string]broker.Tier{"memory": broker.Memory, "file": broker.File} {
		t.Run(name, func(t *testing.T) {
			s := server(t, broker.ServerConfig{Tier: tier, Dir: t.TempDir()})
			cfg := Config{Memory: tier == broker.Memory, Eager: true, SnapshotBytes: maxRound, LacksMemory: func() bool { return true }}
			a := start(t, broker.ConnConfig{Server: s}, cfg)
			do := func(f func()) {
				if err := a.Do(t.Context(), f); err != nil {
					t.Fatal(err)
				}
			}
			const state = 64 * maxPiece
			do(func() { a.state.pad = state })

			entry := make([]byte, maxRound)
			var meanwhile uint64 // bytes of rounds since the snapshot began
			for complete := false; !complete && meanwhile <= state/2; {
				_ = a.Submit(entry) // the flood exceeds MaxPending
				do(func() {
					if w := a.snapshot; w != nil && a.bytes > w.bytes {
						meanwhile = a.bytes - w.bytes
					}
					complete = a.wroteAt != 0
				})
			}
			if meanwhile > state/2 {
				t.Errorf("%d bytes of rounds were stored during a snapshot of %d", meanwhile, state)
			}
		})
	}
}
