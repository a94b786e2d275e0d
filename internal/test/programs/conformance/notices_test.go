//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A member that is apart gets home's files by notices. Those are messages of their own exactly if the hub knows them.
func TestNotices_AreSentAsTheHubKnowsThem(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "files")

	outputs := map[bool]string{}
	for _, knowsNotices := range []bool{true, false} {
		h := &noticeHub{host: host.New(), knowsNotices: knowsNotices, homeAttached: make(chan struct{})}
		r := drawRun(t, binary, testkit.Seed(t), *from)
		r.spreadAll()
		r.Args, r.Modes = []string{"changes"}, []string{protocol.ModeVerify}
		r.Hub, r.Processes, r.Members = h, 1, 2
		h.executeWithMembersApart(r)
		r.wantExit(0)

		if (h.plain.Load() > 0) != knowsNotices || (h.disguised.Load() > 0) == knowsNotices {
			r.fatalf("the hub knows notices: %v; it has got %d, and %d as goroutines", knowsNotices, h.plain.Load(), h.disguised.Load())
		}
		outputs[knowsNotices] = r.stdout.String()
	}

	if outputs[false] != outputs[true] {
		t.Errorf("at an earlier hub the program prints\n%s\nand otherwise\n%s", outputs[false], outputs[true])
	}
}

// A noticeHub says whether it knows protocol.Notice, and counts the notices of both forms.
type noticeHub struct {
	host         *host.Host
	knowsNotices bool
	homeAttached chan struct{}

	plain, disguised atomic.Int64
}

func (h *noticeHub) executeWithMembersApart(home *run) {
	defer h.host.Close()
	ctx, cancel := context.WithCancel(home.t.Context())
	var started sync.WaitGroup
	defer started.Wait()
	defer cancel()

	members := launch.Options{Binary: home.Binary, Hub: h, Processes: home.Members, Dir: home.t.TempDir(), Env: append(os.Environ(), home.Env...)}
	started.Go(func() {
		select {
		case <-h.homeAttached:
			_, _ = launch.Run(ctx, members) // home reports what becomes of them
		case <-ctx.Done():
		}
	})
	home.execute()
}

// Attach implements launch.Hub.
func (h *noticeHub) Attach(_ context.Context, conn net.Conn) (launch.Link, error) {
	l := noticeLink{h.host.Attach(&noticeConn{Conn: conn, hub: h}), h.knowsNotices}
	if l.Number() == protocol.Home {
		close(h.homeAttached)
	}
	return l, nil
}

// noticeLink is a launch.LimitedLink.
type noticeLink struct {
	launch.Link
	knowsNotices bool
}

func (noticeLink) WhyNoCheckpoints() string { return "" }

func (l noticeLink) HubModes() []string {
	if l.knowsNotices {
		return []string{protocol.ModeNotices}
	}
	return nil
}

// A noticeConn looks at the frames that a process sends.
type noticeConn struct {
	net.Conn
	hub  *noticeHub
	rest []byte // the beginning of the next frame
}

func (c *noticeConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.rest = append(c.rest, b[:n]...)

	for len(c.rest) >= protocol.HeaderSize && protocol.FrameSize(c.rest) <= int64(len(c.rest)) {
		size := protocol.FrameSize(c.rest)
		var m protocol.Message
		m.Parse(c.rest[:size])
		c.rest = c.rest[size:]

		if m.Kind == protocol.Notice {
			c.hub.plain.Add(1)
		}
		for _, g := range m.Starts {
			if g.Name == "a notice" {
				c.hub.disguised.Add(1)
			}
		}
	}
	return n, err
}
