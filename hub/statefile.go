package hub

import (
	"cmp"
	"time"

	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/statefile"
)

// defaultMapMemory is the default of Config.MapMemory.
const defaultMapMemory = 64 << 20

// ledgerWindow is the number of rounds by which the writer's state may be ahead of the log.
const ledgerWindow = 4

const (
	sweepFileEvery = 20 * time.Millisecond  // between steps that free the room of dropped objects
	retryFileEvery = 500 * time.Millisecond // between attempts to write to a full disk
)

// stateConfig returns where the ledger's state is kept. A hub without a directory writes no file:
// its log has everything in memory anyway.
func (cfg *Config) stateConfig() fsm.Config {
	if cfg.Dir == "" {
		return fsm.Config{}
	}
	return fsm.Config{Engine: statefile.New(cfg.Dir), MapMemory: cmp.Or(cfg.MapMemory, defaultMapMemory)}
}

// tendStateFile implements replica.Config.Room.
func (srv *ledgerServer) tendStateFile() error {
	pool := srv.state.Pool()
	if !pool.UsesEngine() {
		return nil
	}
	srv.usesFile.Store(true)

	switch {
	case pool.Err() == nil && time.Since(srv.fileTended) >= sweepFileEvery:
		pool.Sweep()
		srv.fileTended = time.Now()
	case pool.Err() != nil && time.Since(srv.fileTended) >= retryFileEvery:
		pool.Flush()
		srv.fileTended = time.Now()
	}
	return pool.Err()
}

// dropState empties the state, which removes its file. The ledger must have ended.
func (srv *ledgerServer) dropState() {
	_ = srv.state.Restore(nil) // it cannot fail
}
