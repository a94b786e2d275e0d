package programhub

// This file holds large durable program runs back before they use up the hub's disk or memory.
//
// To let the disk fill would stop all users of the hub, and for good: even the end of the run has to be
// logged before its room is freed. The decision depends on this machine, so it cannot be a part of the
// replicated state. Relays ask for it as they send, and pause by themselves.

import (
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/net/broker"
)

// Sizes in bytes.
const (
	leastHeldHeap     = 8 << 20  // a smaller run is no more to blame than any other user
	diskReserve       = 64 << 20 // for the other users
	reservePerProcess = 8 << 20  // what it may send before it has the answer
	bytesBesideObject = 100
)

// A hub without a directory takes so many times the size of a durable heap. The garbage collector doubles
// the state, a staged commit, and the snapshots and rounds of a log that is in the same process.
const (
	memoryWithoutLog = 4
	memoryWithLog    = 12
)

// durableLoad is what the room for a durable run depends on.
type durableLoad struct {
	own, all  int64 // bytes of this run's heap, and of all
	processes int64 // of all runs
	file      int64 // bytes of the state's file, which the next snapshot copies into the log
	growth    int64 // bytes that the next snapshot first adds to that file
}

// measureLoad runs on the ledger's goroutine.
func measureLoad(stored Ledger, s *fsm.State, program string) (load durableLoad) {
	load.file = stored.FileBytes()
	for name, run := range s.RunningPrograms() {
		usage := run.HeapUsage()
		size := max(usage.Bytes+bytesBesideObject*usage.Objects, usage.InMemory)
		if load.all += size; name == program {
			load.own = size
		}
		load.growth += usage.New
		processes, _ := run.Count()
		load.processes += int64(processes)
	}
	return load
}

// lackOfRoom returns why a durable run must wait, or "".
func (srv *Server) lackOfRoom(load durableLoad) string {
	if load.own < leastHeldHeap {
		return ""
	}
	if srv.cfg.LacksMemory != nil && srv.cfg.LacksMemory() {
		return "a hub is near its memory limit (see distgear doctor)"
	}

	if srv.cfg.Dir == "" {
		needed := load.all * memoryWithoutLog
		if srv.cfg.EmbeddedLog {
			needed = load.all * memoryWithLog
		}
		if limit := srv.cfg.MemoryLimit(); needed > limit {
			return fmt.Sprintf("without a directory (--dir), durable runs take up to %d MiB of its memory, and it has %d MiB", needed>>20, limit>>20)
		}
		return ""
	}

	needed := diskReserve + reservePerProcess*load.processes + load.growth + srv.extraReserve.Load()
	if srv.cfg.EmbeddedLog {
		needed += load.file + load.growth
	}
	if free, known := broker.FreeBytes(srv.cfg.Dir); known && free < needed {
		return fmt.Sprintf("its disk has %d MiB free, and it keeps %d MiB for its next snapshot and its other users", free>>20, needed>>20)
	}
	return ""
}

// shortageLasts is how long a shortage counts after it was last seen. Its causes are checked more often.
const shortageLasts = 2 * time.Second

const logShortageEvery = 10 * time.Second

// shortage is the latest reason for which a program run has had to wait. Server.mu guards it.
type shortage struct {
	reason       string
	seen, logged time.Time
}

// recordShortage keeps a reason for the doctor, and logs it at times. It is called with mu held.
func (srv *Server) recordShortage(now time.Time, reason string) {
	s := &srv.shortage
	if s.reason, s.seen = reason, now; now.Sub(s.logged) >= logShortageEvery {
		s.logged = now
		srv.log.Error("large programs wait until this hub has space for them", "reason", reason)
	}
}

// Shortage returns why a program run waits, or "".
func (srv *Server) Shortage() string {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	if time.Since(srv.shortage.seen) > shortageLasts {
		return ""
	}
	return srv.shortage.reason
}
