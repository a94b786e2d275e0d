package http

// A response or a body that another copy of a server has stored acts as if its client had hung up. These forms also
// keep the server, with its handlers and all its connections, out of the state.

import (
	"bufio"
	"context"
	"io"
	"net"
	"runtime"
	"time"
	"unsafe"
)

func init() {
	context.DGRequestKey = ServerContextKey
	runtime.DGAddClosedForms(
		runtime.DGClosedForm{Name: "net/http.Server", Lasting: []string{"Addr"}},
		runtime.DGClosedForm{Name: "net/http.conn", Close: func(p unsafe.Pointer) { (*conn)(p).dgClose() }},
		runtime.DGClosedForm{Name: "net/http.connReader", Close: func(p unsafe.Pointer) { (*connReader)(p).dgClose(new(conn).dgClose()) }},
		runtime.DGClosedForm{Name: "net/http.response", Close: func(p unsafe.Pointer) { (*response)(p).dgClose() }},
		runtime.DGClosedForm{Name: "net/http.body", Close: func(p unsafe.Pointer) { (*body)(p).closed = true }},
	)
}

func (c *conn) dgClose() *conn {
	c.server, c.cancelCtx, c.rwc, c.werr = new(Server), func() {}, dgClosedConn{}, net.ErrClosed
	c.r = new(connReader)
	c.r.dgClose(c)
	c.bufr, c.bufw = bufio.NewReaderSize(c.r, 0), dgFailingWriter()
	return c
}

func (cr *connReader) dgClose(c *conn) {
	cr.conn, cr.rwc = c, c.rwc
	cr.setInfiniteReadLimit()
}

func (w *response) dgClose() {
	w.conn, w.req, w.cancelCtx = new(conn).dgClose(), &Request{Method: "GET", Body: NoBody}, func() {}
	w.w, w.handlerHeader, w.contentLength = dgFailingWriter(), Header{}, -1
	w.cw.res, w.cw.wroteHeader, w.closeNotifyTriggered = w, true, true
}

// dgFailingWriter returns a writer that has had its error, and so buffers nothing more.
func dgFailingWriter() *bufio.Writer {
	w := bufio.NewWriterSize(dgClosedConn{}, 1)
	_, _ = w.WriteByte(0), w.Flush()
	return w
}

type dgClosedConn struct{}

func (dgClosedConn) Read([]byte) (int, error)         { return 0, io.EOF }
func (dgClosedConn) Write([]byte) (int, error)        { return 0, net.ErrClosed }
func (dgClosedConn) Close() error                     { return net.ErrClosed }
func (dgClosedConn) LocalAddr() net.Addr              { return new(net.TCPAddr) }
func (dgClosedConn) RemoteAddr() net.Addr             { return new(net.TCPAddr) }
func (dgClosedConn) SetDeadline(time.Time) error      { return net.ErrClosed }
func (dgClosedConn) SetReadDeadline(time.Time) error  { return net.ErrClosed }
func (dgClosedConn) SetWriteDeadline(time.Time) error { return net.ErrClosed }
