package main

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// dialPort connects to another port of the copy that has the address. The connection has one deadline for all its use.
func (t *trial) dialPort(address, port string) (conn net.Conn, err error) {
	host, _, _ := net.SplitHostPort(address)
	target := net.JoinHostPort(host, port)

	// The judge has waited only for the server's first port, and this one may open a moment later.
	eventually(t.patience, func() error {
		conn, err = net.DialTimeout("tcp", target, t.patience)
		if errors.Is(err, syscall.ECONNREFUSED) && !t.disturbed.Load() {
			return err
		}
		return nil
	})
	if err != nil {
		return nil, t.classify(target, err)
	}
	conn.SetDeadline(time.Now().Add(t.patience))
	return conn, nil
}
