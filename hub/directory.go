package hub

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// openDirectory locks the hub's directory, and returns nil if the server of sc may open it.
func (h *instance) openDirectory(ctx context.Context, sc broker.ServerConfig) (err error) {
	cfg := &h.cfg
	if h.dir, err = hubdir.Open(cfg.Dir, hubdir.Owner{Cluster: cfg.Cluster, Hubs: max(len(cfg.Peers), 1), Hub: cfg.Name}); err != nil {
		return err
	}
	if nested := h.dir.Nested(); nested != "" {
		return fmt.Errorf("directory %s: it is empty, but %s has data of this cluster: use that directory, or move it away to begin without its data", cfg.Dir, nested)
	}
	if h.dir.NeedsPeers() || h.dir.Damage() != nil {
		if err := h.awaitAdmission(ctx, sc); err != nil {
			return err
		}
	}
	if h.dir.WantsSalvage() {
		if err := h.salvage(); err != nil {
			return err
		}
	}

	h.formerNode, _ = strconv.ParseUint(h.dir.Former(), 16, 64) // 0 if none was recorded
	h.dirVersions = h.dir.Versions()
	return h.dir.Begin(ctx, strconv.FormatUint(cfg.Node, 16))
}

// logConfig returns the configuration of a cluster's log, with one replica on disk.
func logConfig(cluster string) broker.LogConfig {
	return broker.LogConfig{Name: ledger.LogName(cluster), Subject: Prefix(cluster) + logSubject}
}

// storeEnd returns how far the store of a server without a cluster has come.
func storeEnd(server *broker.Server, log string) (end hubdir.End) {
	_, end.Record, _ = server.OwnBounds(log)
	_, end.Values, _ = server.OwnBounds(broker.ObjectStream(log))
	return end
}

// openSingleStore opens the log of a single hub, and records where the store ends.
func (h *instance) openSingleStore(ctx context.Context) error {
	cfg := logConfig(h.cfg.Cluster)
	cfg.Description = h.dir.LogDescription()
	log, err := broker.OpenLog(ctx, h.conn, cfg)
	if err != nil {
		return err
	}

	if h.dir.ValuesLackConfig() {
		if err := h.conn.Objects(cfg.Name).Create(ctx); err != nil {
			return err
		}
	}
	h.server.Mark()

	if err = log.CheckEnd(ctx); errors.Is(err, broker.ErrDamaged) {
		return fmt.Errorf("directory %s: %w", h.cfg.Dir, hubdir.Incomplete(err))
	}
	if err != nil || h.server.StoreFailed() { // a stream may be closed then, and tell nothing
		return err
	}

	end := storeEnd(h.server, cfg.Name)
	if err := h.dir.CheckEnd(end); err != nil {
		return fmt.Errorf("directory %s: %w", h.cfg.Dir, err)
	}
	if err := h.dir.Advance(end); err != nil {
		h.log.Debug("the end of the log is not recorded", "err", err) // the store reports a full disk
	}
	if end.Values == 0 {
		h.prepareValues(ctx, cfg.Name)
	}
	return nil
}

// prepareValues creates the store of large values, so that the marks cover its first value. They would
// find a store that a node creates only after that node's upload.
func (h *instance) prepareValues(ctx context.Context, log string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := h.conn.Objects(log).Create(ctx); err != nil {
		h.log.Debug("the first large value will create their store", "err", err) // the store reports a full disk
	}
	h.server.Mark()
}

// closeDirectory unlocks the directory, after the server has stopped. It seals the directory of a
// hub that has served: a refused one must be refused again.
func (h *instance) closeDirectory() {
	if h.started && h.damage.current() == nil {
		if err := h.dir.Seal(); err != nil {
			h.log.Warn("the directory's files are not listed: a copy that lacks some may go unnoticed", "dir", h.cfg.Dir, "err", err)
		}
	}
	h.dir.Close()
}

// checkNothingHidden returns an error if a hub on an external NATS would begin an empty ledger
// while its directory has the log from the time when it ran its own server.
func (h *instance) checkNothingHidden(ctx context.Context) error {
	if h.cfg.Dir == "" || !hubdir.HasLog(h.cfg.Dir, h.cfg.Cluster) {
		return nil
	}

	log, err := broker.OpenLog(ctx, h.conn, logConfig(h.cfg.Cluster))
	if err != nil {
		return err
	}
	if last, err := log.Last(ctx); err != nil || last > 0 {
		return err
	}
	return fmt.Errorf("directory %s: it has the cluster's data, which a hub on the NATS at %s would not use: let the hub listen itself, or give it another directory to begin without that data", h.cfg.Dir, h.cfg.URLs)
}

// isStored reports whether the hub's ledger, if it has one, is in a directory or in an external NATS.
func (h *instance) isStored() bool { return h.cfg.Dir != "" || h.cfg.URLs != "" }
