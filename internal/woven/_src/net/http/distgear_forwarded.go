package http

// This file ends the connections of HTTP/1 that pass a stopping standby, at the points where HTTP allows that.

import (
	"crypto/tls"
	"net"
	"runtime"
)

// dgCloseIfStandbyStops precedes the header of a response, which then tells the client to use a new connection.
func (w *response) dgCloseIfStandbyStops() {
	if runtime.DGHasOneActive && net.DGStandbyStops(w.conn.dgTransport()) {
		w.closeAfterReply = true
	}
}

// dgAfterReadDeadline follows each read deadline that serve sets. One of those begins the wait for a further request.
func (c *conn) dgAfterReadDeadline() {
	if runtime.DGHasOneActive && c.dgIsBetweenRequests() && c.bufr.Buffered() == 0 {
		net.DGSetIdle(c.dgTransport(), true)
	}
}

// dgBeforeReadDeadline precedes each of them. One follows the first bytes of that request.
func (c *conn) dgBeforeReadDeadline() {
	if runtime.DGHasOneActive && c.dgIsBetweenRequests() && c.bufr.Buffered() > 0 {
		net.DGSetIdle(c.dgTransport(), false)
	}
}

func (c *conn) dgIsBetweenRequests() bool {
	state, _ := c.getState()
	return state == StateIdle
}

// dgTransport returns the connection beneath TLS.
func (c *conn) dgTransport() net.Conn {
	if encrypted, ok := c.rwc.(*tls.Conn); ok {
		return encrypted.NetConn()
	}
	return c.rwc
}
