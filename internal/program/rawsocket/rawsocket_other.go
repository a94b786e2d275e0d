//go:build !linux

package rawsocket

import "net"

// TryWriter returns a function that writes nothing.
func TryWriter(net.Conn) func([]byte) int { return writeNothing }

// Wrap returns conn.
func Wrap(conn net.Conn) net.Conn { return conn }
