package hub

import (
	"cmp"
	"math"
	"os"
	"runtime/debug"
	"time"

	"github.com/shirou/gopsutil/v4/mem"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/statefile"
	"github.com/distgear/distgear/internal/net/broker"
)

// budgetShare is the part of its memory that a hub gives to maps and waiting work by default. The garbage collector
// doubles it, and the system needs the rest to cache the files.
const budgetShare = 16

// programMemoryShare is that part for the heaps of woven programs.
const programMemoryShare = 4

// durableCacheShare is the part of Config.ProgramMemory that durable runs take in addition. Their heaps
// are in the log in any case, and go to the state's file before each snapshot.
const durableCacheShare = 4

func (cfg *Config) programMemory() int64 {
	return cmp.Or(cfg.ProgramMemory, memoryLimit()/programMemoryShare)
}

// ledgerWindow is the number of rounds by which the writer's state may be ahead of the log.
const ledgerWindow = 4

const (
	sweepFileEvery = 20 * time.Millisecond  // between steps that free the room of dropped objects
	retryFileEvery = 500 * time.Millisecond // between attempts to write to a full disk
)

// stateConfig returns where the ledger's state is kept. A hub without a directory writes no file:
// its log has everything in memory anyway.
func (cfg *Config) stateConfig() fsm.Config {
	state := fsm.Config{ProgramMemory: max(cfg.programMemory()/durableCacheShare, 1), RetainBytes: cfg.roomForEnded()}
	if cfg.Dir != "" {
		state.Engine = statefile.New(cfg.Dir)
		state.Memory = cmp.Or(cfg.MemoryBudget, memoryLimit()/budgetShare)
	}
	return state
}

// retainDiskShare is the part of the free disk that ended runs and tasks may take by default. The next
// snapshot copies them into the log, and the rounds before it can be as large.
const retainDiskShare = 3

// retainMemoryShare is the part of its memory that a hub without a directory gives them by default. Its log
// has up to three more copies, and the garbage collector doubles all.
const retainMemoryShare = 16

// roomForEnded returns fsm.Config.RetainBytes.
func (cfg *Config) roomForEnded() func() int64 {
	dir, configured := cfg.Dir, cfg.RetainBytes
	if dir == "" {
		room := cmp.Or(configured, memoryLimit()/retainMemoryShare)
		return func() int64 { return room }
	}

	var room int64
	var measured time.Time
	return func() int64 {
		if time.Since(measured) >= time.Second {
			room, measured = cmp.Or(configured, math.MaxInt64), time.Now()
			if free, known := broker.FreeBytes(dir); known {
				room = min(room, max(free/retainDiskShare, leastRoomForEnded))
			}
		}
		return room
	}
}

// leastRoomForEnded keeps a small archive from being blamed for a disk that something else has filled.
const leastRoomForEnded = 1 << 20

// memoryLimit returns the least of the machine's memory, its control groups' limits and GOMEMLIMIT, in bytes.
func memoryLimit() int64 { return min(systemMemory(), debug.SetMemoryLimit(-1)) }

// systemMemory is memoryLimit without GOMEMLIMIT.
func systemMemory() int64 {
	limit := int64(4 << 30) // if the system does not tell
	if machine, err := mem.VirtualMemory(); err == nil {
		limit = int64(machine.Total)
	}

	if allowed := memlimit.Read(os.DirFS("/")); allowed > 0 {
		limit = min(limit, allowed)
	}
	return limit
}

// tendState implements replica.Config.Room, which is called between rounds in every role, and at a start.
func (srv *ledgerServer) tendState() error {
	srv.garbage.Check(srv.state.HeapMemory())
	return srv.tendStateFile()
}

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
	srv.garbage.Wait()
	_ = srv.state.Restore(nil) // it cannot fail
	if srv.file != nil {
		srv.file.Close()
	}
}
