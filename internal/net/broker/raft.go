package broker

import (
	"sync"
	"time"
	_ "unsafe" // for go:linkname
)

// The election timers of nats-server (4 to 9 s) are package variables without an option. Embedded
// servers use shorter ones; an external NATS keeps its own. Raft is safe with any timers: short ones
// only cause needless elections when a disk or a process stalls. When the leader of the log is
// killed, the ledger is silent until the election has ended. docs/reference/performance.md has that pause with
// both sets of timers, under "Pauses after a failure".
//
//go:linkname minElectionTimeout github.com/nats-io/nats-server/v2/server.minElectionTimeout
var minElectionTimeout time.Duration

//go:linkname maxElectionTimeout github.com/nats-io/nats-server/v2/server.maxElectionTimeout
var maxElectionTimeout time.Duration

//go:linkname hbInterval github.com/nats-io/nats-server/v2/server.hbInterval
var hbInterval time.Duration

// How long a follower waits for a heartbeat before it campaigns, and how often a leader sends one.
const (
	quickElectionMin = 900 * time.Millisecond
	quickElectionMax = 1800 * time.Millisecond
	quickHeartbeat   = 200 * time.Millisecond
)

// shortenElectionTimers sets the timers. It is called before the first clustered server of the
// process starts, when nothing reads them yet.
var shortenElectionTimers = sync.OnceFunc(func() {
	minElectionTimeout, maxElectionTimeout, hbInterval = quickElectionMin, quickElectionMax, quickHeartbeat
})
