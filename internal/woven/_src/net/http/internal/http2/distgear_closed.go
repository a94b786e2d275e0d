package http2

import (
	"bufio"
	"net"
	"runtime"
	"unsafe"
)

func init() {
	runtime.DGAddClosedForms(
		runtime.DGClosedForm{Name: "net/http/internal/http2.requestBody"},
		runtime.DGClosedForm{Name: "net/http/internal/http2.responseWriter", Close: func(p unsafe.Pointer) {
			closed := make(chan struct{})
			close(closed)
			c := &serverConn{doneServing: closed}

			// A writer that has had its error buffers nothing more.
			failing := bufio.NewWriterSize(dgClosedWriter{}, 1)
			_, _ = failing.WriteByte(0), failing.Flush()
			(*responseWriter)(p).rws = &responseWriterState{
				conn: c, stream: &stream{sc: c, cw: closed, closeErr: net.ErrClosed}, bw: failing, sentHeader: true,
			}
		}},
	)
}

type dgClosedWriter struct{}

func (dgClosedWriter) Write([]byte) (int, error) { return 0, net.ErrClosed }
