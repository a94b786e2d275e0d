//go:build !unix

package host

import "net"

// directWriter leaves all writing to a goroutine on this system.
func directWriter(net.Conn) func([]byte) int { return writeNothing }
