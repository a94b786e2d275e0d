package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// auditUploads adds to the audit the programs that the hub in this process passes to workers. They do
// not come through a gateway, but are what an operator most wants to find there.
func (b nodeBackend) auditUploads(cfg Config) {
	api, logger := nodeapi.Of(b.node), cfg.withDefaults().Logger
	if api.AuditUploads == nil {
		return
	}

	unconfined := localProgram
	if cfg.needsSignIn() {
		unconfined = tokenHolder
	}
	api.AuditUploads(func(u pool.Upload) {
		ctx, cancel := context.WithTimeout(context.Background(), auditTimeout)
		defer cancel()

		record := &auditRecord{
			At: time.Now().UTC(), Who: cmp.Or(u.Identity, unconfined), Claimed: auditable(u.User), From: "hub",
			Method: "UPLOAD", Path: "sha256:" + u.Program.Hash, Run: auditable(u.Run), Status: http.StatusOK,
			Reason: fmt.Sprintf("workers: %d", u.Workers),
		}
		if err := b.keepAudit(ctx, record); err != nil {
			logger.WarnContext(ctx, "gateway: the ledger has not stored an audit record", "who", record.Who, "path", record.Path, "error", err)
		}
	})
}
