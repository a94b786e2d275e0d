package gateway

import (
	"context"
	"log/slog"
	"sync"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// watchCertificates makes n report the gateway's certificates to the hub when they are due for renewal,
// until the server is closed.
func (s *Server) watchCertificates(n *distgear.Node) {
	watch := nodeapi.Of(n).WatchCertificates
	if s.cfg.TLS == "" || watch == nil {
		return
	}
	set, err := certs.Open(s.cfg.TLS, slog.New(slog.DiscardHandler)) // the listener logs about this folder
	if err != nil {
		s.cfg.Logger.Warn("gateway: doctor will not warn of the end of this certificate", "err", err)
		return
	}

	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { watch(ctx, set) })
	s.stopWatching = func() {
		cancel()
		watching.Wait()
	}
}
