package geartest

import (
	"context"
	"log/slog"
	"os"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// HubRole is a role for [Main] that hosts a hub on a free port until the process is stopped.
// [Process.Ready] returns the URL for joining it (DISTGEAR_HUB). Further settings come from the
// environment, such as DISTGEAR_DIR and DISTGEAR_TTL.
func HubRole(ctx context.Context, _ []string) error {
	n, err := distgear.Join(ctx, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	if err != nil {
		return err
	}

	Ready(n.HubURL())
	<-ctx.Done()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), defaultTimeout)
	defer cancel()
	return nodeapi.IgnoreDropped(n.Leave(ctx))
}
