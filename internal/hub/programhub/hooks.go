package programhub

// This file has what only the tests of package hub call, which test a Server as part of a whole hub.

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/machine/program/coordinator"
)

// CountHeld returns the number of sessions, objects and stores that the server keeps in memory.
func (srv *Server) CountHeld() int {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	sessions, objects := srv.state.Totals()
	return sessions + objects + len(srv.sessions) + len(srv.stores)
}

// SetFileQuota limits the file for the heaps of runs that are not durable. Zero removes the limit.
func (srv *Server) SetFileQuota(bytes int64) { srv.file.SetQuota(bytes) }

// SetExtraReserve makes durable runs leave so many more bytes of the disk free.
func (srv *Server) SetExtraReserve(bytes int64) { srv.extraReserve.Store(bytes) }

// ApplyRecords applies records to a state while its copies are paused.
func (srv *Server) ApplyRecords(ctx context.Context, name string, records []byte) error {
	return srv.changeState(ctx, name, nil, func(*coordinator.Inspection, uint64) (*stateChange, error) {
		return &stateChange{records: records}, nil
	})
}

// SampleSizesAt adds the current sizes of the states to their history, under a time in the future.
func (srv *Server) SampleSizesAt(ctx context.Context, at time.Time) (isSampled bool) {
	srv.sampleSizes(ctx, at)

	srv.recordMu.Lock()
	defer srv.recordMu.Unlock()
	return !srv.sizes.IsDue(at)
}
