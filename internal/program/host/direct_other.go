//go:build !linux

package host

import (
	"io"
	"net"
)

func directWriter(net.Conn) func([]byte) int { return writeNothing }

func directReader(conn net.Conn) io.Reader { return conn }
