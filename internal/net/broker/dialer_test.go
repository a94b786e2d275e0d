package broker

import (
	"log/slog"
	"net/url"
	"testing"

	"github.com/nats-io/nats.go"
)

// The NATS client may ask for a server once more after it has reported its end. A search that began
// while close waits would panic in the wait group.
func TestDialer_BeginsNoSearchOnceClosed(t *testing.T) {
	t.Parallel()
	server := &url.URL{Scheme: "nats", Host: "127.0.0.1:0"}
	d := newDialer([]*url.URL{server}, slog.New(slog.DiscardHandler))
	d.close()

	d.nextServer([]nats.Server{{URL: server}}, nats.ServerInfo{})
	d.wg.Wait()
	if d.searching {
		t.Error("a search has begun")
	}
}
