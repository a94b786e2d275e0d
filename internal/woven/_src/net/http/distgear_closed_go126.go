//go:build !go1.27 && !nethttpomithttp2

package http

import (
	"net"
	"runtime"
	"unsafe"
)

func init() {
	runtime.DGAddClosedForms(
		runtime.DGClosedForm{Name: "net/http.http2requestBody"},
		runtime.DGClosedForm{Name: "net/http.http2responseWriter", Close: func(p unsafe.Pointer) {
			closed := make(chan struct{})
			close(closed)
			c := &http2serverConn{hs: new(Server), doneServing: closed}
			(*http2responseWriter)(p).rws = &http2responseWriterState{
				conn: c, stream: &http2stream{sc: c, cw: closed, closeErr: net.ErrClosed},
				req: &Request{Method: "GET", Body: NoBody}, bw: dgFailingWriter(), sentHeader: true,
			}
		}},
	)
}
