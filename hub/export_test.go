package hub

import (
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
)

func instanceOf(h *Hub) *instance { return h.running.(*instance) }

// ProgramsInMemory returns the number of sessions, objects and stores that the hub keeps for programs.
func (h *Hub) ProgramsInMemory() int { return instanceOf(h).programs.CountHeld() }

// SetProgramDiskFull makes the file for the heaps of runs that are not durable refuse all writes, or none.
func (h *Hub) SetProgramDiskFull(full bool) {
	quota := int64(0)
	if full {
		quota = 1
	}
	instanceOf(h).programs.SetFileQuota(quota)
}

// SetDiskNearlyFull makes the disk count as too full for large durable program runs, or as it is.
func (h *Hub) SetDiskNearlyFull(full bool) {
	instanceOf(h).programs.SetExtraReserve(map[bool]int64{true: 1 << 60}[full])
}

// HoldLedger keeps the goroutine that applies the ledger's entries busy while f runs.
func (h *Hub) HoldLedger(ctx context.Context, f func()) error {
	held, released := make(chan error, 2), make(chan struct{}) // held has room for both senders
	defer close(released)
	go func() {
		held <- instanceOf(h).ledgerServer.ledger.Do(ctx, func() {
			held <- nil
			<-released
		})
	}()

	if err := <-held; err != nil {
		return err
	}
	f()
	return nil
}

// PendingInLedger returns the bytes of the entries that the ledger has accepted, and not yet applied.
func (h *Hub) PendingInLedger() int { return instanceOf(h).ledgerServer.ledger.Stats().Pending }

// CollectionsForLedger returns how many garbage collections the hub has started for the heaps in its ledger.
func (h *Hub) CollectionsForLedger() int { return instanceOf(h).ledgerServer.garbage.Started() }

// RoundsAndEntries returns how many rounds the ledger has applied, and how many entries all its objects have at
// that moment. Expired entries count until they are removed.
func (h *Hub) RoundsAndEntries(ctx context.Context) (rounds, entries int, err error) {
	srv := instanceOf(h).ledgerServer
	err = srv.ledger.Do(ctx, func() {
		stats := srv.ledger.Stats()
		rounds = int(stats.Last) + stats.InFlight

		page, _ := srv.state.Page(proto.Query{What: proto.QueryObjects})
		for _, o := range page.Objects {
			entries += o.Entries
		}
	})
	return rounds, entries, err
}

// EraseNow does what the hub does about deletions within the time that the manual promises, without waiting.
func (h *Hub) EraseNow(ctx context.Context) error {
	in := instanceOf(h)
	srv, later := in.ledgerServer, time.Now().Add(sweepAge+sweepEvery)
	if srv.ledger.Writer() {
		s := &sweeper{server: srv, store: in.conn.Objects(ledger.LogName(in.cfg.Cluster))}
		if err := s.sweep(ctx, later); err != nil {
			return err
		}
	}

	e := &eraser{server: srv}
	return errors.Join(e.tick(ctx, later), e.tick(ctx, later))
}

// FlushStateFile writes what waits in memory to the state file.
func (h *Hub) FlushStateFile(ctx context.Context) error {
	srv := instanceOf(h).ledgerServer
	return srv.ledger.Work(ctx, func() { srv.state.Pool().Flush() })
}

// MayHaveProgram reports whether a query about this name waits for the ledger.
func (h *Hub) MayHaveProgram(name string) bool {
	return programLedger{srv: instanceOf(h).ledgerServer}.MayHaveProgram(name)
}

// ChangeState applies records to a state while its copies stand still.
func (h *Hub) ChangeState(ctx context.Context, name string, records []byte) error {
	return instanceOf(h).programs.ApplyRecords(ctx, name, records)
}

// SampleSizesAt adds the present sizes of the states to their history, under a time in the future.
func (h *Hub) SampleSizesAt(ctx context.Context, at time.Time) (isSampled bool) {
	return instanceOf(h).programs.SampleSizesAt(ctx, at)
}

// SetFreeDiskForBacklog makes the hub judge its waiting work as if so many bytes of its disk were free.
func (h *Hub) SetFreeDiskForBacklog(bytes int64) { instanceOf(h).memory.freeDiskInTest.Store(bytes) }

// LargeValues returns the store of the values that are too large for the ledger.
func (h *Hub) LargeValues() *broker.Objects {
	in := instanceOf(h)
	return in.conn.Objects(ledger.LogName(in.cfg.Cluster))
}
