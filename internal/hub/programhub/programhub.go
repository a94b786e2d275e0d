// Package programhub is the part of a hub that serves woven programs: their runs, the states that
// copies of a server share, and standing workers.
//
//	srv := programhub.New(ctx, &wg, host, cfg)
//	err := srv.Serve()
//
// The ledger keeps durable runs and states. The [Server] keeps all others in memory, and they end
// with it. It also answers operators, who list and stop runs, and read, edit, export and import states.
//
// Every hub of a cluster has a Server. Only that of the hub which decides answers programs and workers.
package programhub

import (
	"context"
	"log/slog"
	"time"

	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
)

// QueryTimeout is how long an operator's query may take.
const QueryTimeout = 3 * time.Second

// Config configures a Server.
type Config struct {
	Prefix string        // of the cluster's subjects
	Dir    string        // the hub's directory; empty if it has none
	TTL    time.Duration // of sessions
	Level  proto.Level   // the highest feature level that the hub understands
	Logger *slog.Logger

	ProgramMemory int64        // bytes of the programs' heaps that stay in memory
	MemoryLimit   func() int64 // bytes that the hub's process may use
	LacksMemory   func() bool  // reports whether the hubs refuse all growth; nil means never
	EmbeddedLog   bool         // the ledger's log takes this hub's disk or memory
	AcceptsMemory bool         // the user has asked the hub to keep everything in memory
}

// A Host is the hub in which a Server runs.
type Host interface {
	// Conn returns the hub's connection.
	Conn() *broker.Conn

	// Ledger returns the hub's ledger, or nil if it has none, and reports whether this hub decides now.
	Ledger() (stored Ledger, decides bool)

	// BeginInspection waits until a query may occupy the ledger. It reports false if ctx has ended first.
	BeginInspection(ctx context.Context) bool

	// EndInspection ends a query that has occupied the ledger for the given time.
	EndInspection(took time.Duration)
}

// A Ledger is a hub's replica of the ledger.
type Ledger interface {
	// Visit calls visit on the goroutine that owns the state, between two rounds.
	Visit(ctx context.Context, visit func(*fsm.State)) error

	// Writer reports whether this replica is the writer.
	Writer() bool

	// IsStored reports whether the ledger is in the directories of the hubs, or in an external NATS.
	IsStored() bool

	// OutlivesHub reports whether the ledger remains when this hub's process ends.
	OutlivesHub() bool

	// MayHaveProgram reports false only if the ledger is known to have no program of this name.
	// Unlike Visit, it does not wait while the ledger is busy.
	MayHaveProgram(name string) bool

	// FileBytes returns the size of the state's file. It may be called only within Visit.
	FileBytes() int64
}

// isDurable reports whether there is a ledger that outlives this hub.
func isDurable(stored Ledger) bool { return stored != nil && stored.OutlivesHub() }

// unstoredRemedy ends the refusals for isUnstored.
const unstoredRemedy = "start each hub with --dir data, or with --dir :memory: to accept that it ends with the hubs"

// isUnstored reports whether a state or a durable run would be only in memory, although the user has not asked for that.
func (srv *Server) isUnstored(stored Ledger) bool {
	return !srv.cfg.AcceptsMemory && (stored == nil || !stored.IsStored())
}

// refuseUnstoredState returns why this hub must not begin a state, or "".
func (srv *Server) refuseUnstoredState(stored Ledger) string {
	switch {
	case !srv.isUnstored(stored):
		return ""
	case stored == nil:
		return "the hub cannot store the state: enable JetStream in its NATS, or start the hub with --dir :memory: to accept that the state ends with the hub"
	}
	return "the hub has no directory to store the state in: " + unstoredRemedy
}
