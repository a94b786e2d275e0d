package http

import (
	"internal/distgear/copies"
	"io"
	"net"
	"runtime"
	"strings"
)

// dgBeginHandler precedes a handler, whose answer a copy that drains waits for.
func dgBeginHandler(r *Request) { runtime.DGSetHasRequest(true, r.Method == MethodGet) }

// dgEndHandler follows it, or its taking the connection over.
func dgEndHandler() { runtime.DGSetHasRequest(false, false) }

// dgBeforeFlush takes a stream of events for an answer that never ends, unless it is that to a call.
func (w *response) dgBeforeFlush() {
	if runtime.DGOwnsShutdown && w.req.Method == MethodGet && strings.HasPrefix(w.handlerHeader.get("Content-Type"), "text/event-stream") {
		dgEndHandler()
	}
}

// dgIsDraining lets each answer close its connection, so that the client's next request finds another copy.
func dgIsDraining() bool { return runtime.DGIsDraining() }

// dgBeforeState counts the connections whose first request is still to come. Their clients would not try again.
func (c *conn) dgBeforeState(next ConnState) {
	if !runtime.DGOwnsShutdown {
		return
	}

	if state, since := c.getState(); next == StateNew {
		runtime.DGCountNewcomers(1)
	} else if state == StateNew && since != 0 {
		runtime.DGCountNewcomers(-1)
	}
}

// dgHandleEndOfInput is handleReadErrorLocked for the read that watches a client while its handler runs.
//
// A drain ends the input of clients that still wait for their responses. A handler that was cancelled then would return, and
// the server would complete the response as if it were whole. So the cancellation waits until the connection is reset.
func (cr *connReader) dgHandleEndOfInput(err error) {
	cancel := func() {
		cr.lock()
		defer cr.unlock()
		cr.handleReadErrorLocked(err)
	}
	if err != io.EOF || !net.DGDelayUntilHangUp(cancel) {
		cr.handleReadErrorLocked(err)
	}
}

func dgWatchesHook(next ConnState) bool { return runtime.DGIsCopy && next == StateClosed }

func dgCallHookAtClose(hook func(net.Conn, ConnState), closed net.Conn) {
	if net.DGChangesState(func() { hook(closed, StateClosed) }) {
		copies.WarnOfLostCallback("the ConnState hook of an http.Server", "defer the change in a handler instead, and list it in inherit: in distgear.yaml")
	}
}
