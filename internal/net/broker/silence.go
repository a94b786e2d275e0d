package broker

import (
	"errors"
	"net/url"
	"time"

	"github.com/nats-io/nats.go"
)

// The NATS client pings by a timer, which wakes an idle process although the answers to its beats
// show that the server is there. So a connection with one server pings only after silence. The
// client's own pings remain, at a longer interval, for a connection that fails in one direction.
const (
	silenceInterval      = 2 * time.Second
	fallbackPingInterval = 15 * time.Second
)

// watchesSilence reports whether a connection to these servers uses watchSilence. The dialer does not
// see the reads of a websocket, and with several servers pings are more frequent than beats.
func watchesSilence(servers []*url.URL) bool { return len(servers) == 1 && !isWebSocket(servers[0]) }

func isWebSocket(u *url.URL) bool { return u.Scheme == "ws" || u.Scheme == "wss" }

// watchSilence pings the server whenever nothing was read for an interval. If two pings in a row get
// no answer within an interval each, it closes the socket, and the client reconnects. One long wait
// would also expire when this process was paused.
func (d *dialer) watchSilence(nc *nats.Conn) {
	for {
		select {
		case <-d.silence.C:
		case <-d.ctx.Done():
			return
		}

		d.mu.Lock()
		conn := d.handed
		d.mu.Unlock()

		unanswered := 0
		for unanswered < 2 && nc.IsConnected() && errors.Is(nc.FlushTimeout(d.silenceInterval), nats.ErrTimeout) {
			unanswered++
		}
		if unanswered == 2 {
			_ = conn.Close() // the client may have closed it
		}
		d.noteRead()
	}
}

// noteRead postpones the next ping of watchSilence.
func (d *dialer) noteRead() {
	if d.silence != nil {
		d.silence.Reset(d.silenceInterval)
	}
}
