package http

import (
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
