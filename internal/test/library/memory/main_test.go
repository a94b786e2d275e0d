package memory_test

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

func TestMain(m *testing.M) {
	geartest.Main(m, geartest.Roles{"hub": hubRole, "host": hostRole})
}

// hubRole announces the process before its hub starts, so that the test can watch the memory of a replay.
func hubRole(ctx context.Context, args []string) error {
	geartest.Ready()
	return geartest.HubsRole(ctx, args)
}

// hostBytes is the size of the data of a program that embeds a hub.
const hostBytes = 200 << 20

// hostRole is a hub in such a program.
func hostRole(ctx context.Context, args []string) error {
	data := make([]byte, hostBytes)
	defer runtime.KeepAlive(data)
	return geartest.HubsRole(ctx, args)
}

func join(t *testing.T, url string, handlers ...distgear.Handler) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(t.Context(), distgear.Config{Hub: url, Logger: slog.New(slog.DiscardHandler)})
	must.OK(t, err)
	t.Cleanup(func() { leave(n) })
	must.OK(t, n.Handle(handlers...))
	return n
}

func leave(n *distgear.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = n.Leave(ctx) // it may time out on work that has no worker
}

// isRefusal reports whether err is what the manual promises of a hub near its memory limit.
func isRefusal(err error) bool {
	return errors.Is(err, distgear.ErrOverloaded) && !errors.Is(err, distgear.ErrUnknown) &&
		strings.Contains(err.Error(), "memory limit") && strings.Contains(err.Error(), "nothing was done")
}
