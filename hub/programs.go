package hub

// This file connects the hub to package programhub.

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/hub/programhub"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/net/broker"
)

func (h *instance) newProgramServer() *programhub.Server {
	return programhub.New(h.ctx, &h.wg, programHost{h}, programhub.Config{
		Prefix: h.prefix, Dir: h.cfg.Dir, TTL: h.cfg.TTL, Level: h.cfg.level(), Logger: h.log,
		ProgramMemory: h.cfg.programMemory(), MemoryLimit: memoryLimit, LacksMemory: h.lacksMemory, EmbeddedLog: h.cfg.URLs == "",
		AcceptsMemory: h.acceptsMemory,
	})
}

// AuditUploads implements [Hub.AuditUploads].
func (h *instance) AuditUploads(record func(pool.Upload)) { h.programs.AuditUploads(record) }

// programHost implements programhub.Host.
type programHost struct{ h *instance }

func (p programHost) Conn() *broker.Conn                       { return p.h.conn }
func (p programHost) BeginInspection(ctx context.Context) bool { return p.h.beginInspection(ctx) }
func (p programHost) EndInspection(took time.Duration)         { p.h.endInspection(took) }

func (p programHost) Ledger() (stored programhub.Ledger, decides bool) {
	h := p.h
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.ledgerServer != nil {
		stored = programLedger{srv: h.ledgerServer, hasDir: h.cfg.Dir != "", isStored: h.isStored()}
	}
	return stored, h.authority != nil
}

// programLedger implements programhub.Ledger.
type programLedger struct {
	srv      *ledgerServer
	hasDir   bool
	isStored bool
}

func (l programLedger) Writer() bool      { return l.srv.ledger.Writer() }
func (l programLedger) IsStored() bool    { return l.isStored }
func (l programLedger) OutlivesHub() bool { return l.srv.multiHub || l.hasDir }

func (l programLedger) Visit(ctx context.Context, visit func(*fsm.State)) error {
	return l.srv.ledger.Do(ctx, func() { visit(l.srv.state) })
}

func (l programLedger) FileBytes() int64 {
	if l.srv.file == nil {
		return 0
	}
	return l.srv.file.Used()
}

func (l programLedger) MayHaveProgram(name string) bool {
	// A hub that has just ceased to be the writer may be reloading its state, and lacks names meanwhile.
	_, exists := l.srv.programNames.Load(name)
	return exists || !l.Writer()
}

// setProgram is the state's ProgramChanged.
func (srv *ledgerServer) setProgram(name string, exists bool) {
	if exists {
		srv.programNames.Store(name, nil)
	} else {
		srv.programNames.Delete(name)
	}
}
