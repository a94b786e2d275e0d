package hub

import (
	"context"
	"log/slog"
	"sync"

	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/hub/programhub"
	"github.com/distgear/distgear/internal/net/broker"
)

// An instance is the state of a running [Hub].
type instance struct {
	cfg           Config // its URLs are redacted, for messages
	urls          string // with passwords
	prefix        string
	formerNode    uint64          // life of the node in this hub's previous process, which has ended; 0 if unknown
	dirVersions   hubdir.Versions // as the hub found its directory
	acceptsMemory bool            // Config.Dir was InMemory
	log           *slog.Logger

	server   *broker.Server // nil with Config.URLs
	conn     *broker.Conn
	programs *programhub.Server
	dir      *hubdir.Dir      // nil unless the server stores in Config.Dir
	peers    *peerDirectories // nil unless that is one of three
	problems problemSet
	backups  backupfeed.Server
	damage   damageState
	memory   memoryStatus
	started  bool // Start has succeeded

	ctx        context.Context // of the hub's goroutines
	cancel     context.CancelCauseFunc
	wg         sync.WaitGroup
	done       chan struct{}
	doneOnce   sync.Once
	closeOnce  sync.Once
	leadOnce   sync.Once
	inspecting chan struct{} // size 1: a semaphore for inspectLedger
	led        chan struct{} // closed when this hub first becomes the authority

	mu           sync.Mutex    // a leaf lock
	ledgerServer *ledgerServer // nil while there is no ledger
	authority    *authority    // nil while another hub decides
	err          error
}
