package tls

import (
	"net"
	"runtime"
	"unsafe"
)

// A connection that another copy of a server has stored is closed. Its keys and buffers never reach the state.
func init() {
	runtime.DGAddClosedForms(
		runtime.DGClosedForm{Name: "crypto/tls.Conn", Lasting: []string{"conn"}, Close: func(p unsafe.Pointer) {
			c := (*Conn)(p)
			c.config, c.handshakeErr, c.ekm = new(Config), net.ErrClosed, dgNoKeys
			c.activeCall.Store(1) // as after Close
		}},
		runtime.DGClosedForm{Name: "crypto/tls.ConnectionState", Lasting: []string{"*"}, Close: func(p unsafe.Pointer) {
			(*ConnectionState)(p).ekm = dgNoKeys
		}},
	)
}

func dgNoKeys(string, []byte, int) ([]byte, error) { return nil, net.ErrClosed }
