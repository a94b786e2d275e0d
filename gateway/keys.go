package gateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// keyBackend is the part of a backend for encryption keys.
type keyBackend interface {
	encryptionKeys(ctx context.Context) ([]record.Key, error)
	resealRuns(ctx context.Context) (record.Resealed, error)
}

// listKeys serves GET /v1/keys.
func (h *handler) listKeys(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	keys, err := h.backend.encryptionKeys(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfQuery(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, map[string]any{"keys": append([]record.Key{}, keys...)})
}

// resealRuns serves POST /v1/keys/reseal.
func (h *handler) resealRuns(w http.ResponseWriter, r *http.Request) {
	if _, p := h.readReason(w, r, false); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	done, err := h.backend.resealRuns(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfQuery(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, done)
}

func (b nodeBackend) encryptionKeys(ctx context.Context) ([]record.Key, error) {
	return b.node.EncryptionKeys(ctx)
}

func (b nodeBackend) resealRuns(ctx context.Context) (record.Resealed, error) {
	return b.node.ResealRuns(ctx)
}

// checkPlainSignal returns an error if the node has no key, and the run has one. The library asks the ledger for that
// only while another node seals. A gateway can afford to ask always, and is used during outages too.
func (b nodeBackend) checkPlainSignal(ctx context.Context, id record.RunID) error {
	if err := durable.ClientOf(nodeapi.Of(b.node)).CheckPlainSignal(ctx, string(id)); errors.Is(err, distgear.ErrSealed) {
		return err
	}
	return nil // the signal itself will have any other error
}
