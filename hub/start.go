package hub

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
)

// logSubject is the suffix of the subject of the ledger's log; see openLedgerServer.
const logSubject = ".log"

// maxReopenSeconds is the longest pause between attempts to reopen a store that cannot be written.
const maxReopenSeconds = 10

// start connects to NATS and opens the ledger. After an error the caller must call release.
func (h *instance) start(ctx context.Context) (err error) {
	cfg := &h.cfg
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	conn := broker.ConnConfig{
		URLs: h.urls, Token: cfg.Token, Credentials: cfg.Credentials, TLS: cfg.TLS, Name: "distgear hub of " + cfg.Cluster, Logger: cfg.Logger,
		OnUp: h.reconnected, OnDenied: fail, // or start would wait on a refused subject until ctx ends
	}
	if cfg.URLs == "" {
		sc := broker.ServerConfig{Listen: cfg.Listen, Token: cfg.Token, Logger: cfg.Logger, Tier: broker.Memory, Dir: cfg.Dir}
		sc.Network, sc.TLS, sc.TLSOptional = broker.NetworkOf(ctx), cfg.TLS, cfg.TLSOptional
		if cfg.Rights != "" {
			file, err := rights.Open(cfg.Rights, h.log)
			if err != nil {
				return err
			}
			sc.Policy = &policy{rights: file, cluster: cfg.Cluster, prefix: h.prefix}
		}
		if len(cfg.Peers) > 0 {
			sc.Cluster = &broker.Cluster{Name: cfg.Cluster, Server: cfg.Name, Listen: cfg.Route, Routes: cfg.Peers}
			sc.OnTwin = func() {
				fail(fmt.Errorf("another hub of the cluster has the name %q: give this one a Name of its own, or stop that one", cfg.Name))
			}
		}
		if cfg.Dir != "" {
			sc.Tier, sc.Locked = broker.Sync, true
			if err = h.openDirectory(ctx, sc); err != nil {
				return err
			}
			sc.Marks = h.dir.Marks()
		}
		if h.server, err = broker.StartServer(sc); err != nil {
			return err
		}
		conn.Server = h.server
	}
	if h.conn, err = broker.Dial(ctx, conn); err != nil {
		return err
	}
	h.wg.Go(func() { h.reportLoop(h.ctx, h.conn) })

	lc := replica.Config{Name: h.logName(), Hub: cmp.Or(cfg.Name, replica.Unnamed), Logger: cfg.Logger}
	switch {
	case len(cfg.Peers) > 0:
		lc.Memory, lc.Replicas = cfg.Dir == "", len(cfg.Peers)
		lc.LeadsLog = func() bool { return h.server.Leads(h.logName()) }
		if cfg.Dir != "" {
			if err = h.watchPeers(); err != nil {
				return err
			}
			h.wg.Go(h.reopenStoreLoop)
			h.wg.Go(h.scrubLoop)
		}
		if err = h.openLedger(ctx, lc); err != nil {
			return err
		}
		return h.awaitOwnCopy(ctx, lc.Name)
	case h.server != nil: // no other hub is possible
		lc.Memory, lc.Eager = cfg.Dir == "", true
		if cfg.Dir != "" {
			h.wg.Go(h.reopenStoreLoop)
			if err = h.openSingleStore(ctx); err != nil {
				return err
			}
			h.wg.Go(h.scrubLoop)
		}
		if err = h.openLedger(ctx, lc); err == nil {
			h.awaitFirstTerm(ctx)
		}
		return err
	}

	if cfg.Rights != "" {
		h.log.Warn("the rights file does not decide who joins: the NATS at these addresses does", "urls", cfg.URLs)
	}

	// The NATS is external: check the permissions, and whether it has JetStream.
	if err = h.conn.MayPublish(ctx, h.prefix+logSubject+".beat"); err != nil { // replicas ignore an empty beat
		return err
	}
	if lc.Replicas, err = h.conn.EnsureLog(ctx, broker.LogConfig{Name: lc.Name, Subject: h.prefix + logSubject}); err != nil {
		return err
	}
	if lc.Replicas > 0 {
		if err = h.checkNothingHidden(ctx); err != nil {
			return err
		}
		return h.openLedger(ctx, lc)
	}

	h.log.Warn("the NATS at these addresses has no JetStream: there are no shared objects, and no second hub can stand by", "urls", cfg.URLs)
	if h.authority, err = h.startAuthority(ctx, termWithoutLedger(time.Now())); err != nil {
		return err
	}
	h.wg.Go(h.watchAuthority)
	return nil
}

// openLedger opens the ledger. The hub that is its writer becomes the authority.
func (h *instance) openLedger(ctx context.Context, cfg replica.Config) error {
	if err := h.guardMemory(&cfg); err != nil {
		return err
	}

	cfg.BackupNeeds = h.backupNeeds
	failed := func() bool { return h.server != nil && h.server.StoreFailed() }
	srv, err := openLedgerServer(ctx, h.conn, h.prefix, cfg, h.cfg.stateConfig(), h.newHubLevels(), failed, h.lead)
	if err == nil {
		h.mu.Lock()
		h.ledgerServer = srv
		h.mu.Unlock()
		h.wg.Go(func() { h.sweepLoop(srv) })
		h.wg.Go(func() { h.serveBackups(srv) })
		h.wg.Go(func() { h.backups.WatchClock(h.ctx, h.log) })
		h.wg.Go(func() { h.eraseLoop(srv) })
		h.wg.Go(func() { h.levelLoop(srv) })
		h.wg.Go(func() { h.faultsLoop(srv) })
		h.wg.Go(func() { srv.checkLoop(h.ctx) })
	}
	return err
}

// ownCopyTimeout is how long Start waits for this hub's own copy of the ledger.
const ownCopyTimeout = 20 * time.Second

// awaitOwnCopy waits until this hub has its own copy of the ledger, so that a rolling restart may
// stop the next hub. The wait is limited, since two complete copies of three are enough to work.
func (h *instance) awaitOwnCopy(ctx context.Context, log string) error {
	late := time.NewTimer(ownCopyTimeout)
	defer late.Stop()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()

	for !h.server.Full(log) {
		select {
		case <-tick.C:
		case <-late.C:
			h.log.Warn("this hub's copy of the ledger is being filled still: until it is, end no other hub (distgear doctor says which are behind)")
			return nil
		case <-ctx.Done():
			return fmt.Errorf("waiting for a copy of the ledger: %w", context.Cause(ctx))
		}
	}
	return nil
}

// awaitFirstTerm waits until nodes can join. The wait is short, since the log may be unable to
// store now.
func (h *instance) awaitFirstTerm(ctx context.Context) {
	t := time.NewTimer(time.Second)
	defer t.Stop()
	select {
	case <-h.led:
	case <-t.C:
		h.log.Warn("the ledger does not accept changes yet: nodes wait until it does")
	case <-ctx.Done():
	}
}

// reopenStoreLoop reopens the server's store when it could not be written, or when the disk has
// more room than the store may use. The servers of other hubs, if any, go on meanwhile.
func (h *instance) reopenStoreLoop() {
	t := time.NewTicker(time.Second)
	defer t.Stop()

	for skip, tries := 0, 0; ; {
		select {
		case <-t.C:
		case <-h.ctx.Done():
			return
		}
		if skip--; skip > 0 {
			continue
		}

		if !h.server.StoreFailed() {
			tries = 0
			if h.server.StoreOutgrown() {
				h.log.Info("there is more space on the disk than the ledger's store may use: it is opened again", "dir", h.cfg.Dir)
				if err := h.server.Revive(); err != nil {
					h.log.Error("the ledger's store cannot be opened yet", "err", err)
				}
			}
			continue
		}

		// A damaged block also makes a write fail, and NATS would cut it when it opens the store.
		if tries == 0 && h.verifyStore() {
			continue
		}

		tries++
		skip = min(tries, maxReopenSeconds)
		h.log.Error("the ledger cannot be stored here (is the disk full?): the hub retries until there is free space", "dir", h.cfg.Dir)
		if err := h.server.Revive(); err != nil {
			h.log.Error("the ledger's store cannot be opened yet", "err", err)
		}
	}
}

// release frees what start acquired, in reverse order.
func (h *instance) release() {
	h.cancel(nil)
	h.wg.Wait()

	if h.ledgerServer != nil {
		h.ledgerServer.close()
	}
	if h.authority != nil {
		h.authority.close()
	}
	if h.conn != nil {
		h.conn.Close()
	}
	if h.server != nil {
		h.server.Close()
	}
	if h.dir != nil {
		h.closeDirectory()
	}
}
