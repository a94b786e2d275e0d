package replica

import (
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The writer keeps the records that a backup needs, until one of these things happens.
func TestPurge_IsDelayedWithinBounds(t *testing.T) {
	t.Parallel()
	const entryBytes, snapshotBytes = 50 << 10, 1 << 20
	for _, end := range []string{"the backup catches up", "memory is short", "the log grows", "the log is full"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			var needs, asked atomic.Uint64
			var isShort atomic.Bool
			needs.Store(1)
			cfg := Config{Eager: true, SnapshotBytes: snapshotBytes, LacksMemory: isShort.Load, BackupNeeds: func() uint64 {
				asked.Add(1)
				return needs.Load()
			}}
			if end == "the log is full" { // before it has grown by snapshotBytes
				cfg.MaxBytes = 25 * entryBytes
			}

			a := start(t, broker.ConnConfig{Server: server(t, broker.ServerConfig{Tier: broker.File, Dir: t.TempDir()})}, cfg)
			put := func(entries int) {
				for range entries {
					a.put(t, string(make([]byte, entryBytes)))
				}
			}
			put(8)
			testkit.Eventually(t, "the writer considers the purge several times", func() bool {
				a.RequestSnapshot(1)
				return asked.Load() > 3
			})
			if first := a.bounds(t).First; first != 1 {
				t.Fatalf("the log begins at %d", first)
			}

			switch end {
			case "the backup catches up":
				needs.Store(a.Stats().Last)
			case "memory is short":
				isShort.Store(true)
			case "the log grows":
				put(snapshotBytes/entryBytes + 1)
			case "the log is full":
				put(9)
			}
			testkit.Eventually(t, "the log is purged", func() bool { return a.bounds(t).First > 1 })
		})
	}
}

// The last piece of a snapshot does not count if it is stored after another writer's opening.
func TestSnapshotFinder_IgnoresAReplacedWriter(t *testing.T) {
	t.Parallel()
	lastPiece := func(epoch, at uint64) []byte {
		b := (&pieceHead{at: at, index: 1, parts: 1}).append(make([]byte, headLen))
		seal(b, kindPiece, epoch, 1, epoch, 0)
		return b
	}
	opening := make([]byte, headLen)
	seal(opening, kindOpening, 2, 0, 2, 0)

	var f SnapshotFinder
	for i, record := range [][]byte{lastPiece(1, 9), opening, lastPiece(1, 10)} {
		if err := f.Add(uint64(10+i), record); err != nil || f.Latest != 9 {
			t.Errorf("after record %d: %+v, %v", 10+i, f, err)
		}
	}
}
